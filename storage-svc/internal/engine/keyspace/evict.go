package keyspace

import "sync/atomic"

// Memory is the memory budget that all keyspaces of a process share. It is safe for concurrent use.
type Memory struct {
	bytes   int64
	largest int64 // size limit of one object
	least   int64 // lower bound for the entry limit
	used    atomic.Int64
	wheels  atomic.Int64 // the part of used that expiry wheels hold, which eviction cannot free
}

// NewMemory returns a budget of the given number of bytes.
func NewMemory(bytes int64) *Memory {
	return &Memory{bytes: bytes, largest: max(bytes/4, 16<<20), least: 128 << 20}
}

// Used returns the number of bytes that keys and objects occupy in memory.
func (m *Memory) Used() int64 { return m.used.Load() }

// limit returns the memory available for live data. It is half the budget, because Go's collector
// lets garbage grow to the size of the live heap.
func (m *Memory) limit() int64 { return m.bytes / 2 }

// softLimit returns the soft limit. Above it, background maintenance evicts keys even in idle shards, so
// that busy shards find free memory.
func (m *Memory) softLimit() int64 { return m.limit() / 10 * 9 }

// entryLimit returns the number of bytes that one step may write.
func (m *Memory) entryLimit() int64 { return min(max(m.bytes/8, m.least), 512<<20) }

// volumeLimit returns the number of bytes that one step may load and write in total.
func (m *Memory) volumeLimit() int64 { return max(m.limit(), 2*m.least) }

// evictBuckets is the maximum number of buckets per table that one step examines.
const evictBuckets = 1 << 13

// evict removes the slots of missing keys that are no longer needed. While memory use exceeds
// bytes, it also evicts slots that were not used since its last pass (the clock algorithm). It
// reports whether another call may free more.
func (st *Store) evict(bytes int64) (more bool) {
	var near []*slot
	for _, t := range st.tables {
		t.forgetTraces()
		before := t.bytes
		for n := 0; n < evictBuckets && t.bytes > t.wheel.bytes && st.memory.used.Load() > bytes; n++ {
			var end uint64
			near, end = t.slots.appendBucketSlots(near[:0], t.hand)
			t.hand, t.warming = uint32(end), false
			for _, s := range near {
				if s.hasFlag(used) {
					s.flags &^= used
				} else if !s.hasFlag(lent) && !st.inFlight(s.version) {
					t.forgetSlot(s)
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
		if !s.hasFlag(present | lent) {
			if t.st.inFlight(s.version) {
				return
			}
			t.forgetSlot(s)
		}
		t.traces[0], t.traces = nil, t.traces[1:]
	}
}

// forgetSlot removes a slot whose changes are applied, unless it was already removed.
func (t *table) forgetSlot(s *slot) {
	if !t.slots.remove(s) {
		return
	}
	t.accountBytes(-int64(s.size) * grain)
	gone := &t.gone[s.hash%uint32(len(t.gone))]
	*gone = max(*gone, s.version)
	t.whole, t.unwritten, t.last = t.whole && !s.hasFlag(present), t.unwritten || s.hasFlag(modified), nil
}
