package planner

import (
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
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
				*set = set.with(b.mentioned(sub.rel))
			}
		}
		return true
	})
}

// mentioned returns the columns that the expressions in r name: its own, and those of queries around it.
func (b *binder) mentioned(r rel) (set colset) {
	_ = mapOwn(r, func(e expr.Expr) (expr.Expr, error) {
		b.uses(&set, e)
		return e, nil
	})
	if c, ok := r.(*cteRel); ok && c.cte.correlated {
		if c.cte.names == nil { // once: it may be used by others that are used many times
			c.cte.names = append(b.mentioned(c.cte.rel), 0)
		}
		return c.cte.names
	}
	for _, in := range inputs(r) {
		set = set.with(b.mentioned(in))
	}
	return set
}

// refers reports whether something in r names a column of set.
func (b *binder) refers(r rel, set colset) bool { return len(set) > 0 && overlap(b.mentioned(r), set) }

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
		if hasSubquery(c) {
			if j := (&lowerer{b: b}).semiJoin(c, colsOf(r), nil); j != nil {
				j.l, r = r, j
				continue
			}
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
		if ok && !swollen(c, x) {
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
