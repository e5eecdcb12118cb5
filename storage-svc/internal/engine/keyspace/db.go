package keyspace

import (
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
)

var _ command.DB = (*table)(nil)

func (t *table) Err() error { return t.st.err }

func (t *table) Now() int64 {
	if t.st.now == 0 {
		t.st.now = t.st.host.Now()
	}
	return t.st.now
}

func (t *table) Expect(key []byte) {
	if s := t.find(key); s != nil && s.hasFlag(huge) && !t.st.patient {
		t.fail(t.loadInBackground(s))
	}
}

func (t *table) Get(key []byte) *object.Object { return t.loadObject(t.find(key)) }

// loadObject returns the object in a slot, loading its elements if necessary.
func (t *table) loadObject(s *slot) *object.Object {
	if s == nil || !s.hasFlag(present) {
		return nil
	}
	if s.hasFlag(cold) {
		if err := t.loadElements(s); err != nil {
			t.fail(err)
			return nil
		}
	}
	return &s.Object
}

// Changed does not use find, which returns nil once the unit has failed. The change must still be
// recorded so that it is rolled back.
func (t *table) Changed(key []byte) {
	s := t.last
	if s == nil || s.key != string(key) {
		s = t.slots.get(keyspace.Hash(t.desc, key), key)
	}
	if s != nil && s.hasFlag(present) && !s.hasFlag(cold|lent) {
		t.markChanged(s)
	}
}

func (t *table) Put(key []byte, o object.Object) *object.Object {
	s := t.find(key)
	if t.st.err != nil {
		return &object.Object{Bytes: append([]byte(nil), o.Bytes...), Items: o.Items, Expires: o.Expires}
	}
	if s == nil {
		s = t.addSlot(keyspace.Hash(t.desc, key), key)
	}
	if !s.hasFlag(present) {
		t.Notify(keyspace.NewKeyEvents, "new", key)
	}
	t.dropElements(s)
	room := s.Bytes[:0]
	if n := len(o.Bytes); n > cap(room) || n < cap(room)/2 || s.hasFlag(packed) { // a background load may be decoding a packed dump
		room = nil
	}
	s.Bytes, s.Items, s.Expires = append(room, o.Bytes...), o.Items, o.Expires
	s.flags = s.flags&^(packed|metered|cold|huge) | present
	t.markChanged(s)
	return &s.Object
}

func (t *table) Delete(key []byte) bool {
	s := t.find(key)
	if s == nil || !s.hasFlag(present) {
		return false
	}
	t.remove(s)
	return true
}

func (t *table) Space() error {
	if !t.st.diskChecked {
		if err := t.st.host.Space(); err != nil {
			return err
		}
		t.st.diskChecked = true
	}
	return nil
}

func (t *table) Largest() int64 { return t.st.memory.largest }

func (t *table) KeyVersion(key []byte) int64 {
	if s := t.find(key); s != nil {
		return s.version
	}
	return t.versionOf(keyspace.Hash(t.desc, key))
}

func (t *table) Notify(class keyspace.Events, event string, key []byte) {
	if t.events&class != 0 {
		t.events.Publish(t.desc, class, event, key, t.Publish)
	}
}

func (t *table) Publish(m keyspace.Message) int {
	st := t.st
	if c := &st.call; c.DB != nil && !c.InTime() { // a command can produce a million events, each matched against all patterns
		return 0
	}
	clients, wanted := st.hub.countSubscribers(m)
	if before := len(st.messages); wanted && st.err == nil {
		m.Keyspace = t.desc.ID
		st.messages = m.Append(st.messages)
		st.changes++
		t.spendWriting(int64(len(st.messages) - before))
	}
	return clients
}

func (t *table) Subscriptions(yield func(keyspace.Subscription) bool) { t.st.hub.subscriptions(yield) }
