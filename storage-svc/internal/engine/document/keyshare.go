package document

import (
	"slices"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// KEY SHARE, the lock that a row has on its parent, keeps keys as they are and nothing else.

// manyParents is how many parents a transaction locks one by one in a shard. For further ones it
// takes one lock on all keys of their table, so that its memory does not grow with them.
const manyParents = 1 << 15

// allKeys names that lock: a row without a key.
func (w *writer) allKeys() []byte { return mvcc.AppendRow(nil, w.shard, w.table.desc.ID, nil) }

// lockRow takes the lock that the operation needs on a row.
func (w *writer) lockRow(tx engine.Tx, prefix []byte, mode plan.LockMode) error {
	switch {
	case w.lock == plan.NoLock && w.update == nil: // deletes
		if err := w.mayLoseKeys(tx); err != nil {
			return err
		}
	case mode == plan.ForKeyShare && w.table.desc.Referenced && len(w.keys) > 0 && tx.KeyShares() >= manyParents:
		if err := tx.Lock(w.allKeys(), mode); err != nil {
			return err
		}
		return pass(tx, prefix, mode) // who took a key from it before has to be waited for
	}
	return tx.Lock(prefix, mode)
}

// pass waits for a lock and does not keep it.
func pass(tx engine.Tx, prefix []byte, mode plan.LockMode) error {
	if err := tx.Lock(prefix, mode); err != nil {
		return err
	}
	tx.Unlock(prefix, true)
	return nil
}

// mayLoseKeys waits for those who have locked all keys of the table.
func (w *writer) mayLoseKeys(tx engine.Tx) error {
	if !w.table.desc.Referenced {
		return nil
	}
	return pass(tx, w.allKeys(), plan.ForUpdate)
}

// lockKeys waits for the children of a row, if an update changes one of its keys.
func (w *writer) lockKeys(tx engine.Tx, prefix []byte, before, after []value.Value) error {
	if w.table.sameKeys(before, after) {
		return nil
	}
	if err := w.mayLoseKeys(tx); err != nil {
		return err
	}
	return tx.Lock(prefix, plan.ForUpdate)
}

// sameKeys tells whether two versions of a row are the same to rows that may refer to it.
func (t *Table) sameKeys(a, b []value.Value) bool {
	return !slices.ContainsFunc(t.keys, func(k referable) bool { return t.differ(k.columns, a, b) })
}

// saw keeps the version by which a row was found to be locked with KEY SHARE.
func (w *writer) saw(prefix []byte, v mvcc.Version) {
	if w.seen == nil {
		w.seen = map[string][]byte{}
	}
	w.seen[string(prefix)] = slices.Clone(v.Value)
}

// asSeen returns the version of a locked row that the statement is about. At REPEATABLE READ a
// row that has changed since the snapshot fails it, unless only its keys are locked and they have not.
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
