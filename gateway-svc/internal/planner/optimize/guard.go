package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var FalseConst = &expr.Const{Value: value.NewBool(false), Typ: value.Of(value.Bool)}

// HasGatewayPolicy reports whether the gateway has to evaluate the scan's row policy because shards
// cannot.
func HasGatewayPolicy(r *logical.Scan) bool { return slices.ContainsFunc(r.Policy, IsGatewayOnly) }

// guardByPolicy rearranges conds, whose first n elements come from a row policy. Conditions that
// can fail are evaluated only for rows that pass the policy, so that an error cannot reveal a
// hidden row.
func guardByPolicy(conds []expr.Expr, n int) []expr.Expr {
	if n == 0 {
		return conds
	}
	var safe, risky []expr.Expr
	for _, x := range conds[n:] {
		if cannotFail(x) {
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

// OnlyIf returns CASE WHEN cond THEN x ELSE otherwise END, which evaluates x only if cond is true.
func OnlyIf(cond, x, otherwise expr.Expr) expr.Expr {
	return &expr.Case{Whens: []expr.When{{Cond: cond, Then: x}}, Else: otherwise, Typ: x.Type()}
}

// cannotFail reports whether x only compares existing scalar values, and therefore cannot fail.
// Even a subexpression without columns can reveal a row, if it fails and is evaluated only because
// of that row.
func cannotFail(x expr.Expr) bool {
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
		ok = ok && x.Type().Kind != value.Record && x.Type().Kind != value.Array // their elements may not be comparable
		return ok
	})
	return ok
}
