package event

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// maxSteps limits the steps that a gateway runs at the same time.
const maxSteps = 16

// Deps are the dependencies of a Runner.
type Deps struct {
	Catalog *catalog.Follower
	// Node is the name of this gateway. Gateways lists the live gateways, including this one.
	Node     string
	Gateways func() []string
	// RunAs calls work in a new transaction of a role, and commits if work returns nil.
	RunAs func(ctx context.Context, role string, work func(Tx) error) error
	// Clock is the gateway's clock, and Timestamp fetches a timestamp from the oracle.
	Clock     func() time.Time
	Timestamp func(context.Context) (uint64, error)
	Logger    *slog.Logger
	Metrics   prometheus.Registerer // may be nil
}

// Runner runs the tasks of its sources.
type Runner struct {
	deps    Deps
	sources []Source
	metrics *metrics

	slots     semaphore
	kindSlots map[string]semaphore
	leaving   context.Context // ends when Leave is called
	leave     context.CancelFunc

	mu      sync.Mutex // guards workers, shares and relist
	workers map[Key]*worker
	shares  map[share]semaphore
	relist  context.CancelFunc // ends Run's wait for a newer catalog; nil before Run
}

// semaphore holds one element for each running step.
type semaphore chan struct{}

// share names the slots that the tasks of one role may use, of one kind or, if kind is empty, of all kinds.
// They are three quarters of the slots, so that a role whose steps hang does not stop the tasks of others.
type share struct{ owner, kind string }

// slotsOf returns the semaphores that a step of a task acquires, in that order. It adds the shares of the
// task's owner to r.shares, and takes them from old if they exist there. The caller holds r.mu.
func (r *Runner) slotsOf(kind, owner string, old map[share]semaphore) []semaphore {
	if owner == "" {
		return []semaphore{r.kindSlots[kind], r.slots}
	}
	shareOf := func(s share, all semaphore) semaphore {
		if r.shares[s] = cmp.Or(r.shares[s], old[s]); r.shares[s] == nil {
			r.shares[s] = make(semaphore, cap(all)-cap(all)/4)
		}
		return r.shares[s]
	}
	// A step that waits for its owner's share holds no slot that another role could use.
	return []semaphore{shareOf(share{owner, kind}, r.kindSlots[kind]), shareOf(share{owner: owner}, r.slots), r.kindSlots[kind], r.slots}
}

// New returns a Runner without sources.
func New(deps Deps) *Runner {
	r := &Runner{deps: deps, slots: make(semaphore, maxSteps), kindSlots: map[string]semaphore{}, metrics: newMetrics(deps.Metrics)}
	r.leaving, r.leave = context.WithCancel(context.Background())
	return r
}

// Register adds sources of tasks. It must be called before any other method.
func (r *Runner) Register(sources ...Source) {
	for _, s := range sources {
		r.sources = append(r.sources, s)
		r.kindSlots[s.Kind] = make(semaphore, maxSteps)
		if s.MaxSteps > 0 {
			r.kindSlots[s.Kind] = make(semaphore, s.MaxSteps)
		}
		r.metrics.addKind(s.Kind)
	}
}

// Run follows the catalog and runs its tasks until ctx ends. It then cancels the remaining steps
// and waits for them.
func (r *Runner) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for ctx.Err() == nil {
		wait, relist := context.WithCancel(ctx)
		r.mu.Lock()
		r.relist = relist
		r.mu.Unlock()
		snap := r.deps.Catalog.Current()
		r.reconcileWorkers(ctx, snap.Committed(), &running)
		_, _ = r.deps.Catalog.Newer(wait, snap.Version) // It fails only when wait ends.
		relist()
	}
	return nil
}

// Relist makes Run list the tasks again although the catalog has no new version. That is necessary
// after the recovery check has repaired the catalog or a registry.
func (r *Runner) Relist() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.relist != nil {
		r.relist()
	}
}

// reconcileWorkers starts workers for new and changed tasks, and stops the outdated ones.
func (r *Runner) reconcileWorkers(ctx context.Context, snap *catalog.Snapshot, running *sync.WaitGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old, oldShares, gateways := r.workers, r.shares, r.deps.Gateways()
	r.workers, r.shares = make(map[Key]*worker, len(old)), map[share]semaphore{}
	for _, source := range r.sources {
		tasks := source.Tasks(snap)
		r.metrics.tasks.WithLabelValues(source.Kind).Set(float64(len(tasks)))
		for _, task := range tasks {
			key := Key{source.Kind, task.ID}
			if task.Paused || task.Step == nil || r.workers[key] != nil {
				continue
			}
			slots := r.slotsOf(source.Kind, task.Owner, oldShares)
			if w := old[key]; w != nil && !w.task.restartsAs(&task) {
				r.workers[key] = w
				delete(old, key)
				w.assign(gateways)
				w.catalogChanged.notify()
				continue
			}
			ctx, stop := context.WithCancel(ctx)
			w := newWorker(r.NewStep(source.Kind, task), !source.NoCursors, gateways, stop)
			r.workers[key], w.slots = w, slots
			running.Go(func() { w.run(ctx) })
		}
	}
	for _, w := range old {
		w.stop()
	}
}

// Reassign distributes the tasks again. It must be called when the live gateways have changed.
func (r *Runner) Reassign() {
	r.mu.Lock()
	defer r.mu.Unlock()
	gateways := r.deps.Gateways()
	for _, w := range r.workers {
		w.assign(gateways)
	}
}

// acquire waits until another step may run. It returns false if none will.
func (r *Runner) acquire(ctx context.Context, slots semaphore) bool {
	select {
	case slots <- struct{}{}:
		if ctx.Err() == nil && r.leaving.Err() == nil {
			return true
		}
		<-slots
	case <-ctx.Done():
	case <-r.leaving.Done():
	}
	return false
}

// Leave stops new steps from starting, and waits until the running ones have ended. It cancels those that
// are still running when half of the time until the deadline of ctx has passed, so that they can roll back
// and release their locks while the shards still work. Another gateway or the next start repeats them.
// Leave must be called at most once.
func (r *Runner) Leave(ctx context.Context) error {
	r.leave()
	if deadline, ok := ctx.Deadline(); ok {
		defer time.AfterFunc(time.Until(deadline)/2, r.stopWorkers).Stop()
	}
	for range maxSteps {
		select {
		case r.slots <- struct{}{}:
		case <-ctx.Done():
			return dberr.New(dberr.AdminShutdown, "background tasks are still running: %s", strings.Join(r.runningTasks(), ", "))
		}
	}
	return nil
}

func (r *Runner) stopWorkers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range r.workers {
		w.stop()
	}
}

// runningTasks names the tasks that are in the middle of a step.
func (r *Runner) runningTasks() (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, w := range r.workers {
		if w.running.Load() {
			names = append(names, key.Kind+" "+cmp.Or(w.task.Name, key.ID.Key()))
		}
	}
	slices.Sort(names)
	return names
}
