package resp

import (
	"errors"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/resp"
)

// These error messages match Redis's.
const (
	errSyntax     = "ERR syntax error"
	errNotInteger = "ERR value is not an integer or out of range"
	errWrongPass  = "WRONGPASS invalid username-password pair or user is disabled."
	errMaxClients = "ERR max number of clients reached"
)

// errorReply returns the error reply for err, using Redis's message where there is one.
func errorReply(err error) string {
	switch {
	case dberr.CodeOf(err) == dberr.InvalidPassword:
		return errWrongPass
	case err == error(listener.ErrTooMany):
		return errMaxClients
	}
	return resp.Failure(err)
}

// recordFailure records an error in the metrics and returns its reply.
func (c *conn) recordFailure(err error) string {
	c.listener.Metrics.Failure(err)
	if errors.Is(err, dberr.Internal) {
		c.listener.Logger.Error("internal error", "remote", c.Remote, "err", err)
	}
	return errorReply(err)
}

// rejectLogin is like recordFailure for a rejected connection or login. It also closes a connection without
// a session if the listener is full or stopping.
func (c *conn) rejectLogin(err error) string {
	c.listener.Metrics.Refuse(err)
	if c.s == nil && (err == error(listener.ErrStopping) || errors.Is(err, dberr.TooManyConnections)) {
		c.setEndReason(listener.ErrCloseSilently)
	}
	return errorReply(err)
}

// batchError converts the error of a batch to the error that its clients see. unsure means that the
// request was canceled or its response was malformed, so the outcome of a write is unknown. A read
// with an unknown outcome is always safe to retry.
func batchError(err error, writes, unsure bool) error {
	e := dberr.From(err)
	switch unknown := e.Code.Safety() == dberr.Unknown; {
	case writes && !unknown && (unsure || e.Code == dberr.Internal):
		return dberr.New(dberr.StatementCompletionUnknown, "the outcome of the command is unknown: %s", e.Message)
	case !writes && unknown:
		return dberr.New(dberr.Busy, "%s", e.Message).WithHint("Send the command again.")
	}
	return err
}

// truncateArg truncates an argument for use in an error message.
func truncateArg(arg []byte) string { return string(arg[:min(len(arg), 128)]) }
