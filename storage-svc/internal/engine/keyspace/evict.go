package keyspace

import "sync/atomic"

// Memory is what the keyspaces of a process may have of it. It is safe for concurrent use.
type Memory struct {
	bytes   int64
	largest int64 // what one object may have
	least   int64 // of entry
	used    atomic.Int64
	wheels  atomic.Int64 // the part of it that no eviction gives back
}

// NewMemory returns a budget of so many bytes.
func NewMemory(bytes int64) *Memory {
	return &Memory{bytes: bytes, largest: max(bytes/4, 16<<20), least: 128 << 20}
}

// Used returns the bytes of the keys and objects in memory.
func (m *Memory) Used() int64 { return m.used.Load() }

// limit is what they may have: Go's collector lets as much garbage gather as is in use.
func (m *Memory) limit() int64 { return m.bytes / 2 }

// easy is up to where nobody gives anything back. Beyond it idle shards do, so that busy ones find room.
func (m *Memory) easy() int64 { return m.limit() / 10 * 9 }

// entry is what one step may write.
func (m *Memory) entry() int64 { return min(max(m.bytes/8, m.least), 512<<20) }

// volume is what one step may load and write.
func (m *Memory) volume() int64 { return max(m.limit(), 2*m.least) }

// evictBuckets is how many buckets of a table one step looks at, at most.
const evictBuckets = 1 << 13

// evict removes the traces that are needed no more, and, while more than some bytes are in use, the slots
// that nobody has used since it last came by. It tells whether it is worth calling again.
func (st *Store) evict(bytes int64) (more bool) {
	var near []*slot
	for _, t := range st.tables {
		t.forgetTraces()
		before := t.bytes
		for n := 0; n < evictBuckets && t.bytes > t.wheel.bytes && st.memory.used.Load() > bytes; n++ {
			var end uint64
			near, end = t.slots.neighbours(near[:0], t.hand)
			t.hand, t.warming = uint32(end), false
			for _, s := range near {
				if s.is(used) {
					s.flags &^= used
				} else if !s.is(lent) && !st.inFlight(s.version) {
					t.forget(s)
				}
			}
		}
		more = more || t.bytes < before
	}
	return more
}

func (t *table) forgetTraces() {
	for len(t.traces) > 0 && !t.warming {
		s := t.traces[0]
		if !s.is(there | lent) {
			if t.st.inFlight(s.version) {
				return
			}
			t.forget(s)
		}
		t.traces[0], t.traces = nil, t.traces[1:]
	}
}

// forget removes a slot whose changes are applied, unless it has gone already.
func (t *table) forget(s *slot) {
	if !t.slots.remove(s) {
		return
	}
	t.account(-int64(s.size) * grain)
	gone := &t.gone[s.hash%uint32(len(t.gone))]
	*gone = max(*gone, s.version)
	t.whole, t.unwritten, t.last = t.whole && !s.is(there), t.unwritten || s.is(novel), nil
}
