package logical

import (
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// SameExpr reports whether two bound expressions are equal, ignoring their positions in the SQL
// text.
func SameExpr(a, b expr.Expr) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	if a == b {
		return true
	}
	if !sameNode(a, b) {
		return false
	}
	as, bs := expr.Children(nil, a), expr.Children(nil, b)
	if len(as) != len(bs) {
		return false
	}
	for i := range as {
		if !SameExpr(as[i], bs[i]) {
			return false
		}
	}
	return true
}

// sameNode compares two nodes without comparing their children.
func sameNode(a, b expr.Expr) bool {
	switch a := a.(type) {
	case *expr.Const:
		b, ok := b.(*expr.Const)
		return ok && a.Typ == b.Typ && sameValue(a.Value, b.Value)
	case *expr.Column:
		b, ok := b.(*expr.Column)
		return ok && a.Index == b.Index
	case *expr.Param:
		b, ok := b.(*expr.Param)
		return ok && a.Index == b.Index
	case *expr.OuterRef:
		b, ok := b.(*expr.OuterRef)
		return ok && a.Depth == b.Depth && a.Index == b.Index
	case *expr.Call:
		b, ok := b.(*expr.Call)
		return ok && a.Func == b.Func && a.Typ == b.Typ && expr.SameInvoke(a.Invoke, b.Invoke)
	case *expr.And:
		_, ok := b.(*expr.And)
		return ok
	case *expr.Or:
		_, ok := b.(*expr.Or)
		return ok
	case *expr.Not:
		_, ok := b.(*expr.Not)
		return ok
	case *expr.IsNull:
		b, ok := b.(*expr.IsNull)
		return ok && a.Negate == b.Negate
	case *expr.IsBool:
		b, ok := b.(*expr.IsBool)
		return ok && a.Negate == b.Negate && sameValue(a.Want, b.Want)
	case *expr.IsDistinct:
		b, ok := b.(*expr.IsDistinct)
		return ok && a.Negate == b.Negate && a.Eq == b.Eq
	case *expr.Case:
		b, ok := b.(*expr.Case)
		return ok && len(a.Whens) == len(b.Whens) && (a.Else == nil) == (b.Else == nil)
	case *expr.Cast:
		b, ok := b.(*expr.Cast)
		return ok && a.To == b.To && (a.Explicit == b.Explicit || a.To.Mod == 0) // only an explicit cast truncates to a length
	case *expr.In:
		b, ok := b.(*expr.In)
		return ok && a.Negate == b.Negate && a.Eq == b.Eq
	case *expr.Quantified:
		b, ok := b.(*expr.Quantified)
		return ok && a.Op == b.Op && a.All == b.All
	case *expr.Coalesce:
		_, ok := b.(*expr.Coalesce)
		return ok
	case *expr.MinMax:
		b, ok := b.(*expr.MinMax)
		return ok && a.Greatest == b.Greatest
	case *expr.ArrayCtor:
		b, ok := b.(*expr.ArrayCtor)
		return ok && a.Typ == b.Typ && a.Nested == b.Nested
	case *expr.RowCtor:
		_, ok := b.(*expr.RowCtor)
		return ok
	case *expr.Field:
		b, ok := b.(*expr.Field)
		return ok && a.Index == b.Index
	case *expr.Subscript:
		b, ok := b.(*expr.Subscript)
		if !ok || len(a.Index) != len(b.Index) {
			return false
		}
		for i := range a.Index {
			x, y := &a.Index[i], &b.Index[i]
			if x.Slice != y.Slice || (x.Lower == nil) != (y.Lower == nil) || (x.Upper == nil) != (y.Upper == nil) {
				return false
			}
		}
		return true
	case *expr.Subquery:
		b, ok := b.(*expr.Subquery)
		return ok && a.Class != 0 && a.Class == b.Class && a.Kind == b.Kind && a.Negate == b.Negate && slices.Equal(a.Ops, b.Ops)
	}
	return false
}

// SameBelowImplicitCasts reports whether arg is x, possibly converted to the type of a function's
// parameter.
func SameBelowImplicitCasts(arg, x expr.Expr) bool {
	for !SameExpr(arg, x) {
		c, ok := arg.(*expr.Cast)
		if !ok || c.Explicit {
			return false
		}
		arg = c.X
	}
	return true
}

func sameValue(a, b value.Value) bool { return a == b }

func SameAggregate(a, b *expr.AggCall) bool {
	if a.Func != b.Func || a.Steps != nil && a.Steps.Routine != b.Steps.Routine || a.Distinct != b.Distinct || len(a.Args) != len(b.Args) || len(a.OrderBy) != len(b.OrderBy) || !SameExpr(a.Filter, b.Filter) {
		return false
	}
	for i := range a.Args {
		if !SameExpr(a.Args[i], b.Args[i]) {
			return false
		}
	}
	for i := range a.OrderBy {
		x, y := &a.OrderBy[i], &b.OrderBy[i]
		if x.Desc != y.Desc || x.NullsFirst != y.NullsFirst || !SameExpr(x.X, y.X) {
			return false
		}
	}
	return true
}

func ContainsExpr(list []expr.Expr, x expr.Expr) bool {
	for _, y := range list {
		if SameExpr(x, y) {
			return true
		}
	}
	return false
}

func HasSubquery(e expr.Expr) bool {
	found := false
	expr.Walk(e, func(x expr.Expr) bool {
		if _, ok := x.(*expr.Subquery); ok {
			found = true
		}
		return !found
	})
	return found
}

func HasColumns(e expr.Expr) bool {
	found := false
	expr.Walk(e, func(x expr.Expr) bool {
		switch x.(type) {
		case *expr.Column, *expr.Subquery, *expr.OuterRef:
			found = true
		}
		return !found
	})
	return found
}
