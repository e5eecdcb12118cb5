package shard

import (
	"maps"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// spillAreas manages the spill areas during one leader epoch. It spills write buffers into them,
// converts committed areas into row versions and removes the others. Guarded by Shard.mu.
type spillAreas struct {
	s *Shard
	// undecided holds the areas of undecided transactions, and committed those that are not fully
	// converted into versions yet. garbage holds the numbers of areas that have no owner.
	undecided []*area
	committed []*area
	garbage   []uint32
	highest   uint32 // the highest area number in use
	key, val  []byte // scratch space for encoding a write
}

// sealed is an immutable part of a write buffer that is being spilled.
type sealed struct {
	layer *mvcc.Layer
	entry uint64
}

const (
	// maxSealed is the number of spilled portions that one transaction may have in flight.
	maxSealed = 2
	// maxWaiting limits the memory for the parts of a transaction that cannot be spilled: locks on
	// rows that it does not write, and unversioned writes.
	maxWaiting = 256 << 20
	// movePortion is the approximate number of bytes of an area that one entry converts into
	// versions.
	movePortion = 512 << 10
)

// wholeArea returns a view of tx's area that includes every write.
func (tx *txn) wholeArea() *mvcc.SpillArea {
	a := tx.area.visibleUpTo(tx.shard.id, mvcc.Everything)
	return &a
}

// statementSequence returns the sequence number (mvcc.Sequence) of the running statement.
func (tx *txn) statementSequence() uint64 {
	if tx.area == nil {
		return mvcc.Sequence(0, tx.Current)
	}
	return mvcc.Sequence(tx.area.rollbacks, tx.Current)
}

// getInMemory returns tx's write at a prefix if that is still in memory.
func (tx *txn) getInMemory(prefix []byte) (mvcc.Version, bool) {
	if v, ok := tx.buffer.Get(prefix); ok || len(tx.sealed) == 0 {
		return v, ok
	}
	for i := len(tx.sealed) - 1; i >= 0; i-- {
		if v, ok := tx.sealed[i].layer.Get(prefix); ok {
			return v, true
		}
	}
	return mvcc.Version{}, false
}

// writeOut moves all versioned writes from the write buffer into an entry. It includes the values
// that later statements replaced, so that a rollback to a savepoint can restore them. Caller holds
// Shard.mu.
func (ea *spillAreas) writeOut(tx *txn, ent *proposal) {
	s := ea.s
	a := tx.area
	if a == nil {
		ea.highest++
		a = &area{number: ea.highest, id: tx.ID, tx: tx, colls: map[catalog.ID]bool{}, removed: make(chan struct{})}
		tx.area = a
		ea.undecided = append(ea.undecided, a)
		s.proposer.setQuiet(ent, areaKey(s.id, a.number), appendArea(nil, areaOpen, a.id, 0, nil))
	}
	first := map[string]uint32{} // the first statement to write each prefix that several wrote
	key := a.visibleUpTo(s.id, 0)
	put := func(prefix []byte, v mvcc.Version, last uint32) { // The write is current up to statement last.
		mode := plan.NoLock
		if mvcc.IndexOf(prefix) == 0 {
			if h := s.locks.Holder(&tx.Owner, prefix); h != nil {
				mode = h.ModeAfter(last)
			}
		}
		before := len(ent.data)
		ea.key = key.AppendWrite(ea.key[:0], prefix, v.TS)
		ea.val = mvcc.AppendSpilled(ea.val[:0], uint8(mode), v.Value)
		ent.data = entry.AppendSet(ent.data, ea.key, ea.val)
		s.proposer.countGrowth(ent, before)
		a.bytes += int64(len(ea.key) + len(ea.val))
		if mvcc.IsChange(prefix) && v.Exists() {
			a.logBytes.addRecord(ea.key, v.Value)
		}
		a.latest = max(a.latest, mvcc.Statement(v.TS))
		a.colls[mvcc.CollectionOf(prefix)] = true
	}
	for _, r := range tx.older {
		if !tx.unversioned[mvcc.CollectionOf(r.prefix)] {
			put(r.prefix, r.old, r.by-1)
			if n, ok := first[string(r.prefix)]; !ok || mvcc.Statement(r.old.TS) < n {
				first[string(r.prefix)] = mvcc.Statement(r.old.TS)
			}
		}
	}
	layer, stay := tx.buffer, &mvcc.Layer{}
	var order [][]byte
	for _, p := range tx.order {
		v, ok := layer.Get(p)
		switch {
		case !ok:
		case tx.unversioned[mvcc.CollectionOf(p)]:
			stay.Put(p, v)
			order = append(order, p)
		default:
			put(p, v, tx.Current)
		}
	}
	flat := func(p []byte) bool { return tx.unversioned[mvcc.CollectionOf(p)] }
	tx.older = slices.DeleteFunc(tx.older, func(r replaced) bool { return !flat(r.prefix) })
	tx.undo = slices.DeleteFunc(tx.undo, func(u undo) bool { return !flat(u.prefix) })
	tx.buffer, tx.order = stay, order
	tx.sealed = append(tx.sealed, sealed{layer, ent.number})
	ent.then = append(ent.then, func() {
		if len(tx.sealed) > 0 && tx.sealed[0].layer == layer {
			tx.sealed = slices.Delete(tx.sealed, 0, 1)
		}
		tx.shedLocks(layer, first)
	})
}

// shedLocks removes from the lock table the uncontended locks of rows that tx has spilled. A lock
// stays if it was taken by an earlier statement than the one that wrote the row, because a rollback
// may undo the write but not the lock. It also stays if it was strengthened after the write.
func (tx *txn) shedLocks(layer *mvcc.Layer, first map[string]uint32) {
	tx.shard.locks.Shed(&tx.Owner, func(key string, h *locktable.Holder[*txn]) bool {
		v, ok := layer.Get([]byte(key))
		if !ok || tx.unversioned[mvcc.CollectionOf([]byte(key))] { // Unversioned writes stay in memory.
			return false
		}
		wrote, ok := first[key]
		if !ok {
			wrote = mvcc.Statement(v.TS)
		}
		return h.FirstStatement() >= wrote && h.LastStatement() <= mvcc.Statement(v.TS)
	})
}

// spillIfLarge spills the write buffer if it is large. If too many portions are in flight, it returns a
// command that the caller must wait for. Caller holds Shard.mu.
func (ea *spillAreas) spillIfLarge(tx *txn, c plan.Class) (wait *command, err error) {
	s := ea.s
	if int64(tx.buffer.Bytes()) > s.cfg.WriteOutAt && tx.hasVersionedWrites() {
		if err := s.checkDiskSpace(c); err != nil {
			return nil, err
		}
		ent, err := s.proposer.currentProposal()
		if err != nil {
			return nil, err
		}
		ea.writeOut(tx, ent)
		s.proposer.wakeLoop()
	}
	if len(tx.sealed) > maxSealed {
		wait = s.proposer.whenApplied(tx.sealed[len(tx.sealed)-1-maxSealed].entry)
	}
	total := tx.size()
	if tx.area != nil {
		total += tx.area.bytes
	}
	if total > s.cfg.MaxTransaction {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "the transaction writes or locks more than %d MB in one shard", s.cfg.MaxTransaction>>20).
			WithHint("Use smaller transactions, or raise max-transaction.")
	}
	if tx.size() > maxWaiting {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "the transaction's row locks and unversioned writes need more than %d MB in one shard", maxWaiting>>20).
			WithHint("Use smaller transactions.")
	}
	return wait, nil
}

// hasVersionedWrites reports whether the write buffer has versioned writes, which are the ones that can be
// spilled.
func (tx *txn) hasVersionedWrites() bool {
	return slices.ContainsFunc(tx.order, func(p []byte) bool { return !tx.unversioned[mvcc.CollectionOf(p)] })
}

// awaitSpilled waits until none of tx's spilled portions is in flight, because sealed writes cannot be
// rolled back. It needs no context, as it returns when the entries are applied or fail.
func (ea *spillAreas) awaitSpilled(tx *txn) {
	s := ea.s
	for {
		s.mu.Lock()
		var c *command
		if n := len(tx.sealed); n > 0 && !tx.lost {
			c = s.proposer.whenApplied(tx.sealed[n-1].entry)
		}
		s.mu.Unlock()
		if c == nil || <-c.done != nil {
			return
		}
	}
}

// commitArea makes tx's area count as row versions at the commit timestamp, as part of the entry
// that commits it. Caller holds Shard.mu.
func (ea *spillAreas) commitArea(ent *proposal, tx *txn, commit uint64) {
	s := ea.s
	a := tx.area
	if a == nil {
		return
	}
	ea.undecided = slices.DeleteFunc(ea.undecided, func(b *area) bool { return a == b })
	// Portions that are not applied yet must be visible among the pending writes.
	for _, part := range tx.sealed {
		part.layer.Each(func(p string, v mvcc.Version) {
			prefix := []byte(p)
			if tx.unversioned[mvcc.CollectionOf(prefix)] {
				return
			}
			s.proposer.addPending(ent, prefix, mvcc.Version{TS: commit, Value: v.Value, Number: ent.number})
		})
	}
	a.commit, a.entry, a.tx, tx.area = commit, ent.number, nil, nil
	a.indexBytes, a.indexBytesPerPortion, tx.indexBytes = tx.indexBytes, tx.indexBytes/(a.bytes/movePortion+1), 0
	s.proposer.setQuiet(ent, areaKey(s.id, a.number), appendArea(nil, areaCommitted, a.id, commit, a.limits))
	s.prepared.prepares.Add(1)
	s.prepared.intentCount.Add(1)
	ea.committed = append(ea.committed, a)
	ent.then = append(ent.then, func() {
		a.entry = 0
		ea.startMove(a)
	})
}

// abortArea removes the area of a prepared transaction, as part of the entry that aborts it. Caller
// holds Shard.mu.
func (ea *spillAreas) abortArea(ent *proposal, tx *txn) {
	a := tx.area
	if a == nil {
		return
	}
	tx.area = nil
	ea.undecided = slices.DeleteFunc(ea.undecided, func(b *area) bool { return a == b })
	ea.addRemoval(ent, a.number)
}

// removeArea removes the spilled writes of a transaction that was aborted or can no longer commit.
// Caller holds Shard.mu.
func (ea *spillAreas) removeArea(tx *txn) {
	a := tx.area
	if a == nil {
		return
	}
	tx.area = nil
	at := slices.Index(ea.undecided, a)
	if at < 0 {
		return // Its leader epoch has ended, and the number may have been reused.
	}
	ea.undecided = slices.Delete(ea.undecided, at, at+1)
	ea.garbage = append(ea.garbage, a.number)
	ea.removeGarbage()
}

// removeGarbage removes areas that have no owner. If it cannot, the janitor retries later. Caller holds
// Shard.mu.
func (ea *spillAreas) removeGarbage() {
	s := ea.s
	if !s.lead.ready {
		return
	}
	for len(ea.garbage) > 0 {
		ent, err := s.proposer.currentProposal()
		if err != nil {
			return
		}
		ea.addRemoval(ent, ea.garbage[0])
		ea.garbage = ea.garbage[1:]
		s.proposer.wakeLoop()
	}
}

// addRemoval adds the deletion of a spill area to a log entry. Caller holds Shard.mu.
func (ea *spillAreas) addRemoval(ent *proposal, number uint32) {
	s := ea.s
	a := mvcc.SpillArea{Shard: s.id, Number: number}
	lower, upper := a.Bounds()
	s.proposer.deleteRange(ent, lower, upper)
	s.proposer.setQuiet(ent, areaKey(s.id, number), nil)
}

// committedViews returns the committed areas that a view of the newest state must include. It also returns
// the last pending entry that commits one of them, or 0 if there is none. Caller holds Shard.mu.
func (ea *spillAreas) committedViews() (areas []mvcc.SpillArea, entry uint64) {
	for _, a := range ea.committed {
		areas = append(areas, a.visibleUpTo(ea.s.id, mvcc.Everything))
		entry = max(entry, a.entry)
	}
	return areas, entry
}

// overlapsScope reports whether an area may contain keys within a read's scope. Caller holds Shard.mu.
func (ea *spillAreas) overlapsScope(a *area, sc *scope) (bool, error) {
	if !a.colls[sc.coll] && len(a.colls) > 0 {
		return false, nil
	}
	if sc.keys == nil {
		return true, nil
	}
	view := mvcc.NewView(ea.s.db, mvcc.Newest)
	defer view.Close()
	all := a.visibleUpTo(ea.s.id, mvcc.Everything)
	for _, k := range sc.keys {
		if _, ok, err := view.SpilledWrite(&all, k, false); err != nil || ok {
			return ok, err
		}
	}
	return false, nil
}

// endRun forgets all areas. The next leader epoch reloads them from the store. Caller holds
// Shard.mu.
func (ea *spillAreas) endRun() {
	for _, a := range ea.committed {
		close(a.removed) // Wake the waiters so that they check again.
	}
	ea.undecided, ea.committed, ea.garbage = nil, nil, nil
}

// adopt installs the loaded areas. It must run after preparedTxns.adopt. Caller holds Shard.mu.
func (ea *spillAreas) adopt(l *loaded) {
	ea.garbage = slices.Clone(l.open)
	for _, n := range slices.Sorted(maps.Keys(l.areas)) {
		a := l.areas[n]
		ea.highest = max(ea.highest, n)
		if a.commit != 0 {
			ea.committed = append(ea.committed, a)
			ea.s.prepared.intentCount.Add(1)
			ea.startMove(a)
		} else if p := ea.s.prepared.byID[a.id]; p != nil {
			a.tx, p.tx.area = p.tx, a
			ea.undecided = append(ea.undecided, a)
		} else {
			ea.garbage = append(ea.garbage, n) // This should be unreachable.
		}
	}
	for _, n := range ea.garbage {
		ea.highest = max(ea.highest, n)
	}
}

// retryCleanup retries the removals and conversions that failed earlier. Caller holds Shard.mu.
func (ea *spillAreas) retryCleanup() {
	ea.removeGarbage()
	for _, a := range ea.committed {
		ea.startMove(a)
	}
}
