package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

const (
	// maxClockSkew is how far a schedule's position may be ahead of a gateway's clock before it counts as
	// the result of a wrong clock.
	maxClockSkew = time.Minute
	// longestSleep limits how late a slot is noticed after the gateway's clock has been set forward.
	longestSleep = 10 * time.Minute
	// lockRetry is the pause while another gateway is running the schedule.
	lockRetry = time.Second
)

// job runs one version of a schedule.
type job struct {
	*catalog.Schedule
	runScript RunScript
	metrics   *metrics
}

// initCursor repairs the cursor when the schedule is altered.
func (j *job) initCursor(tx event.Tx, c *event.Cursor, why event.Reason) error {
	if why != event.Altered {
		return nil
	}
	p, err := parsePosition(c.Position)
	now := clock.Now()
	if err != nil || c.State == event.Lost { // The numbers of the runs start again.
		*c = event.Cursor{State: event.Active, Position: position{slot: now.UnixMicro()}.String()}
		return clearHistory(tx, j.ID)
	}
	if time.UnixMicro(p.slot).Sub(now) > maxClockSkew {
		p.slot = now.UnixMicro()
		c.Position = p.String()
	}
	if p.open { // The new version cancels the run, and a paused schedule would never record that.
		return j.abandonRun(tx, c, p)
	}
	return nil
}

// step handles the next slot if it is due.
func (j *job) step(ctx context.Context, s *event.Step) (event.Next, error) {
	c, err := s.Cursor(ctx)
	if err != nil {
		return event.Next{}, err
	}
	p, err := parsePosition(c.Position)
	if err != nil {
		return event.Next{}, err
	}
	if p.open {
		return j.exclusively(ctx, s, &Run{Status: Unknown}, func() error {
			return j.advance(ctx, s.Transact, p, func(tx event.Tx, c *event.Cursor) error { return j.abandonRun(tx, c, p) })
		})
	}
	from, now := p.handledUntil(j.Schedule), s.Clock()
	if from.Sub(now) > maxClockSkew {
		return event.Next{}, dberr.New(dberr.ObjectNotInPrerequisiteState,
			"the schedule has advanced to %s, which is in the future: correct the clocks, then alter the schedule to reset it", formatTime(from))
	}
	slot, err := nextSlot(j.Schedule, from)
	if err != nil || slot.IsZero() {
		return event.Idle, err
	}
	if !now.Before(slot) { // An idle schedule does not ask the oracle.
		if now, err = s.Now(ctx); err != nil {
			return event.Next{}, err
		}
	}
	if now.Before(slot) {
		return event.Next{After: min(slot.Sub(now), longestSleep)}, nil
	}
	run := &Run{Schedule: j.ID, Number: p.run + 1, Due: slot.UnixMicro(), Started: s.Clock().UnixMicro()}
	if tooLate := now.Add(-time.Duration(j.CatchUp) * time.Second); slot.Before(tooLate) {
		return j.exclusively(ctx, s, run, func() error {
			run.end(s.Clock(), Skipped, fmt.Sprintf("the runs from %s until %s were skipped because they were too late", formatTime(slot), formatTime(tooLate)))
			return j.record(ctx, s, p, run, tooLate.UnixMicro()-1)
		})
	}
	return j.exclusively(ctx, s, run, func() error { return j.runSlot(ctx, s, p, run) })
}

func formatTime(t time.Time) string { return t.UTC().Format(time.DateTime + " MST") }

// exclusively calls work, which stores the outcome of run, unless another gateway is running the schedule.
func (j *job) exclusively(ctx context.Context, s *event.Step, run *Run, work func() error) (event.Next, error) {
	locked, err := s.Exclusively(ctx, work)
	if !locked {
		return event.Next{After: lockRetry}, err
	}
	if err == nil {
		j.metrics.observe(run)
	}
	return event.Next{}, err
}

// transactFunc is Step.Transact or Step.TransactLockingLast.
type transactFunc func(context.Context, func(event.Tx, *event.Cursor) error) error

// advance calls work in a transaction if the cursor is still at p.
func (j *job) advance(ctx context.Context, transact transactFunc, p position, work func(event.Tx, *event.Cursor) error) error {
	return transact(ctx, func(tx event.Tx, c *event.Cursor) error {
		if now, err := parsePosition(c.Position); err != nil || now != p {
			return event.ErrOutdated
		}
		return work(tx, c)
	})
}

// record adds a run to the history and moves the cursor from p to the time until.
func (j *job) record(ctx context.Context, s *event.Step, p position, run *Run, until int64) error {
	return j.advance(ctx, s.Transact, p, func(tx event.Tx, c *event.Cursor) error {
		c.Position = position{run: run.Number, slot: until, open: run.Status == Running}.String()
		return run.insert(tx)
	})
}

// abandonRun records that the outcome of the open run will never be known.
func (j *job) abandonRun(tx event.Tx, c *event.Cursor, p position) error {
	p.open = false
	c.Position = p.String()
	run := Run{Schedule: j.ID, Number: p.run, Status: Unknown, Message: "the command was interrupted"}
	return run.storeOutcome(tx)
}

var errTimeout = dberr.New(dberr.StatementTimeout, "canceling statement due to the timeout of the schedule")

// withTimeout returns the context for the command.
func (j *job) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if j.Timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, time.Duration(j.Timeout)*time.Second, errTimeout)
}

// runSlot runs the command for the slot after p, and records the outcome.
func (j *job) runSlot(ctx context.Context, s *event.Step, p position, run *Run) error {
	if setsTransactionModes(j.Command) {
		return j.runAtMostOnce(ctx, s, p, run, inOneTransaction(j.Command))
	}
	limited, cancel := j.withTimeout(ctx)
	defer cancel()
	began := false
	err := j.advance(limited, s.TransactLockingLast, p, func(tx event.Tx, c *event.Cursor) error {
		began = true
		message, err := j.runInTransaction(tx)
		if err != nil {
			return err
		}
		run.end(s.Clock(), Succeeded, message)
		c.Position = position{run: run.Number, slot: run.Due}.String()
		return run.insert(tx)
	})
	switch {
	case err == nil || !began || ctx.Err() != nil:
		return err
	case limited.Err() != nil:
		err = errTimeout
	case errors.Is(err, dberr.ActiveTransaction) || errors.Is(err, dberr.InvalidTransactionTermination): // as for VACUUM
		return j.runAtMostOnce(ctx, s, p, run, j.Command)
	case errors.Is(err, dberr.FeatureNotSupported): // A session supports more than a step does, such as BEGIN and SELECT INTO.
		return j.runAtMostOnce(ctx, s, p, run, inOneTransaction(j.Command))
	case isInterruption(err):
		return err
	}
	run.end(s.Clock(), Failed, event.ErrorText(err))
	return j.record(ctx, s, p, run, run.Due)
}

// runInTransaction runs the command and describes its result.
func (j *job) runInTransaction(tx event.Tx) (string, error) {
	if j.SearchPath != "" {
		if _, _, err := tx.Exec("SELECT pg_catalog.set_config('search_path', $1, true)", value.NewText(j.SearchPath)); err != nil {
			return "", err
		}
	}
	count, err := tx.ExecScript(j.Command)
	if count == 1 {
		return "1 row", err
	}
	return fmt.Sprintf("%d rows", count), err
}

// setsTransactionModes reports whether a command begins with SET TRANSACTION. The transaction of a step has
// already read the cursor by then, and must be able to write it.
func setsTransactionModes(command string) bool {
	statements, _ := sql.Parse(command)
	if len(statements) == 0 {
		return false
	}
	set, ok := statements[0].Stmt.(*ast.SetTransaction)
	return ok && !set.Session
}

// inOneTransaction returns a script that runs the statements of a command in a transaction block, so that
// an error undoes the earlier ones. It leaves a command alone that controls its own transactions.
func inOneTransaction(command string) string {
	statements, _ := sql.Parse(command) // Running the script reports a syntax error.
	if len(statements) < 2 || slices.ContainsFunc(statements, beginsOrEndsTransaction) {
		return command
	}
	return "BEGIN;\n" + command + "\n;COMMIT" // The command may end with a comment.
}

func beginsOrEndsTransaction(s ast.Spanned) bool {
	t, ok := s.Stmt.(*ast.Transaction)
	return ok && (t.Kind == ast.Begin || t.Kind == ast.Commit || t.Kind == ast.Rollback)
}

// isInterruption reports whether a command has failed through no fault of its own. A command that does
// not get a lock has asked not to wait for it, and one that exceeds a limit would only do so again.
func isInterruption(err error) bool {
	return event.IsTemporary(err) && !errors.Is(err, dberr.LockNotAvailable) && !errors.Is(err, dberr.ConfigurationLimitExceeded)
}

// runAtMostOnce claims the slot, runs a script in a session of its own, and stores the outcome.
func (j *job) runAtMostOnce(ctx context.Context, s *event.Step, p position, run *Run, script string) error {
	run.Status, run.Ended, run.Message = Running, 0, ""
	if err := j.record(ctx, s, p, run, run.Due); err != nil {
		return err
	}
	limited, cancel := j.withTimeout(ctx)
	defer cancel()
	switch tag, err := j.runScript(limited, j.Owner, j.SearchPath, script); {
	case err == nil:
		run.end(s.Clock(), Succeeded, tag)
	case dberr.CodeOf(err).Safety() == dberr.Unknown:
		run.end(s.Clock(), Unknown, event.ErrorText(err))
	default:
		run.end(s.Clock(), Failed, event.ErrorText(err))
	}
	// Only this step knows the outcome, so it keeps trying for a while.
	for attempt := 0; ; attempt++ {
		err := j.advance(ctx, s.Transact, position{run: run.Number, slot: run.Due, open: true}, func(tx event.Tx, c *event.Cursor) error {
			c.Position = position{run: run.Number, slot: run.Due}.String()
			return run.storeOutcome(tx)
		})
		if !event.IsTemporary(err) || event.IsOutdated(err) || attempt == maxStoreAttempts ||
			!backoff.Sleep(ctx, backoff.Delay(attempt, 100*time.Millisecond, 2*time.Second)) {
			return err
		}
	}
}

// maxStoreAttempts limits the attempts to store the outcome of a command that cannot be repeated.
const maxStoreAttempts = 20
