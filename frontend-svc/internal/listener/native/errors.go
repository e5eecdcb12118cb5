package native

import (
	"strings"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
)

// refuse makes err the answer to the request, and the end of an open transaction.
func (c *conn) refuse(err error) {
	c.s.Fail()
	c.Door.Metrics.Failure(err)
	if dberr.CodeOf(err) == dberr.Internal {
		c.Door.Logger.Error("internal error", "remote", c.Remote, "err", err)
	}
	c.done = protocol.Reply{Error: c.tell("ERROR", err)}
}

// farewell sends the error that ends the connection. The client takes it for the answer to
// whichever request has none.
func (c *conn) farewell(err error) error {
	if dberr.CodeOf(err) == dberr.AdminShutdown && !c.running {
		err = dberr.New(dberr.Draining, "%s", dberr.From(err).Message) // nothing of a request was done
	}
	e := c.tell("FATAL", err)
	if c.running {
		e.Retry = protocol.RetryUnknown
	}
	c.out.send(protocol.Done, protocol.Reply{Error: e})
	return c.out.flush()
}

// tell returns err for the client. What its code says of a statement may not hold for the
// request.
func (c *conn) tell(severity string, err error) *protocol.Error {
	t := listener.Tell(err)
	switch {
	case t.Safety == dberr.Unknown:
	case c.out.completed: // a script, which may have committed on its way
		t.Safety = dberr.Final
	case t.Safety == dberr.Safe && c.inBlock:
		t.Safety = dberr.Restart
	}
	return &protocol.Error{
		Severity: severity, Code: t.Name, SQLState: t.SQLState, Retry: t.Retry(),
		Message: valid(t.Message), Detail: valid(t.Detail), Hint: valid(t.Hint), Context: valid(t.Context), Position: t.Position,
		Schema: t.Schema, Table: t.Table, Column: t.Column, Type: t.Type, Constraint: t.Constraint,
	}
}

func valid(s string) string { return strings.ToValidUTF8(s, "\ufffd") }
