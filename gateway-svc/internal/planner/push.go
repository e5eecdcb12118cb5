package planner

import (
	"nodedb.internal/services/exec"
	"nodedb.internal/services/expr"
)

// uses collects the columns that e names, those that its subqueries name
// included.
func (b *binder) uses(set *colset, e expr.Expr) {
	expr.Walk(e, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column:
			set.add(x.Index)
		case *expr.Subquery:
			if sub := b.subs[x.ID]; sub.correlated {
				walkExprs(sub.rel, func(e expr.Expr) { b.uses(set, e) })
			}
		}
		return true
	})
}

// touches reports whether e names a column of set.
func (b *binder) touches(e expr.Expr, set colset) bool {
	var u colset
	b.uses(&u, e)
	return overlap(u, set)
}

func overlap(a, b colset) bool {
	for i := range a {
		if i < len(b) && a[i]&b[i] != 0 {
			return true
		}
	}
	return false
}

// filter applies conditions to r as far down as they may go.
func (b *binder) filter(r rel, conds []expr.Expr) rel {
	if len(conds) == 0 {
		return r
	}
	var rest []expr.Expr
	for _, c := range conds {
		if j := b.semiJoin(r, c); j != nil {
			r = j
			continue
		}
		rest = append(rest, c)
	}
	return b.push(r, rest)
}

func (b *binder) push(r rel, conds []expr.Expr) rel {
	if len(conds) == 0 {
		return r
	}
	switch r := r.(type) {
	case *scanRel:
		r.conds = append(r.conds, conds...)
		return r
	case *virtualRel:
		r.conds = append(r.conds, conds...)
		return r
	case *filterRel:
		r.conds = append(r.conds, conds...)
		return r
	case *joinRel:
		return b.pushJoin(r, conds)
	case *projectRel:
		return b.pushProject(r, conds)
	}
	return &filterRel{in: r, conds: conds}
}

// pushProject moves conditions below a projection whose columns they name.
func (b *binder) pushProject(r *projectRel, conds []expr.Expr) rel {
	if _, ok := r.in.(oneRel); ok {
		return &filterRel{in: r, conds: conds}
	}
	var down, up []expr.Expr
	for _, c := range conds {
		if hasSubquery(c) {
			up = append(up, c)
			continue
		}
		ok := true
		x, _ := expr.Rewrite(c, func(e expr.Expr) (expr.Expr, error) {
			col, is := e.(*expr.Column)
			if !is {
				return e, nil
			}
			for i := range r.out {
				if r.out[i].id == col.Index {
					if hasSubquery(r.exprs[i]) || expr.IsVolatile(r.exprs[i]) {
						ok = false
					}
					return r.exprs[i], nil
				}
			}
			return e, nil
		})
		if ok {
			down = append(down, x)
		} else {
			up = append(up, c)
		}
	}
	r.in = b.push(r.in, down)
	if len(up) == 0 {
		return r
	}
	return &filterRel{in: r, conds: up}
}

// pushJoin distributes conditions over a join.
func (b *binder) pushJoin(j *joinRel, conds []expr.Expr) rel {
	lset, rset := colsOf(j.l), colsOf(j.r)
	if j.kind == exec.LeftJoin {
		// A condition that NULLs of the right side fail makes the join an inner one.
		for _, c := range conds {
			if rejectsNull(c, rset) {
				j.kind = exec.InnerJoin
				break
			}
		}
	}
	var left, right, up []expr.Expr
	for _, c := range conds {
		inL, inR := b.touches(c, lset), b.touches(c, rset)
		switch {
		case inL && !inR && j.kind != exec.RightJoin && j.kind != exec.FullJoin:
			left = append(left, c)
		case inR && !inL && (j.kind == exec.InnerJoin || j.kind == exec.RightJoin):
			right = append(right, c)
		case j.kind == exec.InnerJoin && (inL || inR):
			j.on = append(j.on, c)
		default:
			up = append(up, c)
		}
	}
	j.l = b.push(j.l, left)
	j.r = b.push(j.r, right)
	if len(up) == 0 {
		return j
	}
	return &filterRel{in: j, conds: up}
}

// settleOn moves conditions of ON to the side that they are about.
func (b *binder) settleOn(j *joinRel) {
	on := j.on
	j.on = nil
	if j.kind == exec.InnerJoin {
		if f, ok := b.push(j, on).(*filterRel); ok {
			j.on = append(j.on, f.conds...)
		}
		return
	}
	lset, rset := colsOf(j.l), colsOf(j.r)
	for _, c := range on {
		inL, inR := b.touches(c, lset), b.touches(c, rset)
		switch {
		case inR && !inL && j.kind == exec.LeftJoin:
			j.r = b.push(j.r, []expr.Expr{c})
		case inL && !inR && j.kind == exec.RightJoin:
			j.l = b.push(j.l, []expr.Expr{c})
		default:
			j.on = append(j.on, c)
		}
	}
}

// rejectsNull reports whether e cannot be true where the columns of set are all
// NULL: it is a strict comparison with one of them.
func rejectsNull(e expr.Expr, set colset) bool {
	switch e := e.(type) {
	case *expr.Call:
		f := expr.Lookup(e.Func)
		if f == nil || !f.Strict {
			return false
		}
		for _, a := range e.Args {
			if c, ok := a.(*expr.Column); ok && set.has(c.Index) {
				return true
			}
		}
	case *expr.IsNull:
		c, ok := e.X.(*expr.Column)
		return ok && e.Negate && set.has(c.Index)
	case *expr.In:
		c, ok := e.X.(*expr.Column)
		return ok && set.has(c.Index)
	}
	return false
}

// semiJoin turns [NOT] EXISTS (query) and x IN (query) into a join, where it can
// be: nil where it cannot.
func (b *binder) semiJoin(r rel, c expr.Expr) rel {
	if _, one := r.(oneRel); one {
		return nil
	}
	kind := exec.SemiJoin
	if n, ok := c.(*expr.Not); ok {
		kind, c = exec.AntiJoin, n.X
	}
	q, ok := c.(*expr.Subquery)
	if !ok {
		return nil
	}
	var on []expr.Expr
	sub := b.subs[q.ID]
	inner := sub.rel
	switch {
	case q.Kind == expr.Exists && !q.Negate && sub.correlated:
	case q.Kind == expr.InAny && !q.Negate && kind == exec.SemiJoin:
		if op := expr.OperatorOf(q.Ops[0]); len(q.Ops) > 1 && op != nil && op.Name == "<>" {
			return nil // one column that differs is enough
		}
		p, ok := inner.(*projectRel)
		cols := inner.cols()
		for i, l := range q.Left {
			if hasSubquery(l) {
				return nil
			}
			var right expr.Expr = cols[i].column()
			if ok && sub.correlated {
				right = p.exprs[i]
				if hasSubquery(right) || expr.IsVolatile(right) {
					return nil
				}
			}
			on = append(on, &expr.Call{Func: q.Ops[i], Args: []expr.Expr{l, right}, Typ: boolType, Pos: q.Pos})
		}
		if sub.correlated {
			if !ok {
				return nil
			}
			inner = p.in
		}
	default:
		return nil
	}
	if sub.correlated {
		own := colset{}
		own.collect(inner)
		if !b.pullable(inner, own) {
			return nil
		}
		pulled := b.pull(inner, own)
		on = append(on, pulled...)
		// What is left must not name this query's columns.
		outer := colsOf(r)
		bad := false
		walkExprs(inner, func(e expr.Expr) { bad = bad || b.touches(e, outer) })
		if bad || len(on) == 0 {
			b.push(inner, pulled) // put back
			return nil
		}
	}
	return &joinRel{kind: kind, l: r, r: inner, on: on}
}

// collect adds the columns of r and of all rels below it.
func (s *colset) collect(r rel) {
	s.addCols(r.cols())
	for _, in := range inputs(r) {
		s.collect(in)
	}
}

// pullable reports whether the conditions of r that name foreign columns may
// become the conditions of a join with r: r is made of scans, filters and inner
// joins only.
func (b *binder) pullable(r rel, own colset) bool {
	switch r := r.(type) {
	case *scanRel:
		return r.lock == 0
	case *virtualRel:
		return true
	case *filterRel:
		return b.pullable(r.in, own)
	case *joinRel:
		return r.kind == exec.InnerJoin && !r.lateral && b.pullable(r.l, own) && b.pullable(r.r, own)
	}
	return false
}

// pull takes the conditions that name foreign columns out of r.
func (b *binder) pull(r rel, own colset) []expr.Expr {
	var out []expr.Expr
	take := func(conds []expr.Expr) []expr.Expr {
		var stay []expr.Expr
		for _, c := range conds {
			var u colset
			b.uses(&u, c)
			if !subset(u, own) && !hasSubquery(c) {
				out = append(out, c)
			} else {
				stay = append(stay, c)
			}
		}
		return stay
	}
	switch r := r.(type) {
	case *scanRel:
		r.conds = take(r.conds)
	case *virtualRel:
		r.conds = take(r.conds)
	case *filterRel:
		r.conds = take(r.conds)
		out = append(out, b.pull(r.in, own)...)
	case *joinRel:
		r.on = take(r.on)
		out = append(out, b.pull(r.l, own)...)
		out = append(out, b.pull(r.r, own)...)
	}
	return out
}

func subset(a, b colset) bool {
	for i := range a {
		var w uint64
		if i < len(b) {
			w = b[i]
		}
		if a[i]&^w != 0 {
			return false
		}
	}
	return true
}
