package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"net"
	"time"

	"nodedb.internal/client/protocol"
)

// bufferSize is the size of the buffer that a connection keeps for reading, and of the one for
// writing.
const bufferSize = 32 << 10

// After it has canceled a request, the client waits at most cancelTimeout for the server to close
// the connection, and discards at most cancelReadLimit bytes of replies meanwhile.
const (
	cancelTimeout   = 250 * time.Millisecond
	cancelReadLimit = 1 << 20
)

// Conn is one session. It never retries a request, and it is not safe for concurrent use.
type Conn struct {
	requests
	cfg *Config
	nc  net.Conn
	in  *bufio.Reader
	out []byte
	pid int

	closed        bool
	transaction   string                // the transaction status from the last Done
	prepared      map[string]*statement // keyed by SQL text
	named         int                   // the number of statement names generated
	notifications []Notification
	subscriptions map[int]*Subscription
	idleSince     time.Time // when the connection was returned to a pool

	// These fields describe the running request. ctx is nil between requests.
	ctx     context.Context
	unwatch func()
	op      protocol.Op
	sent    bool // The whole request was written.
	req     protocol.Request
	reply   protocol.Reply // the last reply read
	row     []any          // the last row read
}

func newConn(cfg *Config, nc net.Conn) *Conn {
	c := &Conn{cfg: cfg, nc: nc, in: bufio.NewReaderSize(nc, bufferSize), prepared: map[string]*statement{}}
	c.on = func(_ context.Context, f func(*Conn) error) error { return f(c) }
	return c
}

// PID returns the session's process ID in pg_stat_activity.
func (c *Conn) PID() int { return c.pid }

// Close ends the session; an open transaction is rolled back.
func (c *Conn) Close() error {
	if c.closed {
		return nil
	}
	c.closed = true
	c.finish()
	return c.nc.Close()
}

// isReusable reports whether the connection can be returned to a pool.
func (c *Conn) isReusable() bool {
	return !c.closed && c.ctx == nil && c.transaction == "" && len(c.subscriptions) == 0
}

// beginRequest starts a request. Until finish is called, the end of ctx interrupts reads and writes.
func (c *Conn) beginRequest(ctx context.Context, op protocol.Op) error {
	switch {
	case c.closed:
		return connectionFailure(net.ErrClosed, c.retryAfterNoEffect())
	case c.ctx != nil:
		return errBusy
	case ctx.Err() != nil:
		return ctx.Err()
	}
	c.ctx, c.op, c.sent = ctx, op, false
	if ctx.Done() == nil {
		return nil
	}
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		c.nc.SetDeadline(time.Unix(1, 0))
		close(ended)
	})
	c.unwatch = func() {
		if !stop() {
			<-ended
			c.nc.SetDeadline(time.Time{})
		}
	}
	return nil
}

func (c *Conn) finish() {
	if c.unwatch != nil {
		c.unwatch()
	}
	c.ctx, c.unwatch = nil, nil
}

// retryAfterNoEffect returns the Retry value for a request that lost its connection and had no effect.
func (c *Conn) retryAfterNoEffect() string {
	if c.transaction != "" {
		return protocol.RetryTransaction
	}
	return protocol.RetryRequest
}

// fail closes a connection that failed during a request, and returns the error for the caller.
func (c *Conn) fail(err error) error {
	retry := c.retryAfterNoEffect()
	switch c.op {
	case protocol.Query, protocol.Execute, protocol.Commit, protocol.Ack: // Any SQL text may commit.
		retry = protocol.RetryUnknown
	case protocol.Put, protocol.Insert, protocol.Patch, protocol.Delete, protocol.Batch:
		if c.transaction == "" {
			retry = protocol.RetryUnknown
		}
	case protocol.Ingest: // A repetition could overwrite what other clients have written since.
		retry = protocol.RetryUnknown
	}
	if err == errForeign && c.op == protocol.Hello {
		retry = protocol.RetryNo
	}
	if c.ctx != nil && c.ctx.Err() != nil {
		err = c.ctx.Err()
		if c.sent && c.op >= protocol.Query {
			c.cancelRequest()
		}
	}
	c.Close()
	return connectionFailure(err, retry)
}

// cancelRequest asks the server to cancel the running request, and waits up to cancelTimeout for
// the server to close the connection. The server closes it after it has ended the session. Unless
// the wait times out, the request therefore cannot commit after the caller has received the error.
func (c *Conn) cancelRequest() {
	c.finish()
	c.nc.SetDeadline(time.Now().Add(cancelTimeout))
	if _, err := c.nc.Write(new(protocol.Request).Append(nil, protocol.Cancel)); err != nil {
		return
	}
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		io.CopyN(io.Discard, c.nc, cancelReadLimit)
	}
}

// send writes a request. The caller must then call next until it returns Done or an error.
func (c *Conn) send(ctx context.Context, op protocol.Op, req protocol.Request) error {
	if err := c.beginRequest(ctx, op); err != nil {
		return err
	}
	c.req = req
	frame := c.req.Append(c.out[:0], op)
	if c.req = (protocol.Request{}); cap(frame) <= bufferSize {
		c.out = frame
	}
	if _, err := c.nc.Write(frame); err != nil {
		defer c.Close()
		return cmp.Or(c.skipReplies(), err) // A server that closes the connection sends the reason first.
	}
	c.sent = true
	return nil
}

// readFrame reads one frame. Its body is valid until the next call.
func (c *Conn) readFrame() (protocol.Op, []byte, error) {
	header, err := c.in.Peek(protocol.HeaderSize)
	if err != nil {
		return 0, nil, err
	}
	op, size := protocol.Header(header)
	c.in.Discard(protocol.HeaderSize)
	switch {
	case op < protocol.Done || size < 0:
		return 0, nil, errForeign
	case size <= bufferSize:
		body, err := c.in.Peek(size)
		c.in.Discard(len(body))
		return op, body, err
	}
	var long bytes.Buffer // Allocate as data arrives, because the declared size is untrusted.
	_, err = io.CopyN(&long, c.in, int64(size))
	return op, long.Bytes(), err
}

// next reads a reply into c.reply or c.row.
func (c *Conn) next() (protocol.Op, error) {
	op, body, err := c.readFrame()
	switch {
	case err != nil:
	case op == protocol.Row:
		c.row, err = protocol.DecodeRow(body)
	case op <= protocol.Events:
		err = c.reply.Decode(body)
	}
	switch e := c.reply.Error; {
	case err != nil:
		return 0, c.fail(err)
	case op == protocol.Notice && e != nil && c.cfg.OnNotice != nil:
		c.cfg.OnNotice(e)
	case op == protocol.Notify:
		return op, c.queueNotification()
	case op == protocol.Events:
		c.queueEvents()
	case op == protocol.Done && e != nil && e.Severity == "FATAL":
		c.Close()
		return op, e
	case op == protocol.Done:
		c.finish()
		if c.transaction = c.reply.Transaction; e != nil {
			return op, e
		}
	}
	return op, nil
}

// skipReplies discards replies up to and including Done.
func (c *Conn) skipReplies() error {
	for {
		if op, err := c.next(); err != nil || op == protocol.Done {
			return err
		}
	}
}

// call performs a request whose whole response is in the Done reply.
func (c *Conn) call(ctx context.Context, op protocol.Op, req protocol.Request) error {
	if err := c.send(ctx, op, req); err != nil {
		return err
	}
	return c.skipReplies()
}
