package document

import (
	"slices"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// This file handles KEY SHARE, the lock that a child row takes on its parent. It prevents changes
// to the parent's keys, but not to its other columns.

// manyParents is the number of parent rows that a transaction locks individually in one shard.
// Beyond that it takes a single lock on all keys of the table, so that its memory use stays
// bounded.
const manyParents = 1 << 15

// allKeys returns the name of the lock on all keys of the table, which is the prefix of a row with
// an empty key.
func (w *writer) allKeys() []byte { return mvcc.AppendRow(nil, w.shard, w.table.desc.ID, nil) }

// lockRow takes the lock that the operation needs on a row.
func (w *writer) lockRow(tx engine.Tx, prefix []byte, mode plan.LockMode) error {
	switch {
	case w.lock == plan.NoLock && w.update == nil: // a delete
		if err := w.mayLoseKeys(tx); err != nil {
			return err
		}
	case mode == plan.ForKeyShare && w.table.desc.Referenced && len(w.keys) > 0 && tx.KeyShares() >= manyParents:
		if err := tx.Lock(w.allKeys(), mode); err != nil {
			return err
		}
		return waitForLock(tx, prefix, mode) // Wait for transactions that have already changed its keys.
	}
	return tx.Lock(prefix, mode)
}

// waitForLock waits until a lock is available, without keeping it.
func waitForLock(tx engine.Tx, prefix []byte, mode plan.LockMode) error {
	if err := tx.Lock(prefix, mode); err != nil {
		return err
	}
	tx.Unlock(prefix, true)
	return nil
}

// mayLoseKeys waits for transactions that have locked all keys of the table.
func (w *writer) mayLoseKeys(tx engine.Tx) error {
	if !w.table.desc.Referenced {
		return nil
	}
	return waitForLock(tx, w.allKeys(), plan.ForUpdate)
}

// lockKeys waits for the holders of KEY SHARE locks on a row if an update changes one of its keys.
func (w *writer) lockKeys(tx engine.Tx, prefix []byte, before, after []value.Value) error {
	if w.table.sameKeys(before, after) {
		return nil
	}
	if err := w.mayLoseKeys(tx); err != nil {
		return err
	}
	return tx.Lock(prefix, plan.ForUpdate)
}

// sameKeys reports whether two versions of a row agree in all keys that other rows may reference.
func (t *Table) sameKeys(a, b []value.Value) bool {
	return !slices.ContainsFunc(t.keys, func(k referable) bool { return t.columnsDiffer(k.columns, a, b) })
}

// saveSeenVersion saves the version in which a scan found a row that is to be locked with KEY SHARE.
func (w *writer) saveSeenVersion(prefix []byte, v mvcc.Version) {
	if w.seen == nil {
		w.seen = map[string][]byte{}
	}
	w.seen[string(prefix)] = slices.Clone(v.Value)
}

// asSeen returns the version of a locked row that the statement operates on. At REPEATABLE READ, a
// row that has changed since the snapshot fails the statement, unless the lock is KEY SHARE and the
// keys are unchanged.
func (w *writer) asSeen(tx engine.Tx, prefix []byte, v mvcc.Version) (_ mvcc.Version, err error) {
	seen := mvcc.Version{Value: w.seen[string(prefix)]}
	delete(w.seen, string(prefix))
	if s := tx.Snapshot(); s == 0 || v.TS <= s || v.Own {
		return v, nil
	}
	if seen.Value == nil || !v.Live(w.now) {
		return v, errConcurrent()
	}
	if w.old, err = w.table.decode(w.old, seen.Payload()); err != nil {
		return v, err
	}
	if w.next, err = w.table.decode(w.next, v.Payload()); err != nil {
		return v, err
	}
	if !w.table.sameKeys(w.old, w.next) {
		return v, errConcurrent()
	}
	return seen, nil
}
