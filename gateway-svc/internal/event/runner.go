package event

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
)

const (
	// maxSteps limits the steps that a gateway runs at the same time.
	maxSteps = 16
	// stepTimeout keeps a step that hangs from occupying its slot forever.
	stepTimeout = time.Minute
	// After a failed step, a task waits between firstRetry and lastRetry.
	firstRetry = 100 * time.Millisecond
	lastRetry  = time.Minute
	// The gateway ranked second runs a task in one of standbyRounds rounds.
	standbyRounds = 10
)

// Task is recurring work that one gateway does for the cluster.
type Task struct {
	// ID identifies the task among those of its Source.
	ID catalog.ID
	// Definition describes what the task does. When it changes, the task restarts and is due at once.
	Definition string
	// Interval is the pause after a successful step. It must be positive.
	Interval time.Duration
	// Step does the work once. It must return soon after ctx ends.
	Step func(ctx context.Context) error
}

// Source provides the tasks of one kind.
type Source struct {
	// Kind names the tasks in metrics and logs.
	Kind string
	// Tasks lists the tasks that a catalog without uncommitted changes defines.
	Tasks func(*catalog.Snapshot) []Task
}

// Deps are the dependencies of a Runner.
type Deps struct {
	Catalog *catalog.Follower
	// Node is the name of this gateway. Gateways lists the live gateways, including this one.
	Node     string
	Gateways func() []string
	Logger   *slog.Logger
	Metrics  prometheus.Registerer // may be nil
}

// Runner runs the tasks of its sources.
type Runner struct {
	deps    Deps
	sources []Source
	metrics *metrics

	slots   chan struct{}   // holds one element for each running step
	leaving context.Context // ends when Leave is called
	leave   context.CancelFunc
}

// New returns a Runner for the tasks of sources.
func New(deps Deps, sources ...Source) *Runner {
	r := &Runner{deps: deps, sources: sources, slots: make(chan struct{}, maxSteps), metrics: newMetrics(deps.Metrics, sources)}
	r.leaving, r.leave = context.WithCancel(context.Background())
	return r
}

type taskKey struct {
	kind string
	id   catalog.ID
}

// worker is the goroutine of one task.
type worker struct {
	definition string
	stop       context.CancelFunc
}

// Run follows the catalog and runs its tasks until ctx ends. It then cancels the remaining steps
// and waits for them.
func (r *Runner) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	var workers map[taskKey]worker
	for snap := r.deps.Catalog.Current(); ; {
		workers = r.reconcileWorkers(ctx, snap.Committed(), workers, &running)
		var err error
		if snap, err = r.deps.Catalog.Newer(ctx, snap.Version); err != nil {
			return nil // ctx has ended
		}
	}
}

// reconcileWorkers starts workers for new and changed tasks, stops the outdated ones, and returns the current set.
func (r *Runner) reconcileWorkers(ctx context.Context, snap *catalog.Snapshot, old map[taskKey]worker, running *sync.WaitGroup) map[taskKey]worker {
	current := make(map[taskKey]worker, len(old))
	for _, source := range r.sources {
		tasks := source.Tasks(snap)
		r.metrics.tasks.WithLabelValues(source.Kind).Set(float64(len(tasks)))
		for _, task := range tasks {
			key := taskKey{source.Kind, task.ID}
			if w, ok := old[key]; ok && w.definition == task.Definition {
				current[key] = w
				delete(old, key)
				continue
			}
			ctx, stop := context.WithCancel(ctx)
			current[key] = worker{task.Definition, stop}
			running.Go(func() { r.runTask(ctx, key, task) })
		}
	}
	for _, w := range old {
		w.stop()
	}
	return current
}

// runTask repeats the steps of a task that are assigned to this gateway, until ctx ends or the Runner leaves.
func (r *Runner) runTask(ctx context.Context, key taskKey, task Task) {
	for round, failures := 1, 0; ; round++ {
		var err error
		rank := rankOf(r.deps.Node, r.deps.Gateways(), key)
		if rank == 0 || rank == 1 && round%standbyRounds == 0 {
			if !r.acquireSlot(ctx) {
				return
			}
			err = r.runStep(ctx, key, task)
		}
		pause := task.Interval
		if err == nil {
			failures = 0
		} else {
			pause = backoff.Jitter(backoff.Delay(failures, firstRetry, lastRetry))
			failures++
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// acquireSlot waits until another step may run. It returns false if none will.
func (r *Runner) acquireSlot(ctx context.Context) bool {
	select {
	case r.slots <- struct{}{}:
		if ctx.Err() == nil && r.leaving.Err() == nil {
			return true
		}
		<-r.slots
	case <-ctx.Done():
	case <-r.leaving.Done():
	}
	return false
}

// runStep runs one step in a slot that the caller has acquired, and records its outcome.
func (r *Runner) runStep(ctx context.Context, key taskKey, task Task) error {
	defer func() { <-r.slots }()
	r.metrics.running.Inc()
	defer r.metrics.running.Dec()
	limited, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	err := panics.Catch(func() error { return task.Step(limited) })
	outcome := stepFailed
	switch {
	case err == nil:
		outcome = stepDone
	case panics.Is(err):
		panics.Log(r.deps.Logger, "a background task", err, "kind", key.kind, "id", key.id)
	case ctx.Err() != nil || isTemporary(err):
		outcome = stepInterrupted
		r.deps.Logger.Debug("a background task was interrupted", "kind", key.kind, "id", key.id, "error", err)
	default:
		r.deps.Logger.Warn("a background task failed and will be retried", "kind", key.kind, "id", key.id, "error", err)
	}
	r.metrics.steps.WithLabelValues(key.kind, outcome).Inc()
	return err
}

// isTemporary reports whether an error is caused by the state of the cluster rather than by the task.
func isTemporary(err error) bool {
	code := dberr.CodeOf(err)
	return code.Safety() != dberr.Final || errors.Is(err, context.DeadlineExceeded) ||
		strings.HasPrefix(code.SQLState(), "53") && code != dberr.OutOfMemory
}

// Leave stops new steps from starting, and waits until the running ones have finished or ctx ends.
// It must be called at most once.
func (r *Runner) Leave(ctx context.Context) error {
	r.leave()
	for range maxSteps {
		select {
		case r.slots <- struct{}{}:
		case <-ctx.Done():
			return dberr.New(dberr.AdminShutdown, "background tasks are still running")
		}
	}
	return nil
}
