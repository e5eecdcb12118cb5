package client

import (
	"errors"
	"strings"

	"nodedb.internal/client/protocol"
)

// Error is an error or notice from the server, or a connection failure.
type Error = protocol.Error

// ErrNotFound is returned when no document has the given key.
var ErrNotFound = errors.New("nodedb: no such document")

// ErrClosed is returned by a Pool that has been closed.
var ErrClosed = errors.New("nodedb: the pool is closed")

var errBusy = errors.New("nodedb: the connection has rows that are not closed")

var errForeign = errors.New("the server does not speak the native protocol, whose port is 6433 by default")

var errEnded = errors.New("nodedb: the function passed to Transact ended the transaction itself")

// SafeToRetry reports whether the request that failed with err had no effect and may succeed if it
// is sent again.
func SafeToRetry(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Retry == protocol.RetryRequest
}

// shouldRetryTransaction reports whether a transaction that failed with err was rolled back and should be
// retried. It returns false after a cancellation or a NOWAIT failure.
func shouldRetryTransaction(err error) bool {
	e, ok := errors.AsType[*Error](err)
	if !ok || e.Retry != protocol.RetryTransaction {
		return false
	}
	return strings.HasPrefix(e.SQLState, "40") || strings.HasPrefix(e.SQLState, "08") || strings.HasPrefix(e.SQLState, "57P")
}

func connectionFailure(cause error, retry string) *Error {
	return &Error{
		Severity: "FATAL", Code: "connection_failure", SQLState: "08006", Retry: retry,
		Message: "the connection has failed: " + cause.Error(), Cause: cause,
	}
}
