package jobs

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/auth/authorize"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Deps holds the dependencies of an Engine.
type Deps struct {
	Group *metagroup.Group
	// Registries provides the roles and privileges used to authorize clients' changes.
	Registries *security.Registries
	// Storage returns a client for the storage process of a node.
	Storage func(node string) rpcclient.Storage
	// Timestamp returns a fresh timestamp. oldest is a timestamp at which the engine is still
	// reading, or 0.
	Timestamp func(ctx context.Context, oldest uint64) (uint64, error)
	// Spread waits briefly until the gateways have received a catalog version. It may be nil.
	Spread func(ctx context.Context, version uint64)
	Now    func() time.Time
	Logger *slog.Logger
	// LeaderTimeout is how long the caller of a change waits while its job finds no leader of
	// a shard. Zero means no limit.
	LeaderTimeout time.Duration
}

// Engine executes catalog changes. It is safe for concurrent use.
type Engine struct {
	deps  Deps
	wake  chan struct{}
	lanes *idempotency.Pool // idempotency keys for inserts

	mu   sync.Mutex // guards runs and halted
	runs map[uint64]*run
	// halted is closed and replaced whenever a job is halted.
	halted chan struct{}
	// settling holds the IDs of the drafts whose transaction outcome a goroutine is waiting for.
	settling sync.Map
}

// run is the in-memory state of a job in this process.
type run struct {
	id       uint64
	launched bool // guarded by Engine.mu
	// lastError is why the latest attempt at a step failed, and halted is true if no further attempt
	// follows. Both are guarded by Engine.mu.
	lastError error
	halted    bool
	// failure is why this member began the rollback. It has details that Job.Failure does not store.
	failure error

	// canceled is closed to request a rollback, which happens only if the job is still reversible.
	canceled chan struct{}
	why      error // cause of the cancellation; set before canceled is closed
	once     sync.Once

	// stalled passes a leader timeout to the caller that waits, if there is one.
	stalled chan *dberr.Error

	// complete is closed when the change has taken effect, or has been rolled back because of err.
	complete chan struct{}
	version  uint64
	err      error
}

// New returns an Engine. It executes no jobs until Run is called.
func New(deps Deps) *Engine {
	return &Engine{deps: deps, lanes: idempotency.New(), wake: make(chan struct{}, 1), runs: map[uint64]*run{}, halted: make(chan struct{})}
}

// InsertsInFlight returns the number of inserts of copied rows that are in flight.
func (e *Engine) InsertsInFlight() int64 { return e.lanes.Taken() }

// Wake makes Run check again whether this member is the leader.
func (e *Engine) Wake() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// Run executes the catalog's jobs while this member is the leader, including jobs that earlier
// leaders began. It returns when ctx is done and all of its goroutines have exited.
func (e *Engine) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	now := newLeaderTerm(ctx, 0)
	defer func() { now.end() }()
	for {
		state, changed := e.deps.Group.Watch()
		term, err := e.deps.Group.Leading()
		if err != nil || term != now.term {
			now.end()
			now = newLeaderTerm(ctx, term)
		}
		if err != nil {
			e.releaseWaiters(state)
		}
		if err == nil {
			for _, d := range catalog.Drafts.All(state.Catalog) {
				if _, awaited := e.settling.LoadOrStore(d.ID, true); !awaited {
					reign := now.ctx
					wg.Go(func() {
						e.resolveDraft(reign, d.ID)
						e.settling.Delete(d.ID)
						e.Wake()
					})
				}
			}
			for _, j := range state.JobList() {
				r := e.runForJob(j.ID)
				if !e.launchJob(r) {
					continue
				}
				reign := now.ctx
				wg.Go(func() {
					e.runJob(reign, r)
					e.mu.Lock()
					delete(e.runs, r.id)
					e.mu.Unlock()
					e.Wake() // the job remains in the catalog if leadership was lost
				})
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-e.wake:
		}
	}
}

// leaderTerm is a term in which this member is the leader. Jobs stop running here when the term ends.
type leaderTerm struct {
	term uint64
	ctx  context.Context
	end  context.CancelFunc
}

func newLeaderTerm(ctx context.Context, term uint64) leaderTerm {
	r := leaderTerm{term: term}
	r.ctx, r.end = context.WithCancel(ctx)
	return r
}

// runForJob returns the in-memory state of a job, and creates it if necessary.
func (e *Engine) runForJob(id uint64) *run {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.runs[id]
	if r == nil {
		r = &run{id: id, canceled: make(chan struct{}), stalled: make(chan *dberr.Error), complete: make(chan struct{})}
		e.runs[id] = r
	}
	return r
}

// releaseWaiters releases the callers that wait for jobs which were committed just before this member lost
// leadership. Another member will execute those jobs.
func (e *Engine) releaseWaiters(state *metagroup.State) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, r := range e.runs {
		if state.Jobs[id] != nil && !r.launched {
			r.deliverResult(0, errElsewhere)
			delete(e.runs, id)
		}
	}
}

func (e *Engine) launchJob(r *run) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if r.launched {
		return false
	}
	r.launched = true
	return true
}

// rollbackTimeout is how long a canceled change waits to find out whether it was rolled back.
const rollbackTimeout = 2 * time.Second

// Change executes one change and waits until it is complete. It returns the first catalog version
// in which the change is visible. If ctx is done first, the change is rolled back if that is still
// possible.
func (e *Engine) Change(ctx context.Context, c *catalog.Change) (version uint64, err error) {
	defer func() { panics.Log(e.deps.Logger, "a schema change", err) }()
	defer panics.Recover(&err)
	switch {
	case c.Settled != nil:
		return e.awaitDraftEnd(ctx, *c.Settled)
	case c.Revert != nil:
		return e.updateCancelingJobs(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
			records, err := schema.Revert(s, c.Revert)
			return append(records, auditlog.DraftEnded(s, e.deps.Now(), c.Revert.Draft, c.Revert.Savepoint, false)...), err
		})
	}
	var state *metagroup.State
	var started *schema.Started
	var runs []*run
	for {
		state, err = e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
			var err error
			if started, err = schema.Begin(s, c, e.deps.Now()); err != nil {
				return nil, err
			}
			if err := e.authorizeChange(s.Catalog, c.Drafted); err != nil {
				return nil, err
			}
			// Register the runs before the entry commits, so that no job can end unobserved.
			runs = runs[:0]
			for _, id := range started.Jobs {
				runs = append(runs, e.runForJob(id))
			}
			if len(started.Records) == 0 {
				return nil, nil
			}
			return append(started.Records, auditlog.Began(s, e.deps.Now(), c, started.PlannedRecords(s), started.Undoable())...), nil
		})
		if draft, held := catalog.HeldBy(err); held && c.Drafted == nil {
			if _, err := e.awaitDraftEnd(ctx, draft); err != nil {
				return 0, err
			}
			continue
		}
		if err == nil && len(started.Records) == 0 { // A deposed leader may not know of the GRANT that is being revoked.
			if err = e.deps.Group.Confirm(ctx); err == nil && e.deps.Group.State().Catalog.Schema != state.Catalog.Schema {
				continue
			}
		}
		var busy *schema.BusyError
		if !errors.As(err, &busy) {
			break
		}
		if err := e.awaitJobEnd(ctx, busy.Job); err != nil {
			return 0, err
		}
	}
	if err != nil {
		return 0, err
	}
	version = state.Catalog.Version
	for _, r := range runs {
		v, err := e.awaitJob(ctx, r)
		if err != nil {
			return 0, err
		}
		version = max(version, v)
	}
	return version, nil
}

// authorizeChange authorizes a change against the catalog as the client's transaction sees it. A change that
// names no client is not checked: it comes from this process, because other processes may not send
// one.
func (e *Engine) authorizeChange(s *catalog.Snapshot, d *catalog.Drafted) error {
	if d == nil || d.By == nil || d.Change == nil {
		return nil
	}
	s = s.SeenBy(d.Draft.ID)
	return authorize.New(s, e.deps.Registries.For(s), *d.By).Change(d.Change)
}

// awaitJobEnd waits for the end of a job. It fails if the job is halted.
func (e *Engine) awaitJobEnd(ctx context.Context, job uint64) error {
	for {
		state, changed := e.deps.Group.Watch()
		if state.Jobs[job] == nil {
			return nil
		}
		halted, err := e.checkHalted(job)
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-halted:
		case <-ctx.Done():
			return dberr.Wrap(context.Cause(ctx), dberr.QueryCanceled, "wait for another schema change")
		}
	}
}

// awaitJob waits until a job's change is complete. If ctx is done first, it cancels the job.
func (e *Engine) awaitJob(ctx context.Context, r *run) (uint64, error) {
	select {
	case <-r.complete:
		return r.version, r.err
	case cause := <-r.stalled:
		return 0, dberr.Wrap(cause, dberr.StatementCompletionUnknown, "the schema change continues in the background: %s", cause.Message)
	case <-ctx.Done():
	}
	r.cancel(cancellationOf(ctx))
	t := time.NewTimer(rollbackTimeout)
	defer t.Stop()
	select {
	case <-r.complete:
		return r.version, r.err
	case <-t.C:
		return 0, dberr.Wrap(context.Cause(ctx), dberr.StatementCompletionUnknown, "the schema change continues in the background")
	}
}

// cancel requests a rollback of the job.
func (r *run) cancel(why *canceledError) {
	r.once.Do(func() {
		r.why = why
		close(r.canceled)
	})
}

// deliverResult delivers the job's result to the waiting caller. Only the first result counts.
func (r *run) deliverResult(version uint64, err error) {
	select {
	case <-r.complete:
		return
	default:
	}
	r.version, r.err = version, err
	close(r.complete)
}
