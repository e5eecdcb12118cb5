package statcache

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/value"
)

const id = catalog.FirstID

// world simulates shards that hold equal parts of one table, in virtual time.
type world struct {
	*Cache
	t *testing.T

	lock           sync.Mutex // guards the fields below
	snap           *catalog.Snapshot
	rows, analyzed int64
	asked          int
	silent, gone   uint32 // Shards up to these IDs hang or have no leader, respectively.
	panics         bool   // Every request to a shard panics.
}

func play(t *testing.T, story func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, rows: 1000}
		w.snap = catalog.Edit(nil).SetShards(catalog.EvenShards(4, "n")).PutCollection(&catalog.Collection{ID: id}).Snapshot(1)
		w.Cache = New(w, slog.New(slog.DiscardHandler))
		go w.Run(t.Context())
		story(t, w)
	})
}

func (w *world) with(f func()) {
	w.lock.Lock()
	defer w.lock.Unlock()
	f()
}

func (w *world) Snapshot() (s *catalog.Snapshot) {
	w.with(func() { s = w.snap })
	return s
}

func (w *world) Try(ctx context.Context, d *catalog.Shard, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	w.lock.Lock()
	if w.asked++; d.ID <= w.silent {
		w.lock.Unlock()
		<-ctx.Done()
		return nil, ctx.Err()
	}
	defer w.lock.Unlock()
	if w.panics {
		panic("planted")
	}
	if d.ID <= w.gone {
		return nil, dberr.New(dberr.NoLeader, "no leader")
	}
	row := []value.Value{value.NewInt(value.Int8, w.rows), value.NewInt(value.Int8, w.analyzed), {}}
	if req.Op.(*plan.Statistics).Have != w.rows {
		c := stats.NewCollector(&catalog.Collection{}, 1, rand.New(rand.NewPCG(1, 1)))
		c.Stretch(float64(w.rows) / float64(len(w.snap.Shards())))
		c.Add(nil, 0)
		row[2] = value.NewString(value.Bytea, string(c.Summary().Append(nil)))
	}
	b := value.NewBatch([]value.Type{value.Of(value.Int8), value.Of(value.Int8), value.Of(value.Bytea)}, 1)
	b.AppendRow(row)
	return &wire.ExecuteReply{}, sink(b)
}

// plans checks the row count that a new plan sees and how long it waits.
func (w *world) plans(rows float64, wait time.Duration) []Basis {
	w.t.Helper()
	begin := time.Now()
	_, b := w.Table(w.t.Context(), id, begin.Add(WaitTimeout))
	if int(b.rows+0.5) != int(rows) || time.Since(begin) != wait {
		w.t.Errorf("%v rows after %v, want %v after %v", b.rows, time.Since(begin), rows, wait)
	}
	return []Basis{b}
}

// holds reports whether a cached plan is still valid after the statistics have been refreshed.
func (w *world) holds(b []Basis) bool {
	time.Sleep(time.Minute)
	w.Holds(w.t.Context(), b, time.Time{})
	synctest.Wait()
	return w.Holds(w.t.Context(), b, time.Time{})
}

func TestPlansStayUntilRowsMoveOrAnalyze(t *testing.T) {
	play(t, func(t *testing.T, w *world) {
		b := w.plans(1000, 0)
		for _, c := range []struct {
			rows, analyzed int64
			holds          bool
		}{{3900, 0, true}, {4000, 0, false}, {260, 0, true}, {250, 0, false}, {1000, 0, true}, {1000, 1, false}} {
			if w.with(func() { w.rows, w.analyzed = c.rows, c.analyzed }); w.holds(b) != c.holds {
				t.Errorf("not %+v", c)
			}
		}
		if !w.holds(w.plans(1000, 0)) {
			t.Error("one ANALYZE counts twice")
		}
	})
}

func TestOwnWritesShowAtOnce(t *testing.T) {
	play(t, func(t *testing.T, w *world) {
		b := w.plans(1000, 0)
		w.with(func() { w.rows = 50_000 })
		w.Wrote(id, 49_000)
		if w.Holds(t.Context(), b, time.Now().Add(WaitTimeout)) {
			t.Error("the plan for the small table stays")
		}
		w.plans(50_000, 0)
	})
}

func TestShardsAreLeftAlone(t *testing.T) {
	play(t, func(t *testing.T, w *world) {
		w.plans(1000, 0)
		w.plans(1000, 0)
		if time.Sleep(time.Hour); w.asked != 4 {
			t.Errorf("4 idle shards were asked %d times", w.asked)
		}
		for range 1000 { // As in a queue, rows are added and removed.
			w.Wrote(id, 100)
			w.plans(1000, 0)
		}
		if w.asked > 4*15 {
			t.Errorf("asked %d times about a table that keeps its size", w.asked)
		}
	})
}

func TestSilentShardIsTakenToBeLikeTheOthers(t *testing.T) {
	play(t, func(t *testing.T, w *world) {
		w.silent = 1
		w.plans(1000, WaitTimeout/2)
		w.plans(1000, 0)
		time.Sleep(time.Minute)
		w.plans(1000, 0)
	})
}

func TestWithoutShardsOneStatementWaits(t *testing.T) {
	play(t, func(t *testing.T, w *world) {
		w.gone = 4
		b := w.plans(0, WaitTimeout)
		time.Sleep(time.Minute)
		w.plans(0, 0)
		if missing := w.Analyze(t.Context(), id); missing != 4 {
			t.Errorf("ANALYZE misses %d shards", missing)
		}
		if w.with(func() { w.gone = 0 }); w.holds(b) {
			t.Error("a plan that was made without statistics was kept")
		}
	})
}

func TestSplitsAndDrops(t *testing.T) {
	play(t, func(t *testing.T, w *world) {
		w.plans(1000, 0)
		w.snap = catalog.Edit(w.snap).SetShards(catalog.EvenShards(8, "n")).Snapshot(2)
		time.Sleep(time.Minute)
		w.plans(1000, 0)
		w.snap = catalog.Edit(w.snap).DropCollection(id).Snapshot(3)
		if w.Analyze(t.Context(), id+1); w.Rows(id) != -1 || w.bytes != 0 {
			t.Errorf("%d bytes of a dropped table are kept", w.bytes)
		}
	})
}

func TestPanicKeepsTheEarlierStatistics(t *testing.T) {
	play(t, func(t *testing.T, w *world) {
		var recorder panics.Recorder
		w.log = recorder.Wrap(w.log)
		basis := w.plans(1000, 0)
		w.with(func() { w.panics, w.rows = true, 9000 })
		if !w.holds(basis) || len(recorder.Findings()) != 1 {
			t.Errorf("got findings %v, want one and the earlier statistics", recorder.Findings())
		}
		w.with(func() { w.panics = false })
		if w.holds(basis) {
			t.Error("statistics are not collected again after a panic")
		}
	})
}
