package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/sql/expr"
)

// lockJoined locks the rows of a query's tables after they have been joined and sorted, as
// PostgreSQL does. Below a LIMIT, only the requested rows are locked (see lockOnDemand in package
// optimize). Several workers can therefore each take a different job with ORDER BY ... LIMIT 1 FOR
// UPDATE SKIP LOCKED. A row that has changed in the meantime keeps its place in the order.
//
// lockJoined returns the input for the projection, and whether that input is already sorted.
func (b *binder) lockJoined(s *scope, q *ast.Select, r logical.Rel, targets []target, order []orderItem) (logical.Rel, bool) {
	if scan, alone := r.(*logical.Scan); alone && !optimize.HasGatewayPolicy(scan) && q.Limit == nil && (!s.part || len(order) == 0) {
		return r, false // the scan locks its rows as it reads them
	}
	keys, _ := sortKeys(targets, order)
	out, locked := b.opt.SortAndLock(r, keys)
	return out, locked && len(keys) > 0
}

// sortKeys returns the ORDER BY keys as expressions over the input of the projection. It returns
// false if they cannot safely be evaluated twice.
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
