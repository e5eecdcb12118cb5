package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var FalseConst = &expr.Const{Value: value.NewBool(false), Typ: value.Of(value.Bool)}

// GatewayHides reports whether shards cannot tell by themselves which rows the policy shows.
func GatewayHides(r *logical.Scan) bool { return slices.ContainsFunc(r.Policy, GatewaysOwn) }

// guardByPolicy returns conditions of which the first n are a policy's, so that no error of the others
// tells of a row that those hide.
func guardByPolicy(conds []expr.Expr, n int) []expr.Expr {
	if n == 0 {
		return conds
	}
	var safe, risky []expr.Expr
	for _, x := range conds[n:] {
		if infallible(x) {
			safe = append(safe, x)
		} else {
			risky = append(risky, x)
		}
	}
	if risky == nil {
		return append(safe, conds[:n]...)
	}
	return append(safe, OnlyIf(logical.Conjunction(conds[:n]), logical.Conjunction(risky), FalseConst))
}

// OnlyIf is x where cond is true, and otherwise elsewhere, where x is not evaluated.
func OnlyIf(cond, x, otherwise expr.Expr) expr.Expr {
	return &expr.Case{Whens: []expr.When{{Cond: cond, Then: x}}, Else: otherwise, Typ: x.Type()}
}

// infallible reports whether x only compares plain values that are there. Even a part without
// columns tells of a row, if it fails where the row has made it evaluated.
func infallible(x expr.Expr) bool {
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Column, *expr.OuterRef, *expr.Const, *expr.Param, *expr.And, *expr.Or, *expr.Not, *expr.IsNull, *expr.IsBool, *expr.In:
		case *expr.Call:
			ok = ok && expr.Comparison(x.Func) != expr.NoCompare
		case *expr.Cast:
			ok = ok && logical.IsWideningCast(x)
		default:
			ok = false
		}
		ok = ok && x.Type().Kind != value.Record && x.Type().Kind != value.Array // whose parts may lack an order
		return ok
	})
	return ok
}
