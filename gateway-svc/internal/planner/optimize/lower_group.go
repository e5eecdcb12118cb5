package optimize

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

func (lo *Lowerer) lowerGroup(r *logical.Group, need logical.ColumnSet) (Lowered, error) {
	var es []expr.Expr
	es = append(es, r.By...)
	for i := range r.Calls {
		es = append(es, expr.AggInputs(&r.Calls[i])...)
		es = append(es, r.Calls[i].Filter)
	}
	sub := lo.withUsedColumns(nil, es...)
	in, err := lo.lower(lo.planMinMax(r, sub), sub)
	if err != nil {
		return Lowered{}, err
	}
	n := &physical.Group{Sets: r.Sets}
	var cols Layout
	for _, c := range r.Out {
		cols = append(cols, c.ID)
	}
	if in.Open != nil {
		agg, ok, err := lo.pushGroup(in.Open, r)
		if err != nil {
			return Lowered{}, err
		}
		if ok {
			n.Mode = exec.Final
			n.Input = in.Open.finishPartialAggregate()
			for i := range agg.Calls {
				n.Calls = append(n.Calls, physical.AggText(&agg.Calls[i]))
			}
			for _, g := range agg.GroupBy {
				n.By = append(n.By, expr.Format(g))
			}
			if n.Aggregation, err = exec.NewAggregation(exec.Final, agg.GroupBy, agg.Calls); err != nil {
				return Lowered{}, err
			}
			return Lowered{Node: n, cols: cols}, nil
		}
	}
	if in, err = lo.closeRead(in, sub); err != nil {
		return Lowered{}, err
	}
	n.Input = in.Node
	by := make([]expr.Expr, len(r.By))
	for i, e := range r.By {
		if by[i], err = lo.LowerExpr(e, in.cols); err != nil {
			return Lowered{}, err
		}
		n.By = append(n.By, expr.Format(by[i]))
	}
	calls := make([]expr.AggCall, len(r.Calls))
	for i := range r.Calls {
		if calls[i], err = lo.mapAggCall(&r.Calls[i], func(e expr.Expr) (expr.Expr, error) { return lo.LowerExpr(e, in.cols) }); err != nil {
			return Lowered{}, err
		}
		n.Calls = append(n.Calls, physical.AggText(&calls[i]))
	}
	if n.Aggregation, err = exec.NewAggregation(exec.Complete, by, calls); err != nil {
		return Lowered{}, err
	}
	return Lowered{Node: n, cols: cols}, nil
}

// mapAggCall returns a copy of an aggregate call with f applied to each of its expressions.
func (lo *Lowerer) mapAggCall(c *expr.AggCall, f func(expr.Expr) (expr.Expr, error)) (expr.AggCall, error) {
	out := *c
	out.Args = make([]expr.Expr, len(c.Args))
	out.OrderBy = make([]expr.SortKey, len(c.OrderBy))
	var err error
	for i, a := range c.Args {
		if out.Args[i], err = f(a); err != nil {
			return out, err
		}
	}
	for i, k := range c.OrderBy {
		out.OrderBy[i] = k
		if out.OrderBy[i].X, err = f(k.X); err != nil {
			return out, err
		}
	}
	if c.Filter != nil {
		out.Filter, err = f(c.Filter)
	}
	return out, err
}

// lowerWindow lowers window functions. The input is already sorted in the order that they require.
func (lo *Lowerer) lowerWindow(r *logical.Window, need logical.ColumnSet) (Lowered, error) {
	var es []expr.Expr
	_ = logical.MapOwnExprs(r, func(e expr.Expr) (expr.Expr, error) {
		es = append(es, e)
		return e, nil
	})
	in, err := lo.lowerAndClose(r.Input, lo.withUsedColumns(need, es...))
	if err != nil {
		return Lowered{}, err
	}
	here := func(e expr.Expr) (expr.Expr, error) { return lo.LowerExpr(e, in.cols) }
	n := &physical.Window{Input: in.Node}
	by, order, calls := make([]expr.Expr, len(r.By)), slices.Clone(r.Order), slices.Clone(r.Calls)
	for i, e := range r.By {
		if by[i], err = here(e); err != nil {
			return Lowered{}, err
		}
	}
	for i := range order {
		if order[i].X, err = here(order[i].X); err != nil {
			return Lowered{}, err
		}
	}
	cols := slices.Clone(in.cols)
	for i := range calls {
		c := &calls[i]
		if c.AggCall, err = lo.mapAggCall(&c.AggCall, here); err != nil {
			return Lowered{}, err
		}
		for _, b := range []*expr.Bound{&c.Frame.Start, &c.Frame.End} {
			for _, e := range []*expr.Expr{&b.Offset, &b.Key, &b.Edge, &b.Negative} {
				if *e, err = here(*e); err != nil {
					return Lowered{}, err
				}
			}
		}
		n.Calls = append(n.Calls, physical.AggText(&c.AggCall))
		cols = append(cols, r.Added[i].ID)
	}
	n.Windowing, err = exec.NewWindowing(in.Node.Types(), by, order, calls)
	return Lowered{Node: n, cols: cols}, err
}

func (lo *Lowerer) lowerSort(r *logical.Sort, need logical.ColumnSet, l *logical.Limit) (Lowered, error) {
	var es []expr.Expr
	for _, k := range r.Keys {
		es = append(es, k.X)
	}
	sub, g := lo.withUsedColumns(need, es...), lo.goalOf(l)
	g.Keys, g.Rows = r.Keys, cmp.Or(g.Rows, r.ExpectedRows)
	wanted, ordered := lo.planForGoal(r.Input, g)
	if ordered {
		return lo.lowerAndClose(wanted, need)
	}
	in, err := lo.lower(wanted, sub)
	if err != nil {
		return Lowered{}, err
	}
	if in.Open != nil {
		ok, err := lo.pushSort(in.Open, r.Keys, l)
		if err != nil {
			return Lowered{}, err
		}
		if ok {
			return lo.closeRead(in, sub)
		}
	}
	if in, err = lo.closeRead(in, sub); err != nil {
		return Lowered{}, err
	}
	in, err = lo.addSort(in, r.Keys, l)
	lo.recordEstimate(in.Node, r)
	return in, err
}

// addSort adds a sort at the gateway. If l is not nil, the sort keeps only the rows that this limit
// needs.
func (lo *Lowerer) addSort(in Lowered, by []expr.SortKey, l *logical.Limit) (_ Lowered, err error) {
	n := &physical.Sort{Input: in.Node}
	keys := make([]expr.SortKey, len(by))
	for i, k := range by {
		keys[i] = k
		if keys[i].X, err = lo.LowerExpr(k.X, in.cols); err != nil {
			return Lowered{}, err
		}
		n.Text = append(n.Text, physical.KeyText(keys[i]))
	}
	if n.Keys, err = exec.CompileKeys(keys); err != nil {
		return Lowered{}, err
	}
	if l != nil && l.Count != nil {
		if n.Limit, _, err = lo.Compile(l.Count, nil); err != nil {
			return Lowered{}, err
		}
		if n.Offset, _, err = lo.Compile(l.Offset, nil); err != nil {
			return Lowered{}, err
		}
	}
	return Lowered{Node: n, cols: in.cols}, nil
}

func (lo *Lowerer) lowerLimit(r *logical.Limit, need logical.ColumnSet) (Lowered, error) {
	if r.Otherwise != nil {
		return lo.lowerCandidates(r, need)
	}
	lo.opt.lockOnDemand(r.Input)
	if j := lo.hoistRankingOperand(r); j != nil {
		return lo.lowerAndClose(j, need)
	}
	if p := lo.opt.projectAfterLimit(r); p != nil {
		return lo.lowerAndClose(p, need)
	}
	in, err := lo.lowerLimitInput(r, need)
	if err != nil {
		return Lowered{}, err
	}
	n := &physical.Limit{Input: in.Node, Head: r.KeepsOffset}
	if n.Count, _, err = lo.Compile(r.Count, nil); err != nil {
		return Lowered{}, err
	}
	if n.Offset, _, err = lo.Compile(r.Offset, nil); err != nil {
		return Lowered{}, err
	}
	return Lowered{Node: n, cols: in.cols}, nil
}

// lowerLimitInput lowers the input of a limit.
func (lo *Lowerer) lowerLimitInput(r *logical.Limit, need logical.ColumnSet) (Lowered, error) {
	if s, ok := r.Input.(*logical.Sort); ok {
		return lo.lowerSort(s, need, r)
	}
	wanted, _ := lo.planForGoal(r.Input, lo.goalOf(r))
	in, err := lo.lower(wanted, need)
	if err == nil && in.Open != nil {
		err = lo.pushLimit(in.Open, r)
	}
	if err != nil {
		return Lowered{}, err
	}
	return lo.closeRead(in, need)
}

// lowerTopN lowers a logical.TopN. If each span of the access path holds the rows of one group in
// order, shards stop reading a span after its first rows.
func (lo *Lowerer) lowerTopN(r *logical.TopN, need logical.ColumnSet) (Lowered, error) {
	need = lo.withUsedColumns(need, r.By...)
	for _, k := range r.Keys {
		need = lo.withUsedColumns(need, k.X)
	}
	count, _, err := lo.Compile(r.Count, nil)
	if err != nil {
		return Lowered{}, err
	}
	wanted, _ := lo.planTopNInput(r)
	in, err := lo.lower(wanted, need)
	if err != nil {
		return Lowered{}, err
	}
	if o := in.Open; o != nil && len(o.GatewayConds) == 0 && o.path.canLimitPerSpan(o.scan.Goal) {
		o.Read.Top = count
	}
	if in, err = lo.closeRead(in, need); err != nil || r.Loose {
		return in, err
	}
	if len(r.Keys) > 0 {
		if in, err = lo.addSort(in, r.Keys, nil); err != nil {
			return Lowered{}, err
		}
	}
	n := &physical.Distinct{Input: in.Node, Count: count}
	n.On, err = lo.compileAll(r.By, in.cols)
	return Lowered{Node: n, cols: in.cols}, err
}

func (lo *Lowerer) lowerDistinct(r *logical.Distinct, need logical.ColumnSet) (Lowered, error) {
	all := logical.ColumnsOf(r.Input)
	if r.On != nil {
		all = lo.withUsedColumns(need, r.On...)
	}
	in, err := lo.lower(r.Input, all)
	if err != nil {
		return Lowered{}, err
	}
	if in.Open != nil && r.On == nil {
		lo.pushDistinct(in.Open)
	}
	if in, err = lo.closeRead(in, all); err != nil {
		return Lowered{}, err
	}
	n := &physical.Distinct{Input: in.Node}
	on := r.On
	if on == nil {
		if in, err = lo.arrangeColumns(in, r.Input.Columns()); err != nil {
			return Lowered{}, err
		}
		n.Input = in.Node
	}
	n.On, err = lo.compileAll(on, in.cols)
	return Lowered{Node: n, cols: in.cols}, err
}
