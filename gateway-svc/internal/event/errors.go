package event

import (
	"context"
	"errors"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// ErrOutdated means that a step belongs to an old definition of its task, or that another step has
// moved the cursor meanwhile. The step has had no effect.
var ErrOutdated = dberr.New(dberr.SerializationFailure, "could not serialize access: the background task was changed concurrently")

// IsOutdated reports whether err is ErrOutdated, and not just an error with the same code.
func IsOutdated(err error) bool {
	e, ok := dberr.As(err)
	return ok && e.Message == ErrOutdated.Message
}

// stoppedError means that the cursor says that the task is paused or lost.
type stoppedError struct{ cause error }

func (e stoppedError) Error() string { return e.cause.Error() }
func (e stoppedError) Unwrap() error { return e.cause }

// stopError returns an error if the task must not run.
func (c *Cursor) stopError() error {
	switch c.State {
	case Lost:
		return stoppedError{dberr.New(dberr.SnapshotTooOld, "%s", c.Error)}
	case Paused:
		return stoppedError{dberr.New(dberr.ObjectNotInPrerequisiteState, "the background task is paused: %s", c.Error)}
	}
	return nil
}

type pauseError struct{ error }

func (e pauseError) Unwrap() error { return e.error }

// Pause returns an error with which a step stops its task until the task is altered.
func Pause(reason error) error { return pauseError{reason} }

// stateAfter returns the state in which a step's error leaves its task.
func stateAfter(err error) State {
	switch {
	case errors.As(err, new(pauseError)):
		return Paused
	case dberr.CodeOf(err) == dberr.SnapshotTooOld:
		return Lost
	}
	return Failing
}

// IsTemporary reports whether an error is caused by the state of the cluster rather than by the task.
// The work that it has interrupted must be repeated. It includes a commit with an unknown outcome.
func IsTemporary(err error) bool {
	code := dberr.CodeOf(err)
	switch {
	case err == nil, errors.As(err, new(pauseError)), code == dberr.SnapshotTooOld, code == dberr.OutOfMemory:
		return false
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return true
	}
	return code.Safety() != dberr.Final || strings.HasPrefix(code.SQLState(), "53")
}
