package keyspace

import (
	"bytes"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// walk is a background scan over a snapshot of a keyspace's heads, which fills the expiry wheel. A
// table's first walk also counts the keys, and caches as many as fit in memory.
type walk struct {
	first  bool
	cancel context.CancelFunc
	done   notYet
	err    error
}

// openTable creates the table for a keyspace.
func (st *Store) openTable(c *catalog.Collection) (*table, error) {
	locked := st.host.LockedPrefixes(c.ID, mvcc.Heads) // read before the snapshot, so that it includes every key that commits later
	t := &table{st: st, layout: layout{shard: st.shard}, warming: true, waitQueues: map[string]*waitQueue{}, recheck: map[string]struct{}{}}
	t.setDescriptor(c)
	it, err := t.snapshotHeads()
	if err != nil {
		return nil, err
	}
	t.ctx, t.cancel = context.WithCancel(st.ctx)
	t.discardSlots()
	for _, prefix := range locked {
		if err := t.addLockedSlot(it, prefix); err != nil {
			t.drop()
			return nil, errors.Join(err, it.Close())
		}
	}
	st.tables[c.ID] = t
	t.beginWalk(it, true)
	return t, nil
}

// snapshotHeads returns an iterator over the heads that reflects all earlier steps.
func (t *table) snapshotHeads() (*pebble.Iterator, error) {
	st := t.st
	if err := st.awaitApplied(); err != nil {
		return nil, err
	}
	if err := st.writeBehind(); err != nil {
		return nil, err
	}
	return st.host.Iterate(t.headBounds(0))
}

// addLockedSlot creates a lent slot for a locked key. The slot is marked as counted if the first walk will
// count the key.
func (t *table) addLockedSlot(it *pebble.Iterator, prefix []byte) error {
	hash, key, err := keyOf(prefix)
	if err != nil {
		return err
	}
	s := t.addSlot(hash, key)
	if at := mvcc.AppendVersion(nil, prefix, 0); it.SeekGE(at) && bytes.Equal(it.Key(), at) {
		val, err := it.ValueAndErr()
		if err == nil {
			err = t.fillSlot(s, val)
		}
		if err != nil {
			return err
		}
		s.flags |= s.countFlags()
	}
	t.markLent(s, 0)
	return it.Error()
}

const (
	walkKeys  = 512 // keys per portion
	walkBytes = 1 << 20
)

func (t *table) beginWalk(it *pebble.Iterator, first bool) {
	ctx, cancel := context.WithCancel(t.ctx)
	w, at := &walk{first: first, cancel: cancel, done: make(notYet)}, t.layout
	t.walk = w
	t.st.tasks.Go(func() {
		defer cancel()
		defer close(w.done)
		var found []*slot
		var keys, expiring int64
		size, warming := 0, first
		err := forEachEntry(it, func(prefix, val []byte) (more bool, _ error) {
			s, err := at.slotFromHead(prefix, val, warming)
			if err != nil {
				return false, err
			}
			if keys++; s != nil {
				found, size, expiring = append(found, s), size+len(val), expiring+min(s.Expires, 1)
			}
			if keys%walkKeys == 0 || size >= walkBytes {
				warming = t.takeFound(ctx, found)
				found, size = found[:0], 0
			}
			return ctx.Err() == nil, nil
		})
		t.takeFound(ctx, found)
		t.endWalk(w, keys, expiring, err)
	})
}

// slotFromHead returns a slot for a head. Unless all is set, the slot has only the key and its expiry
// time, and is nil for a key that does not expire. A corrupt value is reported when the key is next
// used.
func (l layout) slotFromHead(prefix, val []byte, all bool) (*slot, error) {
	hash, key, err := keyOf(prefix)
	if err != nil {
		return nil, err
	}
	if all {
		s := &slot{key: string(key), hash: hash}
		if l.fillSlot(s, val) != nil {
			s.clear()
		}
		return s, nil
	}
	if h, err := decodeHead(val); err == nil && h.expires != 0 {
		s := &slot{key: string(key), hash: hash}
		s.Expires = h.expires
		return s, nil
	}
	return nil, nil
}

// takeFound adds the slots that a walk has read to the table, and reports whether the table still
// wants complete slots.
func (t *table) takeFound(ctx context.Context, found []*slot) bool {
	t.st.mu.Lock()
	defer t.st.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	for _, s := range found {
		if s.Expires != 0 {
			t.scheduleExpiry(s)
		}
		t.warming = t.warming && s.hasFlag(present) && t.st.memory.used.Load() < t.st.memory.softLimit()
		if t.warming && t.slots.get(s.hash, []byte(s.key)) == nil {
			s.version, s.flags = t.versionOf(s.hash), s.flags|s.countFlags()
			t.slots.add(s)
			t.updateSize(s)
		}
	}
	return t.warming
}

func (t *table) endWalk(w *walk, keys, expiring int64, err error) {
	t.st.mu.Lock()
	defer t.st.mu.Unlock()
	switch {
	case t.walk != w || t.ctx.Err() != nil: // the table was flushed or dropped
	case err != nil: // keep the walk, so that CountKeys reports the error
		w.err, t.warming = err, false
	case w.first:
		t.keys, t.expiring, t.counted = t.keys+keys, t.expiring+expiring, true
		t.whole, t.warming, t.walk = t.warming, false, nil
	default:
		t.walk = nil
	}
}
