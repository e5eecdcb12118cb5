package shard

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// What a shard keeps of statistics; beyond that, some tables' are made anew when they are asked for.
const (
	maxFigures      = 4096
	maxFiguresBytes = 8 << 20
)

// figures are the statistics of a table.
type figures struct {
	changes atomic.Int64 // rows that were written since somebody first asked
	size    atomic.Int64 // of summary

	mu       sync.Mutex // guards all below; held during a glance
	summary  string     // empty: none yet
	rows     float64
	seemed   float64 // rows, to a glance at that time
	stamp    int64   // names summary
	analyzed int64   // the stamp of the last ANALYZE
	version  uint32  // of the table that summary is of
	rough    bool    // it comes of a glance at some rows
	made     int64   // changes when it was made
	counted  int64   // changes when rows was last found about right
	queued   bool    // a survey waits for its turn, or runs
}

// farOff tells that the number of rows may be another one altogether.
func (f *figures) farOff() bool {
	return f.summary == "" || float64(f.changes.Load()-f.counted) > f.rows/2
}

// due tells that a survey is worth its time.
func (f *figures) due(version uint32) bool {
	return f.rough || f.version < version || float64(f.changes.Load()-f.made) > 50+f.rows/10
}

// figureBook has the figures of the tables that a leader was asked about.
type figureBook struct {
	mu          sync.Mutex // guards all
	term, epoch uint64     // of the lead: in between, rows come and go uncounted
	tables      map[catalog.ID]*figures
}

// of returns the figures of a table. New ones make room, first of those of dropped tables.
func (b *figureBook) of(id catalog.ID, term, epoch uint64, snap *catalog.Snapshot) *figures {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.tables == nil || b.term != term || b.epoch != epoch {
		b.term, b.epoch, b.tables = term, epoch, map[catalog.ID]*figures{}
	}
	if b.tables[id] == nil {
		b.tables[id] = &figures{}
		b.trim(id, snap)
	}
	return b.tables[id]
}

// trim keeps the limits, and the figures of one table. Caller holds b.mu.
func (b *figureBook) trim(keep catalog.ID, snap *catalog.Snapshot) {
	n, size := 0, int64(0)
	for id, f := range b.tables {
		if id != keep && (snap.Collection(id) == nil || n >= maxFigures || size > maxFiguresBytes) {
			delete(b.tables, id)
			continue
		}
		n, size = n+1, size+f.size.Load()
	}
}

// count notes the rows that a batch writes.
func (b *figureBook) count(batch *pebble.Batch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.tables) == 0 {
		return
	}
	for r := batch.Reader(); ; {
		kind, key, val, ok, _ := r.Next() // a fault shows when the batch is applied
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
