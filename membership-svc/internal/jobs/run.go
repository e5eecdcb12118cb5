package jobs

import (
	"context"
	"errors"
	"maps"
	"time"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
)

// canceledError is the cause of work that stops because its caller canceled it, timed out or
// disconnected.
type canceledError struct{ cause error }

// Error returns the caller's reason.
func (g *canceledError) Error() string { return g.cause.Error() }

// Unwrap returns the caller's reason.
func (g *canceledError) Unwrap() error { return g.cause }

// cancellationOf returns the error for a change whose caller's context is done.
func cancellationOf(ctx context.Context) *canceledError {
	cause := context.Cause(ctx)
	if _, ok := dberr.As(cause); !ok {
		code := dberr.QueryCanceled
		if errors.Is(cause, context.DeadlineExceeded) {
			code = dberr.StatementTimeout
		}
		cause = dberr.Wrap(cause, code, "the schema change was interrupted")
	}
	return &canceledError{cause}
}

func isCanceled(err error) bool {
	var g *canceledError
	return errors.As(err, &g)
}

// errElsewhere is returned to a caller that waits for a job which this member will not finish.
var errElsewhere = dberr.New(dberr.StatementCompletionUnknown, "the schema change will continue when the metadata group has a leader again")

// runJob runs a job to its end. It returns earlier only when ctx is done, which means that this member
// has lost leadership or is shutting down. failure.go describes how it handles a panic.
func (e *Engine) runJob(ctx context.Context, r *run) {
	log := e.deps.Logger.With("job", r.id)
	// A waiting client gets an answer even if another member ends the job.
	defer r.deliverResult(0, errElsewhere)
	pause := retryDelay{}
	for ctx.Err() == nil {
		if _, err := e.deps.Group.Leading(); err != nil {
			return
		}
		j := e.deps.Group.State().Jobs[r.id]
		if j == nil {
			return
		}
		steps, err := stepsOf(j)
		if err != nil {
			e.handleFailure(ctx, r, j, err, j.Undo)
			pause.wait(ctx)
			continue
		}
		step := &steps[j.Step-1]
		worked, err := e.runStep(ctx, r, j, steps)
		panics.Log(log, jobWork, err, "step", step.Name)
		e.setLastError(r, err)
		switch {
		case err == nil:
			pause = retryDelay{}
			continue
		case ctx.Err() != nil:
			return
		case worked && !panics.Is(err):
			log.Warn("could not advance the schema change; retrying", "step", step.Name, "error", err)
		case canRollBack(j, step) && (isPermanent(err) || isCanceled(err)):
			log.Info("rolling back the schema change", "step", step.Name, "error", err)
			r.failure = err
			if err = e.startRollback(ctx, j, err); err == nil {
				continue
			}
			if panics.Is(err) {
				e.handleFailure(ctx, r, j, err, true)
			} else {
				r.failure = nil // The step runs again, and may succeed.
				log.Warn("could not roll back the schema change; retrying", "error", err)
			}
		case panics.Is(err):
			e.handleFailure(ctx, r, j, err, j.Undo)
		default:
			log.Warn("schema change step failed; retrying", "step", step.Name, "error", err)
		}
		pause.wait(ctx)
	}
}

// stepsOf returns the steps of a job, among which is its current one.
func stepsOf(j *metagroup.Job) (steps []schema.Step, err error) {
	defer panics.Recover(&err)
	steps, err = schema.Steps(j)
	if err == nil && (j.Step < 1 || j.Step > len(steps)) {
		err = dberr.New(dberr.DataCorrupted, "schema change %d is at step %d of %d", j.ID, j.Step, len(steps))
	}
	return steps, err
}

// canRollBack reports whether a job that is at the given step can still begin a rollback.
func canRollBack(j *metagroup.Job, step *schema.Step) bool { return !step.Final && !j.Undo }

// runStep executes the current step of a job and publishes the next one. The result worked is true if
// at most the publishing has failed.
func (e *Engine) runStep(ctx context.Context, r *run, j *metagroup.Job, steps []schema.Step) (worked bool, err error) {
	defer panics.Recover(&err)
	step := &steps[j.Step-1]
	if err := e.executeStep(ctx, r, j, step); err != nil {
		return false, err
	}
	if step.Complete {
		r.deliverResult(e.deps.Group.State().Catalog.Version, r.rollbackCause(j))
	}
	return true, e.publishNextStep(ctx, j, steps)
}

// rollbackCause returns the error that caused a job's rollback, or nil if it is not being rolled
// back.
func (r *run) rollbackCause(j *metagroup.Job) error {
	if r.failure == nil && j.Failure != nil {
		return j.Failure.Err()
	}
	return r.failure
}

// executeStep raises the minimum schema versions that a step requires, and then does the step's work. A
// cancellation interrupts it only while the job is reversible.
func (e *Engine) executeStep(ctx context.Context, r *run, j *metagroup.Job, step *schema.Step) error {
	if canRollBack(j, step) {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		stop := make(chan struct{})
		defer close(stop)
		go func() {
			select {
			case <-r.canceled:
				cancel(r.why)
			case <-stop:
			}
		}()
	}
	ctx = context.WithValue(ctx, jobKey{}, j)
	err := e.raiseFloors(ctx, step.RaiseMinVersion)
	for _, w := range step.Work {
		if err == nil {
			err = e.executeWork(ctx, j, w)
		}
	}
	if cause := context.Cause(ctx); err != nil && isCanceled(cause) {
		return cause
	}
	return err
}

// publishNextStep publishes the job's next step, or ends the job after its last one. If the next step is
// the last and consists only of records, the same entry also ends the job.
func (e *Engine) publishNextStep(ctx context.Context, j *metagroup.Job, steps []schema.Step) error {
	var ts uint64
	if j.Step < len(steps) && steps[j.Step].PublishAt != nil {
		var err error
		if ts, err = e.deps.Timestamp(ctx, 0); err != nil {
			return err
		}
	}
	_, err := e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
		now := s.Jobs[j.ID]
		if now == nil || now.Step != j.Step || now.Undo != j.Undo {
			return nil, nil // The job has already advanced.
		}
		if j.Step == len(steps) {
			return []metagroup.Record{metagroup.EndJob(j.ID)}, nil
		}
		step := &steps[j.Step]
		records := step.Records(s, ts)
		if step.Final && !steps[j.Step-1].Final && !j.Undo {
			records = append(records, auditlog.JobEnded(s, e.deps.Now(), j.ID, audit.Done)...)
		}
		if j.Step+1 == len(steps) && len(step.RaiseMinVersion) == 0 && len(step.Work) == 0 && !step.Complete {
			return append(records, metagroup.EndJob(j.ID)), nil
		}
		next := *now
		next.Step++
		next.Progress = nil
		return append(records, metagroup.Jobs.Put(&next)), nil
	})
	return err
}

// startRollback starts the rollback of a job by publishing the first rollback step.
func (e *Engine) startRollback(ctx context.Context, j *metagroup.Job, cause error) error {
	_, err := e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
		now := s.Jobs[j.ID]
		if now == nil || now.Undo || now.Step != j.Step {
			return nil, nil
		}
		next := *now
		next.Undo, next.UndoFrom, next.Step, next.Progress = true, now.Step, 1, nil
		next.Failure = metagroup.Fail(cause)
		steps, err := schema.Steps(&next)
		if err != nil {
			return nil, err
		}
		records := append(steps[0].Records(s, 0), metagroup.Jobs.Put(&next))
		return append(records, auditlog.JobEnded(s, e.deps.Now(), j.ID, audit.RolledBack)...), nil
	})
	return err
}

// saveProgress stores the progress of the current step's work in one shard.
func (e *Engine) saveProgress(ctx context.Context, j *metagroup.Job, shard uint32, p metagroup.Progress) error {
	_, err := e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
		now := s.Jobs[j.ID]
		if now == nil || now.Step != j.Step || now.Undo != j.Undo {
			return nil, nil
		}
		next := *now
		next.Progress = maps.Clone(now.Progress)
		if next.Progress == nil {
			next.Progress = map[uint32]metagroup.Progress{}
		}
		next.Progress[shard] = p
		return []metagroup.Record{metagroup.Jobs.Put(&next)}, nil
	})
	return err
}

// isPermanent reports whether a retry cannot be expected to fix err.
func isPermanent(err error) bool {
	c := dberr.CodeOf(err)
	return c.Info().Safety == dberr.Final || c == dberr.DiskFull || c == dberr.OutOfMemory || c == dberr.SnapshotTooOld
}

// retryDelay spaces out the attempts of one piece of work.
type retryDelay struct{ attempts int }

const (
	firstPause = 5 * time.Millisecond
	lastPause  = 2 * time.Second
)

// wait sleeps for twice as long as the previous call did, up to lastPause, or until ctx is done.
func (d *retryDelay) wait(ctx context.Context) {
	backoff.Sleep(ctx, backoff.Delay(d.attempts, firstPause, lastPause))
	d.attempts++
}
