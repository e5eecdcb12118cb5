package logical

import (
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// ReplaceColumns replaces each column reference in x for which by returns a non-nil expression.
func ReplaceColumns(x expr.Expr, by func(id int) expr.Expr) expr.Expr {
	x, _ = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		if c, ok := x.(*expr.Column); ok {
			if y := by(c.Index); y != nil {
				return y, nil
			}
		}
		return x, nil
	})
	return x
}

// Substitute returns x with each column of out replaced by the corresponding expression of exprs.
// It returns nil if a column has no expression, if the expression is not repeatable, or if the
// result is too large.
func Substitute(x expr.Expr, out []Column, exprs []expr.Expr) expr.Expr {
	ok := true
	made := ReplaceColumns(x, func(id int) expr.Expr {
		i := slices.IndexFunc(out, func(c Column) bool { return c.ID == id })
		if i < 0 {
			return nil
		}
		if ok = ok && i < len(exprs) && IsRepeatable(exprs[i]); !ok {
			return nil
		}
		return exprs[i]
	})
	if !ok || GrewTooMuch(x, made) {
		return nil
	}
	return made
}

// maxGrowth is the number of nodes that one substitution may add to an expression. Without a limit,
// the size would double with each projection that refers to a column twice.
const maxGrowth = 4096

// GrewTooMuch reports whether made, the result of substituting the columns of x, has more than
// maxGrowth additional nodes.
func GrewTooMuch(x, made expr.Expr) bool {
	room := maxGrowth
	expr.Walk(x, func(expr.Expr) bool { room++; return true })
	expr.Walk(made, func(expr.Expr) bool { room--; return room >= 0 })
	return room < 0
}

// Below rewrites x in terms of the projection's input. It returns nil if x cannot move below the
// projection.
func (r *Project) Below(x expr.Expr) expr.Expr {
	if _, one := r.Input.(OneRow); one || HasSubquery(x) {
		return nil
	}
	return Substitute(x, r.Out, r.Exprs)
}

// Below rewrites a condition that rejects whole groups in terms of the input rows. It returns nil
// for any other condition.
func (r *Group) Below(c expr.Expr) expr.Expr {
	if len(r.By) == 0 || r.Sets != nil || !IsSafeToEvaluate(c) {
		return nil
	}
	return Substitute(c, r.Out, r.By)
}

// Below returns a function that rewrites a condition in terms of one input of the set operation.
func (r *SetOp) Below(side Rel) func(expr.Expr) expr.Expr {
	cols := KeepColumns(side, side.Columns()).(*Project).Exprs
	return func(c expr.Expr) expr.Expr {
		if !IsSafeToEvaluate(c) {
			return nil
		}
		return Substitute(c, r.Out, cols)
	}
}

// Below returns c if it accepts or rejects whole groups, and nil otherwise.
func (r *TopN) Below(c expr.Expr) expr.Expr {
	own, ok := ColumnsOf(r), IsSafeToEvaluate(c)
	expr.Walk(c, func(x expr.Expr) bool {
		if ContainsExpr(r.By, x) {
			return false
		}
		col, is := x.(*expr.Column)
		ok = ok && !(is && own.Has(col.Index))
		return ok
	})
	if !ok {
		return nil
	}
	return c
}

// IsSafeToEvaluate reports whether an expression cannot fail for any row and gives the same result for
// equal values. Such an expression may be evaluated for rows that the statement does not ask for.
func IsSafeToEvaluate(x expr.Expr) bool {
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column, *expr.Const, *expr.Param, *expr.And, *expr.Or, *expr.Not, *expr.IsNull, *expr.IsBool,
			*expr.IsDistinct, *expr.In, *expr.Coalesce, *expr.Case, *expr.RowCtor:
		case *expr.Quantified:
			ok = ok && expr.Comparison(x.Op) != expr.NoCompare
		case *expr.Call:
			ok = ok && (expr.Comparison(x.Func) != expr.NoCompare || IsStatementConstant(x))
		case *expr.Cast:
			ok = ok && (IsWideningCast(x) || IsStatementConstant(x))
		default:
			ok = ok && IsStatementConstant(x)
		}
		return ok
	})
	return ok
}

// IsWideningCast reports whether a cast preserves every value.
func IsWideningCast(c *expr.Cast) bool {
	return (c.To == value.Of(value.Int8) || c.To == value.Of(value.Text)) && IsKeyComparable(c.To, c.X.Type())
}

// IsStatementConstant reports whether x has the same value throughout the statement.
func IsStatementConstant(x expr.Expr) bool { return x != nil && !HasColumns(x) && !expr.IsVolatile(x) }

// EmptyGroupValue returns a replacement for the aggregate column id if that aggregate does not
// return NULL for an empty input: count becomes COALESCE(count, 0). It returns nil for other
// columns.
func (r *Group) EmptyGroupValue(id int) expr.Expr {
	for i := range r.Calls {
		if name := expr.Lookup(r.Calls[i].Func).Name; r.Out[i].ID == id && (name == "count" || name == "regr_count") {
			zero := &expr.Const{Value: value.NewInt(value.Int8, 0), Typ: value.Of(value.Int8)}
			return &expr.Coalesce{Args: []expr.Expr{r.Out[i].Ref(), zero}, Typ: value.Of(value.Int8)}
		}
	}
	return nil
}

// PassThrough adds an input column to the output unchanged.
func (r *Project) PassThrough(c Column) {
	r.Exprs, r.Out = append(r.Exprs, c.Ref()), append(r.Out, c)
}

// KeepColumns projects r to some of its columns.
func KeepColumns(r Rel, cols []Column) Rel {
	p := &Project{Input: r, Out: cols}
	for i := range cols {
		p.Exprs = append(p.Exprs, cols[i].Ref())
	}
	return p
}

// WithoutOutput removes the sorts and projections at the top of r, which do not affect EXISTS.
func WithoutOutput(r Rel) Rel {
	for {
		switch x := r.(type) {
		case *Project:
			r = x.Input
		case *Sort:
			r = x.Input
		default:
			return r
		}
	}
}

// IsRepeatable reports whether an expression may be duplicated: it is small, is not volatile and
// has no subquery.
func IsRepeatable(x expr.Expr) bool {
	size := 0
	expr.Walk(x, func(expr.Expr) bool { size++; return size <= maxRepeated })
	return size <= maxRepeated && !HasSubquery(x) && !expr.IsVolatile(x)
}

// maxRepeated is the maximum number of nodes in a repeatable expression.
const maxRepeated = 256

// IsKeyComparable reports whether a value of type x can be looked up in a key column of type key.
// That is so if both are of the same kind, both are integers, or both are text.
func IsKeyComparable(key, x value.Type) bool {
	if key.Kind == x.Kind {
		return key.Kind != value.Array || key.Elem == x.Elem
	}
	isInt := func(k value.Kind) bool { return k == value.Int2 || k == value.Int4 || k == value.Int8 }
	isText := func(k value.Kind) bool { return k == value.Text || k == value.Varchar }
	return isInt(key.Kind) && isInt(x.Kind) || isText(key.Kind) && isText(x.Kind)
}
