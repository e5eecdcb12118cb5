package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// goalOf returns the goal that a limit sets for its input. l may be nil.
func (lo *Lowerer) goalOf(l *logical.Limit) (g logical.Goal) {
	if l == nil || l.Count == nil {
		return g
	}
	for _, x := range []expr.Expr{l.Count, l.Offset} {
		k, _ := knownValue(x)
		if v := k.valueFor(lo.opt.Params); !v.IsNull() {
			g.Rows += float64(max(1, v.Int()))
		} else if x != nil {
			g.Rows += physical.FirstLookups
		}
	}
	if logical.IsRepeatable(l.Count) && (l.Offset == nil || logical.IsRepeatable(l.Offset)) {
		g.Limit = l
	}
	return g
}

// planForGoal returns r planned for the goal g. ordered reports whether its rows already come in the
// goal's order, so that no sort is needed.
func (lo *Lowerer) planForGoal(r logical.Rel, g logical.Goal) (out logical.Rel, ordered bool) {
	if isJoinBlock(r) {
		if g.PerGroup != nil {
			return r, false
		}
		return lo.newJoinBlock(r).planJoins(r, &g)
	}
	switch r := r.(type) {
	case *logical.Scan:
		if r.Lock == plan.NoLock {
			return lo.planScanForGoal(r, g), false
		}
	case *logical.CTERead:
		if r.CTE.IsTransparent() {
			return lo.planForGoal(logical.InlineCTE(r), g)
		}
	case *logical.Project:
		if g, ok := g.Translate(r.Below); ok && (isJoinBlock(r.Input) || !slices.ContainsFunc(r.Exprs, IsGatewayOnly)) {
			p := *r
			p.Input, ordered = lo.planForGoal(r.Input, g)
			return &p, ordered
		}
	case *logical.Group:
		return lo.firstGroups(r, g), false
	}
	return r, false
}

func IsGatewayOnly(x expr.Expr) bool {
	ok, _ := CanPushDown(x)
	return !ok
}

// firstGroups lets shards stop after the groups that a limit needs, if an index returns the rows in
// group order. This is correct because a group that is among the first groups overall is also among
// the first groups of every shard that has it.
func (lo *Lowerer) firstGroups(r *logical.Group, g logical.Goal) logical.Rel {
	scan, ok := r.Input.(*logical.Scan)
	if !ok || !scan.CanReorder() || isJoinBlock(scan) || r.Limit != nil || g.Limit == nil || len(r.By) == 0 || r.Sets != nil {
		return r
	}
	g.Keys = slices.Clone(g.Keys)
	for i := range r.By {
		c := r.Out[i].Ref()
		if !slices.ContainsFunc(g.Keys, func(k expr.SortKey) bool { return logical.SameExpr(k.X, c) }) {
			g.Keys = append(g.Keys, expr.SortKey{X: c})
		}
	}
	rows, ok := g.Translate(func(x expr.Expr) expr.Expr { return logical.Substitute(x, r.Out, r.By) })
	if !ok || len(g.Keys) != len(r.By) {
		return r
	}
	all := lo.estimate(scan).Rows
	rows.Rows *= all / lo.estimateGroups(r.By, all)
	first := *r
	first.Input, first.Limit = scan.WithGoal(rows), g.Limit
	if lo.bestPath(first.Input.(*logical.Scan)).sorted < len(rows.Keys) {
		return r
	}
	return &logical.Limit{Input: &logical.Sort{Input: &first, Keys: g.Keys}, Count: g.Limit.Count, Offset: g.Limit.Offset, KeepsOffset: true}
}

// planMinMax optimizes an aggregation that consists only of min and max. If indexes can find the
// extreme values, it returns a plan that reads only the rows with those values. Otherwise it
// returns the aggregation's input.
func (lo *Lowerer) planMinMax(r *logical.Group, need logical.ColumnSet) logical.Rel {
	scan, ok := r.Input.(*logical.Scan)
	if !ok || !scan.CanReorder() || len(r.By) > 0 || len(r.Calls) == 0 || slices.ContainsFunc(scan.WithPolicy().Conds, IsGatewayOnly) {
		return r.Input
	}
	cols := neededColumns(scan, need)
	var all logical.Rel
	for i := range r.Calls {
		c := &r.Calls[i]
		name := expr.Lookup(c.Func).Name
		if name != "min" && name != "max" || c.Filter != nil || c.Args[0].Type().Kind == value.Record {
			return r.Input
		}
		keys := []expr.SortKey{{X: c.Args[0], Desc: name == "max"}}
		s := lo.opt.withConds(scan, []expr.Expr{&expr.IsNull{X: c.Args[0], Negate: true}}).(*logical.Scan)
		if lo.bestPath(s.WithGoal(logical.Goal{Keys: keys, Rows: 1})).sorted == 0 {
			return r.Input
		}
		first := logical.KeepColumns(&logical.Limit{Input: &logical.Sort{Input: s, Keys: keys}, Count: one}, cols)
		if all != nil {
			first = &logical.SetOp{Kind: logical.Union, All: true, Left: all, Right: first, Out: cols}
		}
		all = first
	}
	return all
}

// projectAfterLimit moves a projection that shards cannot compute above its limit, so that it is
// computed only for the rows that the limit keeps. It returns nil if there is no such projection or
// if the sort depends on it.
func (opt *Optimizer) projectAfterLimit(r *logical.Limit) logical.Rel {
	in, g := r.Input, logical.Goal{}
	if s, ok := in.(*logical.Sort); ok {
		in, g.Keys = s.Input, s.Keys
	}
	p, ok := in.(*logical.Project)
	if !ok || logical.LocksRows(p) {
		return nil
	}
	if opt.projectsVolatile(p) && !slices.ContainsFunc(p.Exprs, exec.Locks) {
		return limitBelowVolatile(r)
	}
	if !slices.ContainsFunc(p.Exprs, IsGatewayOnly) {
		return nil
	}
	if g, ok = g.Translate(p.Below); !ok {
		return nil
	}
	l := *r
	if l.Input = p.Input; len(g.Keys) > 0 {
		l.Input = &logical.Sort{Input: p.Input, Keys: g.Keys}
	}
	return &logical.Project{Input: &l, Exprs: p.Exprs, Out: p.Out}
}

// projectsVolatile reports whether r, or a projection directly below it, computes something volatile.
func (opt *Optimizer) projectsVolatile(r logical.Rel) bool {
	p, ok := r.(*logical.Project)
	return ok && (slices.ContainsFunc(p.Exprs, opt.HasVolatile) || opt.projectsVolatile(p.Input))
}

// limitBelowVolatile is projectAfterLimit for a volatile projection. As in PostgreSQL, the
// projection is evaluated for the rows that OFFSET skips, and for none after the last row of the
// result.
func limitBelowVolatile(r *logical.Limit) logical.Rel {
	p, ok := r.Input.(*logical.Project)
	if !ok || r.Count == nil {
		return nil // a sort between the two needs all rows
	}
	below := *r
	below.Input = p.Input
	above := &logical.Project{Input: &below, Exprs: p.Exprs, Out: p.Out}
	if r.Offset == nil || r.KeepsOffset {
		return above
	}
	if l, ok := p.Input.(*logical.Limit); ok && l.KeepsOffset || !logical.IsRepeatable(r.Count) || !logical.IsRepeatable(r.Offset) {
		return nil
	}
	below.KeepsOffset = true
	return &logical.Limit{Input: above, Count: r.Count, Offset: r.Offset}
}

// planTopNInput returns the input of r, planned for the goal that r sets, and that goal.
func (lo *Lowerer) planTopNInput(r *logical.TopN) (logical.Rel, logical.Goal) {
	g := logical.Goal{Keys: r.Keys, PerGroup: r.By, Rows: lo.goalOf(&logical.Limit{Count: r.Count}).Rows}
	in, _ := lo.planForGoal(r.Input, g)
	return in, g
}
