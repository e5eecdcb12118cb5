// Package dberr defines the errors that are sent to clients and to other processes. Each has a Code
// that identifies the condition, says whether a retry is safe, and maps to an error in each client
// protocol.
//
// Add a Code only if something acts on it, such as a client that checks the SQLSTATE or the
// gateway's retry logic that checks the Safety. Add other context with fmt.Errorf, and recover the
// Error with As. Names and SQLSTATEs follow appendix A of the PostgreSQL 15 manual.
//
// Errors are immutable once returned, so the With methods return copies.
package dberr

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
)

// Error is a typed error with the fields that PostgreSQL's protocol reports.
// Only Code and Message are always set.
type Error struct {
	Code Code
	// State overrides the SQLSTATE of Code. RAISE sets it, so that a routine can report any
	// condition without making the server act on it, for example with a retry.
	State   string
	Message string
	Detail  string
	Hint    string
	// Position is the 1-based character position in the statement; 0 is unknown.
	Position int
	// Context describes what was being done, such as the line of COPY data being read.
	Context string
	// Query is the text of a statement that a routine ran, if the error has a position in it.
	Query         string
	QueryPosition int
	// Traced is set once the error has left a statement of a routine. Its Context then lists all calls
	// in progress, and its Detail shows only what that statement's role may see. It is not sent to
	// another process.
	Traced bool
	// These fields name the affected schema objects, for constraint and type errors.
	Schema, Table, Column, Type, Constraint string
	// Row holds the row that Detail shows, as alternating column names and values. It is not sent to
	// clients. The gateway uses it to reduce Detail to the columns that the client may read.
	Row []string

	// For NotLeader, Leader names the shard's current leader, and LeaderTerm is the term in which
	// the responding replica learned of it.
	Leader     string
	LeaderTerm uint64
	// Cause is the wrapped error. It is never sent to another process.
	Cause error
}

// New returns an error of code c; format and args make its message.
func New(c Code, format string, args ...any) *Error {
	if len(args) == 0 {
		return &Error{Code: c, Message: format}
	}
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}

// Wrap returns an error of code c that explains cause.
func Wrap(cause error, c Code, format string, args ...any) *Error {
	e := New(c, format, args...)
	e.Cause = cause
	return e
}

// Error returns the message, followed by the cause if there is one.
func (e *Error) Error() string {
	if e.Cause != nil {
		return e.Message + ": " + e.Cause.Error()
	}
	return e.Message
}

// ReportedState returns the SQLSTATE that clients see.
func (e *Error) ReportedState() string {
	if e.State != "" {
		return e.State
	}
	return e.Code.SQLState()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// Is reports whether target is a code: errors.Is(err, dberr.UniqueViolation).
func (e *Error) Is(target error) bool {
	c, ok := target.(Code)
	return ok && c == e.Code
}

// WithDetail returns a copy of e with a detail line.
func (e *Error) WithDetail(format string, args ...any) *Error {
	c := *e
	c.Detail = fmt.Sprintf(format, args...)
	return &c
}

// WithHint returns a copy of e with a hint: what to do next.
func (e *Error) WithHint(format string, args ...any) *Error {
	c := *e
	c.Hint = fmt.Sprintf(format, args...)
	return &c
}

// WithContext returns a copy of e that says what was being done.
func (e *Error) WithContext(format string, args ...any) *Error {
	c := *e
	c.Context = fmt.Sprintf(format, args...)
	return &c
}

// WithRow returns a copy of e whose detail shows the failing row. See Error.Row.
func (e *Error) WithRow(row []string) *Error {
	const most = 64 // maximum characters per value
	row = slices.Clone(row)
	var texts []string
	for i := 1; i < len(row); i += 2 {
		if r := []rune(row[i]); len(r) > most {
			row[i] = string(r[:most]) + "..."
		}
		texts = append(texts, row[i])
	}
	c := e.WithDetail("Failing row contains (%s).", strings.Join(texts, ", "))
	c.Row = row
	return c
}

// At returns a copy of e with a 1-based character position. It returns e unchanged if position is
// not positive, or if e already has a position, because the innermost position is the most useful.
func (e *Error) At(position int) *Error {
	if e.Position > 0 || position <= 0 {
		return e
	}
	c := *e
	c.Position = position
	return &c
}

// On returns a copy of e that names the affected table.
func (e *Error) On(schema, table string) *Error {
	c := *e
	c.Schema, c.Table = schema, table
	return &c
}

// WithConstraint returns a copy of e that names the constraint concerned.
func (e *Error) WithConstraint(name string) *Error {
	c := *e
	c.Constraint = name
	return &c
}

// As finds the first *Error in err's chain.
func As(err error) (*Error, bool) {
	var e *Error
	ok := errors.As(err, &e)
	return e, ok
}

// From returns err as an *Error. An error without a code becomes Internal.
func From(err error) *Error {
	if e, ok := As(err); ok {
		return e
	}
	return &Error{Code: Internal, Message: err.Error(), Cause: err}
}

// CodeOf returns the code that err carries, or Internal.
func CodeOf(err error) Code {
	if e, ok := As(err); ok {
		return e.Code
	}
	return Internal
}

// NoSpace reports whether err was caused by a full disk or an exhausted quota. A writer treats both
// the same.
func NoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
