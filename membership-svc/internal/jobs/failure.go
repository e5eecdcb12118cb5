package jobs

import (
	"context"
	"maps"
	"slices"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
)

// A job is stored in the catalog and resumed after every restart, so a job that crashed the process once
// would crash it for ever. The engine therefore handles a panic with the first of these measures that works:
//
//  1. A job that is still reversible is rolled back by its own steps, as after any permanent error.
//  2. If the rollback panics, schema.ForceRollback restores the table's earlier descriptor in one entry. A
//     job of a transaction is just removed, because the transaction's abort restores the descriptor.
//  3. Otherwise the job is halted. It stays in the catalog, and other changes of its table fail instead of
//     waiting. The next leader term tries it again, which lets a fixed release finish it, and an operator
//     can remove it with Cancel.

// jobWork names jobs in the log entries and findings about panics.
const jobWork = "a schema job"

// handleFailure handles a job whose steps cannot continue because of err. rollingBack is true if those steps are
// a rollback. The caller looks at the job again afterwards.
func (e *Engine) handleFailure(ctx context.Context, r *run, j *metagroup.Job, err error, rollingBack bool) {
	log := e.deps.Logger.With("job", j.ID)
	panics.Log(log, jobWork, err)
	if rollingBack || j.Draft != (catalog.DraftID{}) {
		cause := r.rollbackCause(j)
		if cause == nil {
			cause = err
		}
		switch failed := e.forceRollback(ctx, j.ID); {
		case failed == nil:
			log.Warn("schema change was rolled back by restoring the table's earlier definition", "error", err)
			r.deliverResult(0, cause)
			return
		case !panics.Is(failed):
			log.Warn("could not roll back the schema change; retrying", "error", failed)
			r.failure = nil
			return
		default:
			panics.Log(log, jobWork, failed)
		}
	}
	log.Error("schema change is halted", "error", err)
	e.haltJob(ctx, r, err)
}

func (e *Engine) forceRollback(ctx context.Context, id uint64) error {
	state, err := e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
		j := s.Jobs[id]
		if j == nil {
			return nil, nil
		}
		records := schema.ForceRollback(s, j, e.deps.Now())
		if !j.Undo {
			records = append(records, auditlog.JobEnded(s, e.deps.Now(), id, audit.RolledBack)...)
		}
		return records, nil
	})
	if err == nil && e.deps.Spread != nil {
		e.deps.Spread(ctx, state.Catalog.Version)
	}
	return err
}

// haltJob marks a job as halted, and waits until the job is removed or ctx is done.
func (e *Engine) haltJob(ctx context.Context, r *run, cause error) {
	e.mu.Lock()
	r.halted, r.lastError = true, cause
	close(e.halted)
	e.halted = make(chan struct{})
	e.mu.Unlock()
	r.deliverResult(0, dberr.From(cause).WithDetail("Schema job %d is halted, and the change may be partly done.", r.id).WithHint(haltedHint, r.id))
	for ctx.Err() == nil {
		state, changed := e.deps.Group.Watch()
		if state.Jobs[r.id] == nil {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

const haltedHint = "A superuser can list the jobs with SHOW SCHEMA JOBS and remove this one with CANCEL SCHEMA JOB %d. A restart tries it again."

func (e *Engine) setLastError(r *run, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r.lastError = err
}

// checkHalted returns an error if a job is halted. Otherwise it returns a channel that is closed when any
// job becomes halted.
func (e *Engine) checkHalted(id uint64) (<-chan struct{}, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if r := e.runs[id]; r != nil && r.halted {
		return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "schema job %d is halted after an internal error, and blocks other changes of its table", id).
			WithHint(haltedHint, id)
	}
	return e.halted, nil
}

// HaltedError returns an error that describes the oldest halted job, or nil if no job is halted.
func (e *Engine) HaltedError() error {
	e.mu.Lock()
	ids := slices.Sorted(maps.Keys(e.runs))
	e.mu.Unlock()
	for _, id := range ids {
		if _, err := e.checkHalted(id); err != nil && e.deps.Group.State().Jobs[id] != nil {
			return err
		}
	}
	return nil
}
