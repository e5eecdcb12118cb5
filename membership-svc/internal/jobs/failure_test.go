package jobs

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// startEngine runs an engine until stop is called or the test ends. Unlike live, it does not wait for jobs.
func (w *world) startEngine(e *Engine) (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = e.Run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	w.t.Cleanup(stop)
	return stop
}

// panicOn makes the shards panic in operations of one kind for as long as the returned flag is true.
func (w *world) panicOn(kind plan.Kind) *atomic.Bool {
	var armed atomic.Bool
	armed.Store(true)
	w.refuse = func(op plan.Op) error {
		if op.Kind() == kind && armed.Load() {
			panic("planted")
		}
		return nil
	}
	return &armed
}

// awaitNoJobs waits for the end of all jobs, and checks that the shards agree with the catalog.
func (w *world) awaitNoJobs() {
	w.t.Helper()
	for state, changed := w.fsm.Watch(); len(state.Jobs) > 0; state, changed = w.fsm.Watch() {
		<-changed
	}
	if err := w.checkInvariants(); err != nil {
		w.t.Error(err)
	}
}

func worldWithTable(t *testing.T) *world {
	w := newWorld(t, 1)
	t.Cleanup(func() { w.fsm.Close() })
	w.withTable()
	return w
}

func indexOnA(t *catalog.Collection) *catalog.Change {
	return &catalog.Change{CreateIndex: &catalog.CreateIndex{
		Collection: t.ID, Version: t.Version, Index: catalog.Index{Parts: []catalog.IndexPart{{Column: 1, Type: value.Of(value.Int4)}}},
	}}
}

func dropFirstIndex(t *catalog.Collection) *catalog.Change {
	return &catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{t.Indexes[0].ID}}}
}

func TestPanicRollsBackAJob(t *testing.T) {
	addKey := func(t *catalog.Collection) *catalog.Change {
		return alter(t, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{1}}})
	}
	for _, c := range []struct {
		name           string
		change         func(*catalog.Collection) *catalog.Change
		kind           plan.Kind
		rollbackPanics bool
	}{
		{"an index build", indexOnA, plan.KindBackfillIndex, false},
		{"an index build whose rollback panics", indexOnA, plan.KindBackfillIndex, true},
		{"a rewrite", addKey, plan.KindBatchInsert, false},
		{"a rewrite whose rollback panics", addKey, plan.KindBatchInsert, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := worldWithTable(t)
			w.panicOn(c.kind)
			var recorder panics.Recorder
			e := w.engine()
			e.deps.Logger = recorder.Wrap(slog.New(slog.DiscardHandler))
			e.deps.Now = func() time.Time {
				if c.rollbackPanics && strings.Contains(string(debug.Stack()), "(*Engine).startRollback") {
					panic("planted in the rollback")
				}
				return time.Now()
			}
			w.startEngine(e)
			if _, err := e.Change(t.Context(), c.change(w.table("t"))); !panics.Is(err) {
				t.Fatalf("got %v, want the panic as an error", err)
			}
			w.awaitNoJobs()
			if after := w.table("t"); after == nil || len(after.Indexes) != 1 || !after.HiddenKey || len(w.fsm.State().Catalog.AllCollections()) != 1 {
				t.Errorf("got table %+v, want it as it was and nothing else", after)
			}
			if found := recorder.Findings(); len(found) != 1 || strings.Contains(found[0].Error(), "in the rollback") != c.rollbackPanics {
				t.Errorf("got findings %v, want one about the latest panic", found)
			}
		})
	}
}

func TestPanicHaltsAnIrreversibleJob(t *testing.T) {
	w := worldWithTable(t)
	armed := w.panicOn(plan.KindFloor)
	e := w.engine()
	stop := w.startEngine(e)
	if _, err := e.Change(t.Context(), dropFirstIndex(w.table("t"))); !panics.Is(err) {
		t.Fatalf("got %v, want the panic as an error", err)
	}
	if jobs := e.List(w.fsm.State()); len(jobs) != 1 || jobs[0].State != "halted" || jobs[0].Table != "public.t" || e.HaltedError() == nil {
		t.Fatalf("got jobs %+v and trouble %v, want one halted job", jobs, e.HaltedError())
	}
	stop()

	// A restart tries the job again. Another change of the table fails instead of waiting for it.
	e = w.engine()
	stop = w.startEngine(e)
	if _, err := e.Change(t.Context(), indexOnA(w.table("t"))); !errors.Is(err, dberr.ObjectNotInPrerequisiteState) {
		t.Fatalf("got %v, want an error that names the halted job", err)
	}
	stop()

	// A release without the bug finishes the job.
	armed.Store(false)
	w.startEngine(w.engine())
	w.awaitNoJobs()
	if got := w.table("t").Indexes; len(got) != 0 {
		t.Errorf("got indexes %+v, want none", got)
	}
}

func TestCancelRemovesAHaltedJob(t *testing.T) {
	w := worldWithTable(t)
	armed := w.panicOn(plan.KindFloor)
	e := w.engine()
	w.startEngine(e)
	before := w.table("t")
	truncate := &catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: []catalog.ID{before.ID}}}
	if _, err := e.Change(t.Context(), truncate); !panics.Is(err) {
		t.Fatalf("got %v, want the panic as an error", err)
	}
	armed.Store(false)
	if err := e.Cancel(t.Context(), e.List(w.fsm.State())[0].ID); err != nil {
		t.Fatal(err)
	}
	w.awaitNoJobs()
	if after := w.table("t"); after == nil || after.ID != before.ID || e.HaltedError() != nil {
		t.Errorf("got table %+v and trouble %v, want the original table and no trouble", after, e.HaltedError())
	}
}

func TestCancelRollsBackOnlyReversibleJobs(t *testing.T) {
	for _, c := range []struct {
		name           string
		change         func(*catalog.Collection) *catalog.Change
		kind           plan.Kind
		cancel, client error
		indexes        int
	}{
		{"an index build", indexOnA, plan.KindBackfillIndex, nil, dberr.QueryCanceled, 1},
		{"the drop of an index", dropFirstIndex, plan.KindFloor, dberr.ObjectNotInPrerequisiteState, nil, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := worldWithTable(t)
			var available atomic.Bool
			waiting := make(chan struct{})
			reportWaiting := sync.OnceFunc(func() { close(waiting) })
			w.refuse = func(op plan.Op) error {
				if op.Kind() != c.kind || available.Load() {
					return nil
				}
				reportWaiting()
				return dberr.New(dberr.NoLeader, "the shard is unavailable")
			}
			e := w.engine()
			w.startEngine(e)
			change, client := c.change(w.table("t")), make(chan error, 1)
			go func() {
				_, err := e.Change(t.Context(), change)
				client <- err
			}()
			<-waiting
			job := e.List(w.fsm.State())[0]
			if err := e.Cancel(t.Context(), job.ID); !errors.Is(err, c.cancel) || job.Cancelable != (c.cancel == nil) {
				t.Errorf("canceling %+v: got %v, want %v", job, err, c.cancel)
			}
			available.Store(true)
			if err := <-client; !errors.Is(err, c.client) {
				t.Errorf("the client got %v, want %v", err, c.client)
			}
			w.awaitNoJobs()
			if got := len(w.table("t").Indexes); got != c.indexes {
				t.Errorf("got %d indexes, want %d", got, c.indexes)
			}
			if err := e.Cancel(t.Context(), job.ID); !errors.Is(err, dberr.UndefinedObject) {
				t.Errorf("canceling a job that has ended: got %v, want undefined_object", err)
			}
		})
	}
}
