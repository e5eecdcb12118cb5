package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// groupBy binds the items of a plain GROUP BY.
func (b *binder) groupBy(s *scope, items []ast.GroupItem, targets []target) ([]expr.Expr, error) {
	s.clause = clauseGroupBy
	var by []expr.Expr
	for i := range items {
		it := &items[i]
		if it.Kind == ast.GroupEmpty {
			continue
		}
		e := it.Exprs[0]
		x, err := b.groupItem(s, e, targets)
		if err != nil {
			return nil, err
		}
		if c, ok := x.(*expr.RowCtor); ok {
			for _, f := range c.Fields {
				if !logical.ContainsExpr(by, f) {
					by = append(by, f)
				}
			}
			continue
		}
		if by, err = b.addGroupingExpr(s, by, x, startOffset(e)); err != nil {
			return nil, err
		}
	}
	return by, nil
}

// addGroupingExpr adds x to the grouping expressions unless it is already among them.
func (b *binder) addGroupingExpr(s *scope, by []expr.Expr, x expr.Expr, offset int) ([]expr.Expr, error) {
	var named logical.ColumnSet
	b.opt.AddUsedColumns(&named, x)
	for _, op := range s.group.ops {
		if named.Has(op.out.ID) {
			return nil, b.errorf(op.call.Pos(), dberr.GroupingError, "aggregate functions are not allowed in GROUP BY")
		}
	}
	if a := aggregateIn(s.group, x); a != nil {
		return nil, b.errorf(b.refOffset(a), dberr.GroupingError, "aggregate functions are not allowed in GROUP BY")
	}
	if !value.Orderable(x.Type()) {
		return nil, b.errorf(offset, dberr.UndefinedFunction, "could not identify an equality operator for type %s", value.FormatType(x.Type()))
	}
	if !logical.ContainsExpr(by, x) {
		by = append(by, x)
		if len(by) > maxTargets { // PostgreSQL counts grouping expressions as target list entries.
			return nil, b.errorf(-1, dberr.TooManyColumns, "target lists can have at most %d entries", maxTargets)
		}
	}
	return by, nil
}

// aggregateIn returns the first aggregate in x, or nil if there is none.
func aggregateIn(g *grouping, x expr.Expr) *expr.Column {
	var found *expr.Column
	expr.Columns(x, func(c *expr.Column) {
		for i := range g.out {
			if found == nil && g.out[i].ID == c.Index {
				found = c
			}
		}
	})
	return found
}

// groupItem binds one GROUP BY item. In order of precedence, it is a position in the select list,
// an input column, the name of an output column, or an expression.
func (b *binder) groupItem(s *scope, e ast.Expr, targets []target) (expr.Expr, error) {
	if l, ok := e.(*ast.Literal); ok {
		return b.targetByPosition(l, "GROUP BY", targets, len(targets))
	}
	if c, ok := e.(*ast.ColumnRef); ok && len(c.Parts) == 1 && !c.Star {
		x, err := b.inputColumn(s, c)
		if x != nil && b.defining != nil {
			b.defineColumn(s, c, x)
		}
		if x != nil || err != nil {
			return x, err
		}
		if i, err := b.targetByName(c, "GROUP BY", targets, len(targets)); err != nil {
			return nil, err
		} else if i >= 0 {
			if b.defining != nil { // Store the position, because a table column added later would take over the name.
				b.defining.swaps[c] = &ast.Literal{Kind: ast.IntLiteral, Int: int32(i + 1)}
			}
			return targets[i].x, nil
		}
	}
	x, err := b.bindExpr(s, e)
	if err != nil {
		return nil, err
	}
	return b.defaultToText(x, startOffset(e))
}

// inputColumn resolves a name among the columns of the query's own FROM clause.
func (b *binder) inputColumn(s *scope, c *ast.ColumnRef) (expr.Expr, error) {
	own := *s
	own.parent = nil
	x, err := b.resolveColumn(&own, c.Parts[0], c.Pos())
	if _, isDoc := x.(*expr.Call); isDoc {
		return nil, nil // output column names take precedence over document fields
	}
	return x, err
}

// targetByPosition returns the select list entry at the position that an integer literal gives.
func (b *binder) targetByPosition(l *ast.Literal, what string, targets []target, visible int) (expr.Expr, error) {
	if l.Kind != ast.IntLiteral {
		return nil, b.errorf(l.Pos(), dberr.SyntaxError, "non-integer constant in %s", what)
	}
	if l.Int < 1 || int(l.Int) > visible {
		return nil, b.errorf(l.Pos(), dberr.InvalidColumnReference, "%s position %d is not in select list", what, l.Int)
	}
	t := &targets[l.Int-1]
	var err error
	t.x, err = b.defaultToText(t.x, t.offset)
	return t.x, err
}

// targetByName returns the index of the select list entry with the given name, or -1 if there is none.
func (b *binder) targetByName(c *ast.ColumnRef, what string, targets []target, visible int) (int, error) {
	found := -1
	for i := range targets[:visible] {
		if targets[i].name != c.Parts[0] {
			continue
		}
		if found >= 0 && !logical.SameExpr(targets[found].x, targets[i].x) {
			return 0, b.errorf(c.Pos(), dberr.AmbiguousColumn, "%s \"%s\" is ambiguous", what, c.Parts[0])
		}
		if found < 0 {
			found = i
		}
	}
	if found < 0 {
		return found, nil
	}
	t := &targets[found]
	var err error
	t.x, err = b.defaultToText(t.x, t.offset)
	return found, err
}

// orderItem is a sort key that refers to an entry of the target list.
type orderItem struct {
	target           int
	desc, nullsFirst bool
}

// orderBy binds ORDER BY. Expressions that are not in the select list are appended to targets,
// after the visible ones.
func (b *binder) orderBy(s *scope, q *ast.Select, targets []target, visible int) ([]target, []orderItem, error) {
	var order []orderItem
	for i := range q.OrderBy {
		o := &q.OrderBy[i]
		at, err := b.orderTarget(s, o.X, targets, visible)
		if err != nil {
			return nil, nil, err
		}
		if at < 0 {
			x, err := b.bindExpr(s, o.X)
			if err != nil {
				return nil, nil, err
			}
			if x, err = b.defaultToText(x, startOffset(o.X)); err != nil {
				return nil, nil, err
			}
			for j := range targets {
				if logical.SameExpr(targets[j].x, x) {
					at = j
					break
				}
			}
			if at < 0 {
				if q.Distinct && len(q.DistinctOn) == 0 {
					return nil, nil, b.errorf(startOffset(o.X), dberr.InvalidColumnReference, "for SELECT DISTINCT, ORDER BY expressions must appear in select list")
				}
				if at = len(targets); at >= maxTargets {
					return nil, nil, b.errorf(-1, dberr.TooManyColumns, "target lists can have at most %d entries", maxTargets)
				}
				targets = append(targets, target{x: x, name: "?column?", offset: startOffset(o.X)})
			}
		}
		k, err := b.sortKey(o, targets[at].x)
		if err != nil {
			return nil, nil, err
		}
		order = append(order, orderItem{at, k.Desc, k.NullsFirst})
	}
	return targets, order, nil
}

// orderTarget returns the index of the target that an ORDER BY item refers to by position or name,
// or -1 if the item is an expression.
func (b *binder) orderTarget(s *scope, e ast.Expr, targets []target, visible int) (int, error) {
	switch e := e.(type) {
	case *ast.Literal:
		if _, err := b.targetByPosition(e, "ORDER BY", targets, visible); err != nil {
			return 0, err
		}
		return int(e.Int) - 1, nil
	case *ast.ColumnRef:
		if len(e.Parts) == 1 && !e.Star {
			return b.targetByName(e, "ORDER BY", targets, visible)
		}
	}
	return -1, nil
}

// sortKey builds the sort key for an ORDER BY item, and checks that its type is orderable.
func (b *binder) sortKey(o *ast.SortItem, x expr.Expr) (expr.SortKey, error) {
	k := expr.SortKey{X: x, Desc: o.Desc}
	if o.Using != nil {
		switch o.Using.Op {
		case "<":
		case ">":
			k.Desc = true
		default:
			return k, b.errorf(o.Pos(), dberr.WrongObjectType, "operator %s is not a valid ordering operator", o.Using.Op).
				WithHint("Ordering operators must be \"<\" or \">\" members of btree operator families.")
		}
	}
	k.NullsFirst = nullsFirst(&ast.SortItem{Desc: k.Desc, Nulls: o.Nulls})
	if !value.Orderable(x.Type()) {
		return k, b.errorf(startOffset(o.X), dberr.UndefinedFunction, "could not identify an ordering operator for type %s", value.FormatType(x.Type())).
			WithHint("Use an explicit ordering operator or modify the query.")
	}
	return k, nil
}

func nullsFirst(o *ast.SortItem) bool {
	switch o.Nulls {
	case ast.NullsFirst:
		return true
	case ast.NullsLast:
		return false
	}
	return o.Desc
}

// distinctOn binds the expressions of DISTINCT ON, and appends to targets those that are not there
// yet.
func (b *binder) distinctOn(s *scope, q *ast.Select, targets []target, visible int, order []orderItem) ([]target, []expr.Expr, error) {
	var on []expr.Expr
	var at []int
	for _, e := range q.DistinctOn {
		i, err := b.orderTarget(s, e, targets, visible)
		if err != nil {
			return nil, nil, err
		}
		if i < 0 {
			x, err := b.bindExpr(s, e)
			if err != nil {
				return nil, nil, err
			}
			if x, err = b.defaultToText(x, startOffset(e)); err != nil {
				return nil, nil, err
			}
			for j := range targets {
				if logical.SameExpr(targets[j].x, x) {
					i = j
					break
				}
			}
			if i < 0 {
				i = len(targets)
				targets = append(targets, target{x: x, name: "?column?", offset: startOffset(e)})
			}
		}
		at = append(at, i)
		on = append(on, targets[i].x)
	}
	// ORDER BY must begin with the DISTINCT ON expressions.
	for i := 0; i < len(order) && i < len(at); i++ {
		ok := false
		for _, a := range at {
			ok = ok || order[i].target == a
		}
		if !ok {
			return nil, nil, b.errorf(startOffset(q.DistinctOn[0]), dberr.InvalidColumnReference, "SELECT DISTINCT ON expressions must match initial ORDER BY expressions")
		}
	}
	return targets, on, nil
}

// orderOutput applies ORDER BY and LIMIT to a set operation or VALUES, which can be ordered only by
// its output columns.
func (b *binder) orderOutput(s *scope, q *ast.Select, r logical.Rel) (logical.Rel, error) {
	cols := r.Columns()
	targets := make([]target, len(cols))
	for i := range cols {
		targets[i] = target{x: cols[i].Ref(), name: cols[i].Name}
	}
	var keys []expr.SortKey
	for i := range q.OrderBy {
		o := &q.OrderBy[i]
		at, err := b.orderTarget(s, o.X, targets, len(targets))
		if err != nil {
			return nil, err
		}
		if at < 0 {
			if q.Op == ast.NoSetOp {
				var order []orderItem
				if targets, order, err = b.orderBy(s, &ast.Select{OrderBy: q.OrderBy[i : i+1]}, targets, len(cols)); err != nil {
					return nil, err
				}
				if len(targets) > len(cols) {
					return nil, b.unsupportedError(startOffset(o.X), "ORDER BY of VALUES must name a column")
				}
				at = order[0].target
			} else {
				if c, ok := o.X.(*ast.ColumnRef); ok {
					return nil, b.errorf(c.Pos(), dberr.UndefinedColumn, "column \"%s\" does not exist", strings.Join(c.Parts, "."))
				}
				return nil, b.errorf(startOffset(o.X), dberr.FeatureNotSupported, "invalid UNION/INTERSECT/EXCEPT ORDER BY clause").
					WithDetail("Only result column names can be used, not expressions or functions.").
					WithHint("Add the expression/function to every SELECT, or move the UNION into a FROM clause.")
			}
		}
		k, err := b.sortKey(o, targets[at].x)
		if err != nil {
			return nil, err
		}
		keys = append(keys, k)
	}
	if len(keys) > 0 {
		r = &logical.Sort{Input: r, Keys: keys}
	}
	return b.bindLimit(s, q, r)
}

// groupRewriter rewrites the expressions above a GROUP BY in terms of its output columns.
type groupRewriter struct {
	b     *binder
	s     *scope
	by    []expr.Expr
	sets  []exec.GroupingSet
	out   []logical.Column
	local logical.ColumnSet // the columns of the query's FROM clause
	above logical.ColumnSet // the result columns of its set-returning calls and window functions
}

// applyGrouping adds the grouping on top of r, and rewrites the expressions above it in place.
func (g *groupRewriter) applyGrouping(r logical.Rel, targets []target, having *expr.Expr, order []orderItem, distinctOn []expr.Expr, sets *setCalls) (logical.Rel, error) {
	below, written := sets.extractReferenced(g.by), len(g.by)
	r = below.applyTo(r)
	g.local = logical.ColumnsOf(r)
	g.above.AddColumns(sets.out)
	for _, w := range g.s.windows.rels {
		g.above.AddColumns(w.Added)
	}
	for _, x := range g.by {
		name := ""
		if c, ok := x.(*expr.Column); ok {
			name = c.Name
		}
		c := g.b.opt.NewColumn(name, x.Type())
		if col, ok := x.(*expr.Column); ok {
			c.Table, c.Attr = g.b.columnOrigin(g.s, col.Index)
		}
		g.out = append(g.out, c)
	}
	for i := range targets {
		old := targets[i].x
		x, err := g.rewrite(old)
		if err != nil {
			return nil, err
		}
		targets[i].x = x
		for j := range distinctOn {
			if distinctOn[j] == old {
				distinctOn[j] = x
			}
		}
	}
	if *having != nil {
		x, err := g.rewrite(*having)
		if err != nil {
			return nil, err
		}
		*having = x
	}
	for i, c := range sets.calls {
		x, err := g.rewrite(c)
		if err != nil {
			return nil, err
		}
		sets.calls[i] = x.(*expr.Call)
	}
	for _, w := range slices.Concat(g.s.windows.rels, g.s.windows.defined, []*logical.Window{&g.s.gapfill.window}) {
		if err := logical.MapOwnExprs(w, g.rewrite); err != nil {
			return nil, err
		}
	}
	group := &logical.Group{Input: r, By: g.by, Calls: g.s.group.calls}
	group.Out = append(append(group.Out, g.out...), g.s.group.out...)
	if g.s.gapfill.first != nil {
		if err := g.planGapfill(group); err != nil {
			return nil, err
		}
	}
	// Remember the source table of each grouping column, for the row description of the result.
	for i := range g.out {
		if g.out[i].Table != 0 {
			g.s.items = append(g.s.items, &scopeItem{cols: []scopeCol{{id: g.out[i].ID, table: g.out[i].Table, attr: g.out[i].Attr}}})
		}
	}
	return g.applyGroupingSets(group, written)
}

func (g *groupRewriter) rewrite(x expr.Expr) (expr.Expr, error) {
	return expr.Transform(x, func(e expr.Expr) (expr.Expr, bool, error) {
		for i := range g.by {
			if logical.SameExpr(g.by[i], e) {
				return g.out[i].Ref(), true, nil
			}
		}
		switch e := e.(type) {
		case *expr.Column:
			if !g.local.Has(e.Index) || g.above.Has(e.Index) {
				return e, true, nil
			}
			if c := g.addDependentColumn(e); c != nil {
				return c, true, nil
			}
			return nil, false, g.b.errorf(g.b.refOffset(e), dberr.GroupingError,
				"column \"%s\" must appear in the GROUP BY clause or be used in an aggregate function", g.qualifiedColumnName(e))
		case *expr.Subquery:
			if err := g.inSubquery(e); err != nil {
				return nil, false, err
			}
		}
		return e, false, nil
	})
}

// inSubquery rewrites the references from a correlated subquery to the columns of this query.
func (g *groupRewriter) inSubquery(e *expr.Subquery) error {
	sub := g.b.opt.Subqueries[e.ID]
	if !sub.Correlated {
		return nil
	}
	return logical.MapExprs(sub.Rel, func(x expr.Expr) (expr.Expr, error) {
		return expr.Transform(x, func(e expr.Expr) (expr.Expr, bool, error) {
			c, ok := e.(*expr.Column)
			if !ok || !g.local.Has(c.Index) {
				if s, ok := e.(*expr.Subquery); ok {
					return e, false, g.inSubquery(s)
				}
				return e, false, nil
			}
			for i := range g.by {
				if logical.SameExpr(g.by[i], c) {
					return g.out[i].Ref(), true, nil
				}
			}
			if d := g.addDependentColumn(c); d != nil {
				return d, true, nil
			}
			return nil, false, g.b.errorf(g.b.refOffset(c), dberr.GroupingError,
				"subquery uses ungrouped column \"%s\" from outer query", g.qualifiedColumnName(c))
		})
	})
}

// qualifiedColumnName returns the column's name qualified with its table, as PostgreSQL shows it in errors.
func (g *groupRewriter) qualifiedColumnName(e *expr.Column) string {
	if strings.Contains(e.Name, ".") {
		return e.Name
	}
	for _, it := range g.s.items {
		for i := range it.cols {
			if it.cols[i].id == e.Index && it.name != "" {
				return it.name + "." + it.cols[i].name
			}
		}
	}
	return e.Name
}

// addDependentColumn adds a column to the grouping if it is functionally dependent on it, that is,
// if the query groups by the whole primary key of its table. It returns nil otherwise.
func (g *groupRewriter) addDependentColumn(e *expr.Column) expr.Expr {
	for _, it := range g.s.items {
		for i := range it.cols {
			if it.cols[i].id != e.Index || it.cols[i].table == 0 {
				continue
			}
			coll := g.b.Snapshot.Collection(it.cols[i].table)
			if coll == nil || coll.HiddenKey {
				return nil
			}
			for _, key := range coll.PrimaryKey {
				if !g.groupsBy(it, key) {
					return nil
				}
			}
			g.b.defining.recordKeyDependency(coll.ID)
			c := g.b.opt.NewColumn(e.Name, e.Typ)
			c.Table, c.Attr = it.cols[i].table, it.cols[i].attr
			g.by = append(g.by, e)
			g.out = append(g.out, c)
			return c.Ref()
		}
	}
	return nil
}

func (g *groupRewriter) groupsBy(it *scopeItem, attr uint32) bool {
	for i := range it.cols {
		if it.cols[i].attr != attr || it.cols[i].table == 0 {
			continue
		}
		for at, x := range g.by {
			if c, ok := x.(*expr.Column); ok && c.Index == it.cols[i].id && inEverySet(g.sets, at) {
				return true
			}
		}
	}
	return false
}
