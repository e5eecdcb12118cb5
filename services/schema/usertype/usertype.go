// Package usertype finds the uses of user-defined types in a catalog. The catalog does not record
// them, so they are derived from columns and stored expressions when a type is dropped, a
// descriptor is validated or pg_depend is filled.
package usertype

import (
	"maps"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// Use is a part of a collection or of a type that depends on a user-defined type. A Use without a
// Column, Check, Index, Policy or Trigger stands for the query of a view.
type Use struct {
	Of    catalog.ID // the type that is used
	Array bool       // the use is of the type's array type

	Table   *catalog.Collection // for a Type, the result of its AsTable
	Type    *catalog.Type       // nil for a collection
	Column  *catalog.Column
	Default bool // the use is in the Column's default
	Check   *catalog.Check
	Index   *catalog.Index
	Policy  *catalog.Policy
	Trigger *catalog.Trigger
}

// All returns every use of a type by another type or by a collection that is not being dropped.
func All(s *catalog.Snapshot) (all []Use) {
	types := catalog.Types.All(s)
	if len(types) == 0 {
		return nil
	}
	for _, t := range types {
		all = append(all, ByType(t)...)
	}
	for _, c := range s.AllCollections() {
		if c.Life != catalog.Dropping {
			all = append(all, By(c)...)
		}
	}
	return all
}

// Of returns the uses of one type.
func Of(s *catalog.Snapshot, id catalog.ID) []Use {
	return slices.DeleteFunc(All(s), func(u Use) bool { return u.Of != id })
}

// Column is a column that stores values of a user-defined type.
type Column struct {
	Use
	Within bool // nested in arrays or composite values
}

// Ref returns a reference to the column.
func (c *Column) Ref() catalog.ColumnRef {
	return catalog.ColumnRef{Collection: c.Table.ID, Column: c.Column.ID}
}

// Columns returns the table columns that store values of a type, including values nested in other
// types.
func Columns(s *catalog.Snapshot, id catalog.ID) (all []Column) {
	uses, within := All(s), map[catalog.ID]bool{id: false}
	for todo := []catalog.ID{id}; len(todo) > 0; todo = todo[1:] {
		for _, u := range uses {
			if u.Of != todo[0] || u.Column == nil || u.Default || u.Table.IsView() {
				continue
			}
			declared, _ := catalog.ElemOID(u.Column.TypeOID())
			switch part := within[u.Of] || u.Array; {
			case declared != u.Of: // Only the generation expression uses the type.
			case u.Type == nil:
				all = append(all, Column{u, part})
			default:
				if _, seen := within[u.Type.ID]; !seen {
					within[u.Type.ID], todo = part || u.Type.Form == catalog.Composite, append(todo, u.Type.ID)
				}
			}
		}
	}
	return all
}

// ByType returns the user-defined types that t uses.
func ByType(t *catalog.Type) []Use {
	all := By(t.AsTable())
	for i := range all {
		all[i].Type = t
	}
	return all
}

// By returns the user-defined types that a collection uses.
func By(c *catalog.Collection) (all []Use) {
	seen := map[Use]bool{}
	add := func(u Use, oid catalog.ID) {
		u.Table = c
		if u.Of, u.Array = catalog.ElemOID(oid); !seen[u] {
			seen[u], all = true, append(all, u)
		}
	}
	within := func(u Use, x *catalog.Expr) {
		if x == nil {
			return
		}
		if e, _, err := expr.Decode(x.Bound); err == nil {
			expr.DefinedTypes(e, func(oid uint32) { add(u, catalog.ID(oid)) })
		}
	}
	for i := range c.Columns {
		col := &c.Columns[i]
		if col.Domain != 0 || col.Type.Ref != 0 {
			add(Use{Column: col}, col.TypeOID())
		}
		within(Use{Column: col}, col.Generated)
		within(Use{Column: col, Default: true}, col.Default)
	}
	for i := range c.Checks {
		within(Use{Check: &c.Checks[i]}, &c.Checks[i].Expr)
	}
	for i := range c.Indexes {
		x := &c.Indexes[i]
		within(Use{Index: x}, x.Where)
		for k := range x.Parts {
			within(Use{Index: x}, x.Parts[k].Expr)
		}
	}
	for i := range c.Triggers {
		within(Use{Trigger: &c.Triggers[i]}, c.Triggers[i].When)
	}
	query := func(u Use, v *catalog.View) {
		for _, oid := range slices.Sorted(maps.Values(v.Types)) {
			add(u, oid)
		}
	}
	if c.View != nil {
		query(Use{}, c.View)
	}
	for i := range c.Policies {
		for _, v := range c.Policies[i].Conditions() {
			query(Use{Policy: &c.Policies[i]}, v)
		}
	}
	return all
}

// Whole reports whether the dependent object cannot exist without the type. That is true of a view,
// and of a domain over the type.
func (u *Use) Whole() bool {
	return u.Table.View != nil && u.Index == nil && u.Trigger == nil || u.Type != nil && u.Type.Form == catalog.Domain && u.Column != nil
}

// String names the object that uses the type, as PostgreSQL's messages do.
func (u *Use) String() string {
	name := expr.QuoteIdent(u.Table.Name)
	switch {
	case u.Type != nil && u.Whole():
		return "type " + name
	case u.Whole():
		return u.Table.Kind() + " " + name
	case u.Policy != nil:
		return "policy " + u.Policy.Name + " on table " + name
	case u.Trigger != nil:
		return "trigger " + u.Trigger.Name + " on " + u.Table.Kind() + " " + name
	case u.Index != nil:
		return "index " + expr.QuoteIdent(u.Index.Name)
	case u.Check != nil && u.Type != nil:
		return "constraint " + u.Check.Name
	case u.Check != nil:
		return "constraint " + u.Check.Name + " on table " + name
	case u.Type != nil:
		return "column " + u.Column.Name + " of composite type " + name
	case u.Default:
		return "default value for column " + u.Column.Name + " of table " + name
	}
	return "column " + u.Column.Name + " of table " + name
}
