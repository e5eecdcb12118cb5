package security

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// Version returns the schema version of the catalog from which r was built.
func (r *Snapshot) Version() uint64 { return r.from.Schema }

// FirstMissing returns the first required privilege of a statement that a role lacks, or nil if it
// has them all. It does not allocate.
func (r *Snapshot) FirstMissing(snap *catalog.Snapshot, role *Role, needs []plan.RequiredPrivilege) *plan.RequiredPrivilege {
	for i := range needs {
		n, as := &needs[i], role
		if n.As != "" && role != nil {
			as = r.Role(n.As)
		}
		if !r.meetsRequirement(snap, as, n) {
			return n
		}
	}
	return nil
}

func (r *Snapshot) meetsRequirement(snap *catalog.Snapshot, role *Role, n *plan.RequiredPrivilege) bool {
	switch {
	case role == nil || role.Superuser:
		return role != nil
	case n.Function != 0:
		owner := ""
		if catalog.IsRoutineID(n.Function) && snap.Routine(n.Function) != nil {
			owner = snap.Routine(n.Function).Owner
		}
		return r.Privileges(role, catalog.Object{Kind: catalog.FunctionObject, ID: n.Function}, owner)&n.Privileges != 0
	case n.Schema != "":
		return r.MayUse(snap, role, n.Schema)
	}
	c := snap.Collection(n.Table.ID)
	switch {
	case c == nil:
		return false
	case n.Privileges == 0:
		return r.Owns(role, c.Owner)
	case r.Privileges(role, c.Object(), c.Owner)&n.Privileges != 0:
		return true
	case len(n.Columns) > 0:
		return !slices.ContainsFunc(n.Columns, func(id uint32) bool { return r.OnColumn(role, c, id)&n.Privileges == 0 })
	}
	for i := 0; n.AnyColumn && i < len(c.Columns); i++ {
		if r.OnColumn(role, c, c.Columns[i].ID)&n.Privileges != 0 {
			return true
		}
	}
	return false
}

// HasAnyPrivilege reports whether a role owns a relation or has any privilege on it or on one of its
// columns.
func (r *Snapshot) HasAnyPrivilege(snap *catalog.Snapshot, role *Role, c *catalog.Collection) bool {
	return r.Owns(role, c.Owner) || r.meetsRequirement(snap, role, &plan.RequiredPrivilege{Table: plan.Table{ID: c.ID}, Privileges: ^catalog.Privileges(0), AnyColumn: true})
}

// OnColumn returns the privileges that were granted to a role on the column itself.
func (r *Snapshot) OnColumn(role *Role, c *catalog.Collection, column uint32) catalog.Privileges {
	o := c.Object()
	o.Column = column
	return r.Privileges(role, o, c.Owner)
}

// MayUse reports whether a role may look up names in a schema. System schemas are open to all
// roles, and only its own session can reach a temporary schema. No role may use the schema of
// background tasks.
func (r *Snapshot) MayUse(snap *catalog.Snapshot, role *Role, schema string) bool {
	if schema == catalog.EventSchema {
		return false
	}
	s := snap.SchemaNamed(schema)
	return s == nil || catalog.IsTemp(schema) || r.Privileges(role, s.Object(), s.Owner)&catalog.UsagePrivilege != 0
}

// Refusal returns the error for a missing privilege.
func Refusal(snap *catalog.Snapshot, n *plan.RequiredPrivilege) *dberr.Error {
	kind, name := "schema", n.Schema
	if n.Function != 0 {
		kind, name = "function", n.Function.Key()
		if f := expr.Lookup(expr.FuncID(n.Function)); f != nil {
			if name = f.Name; f.Kind == expr.KindAggregate {
				kind = "aggregate"
			}
		} else if r := snap.Routine(n.Function); r != nil {
			kind, name = string(r.Kind), r.Name
		}
	} else if n.Schema == "" {
		kind, name = "table", n.Table.ID.Key()
		if c := snap.Collection(n.Table.ID); c != nil {
			kind, name = c.Kind(), c.Name
		}
	}
	if n.Privileges == 0 {
		return dberr.New(dberr.InsufficientPrivilege, "must be owner of %s %s", kind, name)
	}
	return dberr.New(dberr.InsufficientPrivilege, "permission denied for %s %s", kind, name)
}
