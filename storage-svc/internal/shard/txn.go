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

// txn is the state of an unprepared transaction at this shard: its write buffer and its locks. All
// of it is lost at once when the leader epoch ends, so a Prepare finds either everything or
// nothing. Guarded by Shard.mu. The write buffer also has its own mutex.
type txn struct {
	locktable.Owner[*txn]
	shard    *Shard
	anchor   uint16
	snapshot uint64
	implicit bool // It wraps a single autocommit statement.

	// buffer is the write buffer. sealed holds the portions that are being spilled to the area,
	// oldest first. In both, Version.TS is the sequence number of the statement that made the write.
	buffer *mvcc.Layer
	sealed []sealed
	area   *area
	undo   []undo // undo log of the running statement
	// older holds the versions that later statements replaced, for rollbacks to a savepoint.
	older []replaced
	// past caches the write buffer as of the end of statement pastAt, if a read has needed that.
	past   *mvcc.Layer
	pastAt uint32
	// tables holds the oldest schema version of each collection that a statement has used.
	tables map[catalog.ID]uint32
	// order lists the written prefixes in the order of their first write. It may include prefixes
	// that a rollback has removed from the write buffer.
	order       [][]byte
	unversioned map[catalog.ID]bool // the unversioned collections that it has used
	// touched holds the vshards of all writes. fresh holds those that have not been reported in a
	// response yet.
	touched map[uint16]struct{}
	fresh   []uint16

	renewed time.Time
	busy    int  // number of running statements
	lost    bool // The leader epoch ended, or the transaction was dropped.
	dep     uint64
	rows    *value.Batch // the rows that the running statement returns
	// affected is the row count that is stored with the outcome of the commit.
	affected int64
	// indexBytes is the index memory that is reserved for its rows.
	indexBytes int64
}

// newTxn returns a transaction that has no locks or writes yet.
func newTxn(s *Shard, who locktable.Identity) *txn {
	tx := &txn{shard: s}
	tx.Identity, tx.Txn = who, tx
	return tx
}

// undo is the state of a prefix in the write buffer before the running statement wrote it.
type undo struct {
	prefix []byte
	old    mvcc.Version
	had    bool
}

// replaced is a version in the write buffer that the statement numbered by has overwritten.
type replaced struct {
	prefix []byte
	old    mvcc.Version
	by     uint32
}

func (tx *txn) put(prefix, val []byte) {
	old, had := tx.buffer.Get(prefix)
	tx.undo = append(tx.undo, undo{prefix, old, had})
	if !had {
		tx.order = append(tx.order, prefix)
	} else if mvcc.Statement(old.TS) < tx.Current {
		tx.older = append(tx.older, replaced{prefix, old, tx.Current})
	}
	v := mvcc.Version{TS: tx.statementSequence(), Value: val, Own: true}
	tx.buffer.Put(prefix, v)
	tx.touchVShard(v.VShard())
}

// bufferAt returns the write buffer as it was at the end of a statement.
func (tx *txn) bufferAt(statement uint32) *mvcc.Layer {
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
	tx.buffer.Each(func(prefix string, v mvcc.Version) { keep([]byte(prefix), v) })
	return tx.past
}

// lockBytes is the approximate memory that one lock uses, not counting its key.
const lockBytes = 200

// size returns the transaction's approximate memory use.
func (tx *txn) size() int64 {
	n := int64(tx.buffer.Bytes()) + int64(len(tx.Locks()))*lockBytes
	for _, part := range tx.sealed {
		n += int64(part.layer.Bytes())
	}
	return n
}

func (tx *txn) touchVShard(vshard uint16) {
	if _, ok := tx.touched[vshard]; !ok {
		tx.touched[vshard] = struct{}{}
		tx.fresh = append(tx.fresh, vshard)
	}
}

// rollbackStatement undoes the writes of the running statement, which is then not counted.
func (tx *txn) rollbackStatement() {
	tx.Statements = min(tx.Statements, tx.Current-1)
	for i := len(tx.undo) - 1; i >= 0; i-- {
		u := tx.undo[i]
		if u.had {
			tx.buffer.Put(u.prefix, u.old)
		} else {
			tx.buffer.Delete(u.prefix)
		}
	}
	tx.undo = nil
	for n := len(tx.older); n > 0 && tx.older[n-1].by >= tx.Current; n-- {
		tx.older = tx.older[:n-1]
	}
	tx.area.rollBackFrom(tx.Current)
}

// rollBackFrom undoes the writes and locks of statement from and all later statements. No spilled
// portion may be in flight.
func (tx *txn) rollBackFrom(e *eval, from uint32) error {
	n := len(tx.older)
	for ; n > 0 && tx.older[n-1].by >= from; n-- {
		tx.buffer.Put(tx.older[n-1].prefix, tx.older[n-1].old)
	}
	tx.older, tx.past = tx.older[:n], nil
	// The prefixes that these statements wrote first are at the end of the list. A loop that catches
	// errors rolls back often, so the cost must not grow with the size of the transaction.
	for n = len(tx.order); n > 0; n-- {
		if v, ok := tx.buffer.Get(tx.order[n-1]); ok && mvcc.Statement(v.TS) < from {
			break
		} else if ok {
			tx.buffer.Delete(tx.order[n-1])
		}
	}
	tx.order = tx.order[:n]
	tx.area.rollBackFrom(from)
	tx.Statements = from - 1
	tx.fresh = slices.Collect(maps.Keys(tx.touched)) // The gateway may have missed earlier responses.
	for _, l := range tx.LocksSince(from) {
		h := l.Holder(&tx.Owner)
		key := []byte(l.Key())
		if h.FirstStatement() >= from && tx.area != nil {
			// An earlier lock on the row may have been shed when the row was spilled.
			w, ok, err := e.secondView().SpilledWrite(tx.wholeArea(), key, true)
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
		v, ok := tx.buffer.Get(p)
		if !ok || taken[string(p)] {
			continue
		}
		taken[string(p)] = true
		ws = append(ws, intent{prefix: p, val: v.Value, versioned: !tx.unversioned[mvcc.CollectionOf(p)]})
	}
	return ws
}
