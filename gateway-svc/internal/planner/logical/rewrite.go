package logical

import (
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// ReplaceColumns puts expressions in the place of those columns for which by has one.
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

// Substitute returns x with the columns out replaced by the expressions that they are made of; nil if
// one has none, or none that may be computed again.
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

// maxGrowth is how many nodes an expression may gain from one projection. Without a limit it
// doubles with each that names a column twice.
const maxGrowth = 4096

// GrewTooMuch reports whether x has grown too much by getting expressions in the place of its columns.
func GrewTooMuch(x, made expr.Expr) bool {
	room := maxGrowth
	expr.Walk(x, func(expr.Expr) bool { room++; return true })
	expr.Walk(made, func(expr.Expr) bool { room--; return room >= 0 })
	return room < 0
}

// Below returns an expression as it reads below the projection; nil if it cannot go there.
func (r *Project) Below(x expr.Expr) expr.Expr {
	if _, one := r.Input.(OneRow); one || HasSubquery(x) {
		return nil
	}
	return Substitute(x, r.Out, r.Exprs)
}

// Below returns a condition that leaves out whole groups as it reads for their rows.
func (r *Group) Below(c expr.Expr) expr.Expr {
	if len(r.By) == 0 || r.Sets != nil || !IsHarmless(c) {
		return nil
	}
	return Substitute(c, r.Out, r.By)
}

// Below returns what puts a condition into the terms of one side.
func (r *SetOp) Below(side Rel) func(expr.Expr) expr.Expr {
	cols := KeepColumns(side, side.Columns()).(*Project).Exprs
	return func(c expr.Expr) expr.Expr {
		if !IsHarmless(c) {
			return nil
		}
		return Substitute(c, r.Out, cols)
	}
}

// Below returns a condition if it leaves out whole groups.
func (r *TopN) Below(c expr.Expr) expr.Expr {
	own, ok := ColumnsOf(r), IsHarmless(c)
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

// IsHarmless reports whether an expression fails for no row, and says the same of equal values: it
// may be computed for rows that the statement does not ask for.
func IsHarmless(x expr.Expr) bool {
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column, *expr.Const, *expr.Param, *expr.And, *expr.Or, *expr.Not, *expr.IsNull, *expr.IsBool,
			*expr.IsDistinct, *expr.In, *expr.Coalesce, *expr.Case, *expr.RowCtor:
		case *expr.Quantified:
			ok = ok && expr.Comparison(x.Op) != expr.NoCompare
		case *expr.Call:
			ok = ok && (expr.Comparison(x.Func) != expr.NoCompare || IsPlainValue(x))
		case *expr.Cast:
			ok = ok && (IsWideningCast(x) || IsPlainValue(x))
		default:
			ok = ok && IsPlainValue(x)
		}
		return ok
	})
	return ok
}

// IsWideningCast reports whether a cast keeps every value as it is.
func IsWideningCast(c *expr.Cast) bool {
	return (c.To == value.Of(value.Int8) || c.To == value.Of(value.Text)) && IsKeyComparable(c.To, c.X.Type())
}

// IsPlainValue reports whether x has one value for the whole statement.
func IsPlainValue(x expr.Expr) bool { return x != nil && !HasColumns(x) && !expr.IsVolatile(x) }

// EmptyGroupValue returns what stands for a column of the group where NULL is not its value without rows.
func (r *Group) EmptyGroupValue(id int) expr.Expr {
	for i := range r.Calls {
		if name := expr.Lookup(r.Calls[i].Func).Name; r.Out[i].ID == id && (name == "count" || name == "regr_count") {
			zero := &expr.Const{Value: value.NewInt(value.Int8, 0), Typ: value.Of(value.Int8)}
			return &expr.Coalesce{Args: []expr.Expr{r.Out[i].Ref(), zero}, Typ: value.Of(value.Int8)}
		}
	}
	return nil
}

// PassThrough hands on a column of the input.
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

// WithoutOutput drops what EXISTS does not look at: order and projection.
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

// IsRepeatable reports whether an expression may be computed in several places in place of one.
func IsRepeatable(x expr.Expr) bool {
	size := 0
	expr.Walk(x, func(expr.Expr) bool { size++; return size <= maxRepeated })
	return size <= maxRepeated && !HasSubquery(x) && !expr.IsVolatile(x)
}

// maxRepeated is how many nodes such an expression may have.
const maxRepeated = 256

// IsKeyComparable reports whether a value of type x can be looked up in keys of type
// key: it is the same kind, or one whose values are found by conversion.
func IsKeyComparable(key, x value.Type) bool {
	if key.Kind == x.Kind {
		return key.Kind != value.Array || key.Elem == x.Elem
	}
	isInt := func(k value.Kind) bool { return k == value.Int2 || k == value.Int4 || k == value.Int8 }
	isText := func(k value.Kind) bool { return k == value.Text || k == value.Varchar }
	return isInt(key.Kind) && isInt(x.Kind) || isText(key.Kind) && isText(x.Kind)
}
