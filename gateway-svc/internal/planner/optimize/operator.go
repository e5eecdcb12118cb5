package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/expr"
)

// indexCall is a call that has a part of an index as one argument.
type indexCall struct {
	op       kind.Operator
	operands []expr.Expr // the other arguments, which do not depend on the row
}

// matchCall reports whether e applies a function to one of cols, the parts of an index, and to values
// that do not depend on the rows of the scan.
func (lo *Lowerer) matchCall(e expr.Expr, cols []keyColumn, r *logical.Scan) (c indexCall, ok bool) {
	call, ok := e.(*expr.Call)
	if !ok || expr.IsVolatile(e) {
		return c, false
	}
	own, found := logical.ColumnsOf(r), false
	for i, arg := range call.Args {
		if !lo.opt.UsesAny(arg, own) {
			c.operands = append(c.operands, arg)
			continue
		}
		part := slices.IndexFunc(cols, func(k keyColumn) bool {
			return k.of != nil && logical.SameExpr(StripRelabel(stripTypmodCast(k.of)), StripRelabel(stripTypmodCast(arg)))
		})
		if part < 0 || found {
			return c, false
		}
		c.op, found = kind.Operator{Part: part, Func: call.Func, Arg: i}, true
	}
	return c, found && !slices.ContainsFunc(c.operands, func(x expr.Expr) bool { return lo.opt.probeOf(x).Lookup != nil })
}

// stripTypmodCast removes a cast that only drops the type modifier, such as the dimensions of a vector.
func stripTypmodCast(e expr.Expr) expr.Expr {
	if c, ok := e.(*expr.Cast); ok && c.To == c.X.Type().Bare() {
		return c.X
	}
	return e
}
