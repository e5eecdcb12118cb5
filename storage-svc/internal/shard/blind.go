package shard

import (
	"slices"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// A transaction can get a row lock while the previous holder's commit is still being logged. No
// response may reveal that commit before it is durable. However, "one row was updated" reveals
// nothing if the row exists with or without the commit, so such a response is sent at once and the
// client continues during the sync. If the sync fails, the leader epoch ends and the transaction is
// lost with it. The transaction's reads, and all other responses, wait for txn.dep.

// blindWrites is the maximum number of rows and index entries that a statement may write and still
// be checked for an early response.
const blindWrites = 16

// canRespondEarly reports whether the response to a successful statement would be the same without the
// pending writes. Caller holds Shard.mu.
func (st *statement) canRespondEarly() (blind bool) {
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
		if applied, err := e.storeView().Get(u.prefix); err != nil || applied.Live(st.req.Now) != pending.Live(st.req.Now) {
			return false
		}
	}
	return true
}

// onlyCounts reports whether a statement wrote every row that it names, tested none of their
// values, and returns only a row count.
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
