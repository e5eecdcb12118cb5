package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// goal is what is wanted of a rel's rows. It goes down to where paths and joins are chosen.
type goal struct {
	keys  []expr.SortKey
	rows  float64     // about so many, the first ones; 0: all
	limit *limitRel   // that says exactly how many; nil: nothing does
	each  []expr.Expr // of each group with the same values of these; nil: of all rows
}

// goalOf returns the goal of a limit, which may be nil.
func (lo *lowerer) goalOf(l *limitRel) (g goal) {
	if l == nil || l.count == nil {
		return g
	}
	for _, x := range []expr.Expr{l.count, l.offset} {
		k, _ := knownValue(x)
		if v := k.of(lo.b.Params); !v.IsNull() {
			g.rows += float64(max(1, v.Int()))
		} else if x != nil {
			g.rows += physical.FirstLookups
		}
	}
	if repeatable(l.count) && (l.offset == nil || repeatable(l.offset)) {
		g.limit = l
	}
	return g
}

// through returns the goal with its expressions as they read further down; false if one cannot go there.
func (g goal) through(below func(expr.Expr) expr.Expr) (goal, bool) {
	g.keys, g.each = slices.Clone(g.keys), slices.Clone(g.each)
	for i := range g.keys {
		if g.keys[i].X = below(g.keys[i].X); g.keys[i].X == nil {
			return g, false
		}
	}
	for i := range g.each {
		if g.each[i] = below(g.each[i]); g.each[i] == nil {
			return g, false
		}
	}
	return g, true
}

func (r *scanRel) wanting(g goal) *scanRel {
	s := *r
	s.want = &g
	return &s
}

// wanting returns r made for a goal, and whether its rows come in the goal's order without more ado.
func (lo *lowerer) wanting(r rel, g goal) (out rel, ordered bool) {
	if isBlock(r) {
		if g.each != nil {
			return r, false
		}
		return lo.block(r).join(r, &g)
	}
	switch r := r.(type) {
	case *scanRel:
		if r.lock == plan.NoLock {
			return r.wanting(g), false
		}
	case *cteRel:
		if r.cte.transparent() {
			return lo.wanting(inlined(r), g)
		}
	case *projectRel:
		if g, ok := g.through(r.below); ok && (isBlock(r.in) || !slices.ContainsFunc(r.exprs, gatewaysOwn)) {
			p := *r
			p.in, ordered = lo.wanting(r.in, g)
			return &p, ordered
		}
	case *groupRel:
		return lo.firstGroups(r, g), false
	}
	return r, false
}

func gatewaysOwn(x expr.Expr) bool {
	ok, _ := pushable(x)
	return !ok
}

// firstGroups lets shards stop at the groups that a limit wants, if an index has their rows in
// order: a group among the first of all is among the first of every shard that has it.
func (lo *lowerer) firstGroups(r *groupRel, g goal) rel {
	scan, ok := r.in.(*scanRel)
	if !ok || !scan.free() || isBlock(scan) || r.limit != nil || g.limit == nil || len(r.by) == 0 || r.sets != nil {
		return r
	}
	g.keys = slices.Clone(g.keys)
	for i := range r.by {
		c := r.out[i].column()
		if !slices.ContainsFunc(g.keys, func(k expr.SortKey) bool { return sameExpr(k.X, c) }) {
			g.keys = append(g.keys, expr.SortKey{X: c})
		}
	}
	rows, ok := g.through(func(x expr.Expr) expr.Expr { return madeOf(x, r.out, r.by) })
	if !ok || len(g.keys) != len(r.by) {
		return r
	}
	all := lo.estimate(scan).rows
	rows.rows *= all / lo.groups(r.by, all)
	first := *r
	first.in, first.limit = scan.wanting(rows), g.limit
	if lo.bestPath(first.in.(*scanRel)).sorted < len(rows.keys) {
		return r
	}
	return &limitRel{in: &sortRel{in: &first, keys: g.keys}, count: g.limit.count, offset: g.limit.offset, head: true}
}

// extremes returns, for a group of nothing but min and max, the few rows that have these, if
// indexes lead there; else its input.
func (lo *lowerer) extremes(r *groupRel, need colset) rel {
	scan, ok := r.in.(*scanRel)
	if !ok || !scan.free() || len(r.by) > 0 || len(r.calls) == 0 || slices.ContainsFunc(scan.whole().conds, gatewaysOwn) {
		return r.in
	}
	cols := those(scan, need)
	var all rel
	for i := range r.calls {
		c := &r.calls[i]
		name := expr.Lookup(c.Func).Name
		if name != "min" && name != "max" || c.Filter != nil || c.Args[0].Type().Kind == value.Record {
			return r.in
		}
		keys := []expr.SortKey{{X: c.Args[0], Desc: name == "max"}}
		s := lo.b.narrow(scan, []expr.Expr{&expr.IsNull{X: c.Args[0], Negate: true}}).(*scanRel)
		if lo.bestPath(s.wanting(goal{keys: keys, rows: 1})).sorted == 0 {
			return r.in
		}
		first := keep(&limitRel{in: &sortRel{in: s, keys: keys}, count: one}, cols)
		if all != nil {
			first = &setRel{kind: unionSet, all: true, l: all, r: first, out: cols}
		}
		all = first
	}
	return all
}

// late moves a projection that shards cannot compute above its limit, so that it is computed for the
// rows that stay. It returns nil where there is none, or the order needs it.
func (b *binder) late(r *limitRel) rel {
	in, g := r.in, goal{}
	if s, ok := in.(*sortRel); ok {
		in, g.keys = s.in, s.keys
	}
	p, ok := in.(*projectRel)
	if !ok || !slices.ContainsFunc(p.exprs, gatewaysOwn) || locks(p) {
		return nil
	}
	if slices.ContainsFunc(p.exprs, b.hasVolatile) && !slices.ContainsFunc(p.exprs, exec.Locks) {
		return nil
	}
	if g, ok = g.through(p.below); !ok {
		return nil
	}
	l := *r
	if l.in = p.in; len(g.keys) > 0 {
		l.in = &sortRel{in: p.in, keys: g.keys}
	}
	return &projectRel{in: &l, exprs: p.exprs, out: p.out}
}

// topOf returns the input of r made for its goal.
func (lo *lowerer) topOf(r *topRel) (rel, goal) {
	g := goal{keys: r.keys, each: r.by, rows: lo.goalOf(&limitRel{count: r.count}).rows}
	in, _ := lo.wanting(r.in, g)
	return in, g
}
