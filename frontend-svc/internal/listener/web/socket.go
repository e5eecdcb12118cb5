package web

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// readAhead is how many requests of a socket are queued while one runs. While the queue is full, a
// cancel request or a disconnect is not noticed.
const readAhead = 16

// socket is a WebSocket and its session. One goroutine reads requests, and the HTTP handler's
// goroutine executes them.
type socket struct {
	*call
	ws       *websocket.Conn
	requests chan *request
	notified chan struct{}
	stop     context.CancelCauseFunc
}

func (c *call) upgradeToWebSocket() error {
	if !strings.EqualFold(c.r.Header.Get("Upgrade"), "websocket") {
		c.header.Set("Upgrade", "websocket")
		return newStatusError(http.StatusUpgradeRequired, "this path requires a WebSocket upgrade")
	}
	c.sent = true
	ws, err := websocket.Accept(c.w, c.r, nil)
	if err != nil {
		return err // Accept has already sent the error response
	}
	ws.SetReadLimit(-1) // fill enforces the limit
	s := &socket{call: c, ws: ws, requests: make(chan *request, readAhead), notified: make(chan struct{}, 1)}
	c.ctx, s.stop = context.WithCancelCause(c.conn.Context())
	c.sess = c.conn.NewSessionWith(session.Client{Protocol: "websocket", Wake: s.wake, End: s.terminate})
	id := c.sess.ID()
	var reader sync.WaitGroup
	reader.Go(func() {
		defer close(s.requests)
		s.stop(c.conn.Guard(func() error { return s.receiveRequests(id) }))
	})
	err = c.conn.Guard(s.serve)
	s.stop(err)
	c.release()
	s.close(err)
	reader.Wait()
	for r := range s.requests {
		r.text.free()
	}
	return nil
}

// receiveRequests reads requests until the client disconnects or the session ends.
func (s *socket) receiveRequests(id rpcclient.SessionID) error {
	for {
		_, message, err := s.ws.Reader(context.Background()) // canceling this context would close the socket without an error message
		if err != nil {
			return err
		}
		r := &request{text: s.newBuffer()}
		err = s.readMessage(r.text, message)
		if err == nil && r.parse() && r.Method == "cancel" {
			r.err = s.s.listener.Gateway.Cancel(s.ctx, id)
		}
		if err == nil {
			select {
			case s.requests <- r:
				continue
			case <-s.ctx.Done():
			}
		}
		r.text.free()
		return err
	}
}

// readMessage reads a message that has begun, and ends the socket if the rest stops arriving.
func (s *socket) readMessage(b *buffer, message io.Reader) error {
	timeout := s.s.cfg.StartTimeout
	deadline := time.AfterFunc(timeout, func() { s.terminate(errMalformed("timed out reading the message")) })
	defer deadline.Stop()
	return b.fill(message, int(s.s.cfg.MaxMessage), func() { deadline.Reset(timeout) })
}

// serve answers requests in order, and returns the reason why it stopped.
func (s *socket) serve() error {
	for s.ctx.Err() == nil {
		if err := s.sendPendingNotifications(); err != nil {
			return err
		}
		r, err := s.awaitRequest()
		if r != nil {
			err = s.handleRequest(r)
		}
		if err != nil {
			return err
		}
	}
	return cmp.Or(s.terminationCause(), context.Cause(s.ctx))
}

// awaitRequest waits for the next request. It returns no request if a notification, a timeout or a
// shutdown comes first.
func (s *socket) awaitRequest() (*request, error) {
	var draining <-chan struct{}
	if s.sess.Status() == rpcclient.Idle {
		draining = s.s.listener.Draining()
	}
	var late <-chan time.Time
	patience, errLate := s.sess.IdleTimeout()
	if patience > 0 {
		late = time.After(patience)
	}
	select {
	case r := <-s.requests:
		return r, nil
	case <-draining:
		return nil, listener.ErrShutdown
	case <-late:
		return nil, errLate
	case <-s.notified:
	case <-s.ctx.Done():
	}
	return nil, nil
}

// terminate ends the socket. It closes the connection after a delay, in case a write is blocked on
// a client that does not read.
func (s *socket) terminate(why error) {
	s.stop(why)
	time.AfterFunc(3*time.Second, func() { s.conn.Close() })
}

func (s *socket) wake() {
	select {
	case s.notified <- struct{}{}:
	default:
	}
}

func (s *socket) sendPendingNotifications() error {
	for _, n := range s.sess.Notifications() {
		if err := s.sendChannelNotification(n); err != nil {
			return err
		}
	}
	return s.sess.DeliverEvents(s.sendEvents)
}

func (s *socket) sendChannelNotification(n session.Notification) error {
	return s.sendNotification("notification", map[string]any{"channel": n.Channel, "payload": n.Payload, "pid": n.PID})
}

// sendNotification sends a JSON-RPC notification, which is a message that the client did not request.
func (s *socket) sendNotification(method string, params any) error {
	s.out.b = s.out.b[:0]
	return s.write(s.out.writeRaw(`{"jsonrpc":"2.0","method":`).writeString(method).writeRaw(`,"params":`).writeJSON(params).writeRaw("}"))
}

// write sends a message. The listener's WriteTimeout applies.
func (s *socket) write(b *buffer) error {
	return s.ws.Write(context.Background(), websocket.MessageText, b.b)
}

// close closes the socket. If the server is the one that ends it, close first sends the reason.
func (s *socket) close(err error) {
	defer s.ws.CloseNow()
	if _, typed := dberr.As(err); !typed {
		return
	}
	p, status := s.toProblem(err), websocket.StatusPolicyViolation
	switch {
	case errors.Is(err, dberr.AdminShutdown):
		status = websocket.StatusServiceRestart
	case errors.Is(err, dberr.ProgramLimitExceeded):
		status = websocket.StatusMessageTooBig
	case errors.Is(err, dberr.Busy):
		status = websocket.StatusTryAgainLater
	case errors.Is(err, dberr.Internal):
		status = websocket.StatusInternalError
	}
	if s.sendNotification("closing", p) == nil {
		s.ws.Close(status, p.SQLState)
	}
}
