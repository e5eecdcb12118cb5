package optimize

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// kvScan reads a key-value collection, by key only.
func (lo *Lowerer) kvScan(r *logical.Scan, need logical.ColumnSet) (Lowered, error) {
	a, p, err := lo.ChooseAccess(r)
	if err != nil {
		return Lowered{}, err
	}
	if a.Kind != physical.ByKey {
		return Lowered{}, unsupported("key-value collection \"%s\" can be read by its key only", r.Collection.Name)
	}
	lo.Reads++
	if !a.OneKey() {
		lo.Reads++ // a request for each key
	}
	n := &physical.KVRead{Coll: r.Collection, Access: a}
	used, done, policy := need, p.ExactConds(), 0
	var rest []expr.Expr
	for i, c := range r.Conds {
		if !done[i] {
			if rest, used = append(rest, c), lo.needed(used, c); i < r.PolicyConds {
				policy++
				lo.opt.Security.AtGateway = true
			}
		}
	}
	var cols Layout
	for _, c := range r.Out { // in order of column IDs
		if used.Has(c.ID) {
			n.Columns = append(n.Columns, c.Attr)
			n.Out = append(n.Out, c.Type)
			cols = append(cols, c.ID)
		}
	}
	out := Lowered{Node: n, cols: cols}
	if len(rest) > 0 {
		return lo.filtered(out, guardByPolicy(rest, policy))
	}
	return out, nil
}

// keyspaceScan reads a keyspace. Its shards know keys only: the gateway judges all else.
func (lo *Lowerer) keyspaceScan(r *logical.Scan, need logical.ColumnSet) (Lowered, error) {
	a, p, err := lo.ChooseAccess(r)
	if err != nil {
		return Lowered{}, err
	}
	locks := r.Lock != plan.NoLock
	if locks && a.Kind != physical.ByKey { // only what the conditions leave is locked
		found := *r
		found.Lock, found.Wait, found.Planned = plan.NoLock, plan.Wait, true
		return lo.lockRows(&logical.Lock{Input: &found, Scan: &found, Mode: r.Lock, Wait: r.Wait}, need)
	}
	if err := lo.opt.waitsForKeys(r.Collection, r.Wait); err != nil {
		return Lowered{}, err
	}
	lo.Reads++
	used, done := need, p.ExactConds()
	var rest []expr.Expr
	for i, c := range r.Conds {
		if !done[i] && !lo.opt.isProbe(c) {
			rest, used = append(rest, c), lo.needed(used, c)
		}
	}
	n, cols := keyspaceRead(r, used)
	n.Access, n.Lock = a, locks
	return lo.filtered(Lowered{Node: n, cols: cols}, rest)
}

// keyspaceRead returns a read of those columns of a scan that are used.
func keyspaceRead(r *logical.Scan, used logical.ColumnSet) (n *physical.KeyspaceRead, cols Layout) {
	n = &physical.KeyspaceRead{Coll: r.Collection}
	for _, c := range r.Out {
		if used.Has(c.ID) {
			n.Columns, n.Out, cols = append(n.Columns, c.Attr), append(n.Out, c.Type), append(cols, c.ID)
		}
	}
	return n, cols
}

// waitsForKeys refuses locks that do not wait.
func (opt *Optimizer) waitsForKeys(c *catalog.Collection, wait plan.LockWait) error {
	if wait != plan.Wait {
		return unsupported("NOWAIT and SKIP LOCKED are not supported on keyspace \"%s\"", c.Name)
	}
	return nil
}
