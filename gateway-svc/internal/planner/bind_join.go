package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func (b *binder) bindJoin(s *scope, t *ast.Join, left []*scopeItem) (logical.Rel, []*scopeItem, bool, error) {
	l, litems, llat, err := b.tableExpr(s, t.Left, left)
	if err != nil {
		return nil, nil, false, err
	}
	// A LATERAL right side may refer to the left side, except in a RIGHT or FULL join.
	seen := append([]*scopeItem(nil), left...)
	bad := t.Kind == ast.RightJoin || t.Kind == ast.FullJoin
	for _, it := range litems {
		c := *it
		c.lateralOnly, c.lateralBad = true, bad
		seen = append(seen, &c)
	}
	r, ritems, rlat, err := b.tableExpr(s, t.Right, seen)
	if err != nil {
		return nil, nil, false, err
	}
	if err := b.checkDistinctNames(litems, ritems, t.Pos()); err != nil {
		return nil, nil, false, err
	}
	kinds := [...]exec.JoinKind{ast.CrossJoin: exec.InnerJoin, ast.InnerJoin: exec.InnerJoin, ast.LeftJoin: exec.LeftJoin, ast.RightJoin: exec.RightJoin, ast.FullJoin: exec.FullJoin}
	j := &logical.Join{JoinSpec: logical.JoinSpec{Kind: kinds[t.Kind]}, Left: l, Right: r, Lateral: rlat}
	items := append(append([]*scopeItem(nil), litems...), ritems...)
	if bad {
		markNullable(litems, &outerSide{of: &j.Left})
	}
	if t.Kind == ast.LeftJoin || t.Kind == ast.FullJoin {
		markNullable(ritems, &outerSide{of: &j.Right})
	}
	using := t.Using
	if t.Natural {
		using = b.naturalColumns(litems, ritems)
	}
	if t.Natural || len(t.Using) > 0 {
		merged, err := b.bindUsing(s, j, t, using, litems, ritems)
		if err != nil {
			return nil, nil, false, err
		}
		if b.defining != nil {
			b.defining.recordUsing(t, using, merged.cols[:len(using)])
		}
		items = append(hideColumns(items), merged)
		if t.UsingAlias.Name != "" {
			a := &scopeItem{name: t.UsingAlias.Name, byQualifiedName: true, joined: true, cols: merged.cols[:len(using)]}
			if err := b.checkDistinctNames(items, []*scopeItem{a}, t.Pos()); err != nil {
				return nil, nil, false, err
			}
			items = append(items, a)
		}
	}
	if t.On != nil {
		on := &scope{parent: s.parent, items: append(append([]*scopeItem(nil), left...), items...), clause: clauseOn, ctes: s.ctes}
		for i := range left {
			c := *left[i]
			c.byBareName, c.byQualifiedName = c.byBareName && false, false
			on.items[i] = &c
		}
		x, err := b.bindCondition(on, t.On, "JOIN/ON")
		if err != nil {
			return nil, nil, false, err
		}
		if on.correlated {
			s.correlated = true
		}
		j.On = append(j.On, logical.Conjuncts(nil, x)...)
	}
	b.opt.PushJoinConds(j)
	if t.Alias.Name != "" {
		all := &scopeItem{name: t.Alias.Name, byQualifiedName: true, byBareName: true, joined: true}
		for _, it := range items {
			if it.byBareName {
				all.cols = append(all.cols, it.cols...)
			}
		}
		if err := b.applyAlias(all, &t.Alias, t.Alias.Name); err != nil {
			return nil, nil, false, err
		}
		items = []*scopeItem{all}
	}
	return j, items, llat || rlat && refersToLeft(r, left), nil
}

// outerSide is the nullable side of an outer join.
type outerSide struct {
	of *logical.Rel
	// present is an added column that is never NULL in a real row of the side. marked is the
	// projection that adds it. Both are created on demand.
	present *logical.Column
	marked  *logical.Project
	around  *outerSide // the nearest enclosing nullable side
}

// markNullable records that items are on the nullable side of an outer join. Items that are already on
// the nullable side of a nested join keep that side, which is linked to the new one.
func markNullable(items []*scopeItem, side *outerSide) {
	for _, it := range items {
		if it.side == nil {
			it.side = side
			continue
		}
		in := it.side
		for in.around != nil {
			in = in.around
		}
		if in != side {
			in.around = side
		}
	}
}

// presenceColumn returns a column that is NULL exactly if the outer join found no match on this
// side. It distinguishes a missing row from a row of NULLs.
func (b *binder) presenceColumn(o *outerSide) *logical.Column {
	if o.present != nil {
		return o.present
	}
	c := b.opt.NewColumn("present", boolType)
	cols := (*o.of).Columns()
	o.marked = &logical.Project{Input: *o.of}
	for i := range cols {
		o.marked.PassThrough(cols[i])
	}
	o.marked.Exprs = append(o.marked.Exprs, &expr.Const{Value: value.NewBool(true), Typ: boolType})
	o.marked.Out = append(o.marked.Out, c)
	*o.of, o.present = o.marked, &c
	for up := o.around; up != nil; up = up.around {
		if up.marked != nil {
			up.marked.PassThrough(c)
		}
	}
	return o.present
}

// refersToLeft reports whether r refers to a column of the items to its left.
func refersToLeft(r logical.Rel, left []*scopeItem) bool {
	if len(left) == 0 {
		return false
	}
	found := false
	logical.WalkExprs(r, func(x expr.Expr) { found = found || refersTo(x, left) })
	return found
}

// hideColumns returns copies of items whose columns can be referenced only by qualified names.
func hideColumns(items []*scopeItem) []*scopeItem {
	out := make([]*scopeItem, len(items))
	for i, it := range items {
		c := *it
		c.byBareName = false
		out[i] = &c
	}
	return out
}

// naturalColumns returns the column names that both sides have, in the order of the left side.
func (b *binder) naturalColumns(l, r []*scopeItem) []string {
	var names []string
	for _, it := range l {
		if !it.byBareName {
			continue
		}
		for i := range it.cols {
			n := it.cols[i].name
			if _, k := findPlain(r, n); k > 0 && !it.cols[i].hidden && !contains(names, n) {
				names = append(names, n)
			}
		}
	}
	return names
}

func findPlain(items []*scopeItem, name string) (*scopeCol, int) {
	var found *scopeCol
	n := 0
	for _, it := range items {
		if it.byBareName {
			if c, k := it.findColumn(name); k > 0 {
				found = c
				n += k
			}
		}
	}
	return found, n
}

// bindUsing binds the USING clause of a join. It returns an item that has the merged columns, followed
// by the remaining columns of both sides.
func (b *binder) bindUsing(s *scope, j *logical.Join, t *ast.Join, names []string, l, r []*scopeItem) (*scopeItem, error) {
	out := &scopeItem{byBareName: true}
	for i, n := range names {
		if contains(names[:i], n) {
			return nil, b.errorf(-1, dberr.DuplicateColumn, "column name \"%s\" appears more than once in USING clause", n)
		}
		lc, lk := findPlain(l, n)
		rc, rk := findPlain(r, n)
		for _, side := range []struct {
			n    int
			name string
		}{{lk, "left"}, {rk, "right"}} {
			if side.n == 0 {
				return nil, b.errorf(-1, dberr.UndefinedColumn, "column \"%s\" specified in USING clause does not exist in %s table", n, side.name)
			}
			if side.n > 1 {
				return nil, b.errorf(-1, dberr.AmbiguousColumn, "common column name \"%s\" appears more than once in %s table", n, side.name)
			}
		}
		le, re := b.colExpr(&scopeItem{}, lc, t.Pos()), b.colExpr(&scopeItem{}, rc, t.Pos())
		eq, err := b.bindInfix("=", le, re, t.Pos())
		if err != nil {
			return nil, err
		}
		j.On = append(j.On, eq)
		m := scopeCol{name: n, typ: lc.typ, id: lc.id, table: lc.table, attr: lc.attr, merged: lc.merged, stored: lc.stored}
		switch {
		case j.Kind == exec.RightJoin:
			m = *rc
			m.name = n
		case j.Kind == exec.FullJoin || lc.typ != rc.typ:
			args := []expr.Expr{le, re}
			if j.Kind != exec.FullJoin {
				args = args[:1]
			}
			ct, err := expr.CommonType("JOIN/USING", []value.Type{lc.typ, rc.typ})
			if err != nil {
				return nil, b.withPosition(err, t.Pos())
			}
			for k := range args {
				if args[k], err = b.coerce(args[k], ct, expr.Implicit, t.Pos()); err != nil {
					return nil, err
				}
			}
			m = scopeCol{name: n, typ: ct, id: lc.id, merged: args[0]}
			if len(args) == 2 {
				m.merged = &expr.Coalesce{Args: args, Typ: ct}
			}
		}
		out.cols = append(out.cols, m)
	}
	for _, side := range [][]*scopeItem{l, r} {
		for _, it := range side {
			if !it.byBareName {
				continue
			}
			for i := range it.cols {
				if !contains(names, it.cols[i].name) {
					out.cols = append(out.cols, it.cols[i])
				}
			}
		}
	}
	return out, nil
}
