package keyspace

import (
	"context"
	"errors"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
)

// table is a keyspace in memory. Guarded by Store.mu.
type table struct {
	layout
	st     *Store
	events keyspace.Events
	ctx    context.Context // ends when it is dropped
	cancel context.CancelFunc

	slots slots
	last  *slot // that was looked for; a command asks for its key several times
	bytes int64
	// whole: every key that is there has a slot. While it is warming no slot has left since the walk
	// began, so that what the walk finds is the newest of a key that has none.
	whole, warming bool
	// unwritten: a slot has left whose change iterators may not see yet.
	unwritten bool
	// floor is the version of keys that have not changed since it was opened or flushed; gone has the
	// newest of the slots that have left, by hash.
	floor int64
	gone  [8192]int64
	// keys and expiring are the census, once the first walk has ended.
	keys, expiring int64
	walk           *walk // under way
	counted        bool

	traces  []*slot // oldest first
	hand    uint32  // where eviction goes on
	wheel   wheel
	lent    map[*slot]uint64 // with the digest of what they had
	loading map[*slot]chan struct{}
	lines   map[string]*line
	recheck map[string]struct{} // keys for which somebody was woken
}

func (t *table) describe(c *catalog.Collection) {
	t.desc = c
	t.events, _ = keyspace.ParseEvents(c.Events)
}

// empty forgets all keys.
func (t *table) empty() {
	st := t.st
	if t.walk != nil {
		t.walk.cancel()
	}
	t.growWheel(-t.wheel.bytes)
	t.account(-t.bytes)
	st.version++
	t.slots, t.last, t.traces, t.walk, t.floor = slots{}, nil, nil, nil, st.version
	t.keys, t.expiring, t.wheel = 0, 0, newWheel(st.host.Now())
	t.lent, t.loading = map[*slot]uint64{}, map[*slot]chan struct{}{}
}

// drop gives the table up. The next step opens another one.
func (t *table) drop() {
	t.cancel()
	t.empty()
	t.wakeAll()
	if t.st.tables[t.desc.ID] == t {
		delete(t.st.tables, t.desc.ID)
	}
}

func (t *table) account(bytes int64) {
	t.bytes += bytes
	t.st.memory.used.Add(bytes)
}

// weigh accounts for a slot as it is now.
func (t *table) weigh(s *slot) (grown int64) {
	size := s.grains()
	if grown = (int64(size) - int64(s.size)) * grain; grown != 0 {
		t.account(grown)
		s.size = size
	}
	return grown
}

// census returns what a slot has to add to the census.
func (s *slot) census() (f flags) {
	if s.is(there) {
		if f = counted; s.Expires != 0 {
			f |= countedExpiring
		}
	}
	return f
}

// recount makes the census follow a slot.
func (t *table) recount(s *slot) {
	add := func(f flags, n int64) {
		if f&counted != 0 {
			t.keys += n
		}
		if f&countedExpiring != 0 {
			t.expiring += n
		}
	}
	add(s.flags, -1)
	s.flags = s.flags&^(counted|countedExpiring) | s.census()
	add(s.flags, 1)
}

// versionOf returns the version of a key without a slot.
func (t *table) versionOf(hash uint32) int64 { return max(t.floor, t.gone[hash%uint32(len(t.gone))]) }

// add gives a key a slot, as one that is not there.
func (t *table) add(hash uint32, key []byte) *slot {
	s := &slot{key: string(key), hash: hash, version: t.versionOf(hash)}
	t.slots.add(s)
	t.last = s
	return s
}

// errLocks stops a unit that needs a key which is another shard's, or a transaction's.
var errLocks = errors.New("the command has to be a transaction")

// fail notes why the unit cannot go on.
func (t *table) fail(err error) {
	if t.st.err == nil {
		t.st.err = err
	}
}

// find returns the slot of a key as commands may use it; nil if it has none, and after a failure.
func (t *table) find(key []byte) *slot {
	s := t.lookup(key)
	if s != nil && s.is(lent) {
		if held, err := t.recall(s, false); err != nil {
			t.fail(err)
		} else if held {
			t.fail(errLocks)
		}
	}
	return t.see(s)
}

// lookup returns the slot of a key, which it makes of the key's head if need be.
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
		s = t.load(hash, key)
	}
	t.last = s
	return s
}

// see notes that the answer rests on a slot, and removes its key if that has expired. Readers do that too:
// the clock of the next leader may stand before the expiry.
func (t *table) see(s *slot) *slot {
	st := t.st
	if st.rests = max(st.rests, t.floor); s == nil || st.err != nil {
		return nil
	}
	if s.is(there) && s.Expires != 0 && s.Expires < t.Now() && !s.is(lent) {
		changes := st.changes
		t.remove(s)
		t.Notify(keyspace.ExpiredEvents, "expired", []byte(s.key))
		st.changes = changes // that stands whatever becomes of the unit
	}
	st.rests = max(st.rests, s.version)
	s.flags |= used
	return s
}

// remove deletes a key that is there.
func (t *table) remove(s *slot) {
	t.dropElements(s)
	s.clear()
	t.touch(s)
}

func (s *slot) clear() {
	s.Object = object.Object{}
	s.flags &^= there | large | packed | metered | cold | huge
}

// touch follows each change of a slot.
func (t *table) touch(s *slot) {
	st := t.st
	st.version++
	st.changes++
	s.version = st.version
	t.recount(s)
	grown := t.weigh(s)
	if t.staysPacked(s) && measure(s.Items, 2, st.memory.entry()) > st.memory.entry() {
		t.fail(errVolume)
	}
	if s.is(dirty) && s.is(packed|metered) { // its meter has the rest
		t.spend(grown)
		return
	}
	size := int64(s.size) * grain
	if !s.is(dirty) {
		st.dirty = append(st.dirty, s)
		if s.is(packed) { // however large it is, it can be changed
			grown = min(size, st.memory.entry()/2)
		} else if !s.is(large) { // all of it is written
			grown = size
		}
	}
	s.flags |= dirty | novel | used
	t.spendWriting(grown)
	if !s.is(large|packed) && bulky(s.Items) {
		t.spendWriting(measure(s.Items, len(s.key), st.memory.entry()) - size)
		s.Items.Follow(meter{t, len(s.key)})
		s.flags |= metered
	}
}

var errVolume = command.Undone("OOM the command needs more memory than the shard has for keys, so nothing was done: raise --kv-memory")

// spend counts memory that cannot be given back before the step ends.
func (t *table) spend(bytes int64) {
	st := t.st
	if st.volume += max(bytes, 0); st.volume > st.memory.volume() {
		t.fail(errVolume)
	}
}

// spendWriting is spend for what goes into the entry, and is copied several times on its way through the log.
// It tells whether the entry has room for that.
func (t *table) spendWriting(bytes int64) bool {
	st := t.st
	if st.writing += max(bytes, 0); st.writing > st.memory.entry() {
		t.fail(errVolume)
	}
	t.spend(bytes)
	return st.writing <= st.memory.entry()
}

// file notes what is to become of a slot that has changed.
func (t *table) file(s *slot) {
	switch {
	case s.is(lent):
	case !s.is(there):
		t.traces = append(t.traces, s)
	case s.Expires != 0:
		t.schedule(s)
	}
}
