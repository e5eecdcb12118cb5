package listener

import (
	"cmp"
	"errors"
	"io"
	"os"
	"time"

	"nodedb.internal/services/base/dberr"
)

// maxStart is the maximum length of a message before Started, as in PostgreSQL.
const maxStart = 65_535

// past is a deadline that interrupts a read immediately.
var past = time.Unix(1, 0)

// Wait specifies how a connection waits for its client.
type Wait struct {
	// Idle is set outside a transaction, where a draining listener closes the connection.
	Idle bool
	// Late is the error that is returned if the client has sent nothing by Until. A zero Until means
	// no deadline.
	Until time.Time
	Late  error
	// Streaming is set within a COPY or a pipeline. A client's driver may then keep the end of a
	// message in its buffer until the application produces more, so a short message has no
	// deadline, and a long one has WriteTimeout instead of MessageTimeout.
	Streaming bool
	// Subscribed is set if the connection can be interrupted without pause. An interrupt that is already
	// pending then waits for inputGrace, so that the client's requests are still read.
	Subscribed bool

	interruptAfter time.Time // set by Receive from Subscribed
}

const (
	inputGrace    = time.Millisecond
	inputInterval = 20 * time.Millisecond // how often inputGrace is granted
)

var errStalled = dberr.New(dberr.ProtocolViolation, "terminating connection because the rest of a message did not arrive in time")

// earlierDeadline returns the earlier of two deadlines. The zero time means no deadline.
func earlierDeadline(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// extendMessageDeadline sets the time by which a message that has begun has to make progress.
func (c *Conn) extendMessageDeadline() {
	timeout := c.Listener.Config.MessageTimeout
	if c.awaiting.Streaming && timeout > 0 {
		if len(c.r.buf) <= growStep {
			return
		}
		timeout = c.Listener.Config.WriteTimeout
	}
	if timeout == 0 {
		return
	}
	c.messageDue = time.Now().Add(timeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.deadline != past { // Otherwise another goroutine is ending this read.
		c.readUntil(earlierDeadline(c.awaiting.Until, c.messageDue))
	}
}

func (c *Conn) reader() *reader {
	if c.r == nil {
		c.r = newReader(c, maxStart, c.Reserve)
	}
	return c.r
}

// Buffered reports whether the next message has arrived completely.
func (c *Conn) Buffered() bool { return c.reader().hasBufferedMessage() }

// Next returns the next message. Use it during the handshake, or when Buffered is true. A message
// consists of a type byte, a four-byte big-endian length that excludes the type byte, and a body.
// The body is valid until the next message is read.
func (c *Conn) Next() (byte, []byte, error) {
	c.messages.Add(1)
	typ, body, err := c.reader().next()
	return typ, body, quietSocketError(err)
}

// quietSocketError converts socket errors to ErrCloseSilently.
func quietSocketError(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := dberr.As(err); ok {
		return err
	}
	return ErrCloseSilently
}

// Receive is Next for a connection that has Started. It also enforces timeouts and reacts when the
// listener drains. After ErrInterrupted it can be called again without losing input.
func (c *Conn) Receive(w Wait) (byte, []byte, error) {
	defer c.endWait()
	if w.Subscribed && time.Since(c.gracedAt) > inputInterval {
		c.gracedAt = time.Now()
		w.interruptAfter = c.gracedAt.Add(inputGrace)
	}
	c.awaiting = w
	for {
		if err := c.beginWait(w); err != nil {
			return 0, nil, err
		}
		typ, body, err := c.r.next()
		switch {
		case !errors.Is(err, os.ErrDeadlineExceeded):
			c.messageDue = time.Time{}
			return typ, body, quietSocketError(err)
		case !w.Until.IsZero() && !time.Now().Before(w.Until):
			return 0, nil, w.Late
		case !c.messageDue.IsZero() && !time.Now().Before(c.messageDue):
			return 0, nil, errStalled
		}
	}
}

// ReceiveBytes is Receive for a protocol that does its own framing. It reads at least one byte into
// b. Before Started, the caller must set w.Until to bound the wait.
func (c *Conn) ReceiveBytes(b []byte, w Wait) (int, error) {
	defer c.endWait()
	for {
		if err := c.beginWait(w); err != nil {
			return 0, err
		}
		switch n, err := c.Read(b); {
		case n > 0:
			return n, nil
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
			c.inputEnded = err == io.EOF
			return 0, ErrCloseSilently
		case !w.Until.IsZero() && !time.Now().Before(w.Until):
			return 0, w.Late
		}
	}
}

// InputEnded reports whether ReceiveBytes failed because the client closed its side in an orderly
// way, and not because the connection broke.
func (c *Conn) InputEnded() bool { return c.inputEnded }

// HungUp reports whether the client has closed its side, if the operating system can detect that.
func (c *Conn) HungUp() bool { return hungUp(c.raw) }

// beginWait marks the connection as waiting for its client and sets the read deadline. It returns an
// error instead if the connection is stopped, interrupted, or idle on a draining listener.
func (c *Conn) beginWait(w Wait) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.stopped != nil:
		return c.stopped
	case w.Idle && c.Listener.isDraining():
		return ErrShutdown
	case c.interrupted && time.Now().Before(w.interruptAfter):
		w.Until = earlierDeadline(w.Until, w.interruptAfter)
	case c.interrupted:
		c.interrupted = false
		return ErrInterrupted
	}
	c.readUntil(earlierDeadline(w.Until, c.messageDue))
	c.waiting, c.idle = true, w.Idle
	c.busy.Store(false)
	return nil
}

// readUntil sets the read deadline. The caller holds c.mu.
func (c *Conn) readUntil(t time.Time) {
	if t != c.deadline {
		c.raw.SetReadDeadline(t)
		c.deadline = t
	}
}

func (c *Conn) endWait() {
	c.messages.Add(1)
	c.busy.Store(true)
	c.mu.Lock()
	c.waiting = false
	c.mu.Unlock()
}

// Waiting reports whether the connection is blocked in Receive, and with which deadline.
func (c *Conn) Waiting() (until time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deadline, c.waiting
}

// interruptIdleRead interrupts the read of a connection that is outside a transaction, so that it notices that
// the listener is draining.
func (c *Conn) interruptIdleRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting && c.idle {
		c.readUntil(past)
	}
}

// Interrupt makes the current call to Receive, or else the next one, return ErrInterrupted.
func (c *Conn) Interrupt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.interrupted = true
	if c.waiting {
		c.readUntil(past)
	}
}

// Terminate closes the connection with ErrShutdown, even during a statement.
func (c *Conn) Terminate() {
	c.stopReading(ErrShutdown)
	c.cancel()
}

// stopReading interrupts the current read, and makes all further waits for the client fail with why.
func (c *Conn) stopReading(why error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped == nil {
		close(c.halted)
	}
	c.stopped = why
	c.readUntil(past)
}

// Lost returns why a connection cannot continue after its Context has ended or a write has failed.
// That is the server's reason if it terminated the connection, or ErrCloseSilently if the client
// disconnected.
func (c *Conn) Lost() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.stopped, ErrCloseSilently)
}

// busySinceLastCheck reports whether the connection is still processing the same message as at the
// previous call. Only watchClients calls it.
func (c *Conn) busySinceLastCheck() bool {
	n := c.messages.Load()
	same := n == c.checked && n > 0
	c.checked = n
	return same && c.busy.Load()
}
