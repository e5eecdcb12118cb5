// Package native serves NodeDB's native protocol. Package client/protocol defines its frames, and
// docs/reference/native.md describes them.
//
// Each connection has one goroutine and one session. Requests are answered in order. Responses are
// buffered, and written when no further request is waiting or the buffer is full.
package native

import (
	"context"
	"errors"
	"time"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// Protocol describes the native protocol.
var Protocol = listener.Protocol{
	Name: "native", Prefix: "native", Clients: "native clients", Port: 6433, ALPN: protocol.ALPN, Lowest: byte(protocol.Hello),
}

// New returns a listener for native clients.
func New(cfg listener.Config, o listener.Options) (*listener.Listener, error) {
	return listener.New(Protocol, cfg, o, serve)
}

// conn is one client's connection.
type conn struct {
	*listener.Conn
	s   *session.Session
	out output
	// watcher cancels the running request when a Cancel follows it.
	watcher *listener.CancelWatcher

	req  protocol.Request
	done protocol.Reply // the final frame of the response to req
	// inBlock is set if a transaction was open after the previous request. running is set while req
	// has begun but has no response yet.
	inBlock, running bool
}

func serve(lc *listener.Conn) {
	c := &conn{Conn: lc}
	c.out.c = c
	c.Run(c.startSession, c.serveRequests, c.sendFinalError)
	if c.s != nil {
		c.CloseSession(c.s)
	}
}

// serveRequests serves requests until the client disconnects or the connection is terminated.
func (c *conn) serveRequests() error {
	id := c.s.ID()
	c.watcher = c.NewCancelWatcher(byte(protocol.Cancel), func() { c.cancelStatement(id) })
	for {
		op, body, err := c.receiveRequest()
		if err != nil {
			return err
		}
		c.running = true
		if err = c.decodeRequest(body); err == nil {
			err = c.dispatchCancelable(op)
		}
		if err != nil {
			if c.out.err != nil || c.Context().Err() != nil {
				return c.Lost()
			}
			if listener.ToClientError(err).Fatal {
				return err
			}
			c.failRequest(c.s.Cause(err))
		}
		if err := c.s.Sync(c.Context(), &c.out); err != nil {
			return err
		}
		c.finishRequest()
	}
}

// dispatchCancelable executes the request while the watcher looks for a Cancel.
func (c *conn) dispatchCancelable(op protocol.Op) error {
	c.watcher.Start()
	defer c.watcher.Stop()
	return c.dispatch(c.Context(), op)
}

// cancelStatement asks the session's gateway to cancel the statement that it is running.
func (c *conn) cancelStatement(id rpcclient.SessionID) {
	ctx, cancel := context.WithTimeout(c.Context(), c.Listener.Config.StartTimeout)
	defer cancel()
	if err := c.Listener.Gateway.Cancel(ctx, id); err != nil && c.Context().Err() == nil {
		c.Listener.Logger.Warn("a cancel request failed", "pid", c.PID, "err", err)
	}
}

// receiveRequest returns the next request. While it waits, it sends notifications and events to the client.
func (c *conn) receiveRequest() (protocol.Op, []byte, error) {
	wait := listener.Wait{Idle: !c.inBlock, Subscribed: c.s.Subscribed()}
	if timeout, late := c.s.IdleTimeout(); timeout > 0 {
		wait.Until, wait.Late = time.Now().Add(timeout), late
	}
	for {
		for _, n := range c.s.Notifications() {
			c.sendNotification(n)
		}
		if c.s.Subscribed() {
			if err := c.s.DeliverEvents(c.sendEvents); err != nil {
				return 0, nil, c.Lost()
			}
		}
		if !c.Buffered() {
			c.out.flush()
		}
		if c.out.err != nil {
			return 0, nil, c.Lost()
		}
		if op, body, err := c.Receive(wait); err != listener.ErrInterrupted {
			return protocol.Op(op), body, err
		}
	}
}

// decodeRequest parses body into c.req, and selects the same encoding for the response.
func (c *conn) decodeRequest(body []byte) (err error) {
	if c.out.json = len(body) > 0 && body[0] == '{'; c.out.json {
		body, err = fromJSON(body)
	}
	if err == nil {
		err = c.req.Decode(body)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, dberr.InvalidTextRepresentation):
		return err
	case errors.Is(err, protocol.ErrTooLong):
		return dberr.New(dberr.ProgramLimitExceeded, "invalid request: %v", err)
	}
	return dberr.New(dberr.ProtocolViolation, "invalid request: %v", err)
}

// finishRequest sends the Done frame and resets the per-request state.
func (c *conn) finishRequest() {
	if c.s != nil {
		switch c.s.Status() {
		case rpcclient.Open:
			c.done.Transaction = "open"
		case rpcclient.Failed:
			c.done.Transaction = "failed"
		}
	}
	c.out.send(protocol.Done, c.done)
	c.inBlock, c.running, c.out.completed = c.done.Transaction != "", false, false
	c.req, c.done = protocol.Request{}, protocol.Reply{}
}
