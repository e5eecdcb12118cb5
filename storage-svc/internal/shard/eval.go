package shard

import (
	"errors"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// now reads the monotonic clock.
func now() time.Time { return clock.Now() }

// eval implements engine.Tx for one statement. In a transaction, writes go to the write buffer.
// Otherwise eval collects them itself. It is used only under Shard.mu, and a new one is created
// each time the mutex is taken.
type eval struct {
	s    *Shard
	tx   *txn // nil for an autocommit statement that takes no locks
	view *mvcc.View
	// aside is a second view, for lookups that must not invalidate the values returned by view.
	aside *mvcc.View
	// found holds the locks that were restored from spill areas into the lock table.
	found []*locktable.Lock[*txn]
	// dep is the newest pending entry whose writes were read. The response depends on it.
	dep uint64
	// took is true if the last call of Lock acquired a lock that the transaction did not hold
	// before. waited is the key of the lock that the statement last waited for.
	took   bool
	waited string

	triggerDepth uint8
	// indexBytes is the index memory that the writes of an autocommit statement need.
	indexBytes int64

	err    error // an error in Wrote, which close returns
	writes []write
	index  map[string]int // positions in writes, once there are many
}

// blocked is the error of eval.Lock when another transaction holds the lock.
type blocked struct {
	key  string
	mode plan.LockMode
}

func (*blocked) Error() string { return "the row is locked" }

func isBlocked(err error) bool {
	var b *blocked
	return errors.As(err, &b)
}

// manyWrites is the number of writes above which a map is faster than a linear search.
const manyWrites = 8

// Lock acquires a row lock for the transaction. Without a transaction, it only checks that the row
// is not locked.
func (e *eval) Lock(prefix []byte, mode plan.LockMode) error {
	if len(e.s.areas.undecided) > 0 {
		if err := e.restoreSpilledLock(prefix); err != nil {
			return err
		}
	}
	if e.tx == nil {
		if e.s.locks.Held(prefix) {
			return &blocked{string(prefix), mode}
		}
		return nil
	}
	n := len(e.tx.Locks())
	if !e.s.locks.Acquire(&e.tx.Owner, prefix, mode) {
		return &blocked{string(prefix), mode}
	}
	e.took = len(e.tx.Locks()) > n
	return nil
}

// Unlock releases a row lock if the last call of Lock acquired it, or if this target waited for it
// and the row is gone.
func (e *eval) Unlock(prefix []byte, gone bool) {
	if e.tx == nil || !e.took && !(gone && e.waited == string(prefix)) {
		return
	}
	e.s.locks.Unlock(&e.tx.Owner, prefix)
}

// Settled returns the row at a prefix if no holder of its lock has written it or is prepared.
func (e *eval) Settled(prefix []byte) (mvcc.Version, bool, error) {
	for _, h := range e.s.locks.Holders(prefix) {
		wrote, err := e.hasWritten(h.Owner().Txn, prefix)
		if err != nil || wrote || e.s.prepared.byID[h.Owner().ID] != nil {
			return mvcc.Version{}, false, err
		}
	}
	v, err := e.newestVersion(prefix)
	return v, err == nil, err
}

// Committed returns the newest committed version. It reports false if a lock holder may already
// have committed another version, or if the version is newer than the snapshot.
func (e *eval) Committed(prefix []byte) (mvcc.Version, bool, error) {
	if e.tx != nil {
		if wrote, err := e.hasWritten(e.tx, prefix); err != nil || wrote {
			return mvcc.Version{}, false, err
		}
	}
	for _, h := range e.s.locks.Holders(prefix) {
		if e.s.prepared.byID[h.Owner().ID] != nil {
			return mvcc.Version{}, false, nil
		}
	}
	v, err := e.newestVersion(prefix)
	return v, err == nil && (e.Snapshot() == 0 || v.TS <= e.Snapshot()), err
}

// Get returns the newest version of a prefix.
func (e *eval) Get(prefix []byte) (mvcc.Version, error) {
	if e.tx != nil {
		if v, ok, err := e.ownWrite(prefix); ok || err != nil {
			return v, err
		}
	} else if w := e.findWrite(prefix); w != nil {
		return mvcc.Version{Value: w.val, Own: true}, nil
	}
	return e.newestVersion(prefix)
}

// newestVersion returns the pending write at a prefix if there is one, and otherwise the stored version.
func (e *eval) newestVersion(prefix []byte) (mvcc.Version, error) {
	if v, ok := e.s.proposer.pending.Get(prefix); ok {
		e.dep = max(e.dep, v.Number)
		return v, nil
	}
	return e.storeView().Get(prefix)
}

// storeView returns a view of the newest state without the pending writes.
func (e *eval) storeView() *mvcc.View {
	if e.view == nil {
		e.view = mvcc.NewView(e.s.db, mvcc.Newest)
		if len(e.s.areas.committed) > 0 {
			areas, entry := e.s.areas.committedViews()
			e.view.Over(areas...)
			e.dep = max(e.dep, entry)
		}
	}
	return e.view
}

// ownWrite returns the transaction's own write at a prefix.
func (e *eval) ownWrite(prefix []byte) (mvcc.Version, bool, error) {
	v, ok := e.tx.getInMemory(prefix)
	if ok || e.tx.area == nil {
		return v, ok, nil
	}
	w, ok, err := e.storeView().SpilledWrite(e.tx.wholeArea(), prefix, false)
	return w.Version, ok, err
}

// secondView returns the second view, which can be used without invalidating the results of the first.
func (e *eval) secondView() *mvcc.View {
	if e.aside == nil {
		e.aside = mvcc.NewView(e.s.db, mvcc.Newest)
	}
	return e.aside
}

// hasWritten reports whether a transaction has written a prefix.
func (e *eval) hasWritten(tx *txn, prefix []byte) (bool, error) {
	if _, ok := tx.getInMemory(prefix); ok || tx.area == nil {
		return ok, nil
	}
	_, ok, err := e.secondView().SpilledWrite(tx.wholeArea(), prefix, false)
	return ok, err
}

// restoreSpilledLock restores the lock of a row that another transaction has spilled into the lock table. It
// must check even if the table has a lock for the row. The writer may have locked the row again in
// a weaker mode, and a new leader loads only the locks in prepare records.
func (e *eval) restoreSpilledLock(prefix []byte) error {
	for _, a := range e.s.areas.undecided {
		if a.tx == e.tx {
			continue
		}
		w, ok, err := e.secondView().SpilledWrite(a.tx.wholeArea(), prefix, true)
		if err != nil {
			return err
		}
		if ok && w.Mode != uint8(plan.NoLock) {
			if l := e.s.locks.Restore(&a.tx.Owner, prefix, plan.LockMode(w.Mode), mvcc.Statement(w.First)); l != nil {
				e.found = append(e.found, l)
			}
			return nil
		}
	}
	return nil
}

// Put writes a value.
func (e *eval) Put(prefix, val []byte) {
	if e.tx != nil {
		e.tx.put(prefix, val)
		return
	}
	if w := e.findWrite(prefix); w != nil {
		w.val = val
		return
	}
	e.writes = append(e.writes, write{prefix, val})
	if n := len(e.writes); n > manyWrites {
		if e.index == nil {
			e.index = make(map[string]int, 4*n)
			for i := range e.writes {
				e.index[string(e.writes[i].prefix)] = i
			}
		}
		e.index[string(prefix)] = n - 1
	}
}

func (e *eval) findWrite(prefix []byte) *write {
	if e.index != nil {
		if i, ok := e.index[string(prefix)]; ok {
			return &e.writes[i]
		}
		return nil
	}
	for i := range e.writes {
		if string(e.writes[i].prefix) == string(prefix) {
			return &e.writes[i]
		}
	}
	return nil
}

// Wrote reports whether this statement has written the prefix.
func (e *eval) Wrote(prefix []byte) bool {
	if e.tx == nil {
		return e.findWrite(prefix) != nil
	}
	if v, ok := e.tx.getInMemory(prefix); ok || e.tx.area == nil || e.tx.area.latest < e.tx.Current {
		return ok && v.TS == e.tx.statementSequence()
	}
	w, ok, err := e.secondView().SpilledWrite(e.tx.wholeArea(), prefix, false)
	e.err = errors.Join(e.err, err)
	return ok && w.Version.TS == e.tx.statementSequence()
}

// Own returns the transaction's own write at a prefix.
func (e *eval) Own(prefix []byte) (mvcc.Version, bool, error) {
	if e.tx == nil {
		if w := e.findWrite(prefix); w != nil {
			return mvcc.Version{Value: w.val, Own: true}, true, nil
		}
		return mvcc.Version{}, false, nil
	}
	if v, ok := e.tx.getInMemory(prefix); ok || e.tx.area == nil {
		return v, ok, nil
	}
	w, ok, err := e.secondView().SpilledWrite(e.tx.wholeArea(), prefix, false)
	return w.Version, ok, err
}

// TriggerDepth returns the trigger depth of the statement's request.
func (e *eval) TriggerDepth() uint8 { return e.triggerDepth }

// Snapshot returns the transaction's snapshot.
func (e *eval) Snapshot() uint64 {
	if e.tx == nil {
		return 0
	}
	return e.tx.snapshot
}

// Horizon returns the shard's garbage collection horizon.
func (e *eval) Horizon() uint64 { return e.s.cleaner.horizon }

// KeyShares returns the number of KEY SHARE locks that the transaction has taken.
func (e *eval) KeyShares() int {
	if e.tx == nil {
		return 0
	}
	return e.tx.KeyShares
}

// close closes the views and removes the restored locks that are no longer needed.
func (e *eval) close() error {
	for _, l := range e.found {
		e.s.locks.ShedRestored(l)
	}
	e.found = nil
	err := e.err
	for _, v := range [...]**mvcc.View{&e.view, &e.aside} {
		if *v != nil {
			err = errors.Join(err, (*v).Close())
			*v = nil
		}
	}
	return err
}

func errTxnLost() error {
	return dberr.New(dberr.SerializationFailure, "could not serialize access: the shard has lost the transaction's writes or locks").
		WithDetail("The shard's leader changed, or the transaction's gateway did not renew it in time.")
}

// getSystem reads a system key, including pending writes. It returns nil if the key does not exist.
func (e *eval) getSystem(key []byte) ([]byte, error) {
	if v, ok := e.s.proposer.pending.Get(key); ok {
		e.dep = max(e.dep, v.Number)
		if !v.Exists() {
			return nil, nil
		}
		return v.Payload(), nil
	}
	return mvcc.GetSystem(e.s.db, key)
}
