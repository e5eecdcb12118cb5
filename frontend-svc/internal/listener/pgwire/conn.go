package pgwire

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/rpc/rpcclient"
)

// conn is one client's connection. Only its goroutine may use it, except for the fields that mu
// guards.
type conn struct {
	*listener.Conn
	srv *server
	w   writer
	ctx context.Context // for all work done for the client

	key []byte
	id  rpcclient.SessionID
	s   *session.Session
	out output

	// pending is an Execute that is deferred until the next message arrives.
	pending execute
	// skip is set after an error, and discards all messages up to the next Sync.
	skip bool
	// flushDue is set if the client is waiting for data that is in the write buffer.
	flushDue bool
	// ready is set from ReadyForQuery until the client's next message.
	ready bool

	mu       sync.Mutex
	inCopy   bool
	canceled bool // COPY FROM STDIN was canceled
}

type execute struct {
	set    bool
	portal string
	limit  uint32
}

func newConn(s *server, c *listener.Conn) *conn {
	return &conn{Conn: c, srv: s, ctx: c.Context(), w: writer{conn: c}}
}

// serve runs the connection from the handshake until it closes.
func (c *conn) serve() {
	c.Run(c.startSession, c.serveMessages, func(err error) error {
		c.w.sendError("FATAL", err)
		return c.w.flush()
	})
	if c.s != nil {
		c.CloseSession(c.s)
		c.srv.unregisterCancelKey(c)
	}
	c.w.buf = c.w.buf[:0]
	c.w.releaseBuffer()
}

// receive returns the next message. Before it blocks, it flushes any output that the client is
// waiting for.
func (c *conn) receive() (byte, []byte, error) {
	if c.Buffered() {
		c.ready = false
		return c.Next()
	}
	if c.flushDue {
		if err := c.w.flush(); err != nil {
			return 0, nil, listener.ErrCloseSilently
		}
		c.flushDue = false
	}
	c.w.releaseBuffer()
	for wait := c.waitOptions(); ; {
		typ, body, err := c.Receive(wait)
		if err == listener.ErrInterrupted {
			if err = c.handleInterrupt(); err == nil {
				continue
			}
		}
		c.ready = false
		return typ, body, err
	}
}

// waitOptions returns the options for waiting for the next message. The idle timeouts apply only after
// ReadyForQuery, because a client in a COPY or a pipeline is not idle.
func (c *conn) waitOptions() listener.Wait {
	w := listener.Wait{Idle: c.s.Status() == rpcclient.Idle && !c.pending.set && !c.inCopy, Streaming: !c.ready}
	w.Subscribed = c.ready && c.s.Subscribed()
	if c.ready {
		if timeout, late := c.s.IdleTimeout(); timeout > 0 {
			w.Until, w.Late = time.Now().Add(timeout), late
		}
	}
	return w
}

// handleInterrupt handles an interrupted wait, which means that notifications have arrived or a COPY
// was canceled. If it returns nil, the caller resumes waiting.
func (c *conn) handleInterrupt() error {
	if c.ready {
		c.sendNotifications()
		defer c.w.releaseBuffer()
		return c.flush()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.canceled {
		return errCopyCanceled
	}
	return nil
}

// interruptCopy cancels a COPY that is waiting for data from the client.
func (c *conn) interruptCopy() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inCopy {
		c.canceled = true
		c.Interrupt()
	}
}
