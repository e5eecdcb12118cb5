package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// equality is a condition of a join that equates the two sides.
type equality struct {
	l, r expr.Expr
	cond int
}

// join lowers a join: by hash where sides are equated, with lookups where that was
// decided, by trying all pairs otherwise.
func (lo *lowerer) join(r *joinRel, need colset) (low, error) {
	need = lo.needed(need, r.on...)
	if r.lateral {
		return lo.lateral(r, need)
	}
	eqs := lo.b.equalities(r.on, colsOf(r.l), colsOf(r.r))
	l, err := lo.closed(r.l, need)
	if err != nil {
		return low{}, err
	}
	rr, err := lo.closed(r.r, need)
	if err != nil {
		return low{}, err
	}
	if r.lookup != nil {
		if rr, err = lo.arrange(rr, those(r.r, need)); err != nil {
			return low{}, err
		}
	}
	both := append(append(layout(nil), l.cols...), rr.cols...)
	if len(eqs) == 0 {
		return lo.loopJoin(r, l, rr, both, false)
	}
	j := &physical.HashJoin{Left: l.node, Right: rr.node, Kind: r.kind, Single: r.single, NotIn: r.notIn}
	hashed := map[int]bool{}
	var text []string
	for _, e := range eqs {
		lx, lt, err := lo.compiled(e.l, l.cols)
		if err != nil {
			return low{}, err
		}
		rx, rt, err := lo.compiled(e.r, rr.cols)
		if err != nil {
			return low{}, err
		}
		j.LeftKeys, j.RightKeys = append(j.LeftKeys, *lx), append(j.RightKeys, *rx)
		text = append(text, expr.Format(lt)+" = "+expr.Format(rt))
		hashed[e.cond] = true
	}
	j.Text = strings.Join(text, ", ")
	var rest []expr.Expr
	for i, c := range r.on {
		if !hashed[i] {
			rest = append(rest, c)
		}
	}
	on, x, err := lo.compiled(conjunction(rest), both)
	if err != nil {
		return low{}, err
	}
	if on != nil {
		j.On, j.OnText = on, expr.Format(x)
	}
	out := low{node: physical.NewHashJoin(j), cols: lo.joined(r.kind, l.cols, both)}
	if r.lookup != nil {
		out.node, err = lo.lookupJoin(r, j, eqs, need)
	}
	return out, err
}

// lookupJoin puts lookups in front of a hash join.
func (lo *lowerer) lookupJoin(r *joinRel, hash *physical.HashJoin, eqs []equality, need colset) (physical.Node, error) {
	l := r.lookup
	l.slot = lo.p.Slots
	lo.p.Slots++
	j := &physical.LookupJoin{HashJoin: hash, Slot: l.slot, ByHash: r.byHash, Most: r.most, PerKey: l.est.rows}
	for _, key := range l.keys {
		j.Keys = append(j.Keys, hash.LeftKeys[slices.IndexFunc(eqs, func(e equality) bool { return sameExpr(e.r, key) })])
	}
	probed, err := lo.closed(l.rel, need)
	if err == nil {
		probed, err = lo.arrange(probed, those(r.r, need))
	}
	j.Probed = probed.node
	return j, err
}

// those returns the columns of r that are needed, its hidden key included.
func those(r rel, need colset) []relCol {
	cols := slices.Clone(r.cols())
	if s, ok := r.(*scanRel); ok && s.rowKey >= 0 {
		cols = append(cols, s.key()...)
	}
	return slices.DeleteFunc(cols, func(c relCol) bool { return !need.has(c.id) })
}

func (lo *lowerer) joined(k exec.JoinKind, l, both layout) layout {
	if k == exec.SemiJoin || k == exec.AntiJoin {
		return l
	}
	return both
}

func (lo *lowerer) loopJoin(r *joinRel, l, rr low, both layout, lateral bool) (low, error) {
	on, x, err := lo.compiled(conjunction(r.on), both)
	if err != nil {
		return low{}, err
	}
	j := &physical.LoopJoin{Left: l.node, Right: rr.node, Kind: r.kind, On: on, Lateral: lateral}
	if on != nil {
		j.OnText = expr.Format(x)
	}
	return low{node: physical.NewLoopJoin(j), cols: lo.joined(r.kind, l.cols, both)}, nil
}

// lateral lowers a join whose right side refers to the left one.
func (lo *lowerer) lateral(r *joinRel, need colset) (low, error) {
	l, err := lo.closed(r.l, need.with(lo.b.mentioned(r.r)))
	if err != nil {
		return low{}, err
	}
	inner := &lowerer{b: lo.b, p: lo.p, outer: append(append([]layout(nil), lo.outer...), l.cols)}
	rr, err := inner.closed(r.r, need)
	if err != nil {
		return low{}, err
	}
	if inner.reads > 0 {
		lo.reads += 2
	}
	return lo.loopJoin(r, l, rr, append(append(layout(nil), l.cols...), rr.cols...), true)
}

// equalities finds the conditions l = r between two sets of columns.
func (b *binder) equalities(conds []expr.Expr, left, right colset) (out []equality) {
	only := func(x expr.Expr, of, other colset) bool { return b.touches(x, of) && !b.touches(x, other) }
	for i, c := range conds {
		switch l, r, ok := equated(c); {
		case !ok:
		case only(l, left, right) && only(r, right, left):
			out = append(out, equality{l, r, i})
		case only(r, left, right) && only(l, right, left):
			out = append(out, equality{r, l, i})
		}
	}
	return out
}
