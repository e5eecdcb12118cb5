package shard

import (
	"slices"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// A transaction gets a row's lock while the commit of its predecessor is on the way to the log.
// No answer may tell of that before it is there. But "one row was updated" does not, if the row
// is there either way: so the client goes on during the sync. If that fails the run ends, and
// the transaction with it. Whatever it reads, and every other answer, waits for txn.dep.

// blindWrites is how many rows and entries a statement may have written to be looked at.
const blindWrites = 16

// blind tells whether the answer of a statement that succeeded is the same without what is
// pending. Caller holds Shard.mu.
func (st *statement) blind() (blind bool) {
	s, tx := st.s, st.tx
	if !st.onlyCounts() || tx.area != nil || len(s.areas.committed) > 0 || len(tx.undo) > blindWrites {
		return false
	}
	e := eval{s: s}
	defer func() { blind = e.close() == nil && blind }()
	for _, u := range tx.undo {
		pending, ok := s.proposer.pending.Get(u.prefix)
		if !ok || mvcc.IndexOf(u.prefix) != 0 {
			continue
		}
		if applied, err := e.store().Get(u.prefix); err != nil || applied.Live(st.req.Now) != pending.Live(st.req.Now) {
			return false
		}
	}
	return true
}

// onlyCounts tells whether a statement has written all rows that it names, and says no more than
// that: it has asked nothing of their values.
func (st *statement) onlyCounts() bool {
	a, r := &st.about, st.result
	switch {
	case st.bundle != nil || a.Scans || r.Rows != nil || len(r.Claims) > 0 || r.Affected != int64(st.w.Targets()):
		return false
	case a.Update != nil:
		return a.Source.Filter == nil && !slices.ContainsFunc(a.Update.Checks, func(c plan.RowCheck) bool { return c.Expr != nil })
	}
	return a.Write != nil && a.Write.Conflict == nil
}
