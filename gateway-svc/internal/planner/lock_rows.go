package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// judged adds to conds what r demands of a row of s, beside the conditions of s
// itself, for as long as it is joined with the same rows: PostgreSQL's
// EvalPlanQual. It returns false where r is not made of scans, filters, inner
// joins, and left joins and semijoins that have s at their left:
// there rows are locked before they are joined.
func judged(conds []expr.Expr, r rel, s *scanRel) ([]expr.Expr, bool) {
	switch r := r.(type) {
	case *scanRel:
		return conds, r == s
	case *filterRel:
		return judged(append(conds, r.conds...), r.in, s)
	case *sortRel:
		return judged(conds, r.in, s)
	case *lockRel:
		return judged(conds, r.in, s)
	case *joinRel:
		switch r.kind {
		case exec.SemiJoin, exec.AntiJoin: // by what does not change, or without partner
			return judged(conds, r.l, s)
		case exec.LeftJoin: // see rejoined
			return judged(conds, r.l, s)
		case exec.FirstJoin:
			return judged(append(conds, r.on...), r.l, s)
		case exec.InnerJoin:
			if conds = append(conds, r.on...); reads(r.l, s) {
				return judged(conds, r.l, s)
			}
			if !r.lateral {
				return judged(conds, r.r, s)
			}
		}
	}
	return nil, false
}

// rejoined returns what the right columns of the left joins over s are once a row of s has changed:
// NULL where ON holds no more.
func (b *binder) rejoined(r rel, s *scanRel) map[int]expr.Expr {
	at := slices.IndexFunc(inputs(r), func(in rel) bool { return reads(in, s) })
	if at < 0 {
		return map[int]expr.Expr{}
	}
	now := b.rejoined(inputs(r)[at], s)
	j, ok := r.(*joinRel)
	if !ok || j.kind != exec.LeftJoin || len(j.on) == 0 {
		return now
	}
	on := replace(conjunction(j.on), func(id int) expr.Expr { return now[id] })
	if b.touches(on, colsOf(s)) && repeatable(on) {
		for _, c := range j.r.cols() {
			now[c.id] = &expr.Case{Whens: []expr.When{{Cond: on, Then: c.column()}}, Else: &expr.Const{Typ: c.typ}, Typ: c.typ}
		}
	}
	return now
}

// reads reports whether s is part of r.
func reads(r rel, s *scanRel) bool {
	if r == rel(s) {
		return true
	}
	for _, in := range inputs(r) {
		if reads(in, s) {
			return true
		}
	}
	return false
}

// lock wraps r, which is made of s, so that the rows of s are locked that r
// yields; false if it cannot be.
func (b *binder) lock(r rel, s *scanRel, mode plan.LockMode, wait plan.LockWait) (*lockRel, bool) {
	if _, ok := judged(nil, r, s); !ok || !changeable(s.coll) {
		return nil, false
	}
	if s.coll.HiddenKey && s.rowKey < 0 {
		s.rowKey = b.newCol("", int8Type).id
	}
	b.partners(r, s)
	return &lockRel{in: r, scan: s, mode: mode, wait: wait}, true
}

// changeable tells whether rows of c can be locked, and others put in their place.
func changeable(c *catalog.Collection) bool {
	return !c.Engine.Lacks(catalog.Updates) || c.Engine.Has(catalog.Objects)
}

// partners makes semijoins around s yield the row that they have found, unless
// they are by the key of s, which stays what it is.
func (b *binder) partners(r rel, s *scanRel) {
	if j, ok := r.(*joinRel); ok && j.kind == exec.SemiJoin && reads(j.l, s) && !b.byKey(j, s) {
		j.kind = exec.FirstJoin
	}
	for _, in := range inputs(r) {
		if reads(in, s) {
			b.partners(in, s)
		}
	}
}

// byKey reports whether a join's conditions are nothing but equalities with columns of the key of s.
func (b *binder) byKey(j *joinRel, s *scanRel) bool {
	eqs := b.equalities(j.on, colsOf(j.l), colsOf(j.r))
	return len(eqs) == len(j.on) && !slices.ContainsFunc(eqs, func(e equality) bool {
		return !slices.ContainsFunc(s.key(), func(c relCol) bool { return sameExpr(stripRelabel(e.l), c.column()) })
	})
}

// lockJoined locks the rows of a query's tables after they were joined and put in
// order, as PostgreSQL does, and below a LIMIT no more of them than it asks for
// (see asked): so several workers can each take another job with ORDER BY ...
// LIMIT 1 FOR UPDATE SKIP LOCKED. A row that changed meanwhile keeps its place in the
// order. It returns what to project from, and whether that is in order.
func (b *binder) lockJoined(s *scope, q *ast.Select, r rel, targets []target, order []orderItem) (rel, bool) {
	if scan, alone := r.(*scanRel); alone && !scan.gatewayHides() && q.Limit == nil && (!s.part || len(order) == 0) {
		return r, false // its rows are locked where they are read
	}
	keys, _ := sortKeys(targets, order)
	out, locked := b.lockSorted(r, keys)
	return out, locked && len(keys) > 0
}

// lockSorted sorts the rows of r and locks them then, before a view or a subquery computes its
// columns of them. It returns r and false if none can be locked so late.
func (b *binder) lockSorted(r rel, keys []expr.SortKey) (rel, bool) {
	switch r := r.(type) {
	case *sortRel:
		if len(keys) > 0 { // PostgreSQL locks all that is sorted once more
			return r, false
		}
		if out, locked := b.lockSorted(r.in, r.keys); locked {
			return out, true
		}
		return r, false
	case *projectRel:
		keys = slices.Clone(keys)
		for i := range keys {
			if keys[i].X = madeOf(keys[i].X, r.out, r.exprs); keys[i].X == nil {
				return r, false
			}
		}
		var locked bool
		r.in, locked = b.lockSorted(r.in, keys)
		return r, locked
	}
	var scans []*scanRel
	var collect func(r rel)
	collect = func(r rel) {
		if s, ok := r.(*scanRel); ok && s.lock != plan.NoLock {
			scans = append(scans, s)
		}
		for _, in := range inputs(r) {
			collect(in)
		}
	}
	collect(r)
	out := r
	if len(keys) > 0 {
		out = &sortRel{in: r, keys: keys}
	}
	locked := false
	for _, s := range scans {
		l, ok := b.lock(out, s, s.lock, s.wait)
		if !ok {
			continue
		}
		s.lock, s.wait = plan.NoLock, 0
		out, locked = l, true
	}
	if !locked {
		return r, false
	}
	return out, true
}

// asked makes r lock its rows one by one, as they are asked for: there is a limit
// above, and nothing between that reads all of them.
func (b *binder) asked(r rel) {
	switch r := r.(type) {
	case *projectRel:
		if s, ok := r.in.(*scanRel); ok && s.lock != plan.NoLock {
			if l, ok := b.lock(s, s, s.lock, s.wait); ok {
				s.lock, s.wait, r.in = plan.NoLock, 0, l
			}
		}
		b.asked(r.in)
	case *filterRel:
		b.asked(r.in)
	case *setFuncRel:
		b.asked(r.in)
	case *limitRel:
		b.asked(r.in)
	case *lockRel:
		r.one = true
		if s, ok := r.in.(*sortRel); ok {
			s.few = someElements
		}
		b.asked(r.in)
	case *cteRel:
		if r.cte.uses == 1 && r.cte.locks && r.cte.correlated {
			r.cte.always = false // it cannot be shared
		}
		// One that is lowered already has a user that reads all of it, or is lazy by now.
		if r.cte.locks && r.cte.number < 0 {
			r.cte.lazy = true
			b.asked(r.cte.rel)
		}
	}
}

// locks reports whether reading r locks rows.
func locks(r rel) bool {
	switch r := r.(type) {
	case *scanRel:
		return r.lock != plan.NoLock
	case *lockRel:
		return true
	case *cteRel:
		return r.cte.locks
	}
	return slices.ContainsFunc(inputs(r), locks)
}

// sortKeys are the keys of ORDER BY over what targets are made of; false if they
// cannot be computed twice.
func sortKeys(targets []target, order []orderItem) ([]expr.SortKey, bool) {
	keys := make([]expr.SortKey, len(order))
	for i, o := range order {
		x := targets[o.target].x
		if hasSubquery(x) || expr.IsVolatile(x) {
			return nil, false
		}
		keys[i] = expr.SortKey{X: x, Desc: o.desc, NullsFirst: o.nullsFirst}
	}
	return keys, true
}

// lockRows lowers a lockRel.
func (lo *lowerer) lockRows(r *lockRel, need colset) (low, error) {
	s := r.scan.whole()
	if lo.never(s.conds) {
		return lo.closed(r.in, need)
	}
	conds, _ := judged(nil, r.in, r.scan)
	now := lo.b.rejoined(r.in, r.scan)
	if r.on != nil {
		conds, now = []expr.Expr{r.on}, nil
	}
	need = lo.needed(lo.needed(need, conds...), s.conds...)
	for _, x := range now {
		need = lo.needed(need, x.(*expr.Case).Whens[0].Cond)
	}
	key := s.key()
	need.addCols(key)
	in, err := lo.closed(r.in, need)
	if err != nil {
		return low{}, err
	}
	var cols []relCol
	for i, id := range in.cols {
		if need.has(id) && in.cols.index(id) == i {
			cols = append(cols, relCol{id: id, typ: in.node.Types()[i]})
		}
	}
	if in, err = lo.arrange(in, cols); err != nil {
		return low{}, err
	}
	n := &physical.LockRows{Input: in.node, KeyTypes: typesOf(key), One: r.one, Outer: r.on != nil, On: s.coll.Name}
	// The rows by their key, as they are once they are locked.
	var own colset
	for _, c := range append(append([]relCol(nil), s.out...), relCol{id: s.rowKey}) {
		if c.id >= 0 && in.cols.index(c.id) >= 0 {
			own.add(c.id)
		}
	}
	fresh, conds, err := lo.lockedAnew(n, r, own, conds)
	if err != nil {
		return low{}, err
	}
	for _, c := range key {
		n.Key = append(n.Key, in.cols.index(c.id))
		n.RowsKey = append(n.RowsKey, fresh.index(c.id))
	}
	for i, id := range fresh {
		n.From, n.To = append(n.From, i), append(n.To, in.cols.index(id))
	}
	for i, id := range in.cols {
		if x, _, err := lo.compiled(now[id], in.cols); err != nil {
			return low{}, err
		} else if x != nil {
			n.Joined, n.Rejoin = append(n.Joined, i), append(n.Rejoin, *x)
		}
	}
	lo.reads += 2
	n.Judge, _, err = lo.compiled(conjunction(conds), in.cols)
	return low{node: n, cols: in.cols}, err
}

// lockedAnew gives n what reads and locks the columns own. It returns them, and conds with what that
// leaves to judge.
func (lo *lowerer) lockedAnew(n *physical.LockRows, r *lockRel, own colset, conds []expr.Expr) (cols layout, _ []expr.Expr, _ error) {
	s := r.scan.whole()
	if s.coll.Engine.Has(catalog.Objects) {
		n.Keys, cols = keyspaceRead(s, own)
		n.Keys.Lock = true
		return cols, slices.Concat(s.conds, conds), lo.b.waitsForKeys(s.coll, r.wait)
	}
	locked := *s
	locked.lock, locked.wait = r.mode, r.wait
	fresh, err := lo.scanBy(&locked, own, physical.Access{}, &path{})
	if err != nil {
		return nil, nil, err
	}
	if above := fresh.open.above; r.scan.gatewayHides() {
		conds = behind(append(above, conds...), len(above))
	} else {
		conds = append(conds, above...)
	}
	fresh.open.above = nil
	if fresh, err = lo.close(fresh, own); err != nil {
		return nil, nil, err
	}
	n.Rows = fresh.node.(*physical.Read)
	return fresh.cols, conds, nil
}

// key are the columns of the scan's primary key.
func (r *scanRel) key() []relCol {
	if r.coll.HiddenKey {
		return []relCol{{id: r.rowKey, typ: int8Type}}
	}
	var out []relCol
	for _, id := range r.coll.PrimaryKey {
		for _, c := range r.out {
			if c.attr == id {
				out = append(out, c)
			}
		}
	}
	return out
}
