package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
)

// keyspaceScan reads a keyspace. Its shards know keys only: the gateway judges all else.
func (lo *lowerer) keyspaceScan(r *scanRel, need colset) (low, error) {
	a, p, err := lo.choose(r)
	if err != nil {
		return low{}, err
	}
	locks := r.lock != plan.NoLock
	if locks && a.Kind != physical.ByKey { // only what the conditions leave is locked
		found := *r
		found.lock, found.wait, found.planned = plan.NoLock, plan.Wait, true
		return lo.lockRows(&lockRel{in: &found, scan: &found, mode: r.lock, wait: r.wait}, need)
	}
	if err := lo.b.waitsForKeys(r.coll, r.wait); err != nil {
		return low{}, err
	}
	lo.reads++
	used, done := need, p.exact()
	var rest []expr.Expr
	for i, c := range r.conds {
		if !done[i] && !lo.b.isProbe(c) {
			rest, used = append(rest, c), lo.needed(used, c)
		}
	}
	n, cols := keyspaceRead(r, used)
	n.Access, n.Lock = a, locks
	return lo.filtered(low{node: n, cols: cols}, rest)
}

// keyspaceRead returns a read of those columns of a scan that are used.
func keyspaceRead(r *scanRel, used colset) (n *physical.KeyspaceRead, cols layout) {
	n = &physical.KeyspaceRead{Coll: r.coll}
	for _, c := range r.out {
		if used.has(c.id) {
			n.Columns, n.Out, cols = append(n.Columns, c.attr), append(n.Out, c.typ), append(cols, c.id)
		}
	}
	return n, cols
}

// waitsForKeys refuses locks that do not wait.
func (b *binder) waitsForKeys(c *catalog.Collection, wait plan.LockWait) error {
	if wait != plan.Wait {
		return b.unsupported(-1, "NOWAIT and SKIP LOCKED are not supported on keyspace \"%s\"", c.Name)
	}
	return nil
}

// locksToInsert tells whether the key of a new row of c is locked and read before it is written.
func locksToInsert(c *catalog.Collection) bool { return c.Engine.Has(catalog.Objects) }

// keyspaceUpdate judges what an UPDATE sets, if it is one of a keyspace.
func (b *binder) keyspaceUpdate(w *written, set []assignment) (onlyExpiry bool, _ error) {
	if !w.coll.Engine.Has(catalog.Objects) {
		return false, nil
	}
	if at := slices.IndexFunc(set, func(a assignment) bool { return w.coll.IsKey(a.col.ID) }); at >= 0 {
		return false, b.unsupported(set[at].offset, "UPDATE cannot rename a key of keyspace \"%s\"", w.coll.Name)
	}
	return len(set) == 1 && set[0].col.ID == catalog.ExpiresColumn, nil
}
