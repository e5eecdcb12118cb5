// Package statcache keeps the statistics of the tables that a gateway plans for.
//
// Shards are asked only while figures are used, and in the background: a statement waits
// for them Patience at most, and never fails for them. A Cache is bounded and safe for
// concurrent use. See docs/internals/planner.md.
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
	// Patience is how long a statement waits for figures, of all its tables together.
	Patience = 50 * time.Millisecond

	// Figures in use are asked for anew after minAge, or with many shards after agePerShard for each.
	minAge      = 2 * time.Second
	agePerShard = 100 * time.Millisecond

	maxTables = 4096
	maxBytes  = 32 << 20 // of summaries, as they travel

	minSlack, maxSlack = 16, 1 << 16
)

// Shards are who is asked: *router.Router.
type Shards interface {
	Snapshot() *catalog.Snapshot
	Try(ctx context.Context, d *catalog.Shard, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error)
}

// Cache is the cache.
type Cache struct {
	shards Shards
	log    *slog.Logger
	ctx    context.Context // of the rounds; ends under mu
	stop   context.CancelFunc
	rounds sync.WaitGroup

	mu     sync.Mutex // guards tables, and what is in them
	tables map[catalog.ID]*table
	bytes  int
}

// table is what is known of one.
type table struct {
	figures  *stats.Table // nil: no shard has answered
	answers  map[keys]answer
	bytes    int
	analyses int // grows with every ANALYZE that is heard of

	due   time.Time // of the next round
	round *round    // the newest, while it is under way
	late  bool      // the last one lacked a shard for longer than Patience
	// written is how many rows this gateway has written since the last glance. More than half
	// the rows and slack call for another; slack grows while those find nothing new.
	written, slack float64
}

// Basis is what a plan knew of a table.
type Basis struct {
	ID       catalog.ID
	rows     float64 // 0: nothing
	analyses int
}

func (t *table) rows() float64 {
	if t.figures == nil {
		return 0
	}
	return max(t.figures.Rows, 1)
}

// New returns an empty Cache.
func New(s Shards, log *slog.Logger) *Cache {
	c := &Cache{shards: s, log: log, tables: map[catalog.ID]*table{}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// Run waits for the end of ctx, and then ends the questions under way.
func (c *Cache) Run(ctx context.Context) error {
	<-ctx.Done()
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.rounds.Wait()
	return nil
}

// Table returns the figures that a new plan is to be made with, nil if there are none. It waits
// for newer ones no longer than until deadline.
func (c *Cache) Table(ctx context.Context, id catalog.ID, deadline time.Time) (*stats.Table, Basis) {
	return c.use(ctx, id, time.Now(), deadline, true)
}

// Holds reports whether a plan may stay: none of its tables was analyzed since, or has grown or
// shrunk by a factor of 4. It waits no longer than until deadline.
func (c *Cache) Holds(ctx context.Context, basis []Basis, deadline time.Time) bool {
	now := time.Now()
	for _, then := range basis {
		_, b := c.use(ctx, then.ID, now, deadline, false)
		if b.rows > 0 && (b.analyses != then.analyses || b.rows >= 4*then.rows || then.rows >= 4*b.rows) {
			return false
		}
	}
	return true
}

// use returns the figures of a table, and has shards asked if it is time. It waits for them where
// the figures are missing or known to be wrong; who plans, also where they are old.
func (c *Cache) use(ctx context.Context, id catalog.ID, now, deadline time.Time, plans bool) (*stats.Table, Basis) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.table(id)
	switch {
	case t.written > t.rows()/2+t.slack && (t.round == nil || t.round.effort == plan.AsKept):
		c.begin(id, t, plan.Glance)
	case t.round == nil && !now.Before(t.due):
		c.begin(id, t, plan.AsKept)
	}
	if r := t.round; r != nil && (r.effort == plan.Glance || !t.late && (plans || t.figures == nil)) {
		c.mu.Unlock()
		r.await(ctx, deadline)
		c.mu.Lock()
	}
	return t.figures, Basis{id, t.rows(), t.analyses}
}

// Wrote takes note that up to so many rows of a table were written and committed.
func (c *Cache) Wrote(id catalog.ID, rows int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tables[id]; t != nil {
		t.written += float64(rows)
	}
}

// Rows returns about how many rows a table has, or -1, and asks nobody. As in PostgreSQL it is -1
// for a table that has no more than 50 and was never analyzed. c may be nil.
func (c *Cache) Rows(id catalog.ID) float64 {
	if c == nil {
		return -1
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tables[id]; t != nil && t.figures != nil && (t.analyses > 0 || t.rows() > 50) {
		return math.Round(t.figures.Rows)
	}
	return -1
}

// Analyze has all shards survey a table. It returns how many of them did not answer.
func (c *Cache) Analyze(ctx context.Context, id catalog.ID) (missing int) {
	ctx, cancel := context.WithTimeout(ctx, analyzeTimeout)
	defer cancel()
	c.mu.Lock()
	t := c.table(id)
	r := t.newRound(id, plan.Analyze, nil)
	c.mu.Unlock()
	return c.run(ctx, t, r)
}

// table finds or adds one. Caller holds c.mu.
func (c *Cache) table(id catalog.ID) *table {
	if c.tables[id] == nil {
		c.tables[id] = &table{slack: minSlack}
		c.trim(id)
	}
	return c.tables[id]
}

// trim forgets dropped tables, and any but one that the limits have no room for. Caller holds c.mu.
func (c *Cache) trim(keep catalog.ID) {
	snap := c.shards.Snapshot()
	for id, t := range c.tables {
		if id != keep && (snap.Collection(id) == nil || len(c.tables) > maxTables || c.bytes > maxBytes) {
			t.endRound()
			c.bytes -= t.bytes
			delete(c.tables, id)
		}
	}
}
