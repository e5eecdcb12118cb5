package process

import (
	"errors"

	"nodedb.internal/services/base/dberr"
)

// The exit codes of every binary.
const (
	ExitOK        = 0
	ExitFailure   = 1
	ExitUsage     = 2 // invalid command line or settings
	ExitCorrupted = 3 // stored data is corrupt
)

// UsageError is a mistake in the command line or the settings.
type UsageError struct{ Cause error }

// Error returns the message of the cause.
func (e *UsageError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *UsageError) Unwrap() error { return e.Cause }

// ExitCode is ExitUsage.
func (e *UsageError) ExitCode() int { return ExitUsage }

// ExitCode returns the exit code for err. The first error in its chain with an ExitCode method
// decides. Otherwise the code is ExitCorrupted for corrupt data and ExitFailure for anything else.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	var coded interface{ ExitCode() int }
	if errors.As(err, &coded) {
		return coded.ExitCode()
	}
	if errors.Is(err, dberr.DataCorrupted) {
		return ExitCorrupted
	}
	return ExitFailure
}
