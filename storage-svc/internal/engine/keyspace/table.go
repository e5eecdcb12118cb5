package keyspace

import (
	"context"
	"errors"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
)

// table is the in-memory state of a keyspace. It is guarded by Store.mu.
type table struct {
	layout
	st     *Store
	events keyspace.Events
	ctx    context.Context // ends when the table is dropped
	cancel context.CancelFunc

	slots slots
	last  *slot // caches the last lookup, because a command looks up its key several times
	bytes int64
	// whole is set when every existing key has a slot. warming is set while no slot was evicted
	// since the first walk began, so that the walk's value is current for any key without a slot.
	whole, warming bool
	// unwritten is set when a slot was evicted whose last change iterators may not see yet.
	unwritten bool
	// floor is the version of keys that have not changed since the table was opened or flushed. gone
	// holds the newest version of the evicted slots, bucketed by hash.
	floor int64
	gone  [8192]int64
	// keys and expiring count all keys and the keys with an expiry time. They are valid once the
	// first walk has ended.
	keys, expiring int64
	walk           *walk // the running walk, or nil
	counted        bool

	traces     []*slot // slots of missing keys, oldest first
	hand       uint32  // the hash at which eviction continues
	wheel      wheel
	lent       map[*slot]uint64 // lent slots, with the digest of their last value
	loading    map[*slot]chan struct{}
	waitQueues map[string]*waitQueue
	recheck    map[string]struct{} // keys for which a blocked client was woken
}

func (t *table) setDescriptor(c *catalog.Collection) {
	t.desc = c
	t.events, _ = keyspace.ParseEvents(c.Events)
}

// discardSlots discards all slots.
func (t *table) discardSlots() {
	st := t.st
	if t.walk != nil {
		t.walk.cancel()
	}
	t.growWheel(-t.wheel.bytes)
	t.accountBytes(-t.bytes)
	st.version++
	t.slots, t.last, t.traces, t.walk, t.floor = slots{}, nil, nil, nil, st.version
	t.keys, t.expiring, t.wheel = 0, 0, newWheel(st.host.Now())
	t.lent, t.loading = map[*slot]uint64{}, map[*slot]chan struct{}{}
}

// drop discards the table. The next step opens a new one.
func (t *table) drop() {
	t.cancel()
	t.discardSlots()
	t.wakeAll()
	if t.st.tables[t.desc.ID] == t {
		delete(t.st.tables, t.desc.ID)
	}
}

func (t *table) accountBytes(bytes int64) {
	t.bytes += bytes
	t.st.memory.used.Add(bytes)
}

// updateSize updates the accounted memory of a slot.
func (t *table) updateSize(s *slot) (grown int64) {
	size := s.sizeInGrains()
	if grown = (int64(size) - int64(s.size)) * grain; grown != 0 {
		t.accountBytes(grown)
		s.size = size
	}
	return grown
}

// countFlags returns the flags that say which key counts should include the slot.
func (s *slot) countFlags() (f flags) {
	if s.hasFlag(present) {
		if f = counted; s.Expires != 0 {
			f |= countedExpiring
		}
	}
	return f
}

// updateKeyCounts updates the key counts after a slot has changed.
func (t *table) updateKeyCounts(s *slot) {
	add := func(f flags, n int64) {
		if f&counted != 0 {
			t.keys += n
		}
		if f&countedExpiring != 0 {
			t.expiring += n
		}
	}
	add(s.flags, -1)
	s.flags = s.flags&^(counted|countedExpiring) | s.countFlags()
	add(s.flags, 1)
}

// versionOf returns the version of a key that has no slot.
func (t *table) versionOf(hash uint32) int64 { return max(t.floor, t.gone[hash%uint32(len(t.gone))]) }

// addSlot creates a slot for a key that does not exist.
func (t *table) addSlot(hash uint32, key []byte) *slot {
	s := &slot{key: string(key), hash: hash, version: t.versionOf(hash)}
	t.slots.add(s)
	t.last = s
	return s
}

// errLocks stops a unit that needs a key which belongs to another shard or is locked by a
// transaction.
var errLocks = errors.New("the command must run as a transaction")

// fail records the first error of the current unit.
func (t *table) fail(err error) {
	if t.st.err == nil {
		t.st.err = err
	}
}

// find returns the slot of a key for use by a command. It returns nil if the key has no slot or the
// unit has failed.
func (t *table) find(key []byte) *slot {
	s := t.lookup(key)
	if s != nil && s.hasFlag(lent) {
		if held, err := t.reloadLent(s, false); err != nil {
			t.fail(err)
		} else if held {
			t.fail(errLocks)
		}
	}
	return t.recordRead(s)
}

// lookup returns the slot of a key, loading it from the key's head if necessary.
func (t *table) lookup(key []byte) *slot {
	st := t.st
	if s := t.last; s != nil && s.key == string(key) && !t.desc.Spread {
		return s
	}
	if v := keyspace.VShard(t.desc, key); v < st.first || v > st.last {
		t.fail(errLocks)
		return nil
	}
	hash := keyspace.Hash(t.desc, key)
	s := t.slots.get(hash, key)
	if s == nil && !t.whole && st.err == nil {
		s = t.loadSlot(hash, key)
	}
	t.last = s
	return s
}

// recordRead records that the response depends on a slot, and deletes its key if it has expired. Reads
// delete expired keys too, because the next leader's clock may be earlier than the expiry time.
func (t *table) recordRead(s *slot) *slot {
	st := t.st
	if st.readVersion = max(st.readVersion, t.floor); s == nil || st.err != nil {
		return nil
	}
	if s.hasFlag(present) && s.Expires != 0 && s.Expires < t.Now() && !s.hasFlag(lent) {
		changes := st.changes
		t.remove(s)
		t.Notify(keyspace.ExpiredEvents, "expired", []byte(s.key))
		st.changes = changes // an expiry does not count as a change of the unit
	}
	st.readVersion = max(st.readVersion, s.version)
	s.flags |= used
	return s
}

// remove deletes an existing key.
func (t *table) remove(s *slot) {
	t.dropElements(s)
	s.clear()
	t.markChanged(s)
}

func (s *slot) clear() {
	s.Object = object.Object{}
	s.flags &^= present | large | packed | metered | cold | huge
}

// markChanged must be called after every change to a slot.
func (t *table) markChanged(s *slot) {
	st := t.st
	st.version++
	st.changes++
	s.version = st.version
	t.updateKeyCounts(s)
	grown := t.updateSize(s)
	if t.staysPacked(s) && measureItems(s.Items, 2, st.memory.entryLimit()) > st.memory.entryLimit() {
		t.fail(errVolume)
	}
	if s.hasFlag(dirty) && s.hasFlag(packed|metered) { // its meter counts the bytes to be written
		t.chargeStepMemory(grown)
		return
	}
	size := int64(s.size) * grain
	if !s.hasFlag(dirty) {
		st.dirty = append(st.dirty, s)
		if s.hasFlag(packed) { // cap the charge, so that an object of any size can be modified
			grown = min(size, st.memory.entryLimit()/2)
		} else if !s.hasFlag(large) { // the whole object is written
			grown = size
		}
	}
	s.flags |= dirty | modified | used
	t.spendWriting(grown)
	if !s.hasFlag(large|packed) && isLargeObject(s.Items) {
		t.spendWriting(measureItems(s.Items, len(s.key), st.memory.entryLimit()) - size)
		s.Items.Follow(meter{t, len(s.key)})
		s.flags |= metered
	}
}

var errVolume = command.Undone("OOM the command needs more memory than the shard has for keys, so nothing was done: raise --kv-memory")

// chargeStepMemory accounts for memory that cannot be released before the step ends.
func (t *table) chargeStepMemory(bytes int64) {
	st := t.st
	if st.volume += max(bytes, 0); st.volume > st.memory.volumeLimit() {
		t.fail(errVolume)
	}
}

// spendWriting is like chargeStepMemory for bytes that go into the log entry, which are copied several times
// on their way through the log. It reports whether the entry is still within its limit.
func (t *table) spendWriting(bytes int64) bool {
	st := t.st
	if st.writing += max(bytes, 0); st.writing > st.memory.entryLimit() {
		t.fail(errVolume)
	}
	t.chargeStepMemory(bytes)
	return st.writing <= st.memory.entryLimit()
}

// scheduleCleanup schedules the cleanup or expiry of a modified slot.
func (t *table) scheduleCleanup(s *slot) {
	switch {
	case s.hasFlag(lent):
	case !s.hasFlag(present):
		t.traces = append(t.traces, s)
	case s.Expires != 0:
		t.scheduleExpiry(s)
	}
}
