package statcache

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/value"
)

const (
	roundTimeout   = 10 * time.Second
	analyzeTimeout = 5 * time.Minute
	leaderTimeout  = time.Second // how long to search for a shard's leader
	maxAsking      = 16          // concurrent requests per table
)

// round is one request to every shard for the statistics of a table.
type round struct {
	id     catalog.ID
	effort plan.Effort
	began  time.Time
	rows   float64                  // the table's row count when the round began
	had    map[vshardRange]response // the responses known when the round began
	cancel func()                   // nil if the round runs for an ANALYZE statement
	ready  chan struct{}            // closed when the round has published statistics, or never will
}

// vshardRange identifies a shard by its vshard range, so that its response is discarded after a split.
type vshardRange struct{ first, last uint16 }

// response is a shard's response. A nil summary means that the shard did not respond.
type response struct {
	keys            vshardRange
	stamp, analyzed int64
	summary         *stats.Summary
	bytes           int
}

// newRound creates a round, which replaces any running one. The caller holds Cache.mu.
func (t *table) newRound(id catalog.ID, e plan.Effort, cancel func()) *round {
	t.endRound()
	t.written = 0
	t.round = &round{id: id, effort: e, began: time.Now(), rows: t.rowCount(), had: t.answers, cancel: cancel, ready: make(chan struct{})}
	return t.round
}

func (t *table) endRound() {
	if t.round != nil && t.round.cancel != nil {
		t.round.cancel()
	}
	t.round = nil
}

// startRound starts a round of statistics collection in the background. The caller holds c.mu.
func (c *Cache) startRound(id catalog.ID, t *table, e plan.Effort) {
	if c.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, roundTimeout)
	r := t.newRound(id, e, cancel)
	c.rounds.Go(func() { c.runRound(ctx, t, r) })
}

// awaitStatistics waits for the round's statistics, unless the round is already older than WaitTimeout.
func (r *round) awaitStatistics(ctx context.Context, deadline time.Time) {
	if left := min(time.Until(deadline), WaitTimeout-time.Since(r.began)); left > 0 {
		select {
		case <-r.ready:
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
}

// runRound executes a round and returns the number of shards that did not respond. If some shards are
// slow, it publishes the responses of the others in the meantime.
//
// After a panic the table keeps its previous statistics, and every shard counts as missing.
func (c *Cache) runRound(ctx context.Context, t *table, r *round) (missing int) {
	ready := sync.OnceFunc(func() { close(r.ready) })
	defer ready()
	err := panics.Catch(func() error {
		missing = c.collectFromShards(ctx, t, r, ready)
		return nil
	})
	if err != nil {
		panics.Log(c.log, statisticsWork, err, "table", r.id)
		missing = len(c.shards.Snapshot().Shards())
		c.finishRound(t, r, missing, true)
	}
	return missing
}

// statisticsWork names this package's work in the log entries and findings about panics.
const statisticsWork = "statistics collection"

// collectFromShards requests the statistics of every shard and merges them. It calls ready when it has published
// partial statistics.
func (c *Cache) collectFromShards(ctx context.Context, t *table, r *round, ready func()) (missing int) {
	snap := c.shards.Snapshot()
	shards, coll := snap.Shards(), snap.Collection(r.id)
	if coll == nil || coll.Engine.Lacks(catalog.Statistics) {
		shards = nil
	}
	answers, asking := make(chan response, len(shards)), make(chan struct{}, maxAsking)
	for i := range shards {
		go func() {
			asking <- struct{}{}
			a := c.requestFromShard(ctx, r, coll, &shards[i])
			<-asking
			answers <- a
		}()
	}
	got := map[vshardRange]response{}
	soon, overdue, served := time.After(WaitTimeout/2), false, r.effort == plan.Analyze
	for len(got)+missing < len(shards) {
		if overdue && !served && len(got) > 0 {
			c.publishStatistics(t, r, shards, got)
			ready()
			served = true
		}
		select {
		case <-soon:
			overdue = true
		case a := <-answers:
			if a.summary == nil {
				missing++
			} else {
				got[a.keys] = a
			}
		}
	}
	c.publishStatistics(t, r, shards, got)
	c.finishRound(t, r, len(shards), missing > 0 || overdue && r.effort == plan.SampleIfStale && r.had != nil)
	return missing
}

// finishRound ends a round and schedules the table's next refresh.
func (c *Cache) finishRound(t *table, r *round, shards int, late bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.round != r {
		return
	}
	t.endRound()
	t.late, t.due = late, time.Now().Add(max(minAge, time.Duration(shards)*agePerShard))
	if math.Abs(t.rowCount()-r.rows) > r.rows/4+t.slack/2 {
		t.slack = minSlack
	} else if r.effort == plan.QuickSample {
		t.slack = min(2*t.slack, maxSlack)
	}
}

// publishStatistics merges the responses so far into the table's statistics.
func (c *Cache) publishStatistics(t *table, r *round, shards []catalog.Shard, got map[vshardRange]response) {
	answers, analyzed := r.fillMissingResponses(shards, got)
	if len(got) == 0 || maps.Equal(answers, r.had) {
		return
	}
	var summaries []*stats.Summary
	var have, all, bytes int
	for _, d := range shards {
		width := int(d.Last-d.First) + 1
		all += width
		if a, ok := answers[vshardRange{d.First, d.Last}]; ok {
			summaries, have, bytes = append(summaries, a.summary), have+width, bytes+a.bytes
		}
	}
	figures := stats.Merge(summaries, float64(have)/float64(all))
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.round != r && (r.effort != plan.Analyze || c.tables[r.id] != t) {
		return
	}
	c.bytes += bytes - t.bytes
	t.statistics, t.answers, t.bytes = figures, answers, bytes
	if analyzed {
		t.analyses++
	}
	if c.bytes > maxBytes {
		c.evictTables(r.id)
	}
}

// fillMissingResponses fills in the previous responses of unresponsive shards, unless the other shards have
// changed so much that extrapolating from them is the better estimate. It also reports whether a
// responding shard was analyzed in the meantime.
func (r *round) fillMissingResponses(shards []catalog.Shard, got map[vshardRange]response) (all map[vshardRange]response, analyzed bool) {
	var before, now float64
	for k, a := range got {
		old, ok := r.had[k]
		if ok {
			before, now = before+old.summary.Rows, now+a.summary.Rows
		}
		analyzed = analyzed || a.analyzed != 0 && a.analyzed != old.analyzed
	}
	all = maps.Clone(got)
	for _, d := range shards {
		k := vshardRange{d.First, d.Last}
		if old, ok := r.had[k]; ok && all[k].summary == nil && math.Abs(now-before) <= before/2 {
			all[k] = old
		}
	}
	return all, analyzed
}

// requestFromShard requests the statistics of one shard.
func (c *Cache) requestFromShard(ctx context.Context, r *round, coll *catalog.Collection, d *catalog.Shard) response {
	k := vshardRange{d.First, d.Last}
	op := &plan.Statistics{Table: plan.Table{ID: coll.ID, Version: coll.Version}, Effort: r.effort, Have: r.had[k].stamp}
	for began, attempt := time.Now(), 0; ctx.Err() == nil; attempt++ {
		a := r.had[k]
		a.keys = k
		err := panics.Catch(func() error {
			_, err := c.shards.Try(ctx, d, &wire.ExecuteRequest{Op: op}, a.decodeRow)
			return err
		})
		if err == nil {
			return a
		}
		panics.Log(c.log, statisticsWork, err, "table", r.id)
		pause := backoff.Delay(attempt, time.Millisecond, leaderTimeout)
		if !router.IsRetryable(err) || time.Since(began)+pause > leaderTimeout {
			break
		}
		backoff.Sleep(ctx, pause)
	}
	return response{}
}

// decodeRow decodes the result row of plan.Statistics.
func (a *response) decodeRow(b *value.Batch) (err error) {
	for i := range b.N {
		row := b.Row(nil, i)
		if len(row) != 3 {
			return dberr.New(dberr.ProtocolViolation, "the statistics response has %d columns, expected 3", len(row))
		}
		if a.stamp, a.analyzed = row[0].Int(), row[1].Int(); !row[2].IsNull() {
			a.bytes = len(row[2].Str())
			a.summary, err = stats.Decode([]byte(row[2].Str()))
		}
	}
	return err
}
