package pgwire

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/rpc/rpcclient"
)

// conn is one client's connection. Its goroutine owns everything but what mu guards.
type conn struct {
	*listener.Conn
	srv *server
	w   writer
	ctx context.Context // of everything that runs for the client

	key []byte
	id  rpcclient.SessionID
	s   *session.Session
	out output

	// pending is an Execute that waits to know what follows it.
	pending execute
	// skip: an error occurred, everything up to Sync is dropped.
	skip bool
	// due: the client waits for what is in the write buffer.
	due bool
	// ready: the client was told that it may go on, and has sent nothing since.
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

// serve is the connection's life.
func (c *conn) serve() {
	c.Run(c.start, c.loop, func(err error) error {
		c.w.sendError("FATAL", err)
		return c.w.flush()
	})
	if c.s != nil {
		c.CloseSession(c.s)
		c.srv.forget(c)
	}
	c.w.buf = c.w.buf[:0]
	c.w.rest()
}

// receive returns the next message. If it has to wait it first writes what the
// client is waiting for.
func (c *conn) receive() (byte, []byte, error) {
	if c.Buffered() {
		c.ready = false
		return c.Next()
	}
	if c.due {
		if err := c.w.flush(); err != nil {
			return 0, nil, listener.ErrQuiet
		}
		c.due = false
	}
	c.w.rest()
	for wait := c.wait(); ; {
		typ, body, err := c.Receive(wait)
		if err == listener.ErrInterrupted {
			if err = c.interrupted(); err == nil {
				continue
			}
		}
		c.ready = false
		return typ, body, err
	}
}

// wait says how to wait for the client. It can be silent for too long between Query or
// Sync and the next message; one that is within a COPY or a pipeline is not idle.
func (c *conn) wait() listener.Wait {
	w := listener.Wait{Idle: c.s.Status() == rpcclient.Idle && !c.pending.set && !c.inCopy, Streaming: !c.ready}
	if c.ready {
		if timeout, late := c.s.IdleTimeout(); timeout > 0 {
			w.Until, w.Late = time.Now().Add(timeout), late
		}
	}
	return w
}

// interrupted does what the wait for the client was interrupted for; nil is to wait on.
func (c *conn) interrupted() error {
	if c.ready {
		c.notifications()
		defer c.w.rest()
		return c.flush()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.canceled {
		return errCopyCanceled
	}
	return nil
}

// interruptCopy ends the wait for COPY data.
func (c *conn) interruptCopy() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inCopy {
		c.canceled = true
		c.Interrupt()
	}
}
