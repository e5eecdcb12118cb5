package command

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
)

// Scratch is an in-memory DB for keys that are fetched from elsewhere and written back afterwards.
// It knows no other keys and no subscriptions.
type Scratch struct {
	Keyspace *catalog.Collection
	Time     int64 // see DB.Now
	// Fetch returns the object (nil if the key does not exist) and the version of a key that is not
	// in Keys.
	Fetch func(key []byte) (*object.Object, int64, error)
	// Keys holds the keys that were accessed, and Messages the published messages (see
	// keyspace.Message).
	Keys     map[string]*Fetched
	Messages []byte

	err error
}

// Fetched holds the state of one key in a Scratch.
type Fetched struct {
	Object  *object.Object // nil if the key does not exist
	Version int64
	Changed bool
}

var _ DB = (*Scratch)(nil)

func (s *Scratch) Err() error                  { return s.err }
func (s *Scratch) Now() int64                  { return s.Time }
func (s *Scratch) Expect(key []byte)           { s.fetchedKey(key) }
func (s *Scratch) Space() error                { return nil }
func (s *Scratch) Largest() int64              { return math.MaxInt64 }
func (s *Scratch) KeyVersion(key []byte) int64 { return s.fetchedKey(key).Version }

func (s *Scratch) Get(key []byte) *object.Object { return s.fetchedKey(key).Object }
func (s *Scratch) Changed(key []byte)            { s.fetchedKey(key).markChanged() }

func (s *Scratch) Subscriptions(func(keyspace.Subscription) bool) {}

func (f *Fetched) markChanged() { f.Changed, f.Version = true, f.Version+1 }

func (s *Scratch) fetchedKey(key []byte) *Fetched {
	f := s.Keys[string(key)]
	if f == nil {
		if f = new(Fetched); s.Fetch != nil && s.err == nil {
			f.Object, f.Version, s.err = s.Fetch(key)
		}
		if s.Keys == nil {
			s.Keys = map[string]*Fetched{}
		}
		s.Keys[string(key)] = f
	}
	if o := f.Object; o != nil && o.Expires != 0 && o.Expires < s.Time {
		f.Object = nil
		f.markChanged()
		s.Notify(keyspace.ExpiredEvents, "expired", key)
	}
	return f
}

func (s *Scratch) Put(key []byte, o object.Object) *object.Object {
	f := s.fetchedKey(key)
	if f.Object == nil {
		s.Notify(keyspace.NewKeyEvents, "new", key)
	}
	o.Bytes = bytes.Clone(o.Bytes)
	f.Object = &o
	f.markChanged()
	return f.Object
}

func (s *Scratch) Delete(key []byte) bool {
	f := s.fetchedKey(key)
	if f.Object == nil {
		return false
	}
	f.Object = nil
	f.markChanged()
	return true
}

func (s *Scratch) Scan(cursor uint32, _ int, visit func(key []byte, k object.Kind)) uint32 {
	hash := func(key string) uint32 { return keyspace.Hash(s.Keyspace, []byte(key)) }
	for _, key := range slices.SortedFunc(maps.Keys(s.Keys), func(a, b string) int { return cmp.Compare(hash(a), hash(b)) }) {
		if o := s.Get([]byte(key)); o != nil && hash(key) >= cursor {
			visit([]byte(key), o.Kind())
		}
	}
	return 0
}

func (s *Scratch) CountKeys() (keys, expiring int64) {
	for key := range s.Keys {
		if o := s.Get([]byte(key)); o != nil {
			keys, expiring = keys+1, expiring+min(o.Expires, 1)
		}
	}
	return keys, expiring
}

func (s *Scratch) Flush() {
	for key := range s.Keys {
		s.Delete([]byte(key))
	}
}

func (s *Scratch) Notify(class keyspace.Events, event string, key []byte) {
	events, _ := keyspace.ParseEvents(s.Keyspace.Events)
	events.Publish(s.Keyspace, class, event, key, s.Publish)
}

func (s *Scratch) Publish(m keyspace.Message) int {
	m.Keyspace = s.Keyspace.ID
	s.Messages = m.Append(s.Messages)
	return 0
}
