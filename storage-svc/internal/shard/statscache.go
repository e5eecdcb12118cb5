package shard

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// These constants limit the statistics that a shard caches. Evicted statistics are computed again
// on request.
const (
	maxCachedTables = 4096
	maxCachedBytes  = 8 << 20
)

// tableStats holds the cached statistics of one table.
type tableStats struct {
	changes atomic.Int64 // rows written since the statistics were first requested
	size    atomic.Int64 // length of summary

	mu       sync.Mutex // guards the fields below; held during a quick sample
	summary  string     // empty until the first sample
	rows     float64
	seemed   float64 // the row count that a quick sample estimated at that time
	stamp    int64   // identifies summary
	analyzed int64   // the stamp of the last ANALYZE
	version  uint32  // the table version that summary describes
	rough    bool    // The summary comes from a quick sample of some of the rows.
	made     int64   // value of changes when summary was computed
	counted  int64   // value of changes when rows was last verified
	queued   bool    // A full sample is queued or running.
}

// farOff reports whether the cached row count may be far from the real one.
func (f *tableStats) farOff() bool {
	return f.summary == "" || float64(f.changes.Load()-f.counted) > f.rows/2
}

// isFullSampleDue reports whether a full sample is worth its cost.
func (f *tableStats) isFullSampleDue(version uint32) bool {
	return f.rough || f.version < version || float64(f.changes.Load()-f.made) > 50+f.rows/10
}

// statsCache caches the statistics of the tables for which the leader has received requests.
type statsCache struct {
	mu          sync.Mutex // guards all fields
	term, epoch uint64     // The cache is reset when these change, as writes may have been missed.
	tables      map[catalog.ID]*tableStats
}

// entryFor returns the cache entry of a table. Adding an entry evicts those of dropped tables, and others
// if the cache is full.
func (b *statsCache) entryFor(id catalog.ID, term, epoch uint64, snap *catalog.Snapshot) *tableStats {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.tables == nil || b.term != term || b.epoch != epoch {
		b.term, b.epoch, b.tables = term, epoch, map[catalog.ID]*tableStats{}
	}
	if b.tables[id] == nil {
		b.tables[id] = &tableStats{}
		b.trim(id, snap)
	}
	return b.tables[id]
}

// trim evicts entries to stay within the limits, but never the entry of table keep. Caller holds
// b.mu.
func (b *statsCache) trim(keep catalog.ID, snap *catalog.Snapshot) {
	n, size := 0, int64(0)
	for id, f := range b.tables {
		if id != keep && (snap.Collection(id) == nil || n >= maxCachedTables || size > maxCachedBytes) {
			delete(b.tables, id)
			continue
		}
		n, size = n+1, size+f.size.Load()
	}
}

// countChanges adds the rows that a batch writes to the change counters.
func (b *statsCache) countChanges(batch *pebble.Batch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.tables) == 0 {
		return
	}
	for r := batch.Reader(); ; {
		kind, key, val, ok, _ := r.Next() // An error is reported when the batch is applied.
		if !ok {
			return
		}
		if prefix, _, ok := mvcc.Parse(key); ok && mvcc.IndexOf(prefix) == 0 {
			if f := b.tables[mvcc.CollectionOf(prefix)]; f != nil {
				f.changes.Add(estimateRows(kind, val))
			}
		}
	}
}

// estimateRows returns about how many rows a write changes. Only a shared value holds more than one.
func estimateRows(kind pebble.InternalKeyKind, val []byte) int64 {
	const bytesPerRow = 32
	if kind == pebble.InternalKeyKindSet && mvcc.Shared(val) {
		return 1 + int64(len(val)/bytesPerRow)
	}
	return 1
}
