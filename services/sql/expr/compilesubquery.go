package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/array"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// compileSubquery compiles the expression forms of a subplan, which runs through
// Ctx.Subquery.
func (k *compiler) compileSubquery(e *Subquery) (Func, error) {
	switch e.Kind {
	case Scalar:
		return scalarQuery(e), nil
	case Exists:
		return existsQuery(e), nil
	case ArrayOfQ:
		return arrayQuery(e), nil
	}
	left, err := k.compileList(e.Left)
	if err != nil {
		return nil, err
	}
	ops := make([]fn.F2, len(e.Ops))
	for i, id := range e.Ops {
		if ops[i], err = k.binaryFunc(id); err != nil {
			return nil, err
		}
	}
	if len(ops) != len(left) || len(ops) == 0 {
		return nil, dberr.New(dberr.Internal, "subquery with %d operators for %d columns", len(ops), len(left))
	}
	return anyAllQuery(e, left, ops), nil
}

// runQuery runs the subplan. A correlated subplan sees the current row as its innermost outer row.
func runQuery(c *Ctx, e *Subquery, b *value.Batch, at int, row func(vals []value.Value) (bool, error)) error {
	if c.Subquery == nil {
		return dberr.New(dberr.FeatureNotSupported, "subqueries cannot be evaluated here").At(e.Pos)
	}
	if e.Correlated {
		var vals []value.Value
		if b != nil {
			vals = b.Row(make([]value.Value, 0, len(b.Cols)), at)
		}
		n := len(c.Outer)
		c.Outer = append(c.Outer, vals)
		defer func() { c.Outer = c.Outer[:n] }()
	}
	return c.Subquery(c, e.ID, row)
}

func scalarQuery(e *Subquery) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		out, n := null, 0
		err := runQuery(c, e, b, row, func(vals []value.Value) (bool, error) {
			n++
			if n > 1 {
				return false, dberr.New(dberr.CardinalityViolation, "more than one row returned by a subquery used as an expression")
			}
			out = vals[0]
			return true, nil
		})
		if err != nil {
			return null, err
		}
		return out, nil
	}
}

func existsQuery(e *Subquery) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		found := false
		err := runQuery(c, e, b, row, func([]value.Value) (bool, error) {
			found = true
			return false, nil
		})
		if err != nil {
			return null, err
		}
		return value.NewBool(found != e.Negate), nil
	}
}

func arrayQuery(e *Subquery) Func {
	elem := e.Typ.ElemType()
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		var elems []value.Value
		nested := false
		err := runQuery(c, e, b, row, func(vals []value.Value) (bool, error) {
			nested = nested || vals[0].Kind() == value.Array
			elems = append(elems, vals[0])
			if len(elems)&0xfff == 0 {
				return true, c.More(len(elems))
			}
			return true, nil
		})
		if err != nil {
			return null, err
		}
		if nested {
			return array.Nest(elem, elems)
		}
		return value.NewArray(elem, elems), nil
	}
}

// anyAllQuery compares Left with every row of the subquery. Two rows are equal if all columns are
// equal. The result is unknown if no column differs but at least one comparison is unknown. <> is
// the negation.
func anyAllQuery(e *Subquery, left []Func, ops []fn.F2) Func {
	decide := e.Kind == InAny
	differ := operatorName(e.Ops[0]) == "<>"
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		vals := make([]value.Value, len(left))
		for i, f := range left {
			v, err := f(c, b, row)
			if err != nil {
				return null, err
			}
			vals[i] = v
		}
		out := value.NewBool(!decide)
		err := runQuery(c, e, b, row, func(cols []value.Value) (bool, error) {
			same := value.NewBool(!differ)
			for i := range ops {
				r, err := ops[i](c, vals[i], cols[i])
				if err != nil {
					return false, err
				}
				if r.IsNull() {
					same = null
				} else if r.Bool() == differ {
					same = r
					break
				}
			}
			if same.IsNull() {
				out = null
			} else if same.Bool() == decide {
				out = same
				return false, nil
			}
			return true, nil
		})
		if err != nil || out.IsNull() {
			return null, err
		}
		return value.NewBool(out.Bool() != e.Negate), nil
	}
}
