package keyspace

import (
	"maps"
	"math"
	"slices"

	"nodedb.internal/services/redis/keyspace"
)

// wheel is a timing wheel for expiry. Every key with an expiry time is listed at least once, no
// later than the second after it expires, although the key may have changed since. If there are too
// many keys, the wheel keeps only those before a horizon, and a walk refills it at that time. An
// expiry index on disk would double the writes of a cache workload.
type wheel struct {
	due     map[uint32][]string
	next    uint32 // the earliest second in which keys may be due
	horizon uint32
	bytes   int64
}

const never = math.MaxUint32

func newWheel(now int64) wheel {
	return wheel{due: map[uint32][]string{}, next: uint32(now / 1000), horizon: never}
}

func wheelBytes(key string) int64 { return int64(len(key)) + 2*grain }

// scheduleExpiry adds a key with an expiry time to the wheel.
func (t *table) scheduleExpiry(s *slot) {
	w := &t.wheel
	second := max(w.next, uint32(min(s.Expires/1000+1, never)))
	if second >= w.horizon || s.due != 0 && s.due <= second {
		return
	}
	s.due, w.due[second] = second, append(w.due[second], s.key)
	t.growWheel(wheelBytes(s.key))
	if m := t.st.memory; w.bytes > m.limit()/8 || w.bytes > m.limit()/256 && m.wheels.Load() > m.limit()/4 {
		t.cutWheel(w.bytes / 4 * 3)
	}
}

func (t *table) growWheel(bytes int64) {
	t.wheel.bytes += bytes
	t.st.memory.wheels.Add(bytes)
	t.accountBytes(bytes)
}

// cutWheel shrinks the wheel to the given size by moving the horizon closer. It always keeps the
// keys of the first second.
func (t *table) cutWheel(bytes int64) {
	w := &t.wheel
	for i, second := range slices.Backward(slices.Sorted(maps.Keys(w.due))) {
		if w.horizon = min(w.horizon, second); i == 0 {
			return
		}
		for _, key := range w.due[second] {
			t.growWheel(-wheelBytes(key))
			if s := t.slots.get(keyspace.Hash(t.desc, []byte(key)), []byte(key)); s != nil && s.due == second {
				s.due = 0
			}
		}
		if delete(w.due, second); w.bytes <= bytes {
			return
		}
	}
}

// expirePortion is the number of keys that one expiry step examines.
const expirePortion = 1000

// deleteExpiredKeys deletes expired keys and reports whether more are due.
func (t *table) deleteExpiredKeys() (more bool, err error) {
	st, w := t.st, &t.wheel
	now := uint32(t.Now() / 1000)
	if len(w.due) == 0 {
		w.next = max(w.next, now)
	}
	for n := 0; w.next <= now; n++ {
		second := w.next
		keys := w.due[second]
		if len(keys) == 0 {
			if delete(w.due, second); second == now { // stay on the current second, which receives the overdue keys that a walk finds
				break
			}
			w.next++
			continue
		}
		if n >= expirePortion || st.volume > batchVolume {
			return true, nil
		}
		key := keys[len(keys)-1]
		w.due[second] = keys[:len(keys)-1]
		t.growWheel(-wheelBytes(key))
		// A lent key is scheduled again when it is reloaded. A read error is reported when the key is
		// next used.
		s := t.recordRead(t.lookup([]byte(key)))
		if st.err = nil; s != nil && s.due <= second {
			if s.due = 0; s.hasFlag(present) && !s.hasFlag(lent) && s.Expires != 0 {
				t.scheduleExpiry(s)
			}
		}
	}
	if w.horizon > now || t.walk != nil || len(st.dirty) > 0 {
		return false, nil
	}
	it, err := t.snapshotHeads()
	if err == nil {
		w.horizon = never
		t.beginWalk(it, false)
	}
	return false, err
}
