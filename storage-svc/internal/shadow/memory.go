package shadow

import (
	"sync/atomic"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// memory accounts for the shadows of a process.
//
// A replica cannot refuse rows that are committed, so leaders stop admitting rows when any replica
// has only a tenth of its limit left. That tenth takes the rows that are already on their way.
type memory struct {
	limit    int64
	used     atomic.Int64
	reserved atomic.Int64 // for the rows of transactions that are not stored yet
	expected atomic.Int64 // for the rows that are stored but not added yet; see forecast
	overrun  atomic.Int64 // public indexes that have lost their shadow for lack of memory
	refused  atomic.Bool  // a write was refused since the last one was admitted
	peer     atomic.Pointer[peerLimit]
}

// peerLimit is the value of memory.taken at which the fullest of the other nodes runs out of room,
// assuming that its shadows grow like those of this process.
type peerLimit struct {
	node  string
	bytes int64
}

// admissionLimit returns the memory up to which new rows are admitted.
func (m *memory) admissionLimit() int64 { return m.limit - m.limit/10 }

// taken returns the memory that the shadows will use once they have all stored rows.
func (m *memory) taken() int64 { return m.used.Load() + m.expected.Load() }

// room returns how many bytes of new rows this process can take.
func (m *memory) room() int64 {
	if m.overrun.Load() > 0 {
		return 0
	}
	return max(0, m.admissionLimit()-m.taken())
}

// isTight reports whether dead rows should be removed as soon as possible.
func (m *memory) isTight() bool { return m.room() < m.limit/10 || m.refused.Load() }

// LimitTo records the room of the node that has the least of those that replicate this process's
// shards. An empty node removes the limit.
func (s *Set) LimitTo(node string, room int64) {
	if node == "" {
		s.memory.peer.Store(nil)
		return
	}
	// Rows that this process removes free nothing on a node that is full, until that node says so.
	limit := &peerLimit{node: node}
	if room > 0 {
		limit.bytes = s.memory.taken() + room
	}
	s.memory.peer.Store(limit)
}

// Admit returns an OutOfMemory error unless all replicas have room for a row that adds the given
// number of bytes to an index, in addition to what is reserved.
func (f *Feed) Admit(index string, bytes int64) error {
	if f == nil {
		return nil
	}
	m := &f.set.memory
	bytes += m.reserved.Load()
	var err *dberr.Error
	if p := m.peer.Load(); p != nil && m.taken()+bytes > p.bytes {
		err = errNoMemory(index).WithDetail("The index memory of node %s is full.", p.node)
	} else if m.overrun.Load() > 0 {
		err = errNoMemory(index).WithDetail("An index no longer fits into %d kB and is shown as failed. No index can grow until it is rebuilt or dropped.", m.limit>>10)
	} else if bytes > m.room() {
		err = errNoMemory(index).WithDetail("Indexes use %d kB of %d kB, and open transactions and recently written rows need %d kB more. A tenth is kept in reserve.",
			m.used.Load()>>10, m.limit>>10, (bytes+m.expected.Load())>>10)
	}
	if m.refused.Load() != (err != nil) {
		m.refused.Store(err != nil)
	}
	if err == nil {
		return nil
	}
	f.set.metrics.refused.Inc()
	return err
}

// Reserve sets the memory that the shard's transactions will need when their rows are stored.
func (f *Feed) Reserve(bytes int64) {
	if f != nil {
		f.set.memory.reserved.Add(bytes - f.reserved.Swap(bytes))
	}
}

// Reserved returns the argument of the last call of Reserve.
func (f *Feed) Reserved() int64 {
	if f == nil {
		return 0
	}
	return f.reserved.Load()
}

// Share returns the shard's share of the memory of a shadow, by its number of vshards.
func (f *Feed) Share(coll, id catalog.ID) int64 {
	if f == nil {
		return 0
	}
	x := f.set.find(coll, id)
	if x == nil {
		return 0
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.bytes.Load() * int64(f.last-f.first+1) / x.countVShards()
}

// countVShards returns the number of vshards that feed the shadow, but at least 1. Caller holds x.mu.
func (x *index) countVShards() (n int64) {
	for f := range x.sources {
		n += int64(f.last-f.first) + 1
	}
	return max(n, 1)
}

// charge sets the memory of the shadow, and returns by how much it has grown.
func (x *index) charge(bytes int64) int64 {
	grown := bytes - x.bytes.Swap(bytes)
	x.set.memory.used.Add(grown)
	return grown
}

// memoryLimit returns the memory of the process beyond which this shadow must not grow. A new index
// must leave the reserve to the indexes that are in use.
func (x *index) memoryLimit() int64 {
	if x.isPublic() {
		return x.set.memory.limit
	}
	return x.set.memory.admissionLimit()
}

func errNoMemory(index string) *dberr.Error {
	return dberr.New(dberr.OutOfMemory, "not enough index memory for index \"%s\"", index).
		WithHint("Raise --index-memory on the storage nodes, delete rows, or drop an index. The view nodedb_index_memory shows what uses the memory.")
}
