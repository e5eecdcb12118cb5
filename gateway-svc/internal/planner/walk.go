package planner

import (
	"slices"

	"nodedb.internal/services/sql/expr"
)

// inputs returns the rels that r reads.
func inputs(r rel) []rel {
	switch r := r.(type) {
	case *setFuncRel:
		return []rel{r.in}
	case *projectRel:
		return []rel{r.in}
	case *filterRel:
		return []rel{r.in}
	case *joinRel:
		return []rel{r.l, r.r}
	case *groupRel:
		return []rel{r.in}
	case *windowRel:
		return []rel{r.in}
	case *sortRel:
		return []rel{r.in}
	case *topRel:
		return []rel{r.in}
	case *lockRel:
		return []rel{r.in}
	case *limitRel:
		return []rel{r.in}
	case *distinctRel:
		return []rel{r.in}
	case *setRel:
		return []rel{r.l, r.r}
	case *recursiveRel:
		return []rel{r.first, r.step}
	}
	return nil
}

// anyExpr reports whether f is true of an expression of r alone.
func anyExpr(r rel, f func(expr.Expr) bool) (found bool) {
	_ = mapOwn(r, func(x expr.Expr) (expr.Expr, error) {
		found = found || f(x)
		return x, nil
	})
	return found
}

// callsVolatile reports whether reading r calls a volatile function, be it in a subquery.
func (b *binder) callsVolatile(r rel) bool {
	if c, ok := r.(*cteRel); ok {
		return c.cte.volatile
	}
	return anyExpr(r, b.hasVolatile) || slices.ContainsFunc(inputs(r), b.callsVolatile)
}

// hasVolatile is callsVolatile for an expression.
func (b *binder) hasVolatile(x expr.Expr) bool {
	found := expr.IsVolatile(x)
	expr.Walk(x, func(x expr.Expr) bool {
		q, ok := x.(*expr.Subquery)
		found = found || ok && b.subs[q.ID].volatile
		return !found
	})
	return found
}

// walkExprs calls f for every expression of r and what is below it.
func walkExprs(r rel, f func(expr.Expr)) {
	_ = mapExprs(r, func(e expr.Expr) (expr.Expr, error) {
		f(e)
		return e, nil
	})
}

// mapExprs replaces every expression of r and what is below it, in place.
func mapExprs(r rel, f func(expr.Expr) (expr.Expr, error)) error {
	if err := mapOwn(r, f); err != nil {
		return err
	}
	for _, in := range inputs(r) {
		if err := mapExprs(in, f); err != nil {
			return err
		}
	}
	return nil
}

// mapOwn replaces the expressions of r alone.
func mapOwn(r rel, f func(expr.Expr) (expr.Expr, error)) error {
	var err error
	one := func(e *expr.Expr) {
		if err == nil && *e != nil {
			var x expr.Expr
			if x, err = f(*e); err == nil {
				*e = x
			}
		}
	}
	list := func(es []expr.Expr) {
		for i := range es {
			one(&es[i])
		}
	}
	call := func(c *expr.AggCall) {
		list(c.Args)
		one(&c.Filter)
		for i := range c.OrderBy {
			one(&c.OrderBy[i].X)
		}
	}
	switch r := r.(type) {
	case *scanRel:
		list(r.conds)
	case *virtualRel:
		list(r.conds)
	case *valuesRel:
		for _, row := range r.rows {
			list(row)
		}
	case *setFuncRel:
		for i := range r.calls {
			var e expr.Expr = r.calls[i]
			one(&e)
			if c, ok := e.(*expr.Call); ok {
				r.calls[i] = c
			}
		}
	case *projectRel:
		list(r.exprs)
	case *filterRel:
		list(r.conds)
	case *joinRel:
		list(r.on)
	case *groupRel:
		list(r.by)
		for i := range r.calls {
			call(&r.calls[i])
		}
	case *windowRel:
		for i := range r.calls {
			c := &r.calls[i]
			call(&c.AggCall)
			for _, b := range []*expr.Bound{&c.Frame.Start, &c.Frame.End} {
				one(&b.Offset)
				one(&b.Key)
				one(&b.Edge)
				one(&b.Negative)
			}
		}
		list(r.by)
		for i := range r.order {
			one(&r.order[i].X)
		}
	case *sortRel:
		for i := range r.keys {
			one(&r.keys[i].X)
		}
	case *topRel:
		list(r.by)
		one(&r.count)
		for i := range r.keys {
			one(&r.keys[i].X)
		}
	case *limitRel:
		one(&r.count)
		one(&r.offset)
	case *distinctRel:
		list(r.on)
	}
	return err
}
