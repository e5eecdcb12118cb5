// Package statcache caches the table statistics that a gateway plans with.
//
// Statistics are requested from the shards in the background, and only for tables that are in use.
// A statement waits for them for at most WaitTimeout, and never fails because they are missing. A
// Cache is bounded and safe for concurrent use. See docs/internals/planner.md.
package statcache

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/value"
)

const (
	// WaitTimeout is the total time that a statement waits for the statistics of all its tables.
	WaitTimeout = 50 * time.Millisecond

	// Statistics in use are refreshed after minAge, or after agePerShard times the number of shards
	// if that is longer.
	minAge      = 2 * time.Second
	agePerShard = 100 * time.Millisecond

	maxTables = 4096
	maxBytes  = 32 << 20 // total encoded size of the summaries

	minSlack, maxSlack = 16, 1 << 16
)

// Shards sends requests to shards. *router.Router implements it.
type Shards interface {
	Snapshot() *catalog.Snapshot
	Try(ctx context.Context, d *catalog.Shard, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error)
}

// Cache holds the statistics of recently used tables.
type Cache struct {
	shards Shards
	log    *slog.Logger
	ctx    context.Context // for background rounds; canceled while mu is held
	stop   context.CancelFunc
	rounds sync.WaitGroup

	mu     sync.Mutex // guards tables and their contents
	tables map[catalog.ID]*table
	bytes  int
}

// table is the cached state of one table.
type table struct {
	statistics *stats.Table // nil until a shard has responded
	answers    map[vshardRange]response
	bytes      int
	analyses   int // incremented for every ANALYZE that this gateway learns of

	due   time.Time // time of the next round
	round *round    // the newest round, while it is running
	late  bool      // a shard was slow or missing in the last round
	// written is the number of rows that this gateway has written since the last round began. When
	// it exceeds half the table's rows plus slack, a quick sample is requested. slack grows while
	// those samples find no change.
	written, slack float64
}

// Basis summarizes the statistics of a table that a plan was made with.
type Basis struct {
	ID       catalog.ID
	rows     float64 // 0 if there were no statistics
	analyses int
}

func (t *table) rowCount() float64 {
	if t.statistics == nil {
		return 0
	}
	return max(t.statistics.Rows, 1)
}

// New returns an empty Cache.
func New(s Shards, log *slog.Logger) *Cache {
	c := &Cache{shards: s, log: log, tables: map[catalog.ID]*table{}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// Run waits until ctx ends, and then cancels the running rounds.
func (c *Cache) Run(ctx context.Context) error {
	<-ctx.Done()
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.rounds.Wait()
	return nil
}

// Table returns the statistics for a new plan, or nil if there are none. It waits for newer ones
// until deadline at the latest.
func (c *Cache) Table(ctx context.Context, id catalog.ID, deadline time.Time) (*stats.Table, Basis) {
	return c.lookUp(ctx, id, time.Now(), deadline, true)
}

// Holds reports whether a cached plan is still appropriate: none of its tables has since been
// analyzed, or has grown or shrunk by a factor of 4. It waits until deadline at the latest.
func (c *Cache) Holds(ctx context.Context, basis []Basis, deadline time.Time) bool {
	now := time.Now()
	for _, then := range basis {
		_, b := c.lookUp(ctx, then.ID, now, deadline, false)
		if b.rows > 0 && (b.analyses != then.analyses || b.rows >= 4*then.rows || then.rows >= 4*b.rows) {
			return false
		}
	}
	return true
}

// lookUp returns the statistics of a table, and starts a refresh if one is due. It waits for the
// refresh if the statistics are missing or known to be wrong. If plans is set, it also waits if
// they are merely old.
func (c *Cache) lookUp(ctx context.Context, id catalog.ID, now, deadline time.Time, plans bool) (*stats.Table, Basis) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.tableState(id)
	switch {
	case t.written > t.rowCount()/2+t.slack && (t.round == nil || t.round.effort == plan.SampleIfStale):
		c.startRound(id, t, plan.QuickSample)
	case t.round == nil && !now.Before(t.due):
		c.startRound(id, t, plan.SampleIfStale)
	}
	if r := t.round; r != nil && (r.effort == plan.QuickSample || !t.late && (plans || t.statistics == nil)) {
		c.mu.Unlock()
		r.awaitStatistics(ctx, deadline)
		c.mu.Lock()
	}
	return t.statistics, Basis{id, t.rowCount(), t.analyses}
}

// Wrote records that up to the given number of rows were written to a table and committed.
func (c *Cache) Wrote(id catalog.ID, rows int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tables[id]; t != nil {
		t.written += float64(rows)
	}
}

// Rows returns the cached estimate of a table's row count, or -1 if there is none. As in
// PostgreSQL, it is also -1 for a table with at most 50 rows that was never analyzed. c may be nil.
func (c *Cache) Rows(id catalog.ID) float64 {
	if c == nil {
		return -1
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tables[id]; t != nil && t.statistics != nil && (t.analyses > 0 || t.rowCount() > 50) {
		return math.Round(t.statistics.Rows)
	}
	return -1
}

// Analyze makes all shards take a full sample of a table. It returns the number of shards that did
// not respond.
func (c *Cache) Analyze(ctx context.Context, id catalog.ID) (missing int) {
	ctx, cancel := context.WithTimeout(ctx, analyzeTimeout)
	defer cancel()
	c.mu.Lock()
	t := c.tableState(id)
	r := t.newRound(id, plan.Analyze, nil)
	c.mu.Unlock()
	return c.runRound(ctx, t, r)
}

// tableState returns the state of a table, creating it if necessary. The caller holds c.mu.
func (c *Cache) tableState(id catalog.ID) *table {
	if c.tables[id] == nil {
		c.tables[id] = &table{slack: minSlack}
		c.evictTables(id)
	}
	return c.tables[id]
}

// evictTables evicts dropped tables, and arbitrary others while the cache exceeds its limits. It never
// evicts keep. The caller holds c.mu.
func (c *Cache) evictTables(keep catalog.ID) {
	snap := c.shards.Snapshot()
	for id, t := range c.tables {
		if id != keep && (snap.Collection(id) == nil || len(c.tables) > maxTables || c.bytes > maxBytes) {
			t.endRound()
			c.bytes -= t.bytes
			delete(c.tables, id)
		}
	}
}
