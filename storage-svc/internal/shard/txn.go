package shard

import (
	"maps"
	"slices"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// txn is what a transaction has at this shard before it is prepared: writes not
// replicated, and locks. It dies with the leader's run, all of it at once, so
// that a Prepare finds either everything or nothing. Guarded by Shard.mu, the
// overlay also by its own lock.
type txn struct {
	locktable.Owner[*txn]
	shard    *Shard
	anchor   uint16
	snapshot uint64
	implicit bool // one statement in autocommit

	// overlay has the writes that are in memory; sealed those that are being written
	// out to the area, oldest first. Version.TS is the sequence of the statement that
	// wrote it.
	overlay *mvcc.Layer
	sealed  []sealed
	area    *area
	undo    []undo // of the statement under way
	// older has the versions that later statements replaced, for their undoing.
	older []replaced
	// past is the overlay as statement pastAt left it, if a read has asked for that.
	past   *mvcc.Layer
	pastAt uint32
	// tables has the oldest version of each collection that a statement was made with.
	tables map[catalog.ID]uint32
	// order has the written prefixes in the order of their first write; those that
	// an undo took out of the overlay stay in it.
	order [][]byte
	flat  map[catalog.ID]bool // collections without versions
	// touched has the vshards of everything written, fresh those since the last
	// statement was answered.
	touched map[uint16]struct{}
	fresh   []uint16

	renewed time.Time
	busy    int  // statements under way
	lost    bool // the run ended, or the transaction was dropped
	dep     uint64
	rows    *value.Batch // what the statement under way returns
	// affected is how many rows are remembered as the answer of its commit.
	affected int64
}

// newTxn returns a transaction that has no locks or writes yet.
func newTxn(s *Shard, who locktable.Identity) *txn {
	tx := &txn{shard: s}
	tx.Identity, tx.Txn = who, tx
	return tx
}

// undo is how an overlay's prefix was before the statement.
type undo struct {
	prefix []byte
	old    mvcc.Version
	had    bool
}

// replaced is a version of the overlay that statement by replaced.
type replaced struct {
	prefix []byte
	old    mvcc.Version
	by     uint32
}

func (tx *txn) put(prefix, val []byte) {
	old, had := tx.overlay.Get(prefix)
	tx.undo = append(tx.undo, undo{prefix, old, had})
	if !had {
		tx.order = append(tx.order, prefix)
	} else if mvcc.Statement(old.TS) < tx.Current {
		tx.older = append(tx.older, replaced{prefix, old, tx.Current})
	}
	v := mvcc.Version{TS: tx.sequence(), Value: val, Own: true}
	tx.overlay.Put(prefix, v)
	tx.touch(v.VShard())
}

// overlayAt returns the overlay without what the statements after one did to it.
func (tx *txn) overlayAt(statement uint32) *mvcc.Layer {
	if tx.past != nil && tx.pastAt == statement {
		return tx.past
	}
	tx.past, tx.pastAt = &mvcc.Layer{}, statement
	keep := func(prefix []byte, v mvcc.Version) {
		if mvcc.Statement(v.TS) <= statement {
			tx.past.Put(prefix, v)
		}
	}
	for _, r := range tx.older {
		keep(r.prefix, r.old)
	}
	tx.overlay.Each(func(prefix string, v mvcc.Version) { keep([]byte(prefix), v) })
	return tx.past
}

// lockBytes is about what a lock costs, its key aside.
const lockBytes = 200

// size returns about the memory in use.
func (tx *txn) size() int64 {
	n := int64(tx.overlay.Bytes()) + int64(len(tx.Locks()))*lockBytes
	for _, part := range tx.sealed {
		n += int64(part.layer.Bytes())
	}
	return n
}

func (tx *txn) touch(vshard uint16) {
	if _, ok := tx.touched[vshard]; !ok {
		tx.touched[vshard] = struct{}{}
		tx.fresh = append(tx.fresh, vshard)
	}
}

// rollback takes back what the statement under way wrote; it does not count.
func (tx *txn) rollback() {
	tx.Statements = min(tx.Statements, tx.Current-1)
	for i := len(tx.undo) - 1; i >= 0; i-- {
		u := tx.undo[i]
		if u.had {
			tx.overlay.Put(u.prefix, u.old)
		} else {
			tx.overlay.Delete(u.prefix)
		}
	}
	tx.undo = nil
	for n := len(tx.older); n > 0 && tx.older[n-1].by >= tx.Current; n-- {
		tx.older = tx.older[:n-1]
	}
	tx.area.takeOut(tx.Current)
}

// takeBack undoes the statements from a number on, and what they did to locks. Nothing may be on its way into the area.
func (tx *txn) takeBack(e *eval, from uint32) error {
	n := len(tx.older)
	for ; n > 0 && tx.older[n-1].by >= from; n-- {
		tx.overlay.Put(tx.older[n-1].prefix, tx.older[n-1].old)
	}
	tx.older, tx.past = tx.older[:n], nil
	for _, p := range tx.order {
		if v, ok := tx.overlay.Get(p); ok && mvcc.Statement(v.TS) >= from {
			tx.overlay.Delete(p)
		}
	}
	tx.area.takeOut(from)
	tx.Statements = from - 1
	tx.fresh = slices.Collect(maps.Keys(tx.touched)) // who takes back may not have heard of them
	for _, l := range slices.Clone(tx.Locks()) {
		h := l.Holder(&tx.Owner)
		if h.LastStatement() < from {
			continue
		}
		key := []byte(l.Key())
		if h.FirstStatement() >= from && tx.area != nil {
			// Its lock may have been let go when the row was written out.
			w, ok, err := e.besides().Early(tx.all(), key, true)
			if err != nil {
				return err
			}
			if ok {
				h.Backdate(plan.LockMode(w.Mode), mvcc.Statement(w.First))
			}
		}
		tx.shard.locks.Unlock(&tx.Owner, key)
	}
	return nil
}

// writes returns what the transaction wrote, in order.
func (tx *txn) writes() []intent {
	ws := make([]intent, 0, len(tx.order))
	taken := make(map[string]bool, len(tx.order))
	for _, p := range tx.order {
		v, ok := tx.overlay.Get(p)
		if !ok || taken[string(p)] {
			continue
		}
		taken[string(p)] = true
		ws = append(ws, intent{prefix: p, val: v.Value, versioned: !tx.flat[mvcc.CollectionOf(p)]})
	}
	return ws
}
