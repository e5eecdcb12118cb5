package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/sql/expr"
)

// lockJoined locks the rows of a query's tables after they were joined and put in
// order, as PostgreSQL does, and below a LIMIT no more of them than it asks for
// (see asked): so several workers can each take another job with ORDER BY ...
// LIMIT 1 FOR UPDATE SKIP LOCKED. A row that changed meanwhile keeps its place in the
// order. It returns what to project from, and whether that is in order.
func (b *binder) lockJoined(s *scope, q *ast.Select, r logical.Rel, targets []target, order []orderItem) (logical.Rel, bool) {
	if scan, alone := r.(*logical.Scan); alone && !optimize.GatewayHides(scan) && q.Limit == nil && (!s.part || len(order) == 0) {
		return r, false // its rows are locked where they are read
	}
	keys, _ := sortKeys(targets, order)
	out, locked := b.opt.SortAndLock(r, keys)
	return out, locked && len(keys) > 0
}

// sortKeys are the keys of ORDER BY over what targets are made of; false if they
// cannot be computed twice.
func sortKeys(targets []target, order []orderItem) ([]expr.SortKey, bool) {
	keys := make([]expr.SortKey, len(order))
	for i, o := range order {
		x := targets[o.target].x
		if logical.HasSubquery(x) || expr.IsVolatile(x) {
			return nil, false
		}
		keys[i] = expr.SortKey{X: x, Desc: o.desc, NullsFirst: o.nullsFirst}
	}
	return keys, true
}
