package series

import (
	"errors"
	"math"
	"sync/atomic"

	"nodedb.internal/services/sql/series"
	"nodedb.internal/storage-svc/internal/engine"
)

// recordOverhead is about what a record takes in the slice and the map of an index, without its tags.
const recordOverhead = 112

// index has series records in memory, including those that are proposed and not yet applied. The
// store has all other records. collection.mu guards the index.
type index struct {
	memory *memory
	bytes  int64

	// records only grows, and its time ranges are stored atomically. A scan can therefore
	// take the slice under the mutex and read it afterwards.
	records []record
	byTags  map[series.Tags]int32
	hashes  map[uint32][]uint32 // by tag column; see hashesOf
	// floor is a time in minutes. Every series whose range ends after it is in memory.
	floor int32

	// The following fields describe all series, whether or not they are in memory.
	lastNumber  uint32
	earliestEnd int32 // no range ends before it
	active      activeSeries
	culprit     culprit
}

const (
	allInMemory  = math.MinInt32
	noneInMemory = math.MaxInt32
)

func newIndex(m *memory) *index {
	x := &index{memory: m, floor: allInMemory, earliestEnd: math.MaxInt32}
	x.clear()
	return x
}

// put adds a record to memory, or updates its range. The index keeps the tags of a new record.
func (x *index) put(r record) {
	if at, ok := x.byTags[r.Tags]; ok {
		atomic.StoreInt32(&x.records[at].from, r.from)
		atomic.StoreInt32(&x.records[at].to, r.to)
		return
	}
	x.accountBytes(recordOverhead + len(r.Tags))
	x.byTags[r.Tags] = int32(len(x.records))
	x.records = append(x.records, r)
}

// accountBytes counts memory that the index has taken.
func (x *index) accountBytes(bytes int) {
	if x.bytes == 0 {
		x.memory.users.Add(1)
	}
	x.bytes += int64(bytes)
	x.memory.used.Add(int64(bytes))
}

// updateTotals notes a range in the fields that describe all series.
func (x *index) updateTotals(r record) {
	x.active.add(r.to, 1)
	x.earliestEnd = min(x.earliestEnd, r.to)
}

// clear removes all records from memory.
func (x *index) clear() {
	if x.bytes > 0 {
		x.memory.users.Add(-1)
		x.memory.used.Add(-x.bytes)
	}
	x.bytes, x.records, x.byTags, x.hashes = 0, nil, map[series.Tags]int32{}, map[uint32][]uint32{}
}

// evict keeps only the active series in memory. If that frees too little to last, it keeps none,
// and the index is a cache from then on. All records must be applied.
func (x *index) evict(now int32) {
	records, before := x.records, x.bytes
	x.clear()
	if x.floor = max(x.floor, now); x.floor == noneInMemory {
		return
	}
	kept := int64(0)
	for i := range records {
		if records[i].to > x.floor {
			kept += int64(recordOverhead + len(records[i].Tags))
		}
	}
	if kept > before/8*7 {
		x.floor = noneInMemory
		return
	}
	for _, r := range records {
		if r.to > x.floor {
			x.put(r)
		}
	}
}

// currentMinute returns the leader's time in the unit of series records.
func (l *leader) currentMinute() int32 { return minuteOf(l.Host.Now() * 1e6) }

// loadIndex returns the index, which it reads from the store at the first use. It does not take the
// context of a request, because requests with short deadlines would never finish loading. Caller holds c.mu.
func (c *collection) loadIndex() (*index, error) {
	if err := c.checkCurrent(); err != nil {
		return nil, err
	}
	if c.index != nil {
		return c.index, nil
	}
	l := c.leader
	view, err := l.appliedView(l.ctx)
	if err != nil {
		return nil, err
	}
	x, now := newIndex(&l.memory), l.currentMinute()
	x.active.advance(now)
	if x.lastNumber, err = readLastNumber(c.layout, view); err == nil {
		err = eachRecord(l.ctx, c.layout, view, func(r record) bool {
			if x.updateTotals(r); r.to > x.floor {
				x.put(r)
			}
			if l.memory.exceededBy(x.bytes) {
				l.evictions.Inc()
				x.evict(now)
			}
			return true
		})
	}
	if err = errors.Join(err, view.Close()); err != nil {
		if x.clear(); l.ctx.Err() != nil {
			return nil, engine.ErrStopped
		}
		return nil, err
	}
	c.index = x
	return x, nil
}

// unloadIndex frees the index. Caller holds c.mu.
func (c *collection) unloadIndex() {
	if c.index != nil {
		c.index.clear()
		c.index = nil
	}
}

// shrinkIndex evicts series if the index takes more than its share of memory. Caller holds c.mu.
func (c *collection) shrinkIndex() error {
	l := c.leader
	if c.index == nil || !l.memory.exceededBy(c.index.bytes) {
		return nil
	}
	if err := l.Host.AwaitApplied(l.ctx); err != nil {
		return engine.ErrStopped
	}
	l.evictions.Inc()
	c.index.evict(l.currentMinute())
	return nil
}
