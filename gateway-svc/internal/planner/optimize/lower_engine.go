package optimize

import (
	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// engineScan plans a read through the node of the collection's engine. The gateway evaluates the
// conditions and row policies that the access path does not cover.
func (lo *Lowerer) engineScan(e engine.Scanner, r *logical.Scan, need logical.ColumnSet) (Lowered, error) {
	access, path, err := lo.ChooseAccess(r)
	if err != nil {
		return Lowered{}, err
	}
	if _, locks := e.(engine.Locker); locks && r.Lock != plan.NoLock && access.Kind != physical.ByKey {
		// Find the rows first, so that only those that pass the conditions are locked.
		found := *r
		found.Lock, found.Wait, found.Planned = plan.NoLock, plan.Wait, true
		return lo.lowerLock(&logical.Lock{Input: &found, Scan: &found, Mode: r.Lock, Wait: r.Wait}, need)
	}
	used, covered, policyConds := need, path.ExactConds(), 0
	var rest []expr.Expr
	for i, c := range r.Conds {
		if covered[i] || lo.opt.isProbe(c) {
			continue
		}
		rest, used = append(rest, c), lo.withUsedColumns(used, c)
		if i < r.PolicyConds {
			policyConds++
			lo.opt.Security.AtGateway = true
		}
	}
	s, cols := describeScan(r, used)
	s.Access, s.Lock, s.Wait = access, r.Lock, r.Wait
	node, requests, err := e.PlanScan(s)
	if err != nil {
		return Lowered{}, err
	}
	if lo.Reads++; requests == physical.Many {
		lo.Reads++
	}
	return lo.addFilter(Lowered{Node: node, cols: cols}, guardByPolicy(rest, policyConds))
}

// describeScan describes a read of the used columns of r to an engine, and returns the layout of
// its rows.
func describeScan(r *logical.Scan, used logical.ColumnSet) (s *engine.Scan, cols Layout) {
	s = &engine.Scan{Coll: r.Collection}
	for _, c := range r.Out { // They are in the order of column IDs.
		if used.Has(c.ID) {
			s.Columns, s.Types, cols = append(s.Columns, c.Attr), append(s.Types, c.Type), append(cols, c.ID)
		}
	}
	return s, cols
}
