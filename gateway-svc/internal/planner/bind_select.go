package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// bindQuery binds a SELECT, VALUES or set operation. s is a new scope whose parent is the enclosing
// query. want gives the types for untyped output columns, for example the target columns of an
// INSERT. If it is nil, they become text.
func (b *binder) bindQuery(s *scope, q *ast.Select, want []value.Type) (logical.Rel, error) {
	if err := b.enterNesting(q.Pos()); err != nil {
		return nil, err
	}
	defer b.leaveNesting()
	if q.Into != nil {
		return nil, b.unsupportedError(q.Pos(), "SELECT ... INTO is not supported")
	}
	if q.AsOf != nil && s.parent != nil {
		return nil, b.unsupportedError(q.AsOf.Pos(), "AS OF SYSTEM TIME is allowed only in the outermost query")
	}
	if q.WithTies {
		return nil, b.unsupportedError(q.Pos(), "WITH TIES is not supported")
	}
	if err := b.noteChangeRead(s, q); err != nil {
		return nil, err
	}
	if err := b.bindWith(s, q.With); err != nil {
		return nil, err
	}
	switch {
	case q.Op != ast.NoSetOp:
		return b.setOperation(s, q, want)
	case q.Values != nil:
		return b.bindValues(s, q, want)
	}
	return b.selectQuery(s, q, want)
}

// selectQuery binds a plain SELECT.
func (b *binder) selectQuery(s *scope, q *ast.Select, want []value.Type) (logical.Rel, error) {
	s.clause = clauseFrom
	r, err := b.bindFrom(s, q.From)
	if err != nil {
		return nil, err
	}
	// Bind the clauses in the same order as PostgreSQL, so that a query with several errors reports
	// the same one first.
	s.clause = clauseSelect
	sets, windows := &setCalls{}, &windowCalls{named: q.Windows}
	s.group, s.sets, s.windows = &grouping{matches: len(q.GroupBy) > 0 || q.Distinct || len(q.DistinctOn) > 0}, sets, windows
	s.gapfill = &gapfillCalls{}
	if len(q.GroupBy) > 0 || q.Having != nil {
		s.group.grouped = true
	}
	targets, err := b.bindTargets(s, q.Targets)
	if err != nil {
		return nil, err
	}
	for i := range targets {
		t := &targets[i]
		if isUntyped(t.x.Type()) && (!s.open || q.Distinct) {
			to := textType
			if i < len(want) && want[i].Kind != value.Null {
				to = want[i]
			}
			if t.x, err = b.coerce(t.x, to, expr.Assignment, t.offset); err != nil {
				return nil, err
			}
		}
	}
	if b.defining != nil {
		b.defineSelect(s, q, targets)
	}
	visible := len(targets)
	s.sets, s.windows = nil, nil
	if q.Where != nil {
		s.clause = clauseWhere
		cond, err := b.bindCondition(s, q.Where, "WHERE")
		if err != nil {
			return nil, err
		}
		if len(q.GroupBy) > 0 {
			s.gapfill.where = logical.Conjuncts(nil, cond)
		}
		r = b.opt.Filter(r, logical.Conjuncts(nil, cond))
	}
	var having expr.Expr
	if q.Having != nil {
		s.clause = clauseHaving
		if having, err = b.bindCondition(s, q.Having, "HAVING"); err != nil {
			return nil, err
		}
	}
	s.clause, s.sets, s.windows = clauseOrderBy, sets, windows
	targets, order, err := b.orderBy(s, q, targets, visible)
	if err != nil {
		return nil, err
	}
	s.windows = nil
	groupBy, groupingSets, err := b.groupingSets(s, q, targets)
	if err != nil {
		return nil, err
	}
	for _, x := range groupBy {
		if c := windows.firstResultIn(x); c != nil {
			return nil, b.errorf(b.refOffset(c), dberr.WindowingError, "window functions are not allowed in GROUP BY")
		}
	}
	s.clause, s.windows = clauseOrderBy, windows // DISTINCT ON and WINDOW follow the rules of ORDER BY
	var distinctOn []expr.Expr
	if len(q.DistinctOn) > 0 {
		if targets, distinctOn, err = b.distinctOn(s, q, targets, visible, order); err != nil {
			return nil, err
		}
	}
	if err := windows.bindDefinitions(b, s); err != nil {
		return nil, err
	}
	if err := b.checkGapfillGrouping(s.gapfill, groupBy, groupingSets != nil); err != nil {
		return nil, err
	}
	if s.group.grouped {
		g := &groupRewriter{b: b, s: s, by: groupBy, sets: groupingSets}
		if r, err = g.applyGrouping(r, targets, &having, order, distinctOn, sets); err != nil {
			return nil, err
		}
	}
	if having != nil {
		r = &logical.Filter{Input: r, Conds: logical.Conjuncts(nil, having)}
	}
	return b.finishSelect(s, q, sets.applyTo(windows.applyTo(s.gapfill.applyTo(r))), targets, visible, order, distinctOn)
}

// finishSelect adds row locking, the projection, DISTINCT, ORDER BY and LIMIT on top of r.
func (b *binder) finishSelect(s *scope, q *ast.Select, r logical.Rel, targets []target, visible int, order []orderItem, distinctOn []expr.Expr) (logical.Rel, error) {
	fuse, err := b.fuseRankings(q, r, targets, order)
	if err != nil {
		return nil, err
	} else if fuse != nil {
		r = fuse
	}
	inOrder := false // set if locking has already sorted the rows
	if len(q.Locking) > 0 {
		if err := b.bindLocking(s, q, r); err != nil {
			return nil, err
		}
		r, inOrder = b.lockJoined(s, q, r, targets, order)
	}
	p := &logical.Project{Input: r, Exprs: make([]expr.Expr, 0, len(targets)), Out: make([]logical.Column, 0, len(targets))}
	for i := range targets {
		c := b.opt.NewColumn(targets[i].name, targets[i].x.Type())
		if col, ok := targets[i].x.(*expr.Column); ok {
			c.Table, c.Attr = b.columnOrigin(s, col.Index)
		}
		if row, ok := targets[i].x.(*expr.RowCtor); ok {
			b.noteRow(c.ID, row)
		} else if t := targets[i].x.Type(); t.Kind == value.Record && !isComposite(t) {
			b.noteRow(c.ID, b.rowOf(targets[i].x)) // for example, the output parameters of a function
		}
		p.Exprs = append(p.Exprs, targets[i].x)
		p.Out = append(p.Out, c)
	}
	keys := make([]expr.SortKey, len(order))
	for i, o := range order {
		keys[i] = expr.SortKey{X: p.Out[o.target].Ref(), Desc: o.desc, NullsFirst: o.nullsFirst}
	}
	on := make([]expr.Expr, len(distinctOn))
	for i, x := range distinctOn {
		if j := slices.IndexFunc(targets, func(t target) bool { return logical.SameExpr(t.x, x) }); j >= 0 {
			on[i] = p.Out[j].Ref()
		}
	}
	var out logical.Rel = p
	var postponed *logical.Project
	if q.Distinct && len(q.DistinctOn) == 0 {
		for i := range p.Out {
			if !value.Orderable(p.Out[i].Type) {
				return nil, b.errorf(targets[i].offset, dberr.UndefinedFunction, "could not identify an equality operator for type %s", value.FormatType(p.Out[i].Type))
			}
		}
		out = &logical.Distinct{Input: out}
	} else if len(order) > 0 && !inOrder {
		out, postponed = b.postponeVolatile(p, keys, on)
	}
	if len(order) > 0 && !inOrder {
		out = &logical.Sort{Input: out, Keys: keys}
	}
	if len(on) > 0 {
		out = &logical.Distinct{Input: out, On: on}
	}
	if postponed != nil {
		postponed.Input, out = out, postponed
	}
	if out, err = b.bindLimit(s, q, out); err != nil {
		return nil, err
	}
	if fuse != nil {
		fuse.Count = fusionCandidates(out.(*logical.Limit))
	}
	if visible < len(p.Out) {
		out = logical.KeepColumns(out, p.Out[:visible])
	}
	return out, nil
}

// postponeVolatile splits a projection whose rows will be sorted by keys and made distinct by on.
// Volatile columns that neither of these needs move to after, which the caller puts above the sort, so
// that nextval numbers the rows in their final order. after is nil if there are no such columns.
func (b *binder) postponeVolatile(p *logical.Project, keys []expr.SortKey, on []expr.Expr) (before, after *logical.Project) {
	if !slices.ContainsFunc(p.Exprs, b.opt.HasVolatile) {
		return p, nil
	}
	var sorted, inputs logical.ColumnSet
	for _, k := range keys {
		b.opt.AddUsedColumns(&sorted, k.X)
	}
	for _, x := range on {
		b.opt.AddUsedColumns(&sorted, x)
	}
	before, after = &logical.Project{Input: p.Input}, &logical.Project{Exprs: slices.Clone(p.Exprs), Out: p.Out}
	for i, x := range p.Exprs {
		if b.opt.HasVolatile(x) && !sorted.Has(p.Out[i].ID) {
			b.opt.AddUsedColumns(&inputs, x)
			continue
		}
		before.Exprs, before.Out = append(before.Exprs, x), append(before.Out, p.Out[i])
		after.Exprs[i] = p.Out[i].Ref()
	}
	if len(before.Out) == len(p.Out) {
		return p, nil
	}
	for _, c := range p.Input.Columns() {
		if inputs.Has(c.ID) {
			before.PassThrough(c)
		}
	}
	return before, after
}

// columnOrigin returns the table column from which a column of the query's FROM clause comes, or
// zeros if there is none.
func (b *binder) columnOrigin(s *scope, id int) (table catalog.ID, attr uint32) {
	for _, it := range s.items {
		for i := range it.cols {
			if c := &it.cols[i]; c.id == id && c.merged == nil {
				return c.table, c.attr
			}
		}
	}
	return 0, 0
}

// bindLimit binds LIMIT and OFFSET.
func (b *binder) bindLimit(s *scope, q *ast.Select, in logical.Rel) (logical.Rel, error) {
	if q.Limit == nil && q.Offset == nil {
		return in, nil
	}
	l := &logical.Limit{Input: in}
	var err error
	if l.Count, err = b.rowCount(s, q.Limit, clauseLimit, clauseNames[clauseLimit]); err != nil {
		return nil, err
	}
	if l.Offset, err = b.rowCount(s, q.Offset, clauseOffset, clauseNames[clauseOffset]); err != nil {
		return nil, err
	}
	return l, nil
}

// rowCount binds a row count, such as the argument of LIMIT. what names the clause in errors. It
// returns nil if e is nil.
func (b *binder) rowCount(s *scope, e ast.Expr, c clause, what string) (expr.Expr, error) {
	if e == nil {
		return nil, nil
	}
	x, err := b.bindWithoutColumns(s, e, c, what)
	if err != nil {
		return nil, err
	}
	if t := x.Type(); t.Kind != value.Unknown && !expr.CanCast(t, int8Type, expr.Assignment) {
		return nil, b.errorf(startOffset(e), dberr.DatatypeMismatch, "argument of %s must be type bigint, not type %s", what, value.FormatType(t))
	}
	return b.coerce(x, int8Type, expr.Assignment, startOffset(e))
}

// bindWithoutColumns binds an expression that must not refer to the columns of s. what names the
// clause in errors.
func (b *binder) bindWithoutColumns(s *scope, e ast.Expr, c clause, what string) (expr.Expr, error) {
	outer := &scope{parent: s.parent, ctes: s.ctes, clause: c}
	x, err := b.bindExpr(outer, e)
	if err != nil && b.namesColumn(s, e) {
		return nil, b.errorf(startOffset(e), dberr.InvalidColumnReference, "argument of %s must not contain variables", what)
	}
	s.correlated = s.correlated || outer.correlated
	return x, err
}

// namesColumn reports whether e is a column name that resolves in s.
func (b *binder) namesColumn(s *scope, e ast.Expr) bool {
	c, ok := e.(*ast.ColumnRef)
	if !ok || c.Star {
		return false
	}
	x, err := b.resolveColumnRef(s, c.Parts, c.Pos())
	return err == nil && x != nil
}
