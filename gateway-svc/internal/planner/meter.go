package planner

import (
	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/services/sql/expr"
)

// countCopy counts one more use of an expression that is already bound. The uses share its nodes
// at first, but every later pass visits or copies each use, so nested uses grow exponentially.
func (b *binder) countCopy(e expr.Expr) (err error) {
	expr.Walk(e, func(expr.Expr) bool {
		err = b.Meter.Add(planmem.NodeSize)
		return err == nil
	})
	return err
}

// countConstant counts the value of e if it is a constant. A short literal such as 1e100000 can
// have a large value.
func (b *binder) countConstant(e expr.Expr) error {
	if c, ok := e.(*expr.Const); ok {
		return b.Meter.Add(len(c.Value.Str()))
	}
	return nil
}
