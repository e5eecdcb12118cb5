package grant

import (
	"cmp"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// Securable is an object that has privileges, together with its name and owner.
type Securable struct {
	catalog.Object
	Schema, Name, Owner string
	// Collection is set for a table or a sequence.
	Collection *catalog.Collection
	// Routine is set for a user-defined function, procedure or aggregate.
	Routine *catalog.Routine
}

// ofEntity returns nil for an entity that has no privileges.
func ofEntity(e catalog.Entity) *Securable {
	if e.Object == (catalog.Object{}) {
		return nil
	}
	routine, _ := e.Record.Value.(*catalog.Routine)
	return &Securable{Object: e.Object, Schema: e.Schema, Name: e.Name, Owner: e.Owner, Collection: e.Collection, Routine: routine}
}

func ofDatabase(s *catalog.Snapshot) *Securable {
	return &Securable{Object: catalog.Database, Owner: s.DatabaseOwner()}
}

// Securables returns all objects, sorted by ID. It includes only those built-in functions that have an ACL.
// The database's Name is empty.
func Securables(s *catalog.Snapshot) []*Securable {
	all := []*Securable{ofDatabase(s)}
	for _, e := range s.Entities() {
		if t := ofEntity(e); t != nil {
			all = append(all, t)
		}
	}
	for _, a := range catalog.ACLs.All(s) {
		if f := builtinFunction(a.Object); f != nil {
			all = append(all, f)
		}
	}
	slices.SortStableFunc(all, func(a, b *Securable) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

func (e *edit) allSecurables() []*Securable {
	all := Securables(e.snap)
	all[slices.IndexFunc(all, func(t *Securable) bool { return t.Object == catalog.Database })].Name = e.database
	return all
}

// builtinFunction returns the built-in function that o identifies, or nil if there is none.
func builtinFunction(o catalog.Object) *Securable {
	if o.Kind != catalog.FunctionObject || catalog.IsRoutineID(o.ID) {
		return nil
	}
	for _, f := range expr.Functions() {
		if catalog.ID(f.ID) == o.ID {
			return &Securable{Object: o, Name: f.Name}
		}
	}
	return nil
}

// Parts returns the object and its columns.
func (t *Securable) Parts() []catalog.Object {
	parts := []catalog.Object{t.Object}
	for i := 0; t.Collection != nil && i < len(t.Collection.Columns); i++ {
		parts = append(parts, t.columnObject(t.Collection.Columns[i].ID))
	}
	return parts
}

func (t *Securable) columnObject(id uint32) catalog.Object {
	return catalog.Object{Kind: t.Kind, ID: t.ID, Column: id}
}

// describePart formats one of Parts for the detail of an error.
func (t *Securable) describePart(part catalog.Object) string {
	kind, name := string(t.Kind), expr.QuoteIdent(t.Name)
	if t.Collection != nil {
		kind = t.Collection.Kind()
	}
	if t.Schema != "" && t.Schema != catalog.PublicSchema {
		name = expr.QuoteIdent(t.Schema) + "." + name
	}
	if t.Routine != nil {
		name += t.Routine.InputTypes()
	}
	if part.Column != 0 {
		return "column " + t.Collection.Column(part.Column).Name + " of " + kind + " " + name
	}
	return kind + " " + name
}
