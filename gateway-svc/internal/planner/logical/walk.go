package logical

import (
	"slices"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// Inputs returns the input operators of r.
func Inputs(r Rel) []Rel {
	switch r := r.(type) {
	case *SetFunc:
		return []Rel{r.Input}
	case *Project:
		return []Rel{r.Input}
	case *Filter:
		return []Rel{r.Input}
	case *Join:
		return []Rel{r.Left, r.Right}
	case *Group:
		return []Rel{r.Input}
	case *Window:
		return []Rel{r.Input}
	case *Sort:
		return []Rel{r.Input}
	case *TopN:
		return []Rel{r.Input}
	case *Lock:
		return []Rel{r.Input}
	case *Limit:
		return []Rel{r.Input}
	case *Fuse:
		return []Rel{r.Input}
	case *Distinct:
		return []Rel{r.Input}
	case *SetOp:
		return []Rel{r.Left, r.Right}
	case *Recursive:
		return []Rel{r.First, r.Step}
	case *Traversal:
		return r.tables()
	}
	return nil
}

// AnyExpr reports whether f is true for any expression of r itself. It does not visit the inputs of
// r.
func AnyExpr(r Rel, f func(expr.Expr) bool) (found bool) {
	_ = MapOwnExprs(r, func(x expr.Expr) (expr.Expr, error) {
		found = found || f(x)
		return x, nil
	})
	return found
}

// WalkExprs calls f for every expression of r and of the operators below it.
func WalkExprs(r Rel, f func(expr.Expr)) {
	_ = MapExprs(r, func(e expr.Expr) (expr.Expr, error) {
		f(e)
		return e, nil
	})
}

// MapExprs replaces, in place, every expression of r and of the operators below it with the result
// of f.
func MapExprs(r Rel, f func(expr.Expr) (expr.Expr, error)) error {
	if err := MapOwnExprs(r, f); err != nil {
		return err
	}
	for _, in := range Inputs(r) {
		if err := MapExprs(in, f); err != nil {
			return err
		}
	}
	return nil
}

// MapOwnExprs is like MapExprs, but does not visit the inputs of r.
func MapOwnExprs(r Rel, f func(expr.Expr) (expr.Expr, error)) error {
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
	case *Scan:
		list(r.Conds)
	case *VirtualScan:
		list(r.Conds)
	case *Values:
		for _, row := range r.Rows {
			list(row)
		}
	case *SetFunc:
		for i := range r.Calls {
			var e expr.Expr = r.Calls[i]
			one(&e)
			if c, ok := e.(*expr.Call); ok {
				r.Calls[i] = c
			}
		}
	case *Traversal:
		list(r.Args)
	case *Source:
		list(r.Args)
	case *Project:
		list(r.Exprs)
	case *Filter:
		list(r.Conds)
	case *Join:
		list(r.On)
	case *Group:
		list(r.By)
		for i := range r.Calls {
			call(&r.Calls[i])
		}
	case *Window:
		for i := range r.Calls {
			c := &r.Calls[i]
			call(&c.AggCall)
			for _, b := range []*expr.Bound{&c.Frame.Start, &c.Frame.End} {
				one(&b.Offset)
				one(&b.Key)
				one(&b.Edge)
				one(&b.Negative)
			}
		}
		list(r.By)
		for i := range r.Order {
			one(&r.Order[i].X)
		}
	case *Sort:
		for i := range r.Keys {
			one(&r.Keys[i].X)
		}
	case *TopN:
		list(r.By)
		one(&r.Count)
		for i := range r.Keys {
			one(&r.Keys[i].X)
		}
	case *Limit:
		one(&r.Count)
		one(&r.Offset)
	case *Fuse:
		one(&r.Count)
		for i := range r.Rankings {
			one(&r.Rankings[i].X)
		}
	case *Distinct:
		list(r.On)
	}
	return err
}

// ContainsScan reports whether s is part of r.
func ContainsScan(r Rel, s *Scan) bool {
	if r == Rel(s) {
		return true
	}
	for _, in := range Inputs(r) {
		if ContainsScan(in, s) {
			return true
		}
	}
	return false
}

// LocksRows reports whether reading r locks rows.
func LocksRows(r Rel) bool {
	switch r := r.(type) {
	case *Scan:
		return r.Lock != plan.NoLock
	case *Lock:
		return true
	case *CTERead:
		return r.CTE.Locks
	}
	return slices.ContainsFunc(Inputs(r), LocksRows)
}
