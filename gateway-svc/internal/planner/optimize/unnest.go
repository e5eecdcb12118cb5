package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// semiJoin converts a condition [NOT] EXISTS (query) or x [NOT] IN (query) on the columns in outer
// to a semijoin or antijoin, whose left side the caller sets. It returns nil if that is not
// possible.
//
// During binding, sure is nil, and only conversions that need no cost estimate are made. Later,
// sure reports whether an expression is never NULL.
func (lo *Lowerer) semiJoin(c expr.Expr, outer logical.ColumnSet, sure func(expr.Expr) bool) *logical.Join {
	opt, j := lo.opt, &logical.Join{JoinSpec: logical.JoinSpec{Kind: exec.SemiJoin}}
	n, not := c.(*expr.Not)
	if not {
		c = n.X
	}
	q, ok := c.(*expr.Subquery)
	if !ok || q.Kind != expr.Exists && q.Kind != expr.InAny || !opt.UsesAny(q, outer) || slices.ContainsFunc(q.Left, logical.HasSubquery) || expr.IsVolatile(q) {
		return nil
	}
	if not = not != q.Negate; not {
		j.Kind = exec.AntiJoin
	}
	if j.Right = opt.Subqueries[q.ID].Rel; q.Kind == expr.Exists {
		j.Right = withoutLimit(j.Right)
	}
	correlated, cols := opt.refersTo(j.Right, outer), j.Right.Columns()
	for i, l := range q.Left {
		if len(q.Ops) > 1 && expr.Comparison(q.Ops[i]) != expr.EQ || not && sure == nil {
			return nil
		}
		j.NotIn = j.NotIn || not && !(sure(l) && neverNull(j.Right, cols[i].Ref()) && expr.Comparison(q.Ops[i]) != expr.NoCompare)
		j.On = append(j.On, &expr.Call{Func: q.Ops[i], Args: []expr.Expr{l, cols[i].Ref()}, Typ: value.Of(value.Bool), Pos: q.Pos})
	}
	if j.NotIn {
		_, _, ok := EqualityOperands(j.On[0])
		if _, column := StripRelabel(q.Left[0]).(*expr.Column); !ok || !column || correlated || len(j.On) > 1 {
			return nil
		}
	}
	if !correlated {
		return j
	}
	if p, ok := j.Right.(*logical.Project); ok { // its columns are then computed only for rows that pass the rest of ON
		for i := range j.On {
			if j.On[i] = p.Below(j.On[i]); j.On[i] == nil {
				return nil
			}
		}
		j.Right = p.Input
	}
	in, on, ok := puller{opt, outer, false}.pullUpConditions(j.Right)
	if !ok && sure != nil {
		in, on, ok = lo.decorrelate(j.Right, outer)
	}
	if !ok {
		return nil
	}
	j.Right, j.On = in, append(on, j.On...)
	return j
}

// withoutLimit removes a limit that does not affect EXISTS.
func withoutLimit(r logical.Rel) logical.Rel {
	if l, ok := r.(*logical.Limit); ok && l.Offset == nil && !logical.LocksRows(r) {
		if k, _ := knownValue(l.Count); !k.constant.IsNull() && k.constant.Int() > 0 {
			return logical.WithoutOutput(l.Input)
		}
	}
	return r
}

// unnestScalars replaces the scalar subqueries in x that are correlated with outer by columns of left
// joins. It offers each join to take, and keeps the subquery if take returns false. It also keeps
// subqueries that x evaluates only conditionally.
func (lo *Lowerer) unnestScalars(x expr.Expr, outer logical.ColumnSet, take func(*logical.Join) bool) expr.Expr {
	joined := map[int]expr.Expr{}
	var visit func(x expr.Expr) bool
	visit = func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Call, *expr.Cast, *expr.Not, *expr.IsNull:
			return true
		case *expr.Coalesce:
			expr.Walk(x.Args[0], visit)
		case *expr.Subquery:
			if x.Kind == expr.Scalar && lo.opt.UsesAny(x, outer) && joined[x.ID] == nil {
				if j, result := lo.scalarJoin(lo.opt.Subqueries[x.ID].Rel, outer); j != nil && !Overlap(logical.ColumnsOf(j.Right), outer) && take(j) {
					joined[x.ID] = result
				}
			}
		}
		return false
	}
	expr.Walk(x, visit)
	x, _ = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		if q, ok := x.(*expr.Subquery); ok && joined[q.ID] != nil {
			return joined[q.ID], nil
		}
		return x, nil
	})
	return x
}

// scalarJoin converts a scalar subquery to a left join, whose left side the caller sets. It also
// returns the expression for the subquery's value. It returns nil if that is not possible.
func (lo *Lowerer) scalarJoin(r logical.Rel, outer logical.ColumnSet) (j *logical.Join, result expr.Expr) {
	j = &logical.Join{JoinSpec: logical.JoinSpec{Kind: exec.LeftJoin, Scalar: true, Single: true}}
	result, ok := r.Columns()[0].Ref(), false
	if p, is := r.(*logical.Project); is && logical.IsRepeatable(p.Exprs[0]) {
		if g, is := p.Input.(*logical.Group); is && len(g.By) == 0 {
			// The single group becomes one group for each key that has rows. Keys without rows get the
			// values that the aggregates have for an empty input.
			byKey := *g
			byKey.Keyed = true
			r, result, j.Single = &byKey, logical.ReplaceColumns(p.Exprs[0], g.EmptyGroupValue), false
		}
	}
	if j.Right, j.On, ok = lo.decorrelate(r, outer); !ok {
		return nil, nil
	}
	return j, result
}

// unnestProjection returns the projection with its subqueries converted to joins with its input. It
// returns nil if none can be converted.
func (lo *Lowerer) unnestProjection(r *logical.Project, need logical.ColumnSet) *logical.Project {
	if !slices.ContainsFunc(r.Exprs, logical.HasSubquery) || logical.LocksRows(r) { // a join reads ahead, and would lock too many rows
		return nil
	}
	p := &logical.Project{Input: r.Input, Exprs: slices.Clone(r.Exprs), Out: r.Out}
	for i, x := range p.Exprs {
		if need.Has(p.Out[i].ID) && logical.HasSubquery(x) {
			p.Exprs[i] = lo.unnestScalars(x, logical.ColumnsOf(p.Input), func(j *logical.Join) bool {
				j.Left, p.Input = p.Input, j
				return true
			})
		}
	}
	if p.Input == r.Input {
		return nil
	}
	return p
}

// decorrelate decorrelates r. It returns a plan that produces the rows for all values of the outer
// columns at once, and the join conditions that select the rows for one outer row. It returns false
// if the new plan could fail where r does not, or if it is neither small nor able to use an index.
func (lo *Lowerer) decorrelate(r logical.Rel, outer logical.ColumnSet) (in logical.Rel, on []expr.Expr, ok bool) {
	if in, on, ok = (puller{lo.opt, outer, true}).pullUpConditions(r); !ok {
		return nil, nil, false
	}
	keys := lo.opt.keysOf(on, logical.ColumnsOf(in), outer)
	if isUnsafeToReadAll(in) || len(keys) == 0 || slices.ContainsFunc(slices.Concat(keys, interdependentConds(on)), func(x expr.Expr) bool { return !logical.IsSafeToEvaluate(x) }) {
		return nil, nil, false
	}
	return in, on, lo.planLookup(in, keys, false) != nil || lo.estimate(in).Work < defaultRows*scanCost
}

// interdependentConds returns the conditions if there are several, because one of them may be what
// prevents another from failing.
func interdependentConds(on []expr.Expr) []expr.Expr {
	if len(on) < 2 {
		return nil
	}
	return on
}

// isUnsafeToReadAll reports whether reading all of r may fail or never end, even though reading a
// part of it would succeed.
func isUnsafeToReadAll(r logical.Rel) bool {
	switch r := r.(type) {
	case *logical.Recursive:
		return true
	case *logical.CTERead: // a shared CTE is read completely in any case
		return r.CTE.Uses == 1 && r.CTE.IsInlined() && isUnsafeToReadAll(r.CTE.Rel)
	}
	return logical.AnyExpr(r, func(x expr.Expr) bool { return !logical.IsSafeToEvaluate(x) }) || slices.ContainsFunc(logical.Inputs(r), isUnsafeToReadAll)
}

// keysOf returns the operands on the own side of the equalities between the column sets own and
// outer.
func (opt *Optimizer) keysOf(conds []expr.Expr, own, outer logical.ColumnSet) (keys []expr.Expr) {
	for _, e := range opt.joinEqualities(conds, outer, own) {
		keys = append(keys, e.r)
	}
	return keys
}

// puller extracts the conditions that refer to the columns in outer from scans, filters and joins.
// If deep is set, it also extracts them from below projections, groupings and limits.
type puller struct {
	opt   *Optimizer
	outer logical.ColumnSet
	deep  bool
}

// pullUpConditions returns r without the correlated conditions, extended by the columns that they need, and the
// conditions themselves. It returns false if anything else in r refers to the outer columns.
func (p puller) pullUpConditions(r logical.Rel) (out logical.Rel, on []expr.Expr, ok bool) {
	if !p.opt.refersTo(r, p.outer) {
		return r, nil, true
	}
	take := func(conds []expr.Expr) (stay []expr.Expr) {
		for _, c := range conds {
			if p.opt.UsesAny(c, p.outer) || expr.IsVolatile(c) {
				on = append(on, c)
			} else {
				stay = append(stay, c)
			}
		}
		return stay
	}
	switch r := r.(type) {
	case *logical.Scan:
		s := *r
		s.Conds = take(s.Conds)
		out, ok = &s, s.CanReorder()
	case *logical.VirtualScan: // a virtual table finds its rows faster if it keeps the condition
		v := *r
		v.Conds = take(v.Conds)
		out, ok = &v, !p.deep
	case *logical.Filter:
		f := *r
		f.Input, on, ok = p.pullUpConditions(f.Input)
		f.Conds, out = take(f.Conds), &f
	case *logical.Join:
		j := *r
		j.Left, on, ok = p.pullUpConditions(j.Left)
		if out, ok = &j, ok && j.Kind != exec.RightJoin && j.Kind != exec.FullJoin; ok && j.Kind == exec.InnerJoin {
			var more []expr.Expr
			j.Right, more, ok = p.pullUpConditions(j.Right)
			on = append(on, more...)
			j.On = take(j.On)
		}
	default:
		if p.deep {
			out, on, ok = p.pullThrough(r)
		}
	}
	return out, on, ok && !p.opt.refersTo(out, p.outer) && !logical.LocksRows(out)
}

func (p puller) pullThrough(r logical.Rel) (out logical.Rel, on []expr.Expr, ok bool) {
	below := logical.Inputs(r)
	if len(below) != 1 {
		return nil, nil, false
	}
	in, on, ok := p.pullUpConditions(below[0])
	if !ok || len(on) == 0 {
		return nil, nil, false
	}
	keys := p.opt.keysOf(on, logical.ColumnsOf(in), p.outer)
	switch r := r.(type) {
	case *logical.Project:
		wider := &logical.Project{Input: in, Exprs: slices.Clip(r.Exprs), Out: slices.Clip(r.Out)}
		var named logical.ColumnSet
		p.opt.AddUsedColumns(&named, logical.Conjunction(on))
		for _, c := range in.Columns() {
			if named.Has(c.ID) && !logical.ColumnsOf(wider).Has(c.ID) {
				wider.PassThrough(c)
			}
		}
		return wider, on, true
	case *logical.Sort:
		return &logical.Sort{Input: in, Keys: r.Keys}, on, true
	case *logical.Limit:
		top := &logical.TopN{Input: in, By: keys, Count: r.Count}
		if s, is := in.(*logical.Sort); is {
			top.Input, top.Keys = s.Input, s.Keys
		}
		return top, on, len(keys) == len(on) && r.Offset == nil && logical.IsStatementConstant(r.Count) && (top.Keys != nil || !containsSort(in))
	case *logical.Group:
		if len(keys) != len(on) || r.Sets != nil || len(r.By) == 0 && !r.Keyed || slices.ContainsFunc(r.Calls, mayFail) {
			return nil, nil, false
		}
		g := &logical.Group{Input: in, By: slices.Concat(keys, r.By), Calls: r.Calls}
		for i, key := range keys {
			c, call := p.opt.NewColumn(expr.Format(key), key.Type()), *on[i].(*expr.Call)
			call.Args = slices.Clone(call.Args)
			call.Args[slices.Index(call.Args, key)] = c.Ref()
			g.Out, on[i] = append(g.Out, c), &call
		}
		g.Out = append(g.Out, r.Out...)
		return g, on, true
	}
	return nil, nil, false
}

// containsSort reports whether r contains a sort.
func containsSort(r logical.Rel) bool {
	_, is := r.(*logical.Sort)
	return is || slices.ContainsFunc(logical.Inputs(r), containsSort)
}

// mayFail reports whether an aggregate rejects some inputs, such as a NULL object key or arrays of
// different sizes.
func mayFail(c expr.AggCall) bool {
	return c.Steps != nil || len(c.Args) > 1 && expr.Lookup(c.Func).Name != "string_agg" || len(c.Args) == 1 && c.Args[0].Type().Kind == value.Array
}
