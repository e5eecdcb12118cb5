package planner

import (
	"slices"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// semiJoin returns the join, without its left side, that a condition [NOT] EXISTS (query) or
// x [NOT] IN (query) on the columns outer comes to; nil if there is none. While the statement is
// bound, sure is nil, and only what needs no estimate is joined; later it tells what is never NULL.
func (lo *lowerer) semiJoin(c expr.Expr, outer colset, sure func(expr.Expr) bool) *joinRel {
	b, j := lo.b, &joinRel{joining: joining{kind: exec.SemiJoin}}
	n, not := c.(*expr.Not)
	if not {
		c = n.X
	}
	q, ok := c.(*expr.Subquery)
	if !ok || q.Kind != expr.Exists && q.Kind != expr.InAny || !b.touches(q, outer) || slices.ContainsFunc(q.Left, hasSubquery) || expr.IsVolatile(q) {
		return nil
	}
	if not = not != q.Negate; not {
		j.kind = exec.AntiJoin
	}
	if j.r = b.subs[q.ID].rel; q.Kind == expr.Exists {
		j.r = unlimited(j.r)
	}
	correlated, cols := b.refers(j.r, outer), j.r.cols()
	for i, l := range q.Left {
		if len(q.Ops) > 1 && expr.Comparison(q.Ops[i]) != expr.EQ || not && sure == nil {
			return nil
		}
		j.notIn = j.notIn || not && !(sure(l) && neverNull(j.r, cols[i].column()) && expr.Comparison(q.Ops[i]) != expr.NoCompare)
		j.on = append(j.on, &expr.Call{Func: q.Ops[i], Args: []expr.Expr{l, cols[i].column()}, Typ: boolType, Pos: q.Pos})
	}
	if j.notIn {
		_, _, ok := equated(j.on[0])
		if _, column := stripRelabel(q.Left[0]).(*expr.Column); !ok || !column || correlated || len(j.on) > 1 {
			return nil
		}
	}
	if !correlated {
		return j
	}
	if p, ok := j.r.(*projectRel); ok { // its columns are computed for rows that the rest of ON leaves
		for i := range j.on {
			if j.on[i] = p.below(j.on[i]); j.on[i] == nil {
				return nil
			}
		}
		j.r = p.in
	}
	in, on, ok := puller{b, outer, false}.pull(j.r)
	if !ok && sure != nil {
		in, on, ok = lo.uncorrelated(j.r, outer)
	}
	if !ok {
		return nil
	}
	j.r, j.on = in, append(on, j.on...)
	return j
}

// unlimited drops a limit that makes no difference to EXISTS.
func unlimited(r rel) rel {
	if l, ok := r.(*limitRel); ok && l.offset == nil && !locks(r) {
		if k, _ := knownValue(l.count); !k.constant.IsNull() && k.constant.Int() > 0 {
			return withoutOutput(l.in)
		}
	}
	return r
}

// scalars returns x with columns of left joins in the place of subqueries about the columns outer,
// as far as take takes these joins. Those that x may leave unevaluated stay.
func (lo *lowerer) scalars(x expr.Expr, outer colset, take func(*joinRel) bool) expr.Expr {
	joined := map[int]expr.Expr{}
	var visit func(x expr.Expr) bool
	visit = func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Call, *expr.Cast, *expr.Not, *expr.IsNull:
			return true
		case *expr.Coalesce:
			expr.Walk(x.Args[0], visit)
		case *expr.Subquery:
			if x.Kind == expr.Scalar && lo.b.touches(x, outer) && joined[x.ID] == nil {
				if j, result := lo.scalar(lo.b.subs[x.ID].rel, outer); j != nil && !overlap(colsOf(j.r), outer) && take(j) {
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

// scalar returns the left join, without its left side, that yields the value of a subquery, and that
// value; nil if there is none.
func (lo *lowerer) scalar(r rel, outer colset) (j *joinRel, result expr.Expr) {
	j = &joinRel{joining: joining{kind: exec.LeftJoin, scalar: true, single: true}}
	result, ok := r.cols()[0].column(), false
	if p, is := r.(*projectRel); is && repeatable(p.exprs[0]) {
		if g, is := p.in.(*groupRel); is && len(g.by) == 0 {
			// Its one group becomes one for each key that has rows, and the others get the values of none.
			byKey := *g
			byKey.keyed = true
			r, result, j.single = &byKey, replace(p.exprs[0], g.orEmpty), false
		}
	}
	if j.r, j.on, ok = lo.uncorrelated(r, outer); !ok {
		return nil, nil
	}
	return j, result
}

// orEmpty returns what stands for a column of the group where NULL is not its value without rows.
func (r *groupRel) orEmpty(id int) expr.Expr {
	for i := range r.calls {
		if name := expr.Lookup(r.calls[i].Func).Name; r.out[i].id == id && (name == "count" || name == "regr_count") {
			zero := &expr.Const{Value: value.NewInt(value.Int8, 0), Typ: int8Type}
			return &expr.Coalesce{Args: []expr.Expr{r.out[i].column(), zero}, Typ: int8Type}
		}
	}
	return nil
}

// unnested returns a projection with its subqueries joined to its input; nil if none can be.
func (lo *lowerer) unnested(r *projectRel, need colset) *projectRel {
	if !slices.ContainsFunc(r.exprs, hasSubquery) || locks(r) { // a join reads ahead
		return nil
	}
	p := &projectRel{in: r.in, exprs: slices.Clone(r.exprs), out: r.out}
	for i, x := range p.exprs {
		if need.has(p.out[i].id) && hasSubquery(x) {
			p.exprs[i] = lo.scalars(x, colsOf(p.in), func(j *joinRel) bool {
				j.l, p.in = p.in, j
				return true
			})
		}
	}
	if p.in == r.in {
		return nil
	}
	return p
}

// uncorrelated returns r for all values of the columns outer at once, and the conditions that pick
// the rows for one. It is false unless that cannot fail where r does not, and an index or its size
// makes it cheap.
func (lo *lowerer) uncorrelated(r rel, outer colset) (in rel, on []expr.Expr, ok bool) {
	if in, on, ok = (puller{lo.b, outer, true}).pull(r); !ok {
		return nil, nil, false
	}
	keys := lo.b.keysOf(on, colsOf(in), outer)
	if risky(in) || len(keys) == 0 || slices.ContainsFunc(slices.Concat(keys, guarded(on)), func(x expr.Expr) bool { return !harmless(x) }) {
		return nil, nil, false
	}
	return in, on, lo.lookup(in, keys, false) != nil || lo.estimate(in).work < someRows*scanCost
}

// guarded returns conditions if one of them may be what keeps another from failing.
func guarded(on []expr.Expr) []expr.Expr {
	if len(on) < 2 {
		return nil
	}
	return on
}

// risky reports whether reading all of r may fail, or never end, where reading some of it does not.
func risky(r rel) bool {
	switch r := r.(type) {
	case *recursiveRel:
		return true
	case *cteRel: // a shared one is read whole in any case
		return r.cte.uses == 1 && r.cte.inline() && risky(r.cte.rel)
	}
	return anyExpr(r, func(x expr.Expr) bool { return !harmless(x) }) || slices.ContainsFunc(inputs(r), risky)
}

// keysOf returns, of the equalities between the columns own and outer, the sides of own.
func (b *binder) keysOf(conds []expr.Expr, own, outer colset) (keys []expr.Expr) {
	for _, e := range b.equalities(conds, outer, own) {
		keys = append(keys, e.r)
	}
	return keys
}

// puller takes the conditions that name the columns outer out of rels: of scans, filters and
// joins, and, if it is deep, from below projections, groups and limits.
type puller struct {
	b     *binder
	outer colset
	deep  bool
}

// pull returns r without such conditions, and with the columns that they need; false if anything
// else of r names outer.
func (p puller) pull(r rel) (out rel, on []expr.Expr, ok bool) {
	if !p.b.refers(r, p.outer) {
		return r, nil, true
	}
	take := func(conds []expr.Expr) (stay []expr.Expr) {
		for _, c := range conds {
			if p.b.touches(c, p.outer) || expr.IsVolatile(c) {
				on = append(on, c)
			} else {
				stay = append(stay, c)
			}
		}
		return stay
	}
	switch r := r.(type) {
	case *scanRel:
		s := *r
		s.conds = take(s.conds)
		out, ok = &s, s.free()
	case *virtualRel: // which finds its rows faster by a condition
		v := *r
		v.conds = take(v.conds)
		out, ok = &v, !p.deep
	case *filterRel:
		f := *r
		f.in, on, ok = p.pull(f.in)
		f.conds, out = take(f.conds), &f
	case *joinRel:
		j := *r
		j.l, on, ok = p.pull(j.l)
		if out, ok = &j, ok && j.kind != exec.RightJoin && j.kind != exec.FullJoin; ok && j.kind == exec.InnerJoin {
			var more []expr.Expr
			j.r, more, ok = p.pull(j.r)
			on = append(on, more...)
			j.on = take(j.on)
		}
	default:
		if p.deep {
			out, on, ok = p.pullThrough(r)
		}
	}
	return out, on, ok && !p.b.refers(out, p.outer) && !locks(out)
}

func (p puller) pullThrough(r rel) (out rel, on []expr.Expr, ok bool) {
	below := inputs(r)
	if len(below) != 1 {
		return nil, nil, false
	}
	in, on, ok := p.pull(below[0])
	if !ok || len(on) == 0 {
		return nil, nil, false
	}
	keys := p.b.keysOf(on, colsOf(in), p.outer)
	switch r := r.(type) {
	case *projectRel:
		wider := &projectRel{in: in, exprs: slices.Clip(r.exprs), out: slices.Clip(r.out)}
		var named colset
		p.b.uses(&named, conjunction(on))
		for _, c := range in.cols() {
			if named.has(c.id) && !colsOf(wider).has(c.id) {
				wider.pass(c)
			}
		}
		return wider, on, true
	case *sortRel:
		return &sortRel{in: in, keys: r.keys}, on, true
	case *limitRel:
		top := &topRel{in: in, by: keys, count: r.count}
		if s, is := in.(*sortRel); is {
			top.in, top.keys = s.in, s.keys
		}
		return top, on, len(keys) == len(on) && r.offset == nil && plainValue(r.count) && (top.keys != nil || !sorts(in))
	case *groupRel:
		if len(keys) != len(on) || r.sets != nil || len(r.by) == 0 && !r.keyed || slices.ContainsFunc(r.calls, mayFail) {
			return nil, nil, false
		}
		g := &groupRel{in: in, by: slices.Concat(keys, r.by), calls: r.calls}
		for i, key := range keys {
			c, call := p.b.newCol(expr.Format(key), key.Type()), *on[i].(*expr.Call)
			call.Args = slices.Clone(call.Args)
			call.Args[slices.Index(call.Args, key)] = c.column()
			g.out, on[i] = append(g.out, c), &call
		}
		g.out = append(g.out, r.out...)
		return g, on, true
	}
	return nil, nil, false
}

// sorts reports whether something in r puts rows in order.
func sorts(r rel) bool {
	_, is := r.(*sortRel)
	return is || slices.ContainsFunc(inputs(r), sorts)
}

// mayFail reports whether an aggregate refuses some values: NULL as a key, arrays of different sizes.
func mayFail(c expr.AggCall) bool {
	return len(c.Args) > 1 && expr.Lookup(c.Func).Name != "string_agg" || len(c.Args) == 1 && c.Args[0].Type().Kind == value.Array
}
