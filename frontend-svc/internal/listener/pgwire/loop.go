package pgwire

import (
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
)

// serveMessages serves messages until the client disconnects or the connection is terminated.
func (c *conn) serveMessages() error {
	for {
		typ, body, err := c.receive()
		if err != nil {
			return err
		}
		if c.pending.set {
			used, err := c.runPending(typ, body)
			if err != nil {
				return err
			}
			if used {
				continue
			}
		}
		if c.skip && typ != 'S' && typ != 'X' {
			continue
		}
		if err := c.dispatch(typ, body); err != nil {
			return err
		}
		if c.w.err != nil || c.ctx.Err() != nil {
			return c.Lost()
		}
	}
}

func (c *conn) dispatch(typ byte, body []byte) error {
	switch typ {
	case 'Q':
		return c.handleQuery(body)
	case 'P':
		return c.finishExtended(c.handleParse(body))
	case 'B':
		return c.finishExtended(c.handleBind(body))
	case 'D':
		return c.finishExtended(c.handleDescribe(body))
	case 'E':
		return c.finishExtended(c.handleExecute(body))
	case 'C':
		return c.finishExtended(c.handleClose(body))
	case 'H':
		return c.w.flush()
	case 'S':
		return c.handleSync()
	case 'X':
		return listener.ErrCloseSilently
	case 'F':
		err := c.finishExtended(dberr.New(dberr.FeatureNotSupported, "fast-path function calls are not supported").
			WithHint("Call the function in a SELECT."))
		if err != nil {
			return err
		}
		return c.handleSync()
	case 'c', 'd', 'f':
		// Ignore COPY messages that were in flight when a COPY failed.
		return nil
	}
	return dberr.New(dberr.ProtocolViolation, "invalid frontend message type %d", typ)
}

// handleQuery handles a Query message, which may contain several statements.
func (c *conn) handleQuery(body []byte) error {
	err := func() error {
		var q pgproto3.Query // Decode requires that only the last byte is zero
		if err := q.Decode(body); err != nil {
			return errFormat
		}
		sql, err := c.string(q.String)
		if err != nil {
			return err
		}
		c.out.resetForMessage(nil, nil, true)
		return c.s.Script(c.ctx, sql, &c.out)
	}()
	if err != nil {
		if err := c.reportError(err); err != nil {
			return err
		}
		c.s.Fail()
		c.s.Sync(c.ctx, &c.out)
	}
	c.readyForQuery()
	return c.flush()
}

// handleSync handles a Sync message, which ends the implicit transaction block of the preceding messages.
func (c *conn) handleSync() error {
	c.skip = false
	c.out.resetForMessage(nil, nil, false)
	if err := c.s.Sync(c.ctx, &c.out); err != nil {
		if err := c.reportError(err); err != nil {
			return err
		}
	}
	c.readyForQuery()
	return c.flush()
}

func (c *conn) flush() error {
	c.flushDue = false
	if err := c.w.flush(); err != nil {
		return c.Lost()
	}
	return nil
}

// finishExtended handles the outcome of an extended-protocol message. It sends an error to the client,
// and makes the loop discard all messages up to the next Sync.
func (c *conn) finishExtended(err error) error {
	if err == nil {
		return nil
	}
	c.s.Fail()
	c.skip = true
	return c.reportError(err)
}

// reportError sends err to the client and returns nil. If err is fatal or the connection is broken, it
// instead returns the error that terminates the connection.
func (c *conn) reportError(err error) error {
	if c.w.err != nil || c.ctx.Err() != nil {
		return c.Lost()
	}
	if err == listener.ErrCloseSilently || listener.ToClientError(err).Fatal {
		return err
	}
	c.sendStatementError(c.s.Cause(err))
	return nil
}

// sendStatementError sends err as the error of the current statement.
func (c *conn) sendStatementError(err error) {
	c.srv.Metrics.Failure(err)
	if dberr.CodeOf(err) == dberr.Internal {
		c.srv.Logger.Error("internal error", "remote", c.Remote, "err", err)
	}
	c.w.sendError(severity(err), err)
	c.out.resetStatement()
	c.flushDue = true
}

// sendParameterStatus sends a ParameterStatus message for each reported setting that has changed.
func (c *conn) sendParameterStatus() {
	for _, p := range c.s.Reports() {
		at := c.w.begin('S')
		c.w.writeCString(p.Name)
		c.w.writeCString(p.Value)
		c.w.end(at)
	}
}

// readyForQuery sends pending notifications and setting changes, and then ReadyForQuery with the
// transaction status.
func (c *conn) readyForQuery() {
	c.sendNotifications()
	c.sendParameterStatus()
	at := c.w.begin('Z')
	c.w.buf = append(c.w.buf, byte(c.s.Status()))
	c.w.end(at)
	c.ready = true
}

var errFormat = dberr.New(dberr.ProtocolViolation, "invalid message format")

// text converts text from the client's encoding and validates it.
func (c *conn) text(b []byte) (string, error) {
	text, err := c.s.Charset().Text(b)
	return string(text), err
}

// string is like text, for input that is already a string.
func (c *conn) string(s string) (string, error) {
	if !c.s.Charset().Converts() && utf8.ValidString(s) {
		return s, nil
	}
	return c.text([]byte(s))
}
