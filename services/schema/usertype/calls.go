package usertype

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// AllCalls returns every use of a user-defined function by a type or by a collection that is not being
// dropped. The field Of identifies the function.
func AllCalls(s *catalog.Snapshot) (all []Use) {
	for _, t := range catalog.Types.All(s) {
		all = append(all, CallsOfType(t)...)
	}
	for _, c := range s.AllCollections() {
		if c.Life != catalog.Dropping {
			all = append(all, Calls(c)...)
		}
	}
	return all
}

// CallsOfType returns the user-defined functions that the default and the checks of a domain call.
func CallsOfType(t *catalog.Type) []Use {
	all := Calls(t.AsTable())
	for i := range all {
		all[i].Type = t
	}
	return all
}

// Calls returns the user-defined functions that the parts of a collection call.
func Calls(c *catalog.Collection) (all []Use) {
	seen := map[Use]bool{}
	add := func(u Use, ids ...catalog.ID) {
		for _, id := range ids {
			if u.Table, u.Of = c, id; catalog.IsRoutineID(id) && !seen[u] {
				seen[u], all = true, append(all, u)
			}
		}
	}
	for i := range c.Columns {
		col := &c.Columns[i]
		add(Use{Column: col}, Called(col.Generated)...)
		add(Use{Column: col, Default: true}, Called(col.Default)...)
	}
	for i := range c.Checks {
		add(Use{Check: &c.Checks[i]}, Called(&c.Checks[i].Expr)...)
	}
	for i := range c.Indexes {
		x := &c.Indexes[i]
		add(Use{Index: x}, Called(x.Where)...)
		for _, p := range x.Parts {
			add(Use{Index: x}, Called(p.Expr)...)
		}
	}
	if c.View != nil {
		add(Use{}, c.View.Routines...)
	}
	for i := range c.Policies {
		for _, v := range c.Policies[i].Conditions() {
			add(Use{Policy: &c.Policies[i]}, v.Routines...)
		}
	}
	for i := range c.Triggers {
		t := &c.Triggers[i]
		add(Use{Trigger: t}, append(Called(t.When), t.Function)...)
	}
	return all
}

// Called returns the user-defined functions that a stored expression calls as it was written. x may be
// nil.
func Called(x *catalog.Expr) (ids []catalog.ID) {
	if x == nil {
		return nil
	}
	if e, _, err := expr.Decode(x.AsWritten()); err == nil {
		expr.Invokes(e, func(c *expr.Call) { ids = append(ids, catalog.ID(c.Invoke.Routine)) })
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Expanded reports whether a use of a function is by an index or a generated column. These store the
// function's body, so they keep working without the function.
func (u *Use) Expanded() bool { return u.Index != nil || u.Column != nil && !u.Default }
