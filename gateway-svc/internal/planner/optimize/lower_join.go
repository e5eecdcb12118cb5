package optimize

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// equality is a join condition that equates an expression of the left side with one of the right
// side.
type equality struct {
	l, r expr.Expr
	cond int
}

// lowerJoin lowers a join. It uses a hash join if there are equalities, adds lookups if join ordering
// chose them, and uses a nested loop otherwise.
func (lo *Lowerer) lowerJoin(r *logical.Join, need logical.ColumnSet) (Lowered, error) {
	need = lo.withUsedColumns(need, r.On...)
	if r.Lateral {
		return lo.lowerLateral(r, need)
	}
	eqs := lo.opt.joinEqualities(r.On, logical.ColumnsOf(r.Left), logical.ColumnsOf(r.Right))
	l, err := lo.lowerAndClose(r.Left, need)
	if err != nil {
		return Lowered{}, err
	}
	rr, err := lo.lowerAndClose(r.Right, need)
	if err != nil {
		return Lowered{}, err
	}
	if r.Lookup != nil {
		if rr, err = lo.arrangeColumns(rr, neededColumns(r.Right, need)); err != nil {
			return Lowered{}, err
		}
	}
	both := append(append(Layout(nil), l.cols...), rr.cols...)
	if len(eqs) == 0 {
		return lo.loopJoin(r, l, rr, both, nil)
	}
	j := &physical.HashJoin{Left: l.Node, Right: rr.Node, Kind: r.Kind, Single: r.Single, NotIn: r.NotIn}
	hashed := map[int]bool{}
	var text []string
	for _, e := range eqs {
		lx, lt, err := lo.Compile(e.l, l.cols)
		if err != nil {
			return Lowered{}, err
		}
		rx, rt, err := lo.Compile(e.r, rr.cols)
		if err != nil {
			return Lowered{}, err
		}
		j.LeftKeys, j.RightKeys = append(j.LeftKeys, *lx), append(j.RightKeys, *rx)
		text = append(text, expr.Format(lt)+" = "+expr.Format(rt))
		hashed[e.cond] = true
	}
	j.Text = strings.Join(text, ", ")
	var rest []expr.Expr
	for i, c := range r.On {
		if !hashed[i] {
			rest = append(rest, c)
		}
	}
	on, x, err := lo.Compile(logical.Conjunction(rest), both)
	if err != nil {
		return Lowered{}, err
	}
	if on != nil {
		j.On, j.OnText = on, expr.Format(x)
	}
	out := Lowered{Node: physical.NewHashJoin(j), cols: lo.joinLayout(r.Kind, l.cols, both)}
	if r.Lookup != nil {
		out.Node, err = lo.lookupJoin(r, j, eqs, need)
	}
	return out, err
}

// lookupJoin wraps a hash join in a physical.LookupJoin.
func (lo *Lowerer) lookupJoin(r *logical.Join, hash *physical.HashJoin, eqs []equality, need logical.ColumnSet) (physical.Node, error) {
	l := r.Lookup
	l.Slot = lo.Plan.Slots
	lo.Plan.Slots++
	j := &physical.LookupJoin{HashJoin: hash, Slot: l.Slot, ByHash: r.ByHash, Most: r.MaxLookups, PerKey: l.Estimate.Rows}
	for _, key := range l.Keys {
		j.Keys = append(j.Keys, hash.LeftKeys[slices.IndexFunc(eqs, func(e equality) bool { return logical.SameExpr(e.r, key) })])
	}
	probed, err := lo.lowerAndClose(l.Rel, need)
	if err == nil {
		probed, err = lo.arrangeColumns(probed, neededColumns(r.Right, need))
	}
	j.Probed = probed.Node
	return j, err
}

// neededColumns returns the columns of r that are in need, including its hidden primary key.
func neededColumns(r logical.Rel, need logical.ColumnSet) []logical.Column {
	cols := slices.Clone(r.Columns())
	if s, ok := r.(*logical.Scan); ok && s.RowKey >= 0 {
		cols = append(cols, s.Key()...)
	}
	return slices.DeleteFunc(cols, func(c logical.Column) bool { return !need.Has(c.ID) })
}

func (lo *Lowerer) joinLayout(k exec.JoinKind, l, both Layout) Layout {
	if k == exec.SemiJoin || k == exec.AntiJoin {
		return l
	}
	return both
}

// loopJoin lowers a join to a nested loop. keep becomes physical.LoopJoin.Keep, and l.cols contains
// only those columns.
func (lo *Lowerer) loopJoin(r *logical.Join, l, rr Lowered, both Layout, keep []int) (Lowered, error) {
	on, x, err := lo.Compile(logical.Conjunction(r.On), both)
	if err != nil {
		return Lowered{}, err
	}
	j := &physical.LoopJoin{Left: l.Node, Right: rr.Node, Kind: r.Kind, On: on, Lateral: r.Lateral, Keep: keep}
	if on != nil {
		j.OnText = expr.Format(x)
	}
	return Lowered{Node: physical.NewLoopJoin(j), cols: lo.joinLayout(r.Kind, l.cols, both)}, nil
}

// lowerLateral lowers a join whose right side refers to the left one.
func (lo *Lowerer) lowerLateral(r *logical.Join, need logical.ColumnSet) (Lowered, error) {
	l, err := lo.lowerAndClose(r.Left, need.With(lo.opt.mentionedColumns(r.Right)))
	if err != nil {
		return Lowered{}, err
	}
	inner := &Lowerer{opt: lo.opt, Plan: lo.Plan, outer: append(append([]Layout(nil), lo.outer...), l.cols)}
	rr, err := inner.lowerAndClose(r.Right, need)
	if err != nil {
		return Lowered{}, err
	}
	if inner.Reads > 0 {
		lo.Reads += 2
	}
	var keep []int
	l.cols, keep = l.cols.keepColumns(need)
	return lo.loopJoin(r, l, rr, slices.Concat(l.cols, rr.cols), keep)
}

// joinEqualities returns the conditions of the form l = r in which l uses only the left columns and r
// only the right columns.
func (opt *Optimizer) joinEqualities(conds []expr.Expr, left, right logical.ColumnSet) (out []equality) {
	only := func(x expr.Expr, of, other logical.ColumnSet) bool {
		return opt.UsesAny(x, of) && !opt.UsesAny(x, other)
	}
	for i, c := range conds {
		switch l, r, ok := EqualityOperands(c); {
		case !ok:
		case only(l, left, right) && only(r, right, left):
			out = append(out, equality{l, r, i})
		case only(r, left, right) && only(l, right, left):
			out = append(out, equality{r, l, i})
		}
	}
	return out
}
