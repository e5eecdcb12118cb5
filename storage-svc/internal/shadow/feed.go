package shadow

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Feed connects one shard replica to the shadows of its process. A nil Feed stands for a replica
// that feeds no shadows, and whose searches scan.
type Feed struct {
	set         *Set
	shard       uint32
	first, last uint16 // its vshards
	reserved    atomic.Int64

	// mu is held while a batch is written and its rows are noted. writing is true meanwhile if the
	// batch concerns a shadow, so that searches wait only for such batches.
	mu      sync.Mutex
	writing atomic.Bool
	written []written // guarded by mu
}

// written is a row version in a batch, or a deleted range of a collection if ts is 0.
type written struct {
	coll catalog.ID
	key  string
	ts   uint64
	size int // of the stored value
}

func (f *Feed) has(vshard uint16) bool { return f.first <= vshard && vshard <= f.last }

// Write applies a batch of the replica to db, and notes its rows for the shadows. A search that sees
// the batch in the store also sees the notes.
func (f *Feed) Write(db *pebble.DB, b *pebble.Batch) error {
	if f == nil {
		return db.Apply(b, pebble.NoSync)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	watched := *f.set.watched.Load()
	if err := f.findRows(b, watched); err != nil {
		return err
	}
	if len(f.written) == 0 {
		return db.Apply(b, pebble.NoSync)
	}
	f.writing.Store(true)
	defer f.writing.Store(false)
	if err := db.Apply(b, pebble.NoSync); err != nil {
		return err
	}
	for rest := f.written; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].coll == rest[0].coll {
			n++
		}
		for _, x := range watched[rest[0].coll] {
			x.note(f, rest[:n])
		}
		rest = rest[n:]
	}
	return nil
}

// findRows sets f.written to the changes that b makes to the rows of the watched collections. It
// ignores the copies that a split makes for other shards.
func (f *Feed) findRows(b *pebble.Batch, watched map[catalog.ID][]*index) error {
	clear(f.written)
	f.written = f.written[:0]
	for r := b.Reader(); len(watched) > 0; {
		kind, key, val, ok, err := r.Next()
		if !ok {
			return err
		}
		// A range deletion of rows always begins at the first row of their collection.
		if !mvcc.OfShard(key, f.shard) || mvcc.IndexOf(key) != 0 || watched[mvcc.CollectionOf(key)] == nil {
			continue
		}
		w := written{coll: mvcc.CollectionOf(key)}
		if prefix, ts, ok := mvcc.Parse(key); ok && kind == pebble.InternalKeyKindSet {
			w.key, w.ts, w.size = string(mvcc.UserKey(prefix)), ts, len(val)
		}
		f.written = append(f.written, w)
	}
	return nil
}

// awaitWrite waits until the batch that is being written, if any, is in the store and noted.
func (f *Feed) awaitWrite() {
	f.mu.Lock()
	defer f.mu.Unlock()
}

// Replaced reports that the replica's data has changed without Write, as it does when a Raft
// snapshot is installed. The shadows compare themselves with the store again.
func (f *Feed) Replaced() {
	if f == nil {
		return
	}
	for coll, indexes := range *f.set.watched.Load() {
		for _, x := range indexes {
			x.note(f, []written{{coll: coll}})
		}
	}
}

// Close disconnects the replica. Its rows leave the shadows unless another replica takes over its
// vshards.
func (f *Feed) Close() {
	if f == nil {
		return
	}
	f.Reserve(0)
	f.set.mu.Lock()
	defer f.set.mu.Unlock()
	f.set.detach(f)
}
