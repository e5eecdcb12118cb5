package resp

import (
	"errors"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/resp"
)

// Redis's words.
const (
	errSyntax     = "ERR syntax error"
	errNotInteger = "ERR value is not an integer or out of range"
	errWrongPass  = "WRONGPASS invalid username-password pair or user is disabled."
	errMaxClients = "ERR max number of clients reached"
)

// tell returns the error reply for err, in Redis's words where it has some.
func tell(err error) string {
	switch {
	case dberr.CodeOf(err) == dberr.InvalidPassword:
		return errWrongPass
	case err == error(listener.ErrTooMany):
		return errMaxClients
	}
	return resp.Failure(err)
}

// failure counts an error that the client is sent, and returns its reply.
func (c *conn) failure(err error) string {
	c.door.Metrics.Failure(err)
	if errors.Is(err, dberr.Internal) {
		c.door.Logger.Error("internal error", "remote", c.Remote, "err", err)
	}
	return tell(err)
}

// turnAway is failure for a client that is not let in. One for which there is no place has to go.
func (c *conn) turnAway(err error) string {
	c.door.Metrics.Refuse(err)
	if c.s == nil && (err == error(listener.ErrStopping) || errors.Is(err, dberr.TooManyConnections)) {
		c.end(listener.ErrQuiet)
	}
	return tell(err)
}

// ofBatch returns what its clients are to know of the error of a batch. unsure is that it was given up,
// or that its answer is none.
func ofBatch(err error, writes, unsure bool) error {
	e := dberr.From(err)
	switch unknown := e.Code.Safety() == dberr.Unknown; {
	case writes && !unknown && (unsure || e.Code == dberr.Internal):
		return dberr.New(dberr.StatementCompletionUnknown, "nobody says what became of the command: %s", e.Message)
	case !writes && unknown:
		return dberr.New(dberr.Busy, "%s", e.Message).WithHint("Send the command again.")
	}
	return err
}

// shown returns the beginning of an argument, for an error.
func shown(arg []byte) string { return string(arg[:min(len(arg), 128)]) }
