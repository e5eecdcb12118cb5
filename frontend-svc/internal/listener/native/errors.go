package native

import (
	"strings"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
)

// failRequest makes err the response to the request, and marks an open transaction as failed.
func (c *conn) failRequest(err error) {
	c.s.Fail()
	c.Listener.Metrics.Failure(err)
	if dberr.CodeOf(err) == dberr.Internal {
		c.Listener.Logger.Error("internal error", "remote", c.Remote, "err", err)
	}
	c.done = protocol.Reply{Error: c.clientError("ERROR", err)}
}

// sendFinalError sends the error that terminates the connection. The client treats it as the response to
// its oldest unanswered request.
func (c *conn) sendFinalError(err error) error {
	if dberr.CodeOf(err) == dberr.AdminShutdown && !c.running {
		err = dberr.New(dberr.Draining, "%s", dberr.From(err).Message) // no part of a request was executed
	}
	e := c.clientError("FATAL", err)
	if c.running {
		e.Retry = protocol.RetryUnknown
	}
	c.out.send(protocol.Done, protocol.Reply{Error: e})
	return c.out.flush()
}

// clientError converts err for the client. It adjusts the retry advice, because what is safe for one
// statement may not be safe for the whole request.
func (c *conn) clientError(severity string, err error) *protocol.Error {
	t := listener.ToClientError(err)
	switch {
	case t.Safety == dberr.Unknown:
	case c.out.completed: // an earlier statement of the script may have committed
		t.Safety = dberr.Final
	case t.Safety == dberr.Safe && c.inBlock:
		t.Safety = dberr.Restart
	}
	return &protocol.Error{
		Severity: severity, Code: t.Name, SQLState: t.SQLState, Retry: t.Retry(),
		Message: validUTF8(t.Message), Detail: validUTF8(t.Detail), Hint: validUTF8(t.Hint), Context: validUTF8(t.Context), Position: t.Position,
		Schema: t.Schema, Table: t.Table, Column: t.Column, Type: t.Type, Constraint: t.Constraint,
	}
}

func validUTF8(s string) string { return strings.ToValidUTF8(s, "\ufffd") }
