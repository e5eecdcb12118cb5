package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

func (lo *lowerer) group(r *groupRel, need colset) (low, error) {
	var es []expr.Expr
	es = append(es, r.by...)
	for i := range r.calls {
		es = append(es, expr.AggInputs(&r.calls[i])...)
		es = append(es, r.calls[i].Filter)
	}
	sub := lo.needed(nil, es...)
	in, err := lo.lower(lo.extremes(r, sub), sub)
	if err != nil {
		return low{}, err
	}
	n := &physical.Group{Sets: r.sets}
	var cols layout
	for _, c := range r.out {
		cols = append(cols, c.id)
	}
	if in.open != nil {
		agg, ok, err := lo.pushGroup(in.open, r)
		if err != nil {
			return low{}, err
		}
		if ok {
			n.Mode = exec.Final
			n.Input = in.open.aggregated()
			for i := range agg.Calls {
				n.Calls = append(n.Calls, physical.AggText(&agg.Calls[i]))
			}
			for _, g := range agg.GroupBy {
				n.By = append(n.By, expr.Format(g))
			}
			if n.Aggregation, err = exec.NewAggregation(exec.Final, agg.GroupBy, agg.Calls); err != nil {
				return low{}, err
			}
			return low{node: n, cols: cols}, nil
		}
	}
	if in, err = lo.close(in, sub); err != nil {
		return low{}, err
	}
	n.Input = in.node
	by := make([]expr.Expr, len(r.by))
	for i, e := range r.by {
		if by[i], err = lo.expr(e, in.cols); err != nil {
			return low{}, err
		}
		n.By = append(n.By, expr.Format(by[i]))
	}
	calls := make([]expr.AggCall, len(r.calls))
	for i := range r.calls {
		if calls[i], err = lo.aggCall(&r.calls[i], func(e expr.Expr) (expr.Expr, error) { return lo.expr(e, in.cols) }); err != nil {
			return low{}, err
		}
		n.Calls = append(n.Calls, physical.AggText(&calls[i]))
	}
	if n.Aggregation, err = exec.NewAggregation(exec.Complete, by, calls); err != nil {
		return low{}, err
	}
	return low{node: n, cols: cols}, nil
}

// aggCall maps the expressions of a call.
func (lo *lowerer) aggCall(c *expr.AggCall, f func(expr.Expr) (expr.Expr, error)) (expr.AggCall, error) {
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

// window lowers window functions, whose input is sorted as they need it.
func (lo *lowerer) window(r *windowRel, need colset) (low, error) {
	var es []expr.Expr
	_ = mapOwn(r, func(e expr.Expr) (expr.Expr, error) {
		es = append(es, e)
		return e, nil
	})
	in, err := lo.closed(r.in, lo.needed(need, es...))
	if err != nil {
		return low{}, err
	}
	here := func(e expr.Expr) (expr.Expr, error) { return lo.expr(e, in.cols) }
	n := &physical.Window{Input: in.node}
	by, order, calls := make([]expr.Expr, len(r.by)), slices.Clone(r.order), slices.Clone(r.calls)
	for i, e := range r.by {
		if by[i], err = here(e); err != nil {
			return low{}, err
		}
	}
	for i := range order {
		if order[i].X, err = here(order[i].X); err != nil {
			return low{}, err
		}
	}
	cols := slices.Clone(in.cols)
	for i := range calls {
		c := &calls[i]
		if c.AggCall, err = lo.aggCall(&c.AggCall, here); err != nil {
			return low{}, err
		}
		for _, b := range []*expr.Bound{&c.Frame.Start, &c.Frame.End} {
			for _, e := range []*expr.Expr{&b.Offset, &b.Key, &b.Edge, &b.Negative} {
				if *e, err = here(*e); err != nil {
					return low{}, err
				}
			}
		}
		n.Calls = append(n.Calls, physical.AggText(&c.AggCall))
		cols = append(cols, r.added[i].id)
	}
	n.Windowing, err = exec.NewWindowing(in.node.Types(), by, order, calls)
	return low{node: n, cols: cols}, err
}

func (lo *lowerer) sort(r *sortRel, need colset, l *limitRel) (low, error) {
	var es []expr.Expr
	for _, k := range r.keys {
		es = append(es, k.X)
	}
	sub, g := lo.needed(need, es...), lo.goalOf(l)
	g.keys, g.rows = r.keys, cmp.Or(g.rows, r.few)
	wanted, ordered := lo.wanting(r.in, g)
	if ordered {
		return lo.closed(wanted, need)
	}
	in, err := lo.lower(wanted, sub)
	if err != nil {
		return low{}, err
	}
	if in.open != nil {
		ok, err := lo.pushSort(in.open, r.keys, l)
		if err != nil {
			return low{}, err
		}
		if ok {
			return lo.close(in, sub)
		}
	}
	if in, err = lo.close(in, sub); err != nil {
		return low{}, err
	}
	in, err = lo.sorted(in, r.keys, l)
	lo.note(in.node, r)
	return in, err
}

// sorted sorts rows in the gateway; l, which may be nil, says how many are wanted.
func (lo *lowerer) sorted(in low, by []expr.SortKey, l *limitRel) (_ low, err error) {
	n := &physical.Sort{Input: in.node}
	keys := make([]expr.SortKey, len(by))
	for i, k := range by {
		keys[i] = k
		if keys[i].X, err = lo.expr(k.X, in.cols); err != nil {
			return low{}, err
		}
		n.Text = append(n.Text, physical.KeyText(keys[i]))
	}
	if n.Keys, err = exec.CompileKeys(keys); err != nil {
		return low{}, err
	}
	if l != nil && l.count != nil {
		if n.Limit, _, err = lo.compiled(l.count, nil); err != nil {
			return low{}, err
		}
		if n.Offset, _, err = lo.compiled(l.offset, nil); err != nil {
			return low{}, err
		}
	}
	return low{node: n, cols: in.cols}, nil
}

func (lo *lowerer) limit(r *limitRel, need colset) (low, error) {
	lo.b.asked(r.in)
	if p := lo.b.late(r); p != nil {
		return lo.closed(p, need)
	}
	in, err := lo.limited(r, need)
	if err != nil {
		return low{}, err
	}
	n := &physical.Limit{Input: in.node, Head: r.head}
	if n.Count, _, err = lo.compiled(r.count, nil); err != nil {
		return low{}, err
	}
	if n.Offset, _, err = lo.compiled(r.offset, nil); err != nil {
		return low{}, err
	}
	return low{node: n, cols: in.cols}, nil
}

// limited lowers the input of a limit.
func (lo *lowerer) limited(r *limitRel, need colset) (low, error) {
	if s, ok := r.in.(*sortRel); ok {
		return lo.sort(s, need, r)
	}
	wanted, _ := lo.wanting(r.in, lo.goalOf(r))
	in, err := lo.lower(wanted, need)
	if err == nil && in.open != nil {
		err = lo.pushLimit(in.open, r)
	}
	if err != nil {
		return low{}, err
	}
	return lo.close(in, need)
}

// top lowers the first rows of each group. Where a span has those of one group in order, shards
// read no further.
func (lo *lowerer) top(r *topRel, need colset) (low, error) {
	need = lo.needed(need, r.by...)
	for _, k := range r.keys {
		need = lo.needed(need, k.X)
	}
	count, _, err := lo.compiled(r.count, nil)
	if err != nil {
		return low{}, err
	}
	wanted, _ := lo.topOf(r)
	in, err := lo.lower(wanted, need)
	if err != nil {
		return low{}, err
	}
	if o := in.open; o != nil && len(o.above) == 0 && o.path.tops(o.scan.want) {
		o.read.Top = count
	}
	if in, err = lo.close(in, need); err != nil || r.loose {
		return in, err
	}
	if len(r.keys) > 0 {
		if in, err = lo.sorted(in, r.keys, nil); err != nil {
			return low{}, err
		}
	}
	n := &physical.Distinct{Input: in.node, Count: count}
	n.On, err = lo.compiledAll(r.by, in.cols)
	return low{node: n, cols: in.cols}, err
}

func (lo *lowerer) distinct(r *distinctRel, need colset) (low, error) {
	all := colsOf(r.in)
	if r.on != nil {
		all = lo.needed(need, r.on...)
	}
	in, err := lo.lower(r.in, all)
	if err != nil {
		return low{}, err
	}
	if in.open != nil && r.on == nil {
		lo.pushDistinct(in.open)
	}
	if in, err = lo.close(in, all); err != nil {
		return low{}, err
	}
	n := &physical.Distinct{Input: in.node}
	on := r.on
	if on == nil {
		if in, err = lo.arrange(in, r.in.cols()); err != nil {
			return low{}, err
		}
		n.Input = in.node
	}
	n.On, err = lo.compiledAll(on, in.cols)
	return low{node: n, cols: in.cols}, err
}
