package event

import (
	"cmp"
	"context"
	"time"

	"nodedb.internal/services/base/tso"
)

// Step gives one step of a task access to its cursor. It is not safe for concurrent use.
type Step struct {
	// Standby is set if this gateway is ranked second, and runs the step only in case the first is stuck.
	Standby bool

	r    *Runner
	key  Key
	task Task
}

// NewStep returns a Step for a task, so that a statement can do the task's work without waiting for the
// Runner. The lock on the cursor keeps it from interfering with the steps that the Runner starts.
func (r *Runner) NewStep(kind string, task Task) *Step {
	return &Step{r: r, key: Key{kind, task.ID}, task: task}
}

// Clock returns the time on the gateway's clock.
func (s *Step) Clock() time.Time { return s.r.deps.Clock() }

// Now returns the earlier of the gateway's clock and the timestamp oracle, so that a single clock that
// is ahead cannot make work due early.
func (s *Step) Now(ctx context.Context) (time.Time, error) {
	ts, err := s.r.deps.Timestamp(ctx)
	if err != nil {
		return time.Time{}, err
	}
	if now := s.r.deps.Clock(); now.Before(tso.Time(ts)) {
		return now, nil
	}
	return tso.Time(ts), nil
}

// Cursor reads the cursor without locking it. It fails like Transact if the task must not run.
func (s *Step) Cursor(ctx context.Context) (c Cursor, err error) {
	err = s.runAsOwner(ctx, func(tx Tx) error {
		stored, err := s.readRunnable(tx, selectCursor)
		if err == nil {
			c = stored.Cursor
		}
		return err
	})
	return c, err
}

// Transact calls work in a transaction of the task's owner, while it holds the lock on the cursor. It
// commits the effects of work together with the changes that work makes to c. If nothing has changed,
// it writes nothing.
//
// It fails without calling work if the task is paused or lost, or with ErrOutdated if the task has
// been altered. A state of Failing is reset before work is called.
func (s *Step) Transact(ctx context.Context, work func(tx Tx, c *Cursor) error) error {
	return s.transact(ctx, lockCursor, work)
}

// TransactLockingLast is like Transact, but locks the cursor only after work has returned, and fails
// with ErrOutdated if the cursor has changed by then. Statements that alter or drop the task therefore
// need not wait for work that takes long. Two gateways can run work at the same time, but only one of
// them can commit a change of the cursor. work itself may alter or drop the task.
func (s *Step) TransactLockingLast(ctx context.Context, work func(tx Tx, c *Cursor) error) error {
	return s.transact(ctx, selectCursor, work)
}

func (s *Step) transact(ctx context.Context, query string, work func(Tx, *Cursor) error) error {
	return s.runAsOwner(ctx, func(tx Tx) error {
		old, err := s.readRunnable(tx, query)
		if err != nil {
			return err
		}
		// The committed catalog is the authority, so a version that is newer than the row is valid.
		next := storedCursor{version: s.task.Version, Cursor: old.Cursor}
		if next.State == Failing {
			next.State, next.Error = Active, ""
		}
		if err := work(tx, &next.Cursor); err != nil {
			return err
		}
		if query != lockCursor {
			now, err := s.lockUnchanged(ctx, tx, old)
			if now == nil {
				return err
			}
			next.version = max(next.version, now.version)
		}
		if next.Cursor == old.Cursor {
			return nil
		}
		return writeCursor(tx, updateCursor, s.key, &next)
	})
}

// lockUnchanged locks the cursor, and fails with ErrOutdated if another transaction has changed it since it
// was old. It returns nil if tx itself has dropped the task.
func (s *Step) lockUnchanged(ctx context.Context, tx Tx, old *storedCursor) (*storedCursor, error) {
	now, err := readCursor(tx, lockCursor, s.key)
	if err != nil {
		return nil, err
	}
	committed := now
	if now == nil || now.version > s.task.Version { // Only another transaction can tell who has done that.
		err = s.runAsOwner(ctx, func(other Tx) (err error) {
			committed, err = readCursor(other, selectCursor, s.key)
			return err
		})
	}
	switch {
	case err != nil:
		return nil, err
	case committed == nil || committed.version > s.task.Version || committed.Position != old.Position:
		return nil, ErrOutdated
	}
	return now, nil
}

// Exclusively calls work while it holds the task's lock, and returns false if another step holds it. A
// gateway that stops responding loses the lock without knowing it, so work must still use the cursor.
func (s *Step) Exclusively(ctx context.Context, work func() error) (locked bool, err error) {
	failed := s.runAsOwner(ctx, func(tx Tx) (failed error) {
		if locked, failed = tx.TryLockTask(s.key.ID); locked {
			err = work()
		}
		return failed
	})
	if !locked {
		return false, failed
	}
	return true, err
}

// readRunnable reads the cursor, and fails unless this version of the task may run.
func (s *Step) readRunnable(tx Tx, query string) (*storedCursor, error) {
	stored, err := readCursor(tx, query, s.key)
	switch {
	case err != nil:
		return nil, err
	case stored == nil:
		return nil, missingCursor.stopError()
	case stored.version > s.task.Version:
		return nil, ErrOutdated
	}
	return stored, stored.stopError()
}

func (s *Step) runAsOwner(ctx context.Context, work func(Tx) error) error {
	return s.r.deps.RunAs(ctx, cmp.Or(s.task.Owner, firstSuperuser(s.r.deps.Catalog.Current())), work)
}

// recordState stores the state of the task, unless the cursor already has it or the task has stopped.
// It does not run as the owner, whose role may be the reason for a failure.
func (s *Step) recordState(ctx context.Context, state State, text string) error {
	return s.r.deps.RunAs(ctx, firstSuperuser(s.r.deps.Catalog.Current()), func(tx Tx) error {
		stored, err := s.readRunnable(tx, lockCursor)
		if err != nil || stored.State == state && (state == Active || stored.Error == text) {
			return err
		}
		stored.State, stored.Error = state, text
		return writeCursor(tx, updateCursor, s.key, stored)
	})
}
