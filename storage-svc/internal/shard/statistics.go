package shard

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
)

// Statistics are computed on request and cached in the leader's memory. They are never written to
// the store, and a shard that receives no requests computes none. See docs/internals/planner.md.

// SampleThrottle throttles background sampling. Among the shards that share it, only one takes a
// full sample at a time, and sampling runs for at most a twentieth of the time.
type SampleThrottle chan struct{}

// NewSampleThrottle returns a SampleThrottle that is free.
func NewSampleThrottle() SampleThrottle { return make(SampleThrottle, 1) }

// runThrottled waits for the turn and runs work, unless ctx ends first. It then keeps the turn for 19 times
// as long as work took.
func (t SampleThrottle) runThrottled(ctx context.Context, work func()) {
	select {
	case t <- struct{}{}:
	case <-ctx.Done():
		return
	}
	begin := time.Now()
	work()
	select {
	case <-time.After(19 * time.Since(begin)):
	case <-ctx.Done():
	}
	<-t
}

// statistics computes and serves table statistics. The cache has its own mutexes.
type statistics struct {
	s     *Shard
	cache statsCache
}

// serve responds with the statistics of a table.
func (st *statistics) serve(ctx context.Context, req *wire.ExecuteRequest, op *plan.Statistics, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s := st.s
	s.mu.Lock()
	term, err := s.lead.term, s.lead.checkRequest(req)
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	f := st.cache.entryFor(op.Table.ID, term, req.Epoch, s.opts.Catalog.Current())
	if op.Effort == plan.Analyze {
		err = st.takeFullSample(ctx, op, f)
	} else {
		err = st.takeQuickSample(ctx, op, f)
	}
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	row := []value.Value{value.NewInt(value.Int8, f.stamp), value.NewInt(value.Int8, f.analyzed), {}}
	if f.stamp != op.Have {
		row[2] = value.NewString(value.Bytea, f.summary)
	}
	if !f.queued && f.isFullSampleDue(op.Table.Version) {
		f.queued = st.scheduleFullSample(op.Table, f)
	}
	f.mu.Unlock()
	if sink != nil {
		b := value.NewBatch([]value.Type{value.Of(value.Int8), value.Of(value.Int8), value.Of(value.Bytea)}, 1)
		b.AppendRow(row)
		if err := sink(b); err != nil {
			return nil, err
		}
	}
	return s.newReply(), nil
}

// takeQuickSample takes a quick sample if that is needed to keep the row count roughly correct.
func (st *statistics) takeQuickSample(ctx context.Context, op *plan.Statistics, f *tableStats) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if op.Effort == plan.SampleIfStale && !f.farOff() {
		return nil
	}
	changes := f.changes.Load()
	sum, err := st.summarize(ctx, op, engine.QuickSample)
	if err != nil {
		return err
	}
	// The result of a full sample is more accurate, so keep it while it is still plausible.
	if f.counted = changes; f.rough || sum.Whole() || math.Abs(sum.Rows-f.seemed) > f.seemed/3 {
		f.setSummary(sum, op.Table, changes)
		f.rough, f.seemed = !sum.Whole(), sum.Rows
	}
	return nil
}

// takeFullSample recomputes the statistics from a full sample. The old statistics are served in the
// meantime.
func (st *statistics) takeFullSample(ctx context.Context, op *plan.Statistics, f *tableStats) error {
	f.mu.Lock()
	stamp, changes := f.stamp, f.changes.Load()
	f.mu.Unlock()
	// Later quick samples are compared with this one, because it has the same bias.
	glanced, err := st.summarize(ctx, op, engine.QuickSample)
	if err != nil {
		return err
	}
	sum, err := st.summarize(ctx, op, engine.FullSample)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if op.Effort == plan.Analyze || f.stamp == stamp {
		f.setSummary(sum, op.Table, changes)
		f.seemed = glanced.Rows
	}
	if op.Effort == plan.Analyze {
		f.analyzed = f.stamp
	}
	return nil
}

// setSummary caches a summary. changes is the value of the change counter when sampling began. Caller
// holds f.mu.
func (f *tableStats) setSummary(sum *stats.Summary, t plan.Table, changes int64) {
	f.summary, f.rows, f.stamp = string(sum.Append(nil)), sum.Rows, rand.Int64()|1
	f.version, f.rough, f.made, f.counted = t.Version, false, changes, changes
	f.size.Store(int64(len(f.summary)))
}

// scheduleFullSample schedules a full sample in the background, and reports whether it did.
func (st *statistics) scheduleFullSample(t plan.Table, f *tableStats) bool {
	s := st.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lead.ready || s.opts.SampleThrottle == nil {
		return false
	}
	s.tasks.Go(func() { s.opts.SampleThrottle.runThrottled(s.closing, func() { st.runScheduledSample(t, f) }) })
	return true
}

func (st *statistics) runScheduledSample(t plan.Table, f *tableStats) {
	s := st.s
	f.mu.Lock()
	due := f.isFullSampleDue(t.Version)
	f.mu.Unlock()
	if due && s.opts.Catalog.Current().At(t.ID, t.Version) != nil {
		ctx, cancel := context.WithTimeout(s.closing, time.Minute)
		defer cancel()
		if err := panics.Catch(func() error { return st.takeFullSample(ctx, &plan.Statistics{Table: t}, f) }); err != nil {
			panics.Log(s.log, statisticsWork, err, "shard", s.id, "table", t.ID)
			s.log.Debug("cannot sample a table for statistics", "shard", s.id, "table", t.ID, "error", err)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queued = false
}

// summarize samples the newest rows.
func (st *statistics) summarize(ctx context.Context, op *plan.Statistics, d engine.Depth) (*stats.Summary, error) {
	s := st.s
	t, err := s.tableFor(ctx, op.Table)
	if err != nil {
		return nil, err
	}
	view, err := s.reads.view(ctx, s.lead.internalRequest(), op.Table, scopeOf(op, s.id))
	if err != nil {
		return nil, err
	}
	sum, err := t.Summarize(ctx, view, s.id, d)
	return sum, errors.Join(err, view.Close())
}
