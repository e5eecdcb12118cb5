package listener

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
)

// Conn is one client's connection. Its goroutine owns it; others may call Context, Cut
// and Interrupt.
type Conn struct {
	net.Conn // the socket, or TLS over it
	Door     *Door
	Remote   string
	TLS      *tls.ConnectionState // nil without encryption
	PID      int32                // of its last session

	addr   netip.Addr      // the client's
	login  *security.Login // of the last Register
	proven string          // the verifier of the last password that was right
	halted chan struct{}   // closed when stopped is set

	raw    net.Conn // the socket
	r      *reader  // nil before the first message
	ctx    context.Context
	cancel context.CancelFunc
	// patience is the time for a write, 0 if it has none of its own; expires is the
	// deadline that the socket has.
	patience time.Duration
	expires  time.Time

	// reserved is the memory for long messages that it holds, out of the share of payer.
	reserved int
	payer    catalog.ID

	// awaiting is the argument of the running Receive. messageDue is when the message that has partly
	// arrived has to make progress, or zero if there is no such deadline.
	awaiting   Wait
	messageDue time.Time
	inputEnded bool // see InputEnded

	// Of its start; the door's mutex guards them.
	from       netip.Prefix // the client's network
	arrival    uint64       // its number among all connections
	spoke      bool         // it has said what it wants
	turned     bool         // it gave up its place to another
	registered bool

	// counted is the role of login until Logout: a connection of HTTP may end under its request.
	counted atomic.Pointer[security.Role]

	messages atomic.Uint64 // received so far
	checked  uint64        // messages at the last look of watchClients
	busy     atomic.Bool   // not waiting for the client

	mu          sync.Mutex
	waiting     bool  // for a message
	idle        bool  // waiting between transactions
	stopped     error // what it is to end with as soon as it waits
	interrupted bool
	deadline    time.Time // of reads
}

// NewConn makes a connection of nc. It has no seat: those of the door's socket get one.
func (d *Door) NewConn(nc net.Conn) *Conn {
	c := &Conn{Conn: nc, Door: d, raw: nc, Remote: nc.RemoteAddr().String(), halted: make(chan struct{})}
	c.addr = security.Address(c.Remote)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Context is that of everything that runs for the client. It ends when the client is
// gone, or cut off.
func (c *Conn) Context() context.Context { return c.ctx }

// Read counts what it reads.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.Door.Metrics.in.Add(float64(max(n, 0)))
	return n, err
}

// Write gives the client WriteTimeout to take b.
func (c *Conn) Write(b []byte) (int, error) {
	if c.patience > 0 {
		// Moving the deadline costs more than looking at the clock: it is moved
		// when a quarter of the time is used up.
		if now := time.Now(); c.expires.Sub(now) < c.patience*3/4 {
			c.expires = now.Add(c.patience)
			c.SetWriteDeadline(c.expires)
		}
	}
	n, err := c.Conn.Write(b)
	c.Door.Metrics.out.Add(float64(max(n, 0)))
	return n, err
}

// Started ends the client's start: it has time now, and may send long messages.
func (c *Conn) Started() {
	c.SetDeadline(time.Time{})
	c.patience = c.Door.Config.WriteTimeout
	c.reader().max = int(c.Door.Config.MaxMessage)
	c.r.progress = c.extendMessageDeadline
	if c.login != nil {
		c.chargeTo(c.login.Role.ID)
	}
}

// Run is the life of a connection with a session: start leads to it, loop serves it, and
// tell sends the error that ends either. The Context has ended afterwards.
func (c *Conn) Run(start, loop func() error, tell func(error) error) {
	defer c.cancel()
	if err := c.Guard(start); err != nil {
		if c.Door.turnedAway(c) {
			err = ErrTooMany // and that is why nothing could be read
		}
		if err != ErrQuiet {
			c.Door.Logger.Info("a client was refused", "remote", c.Remote, "err", err)
			c.Door.Metrics.Refuse(err)
			c.farewell(err, tell)
		}
		return
	}
	if err := c.Guard(loop); err != nil && err != ErrQuiet {
		c.Door.Metrics.Failure(err)
		c.farewell(err, tell)
	}
}

// Guard runs f; a panic costs the connection and not the process.
func (c *Conn) Guard(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			panics.Log(c.Door.Logger, "a connection", panics.Capture(v), "remote", c.Remote)
			err = dberr.New(dberr.Internal, "terminating connection due to an internal error")
		}
	}()
	return f()
}

// farewell sends the error that ends the connection.
func (c *Conn) farewell(err error, tell func(error) error) {
	if e, ok := dberr.As(err); !ok {
		c.Door.Logger.Debug("a connection ended", "remote", c.Remote, "err", err)
		return
	} else if e.Code == dberr.Internal {
		c.Door.Logger.Error("a connection ended", "remote", c.Remote, "err", err)
	}
	c.Conn.SetWriteDeadline(time.Now().Add(time.Second))
	c.patience = 0
	if c.Door.draining() && underWay(c.raw) {
		c.seeOut(err, tell)
		return
	}
	if tell(err) != nil || !c.unread(err) {
		return
	}
	// Closing with unread bytes resets the connection, and the client may never
	// read why.
	if t, ok := c.raw.(interface{ CloseWrite() error }); ok {
		t.CloseWrite()
		c.discardInput()
	}
}

// discardInput reads until the client closes the connection or pauses. Most clients read an error
// only after they have written their whole message, so a client that has logged in may finish a
// long one.
func (c *Conn) discardInput() {
	left, pause, total := 1<<20, 200*time.Millisecond, 200*time.Millisecond
	if c.registered {
		left, pause, total = max(left, 2*int(c.Door.Config.MaxMessage)), 500*time.Millisecond, 5*time.Second
	}
	if c.r != nil {
		c.r.release()
	}
	sink := make([]byte, ProgressStep)
	for end := time.Now().Add(total); left > 0; {
		c.raw.SetReadDeadline(earlier(end, time.Now().Add(pause)))
		n, err := c.raw.Read(sink)
		if err != nil {
			return
		}
		left -= n
	}
}

// seeOut is farewell for a client in the middle of a pipeline, whose replies a reset would destroy. What it
// sends is thrown away meanwhile: it may not read before it has written all.
func (c *Conn) seeOut(err error, tell func(error) error) {
	c.raw.SetReadDeadline(time.Now().Add(2 * time.Second))
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		io.Copy(io.Discard, c.raw)
	}()
	if t, ok := c.raw.(interface{ CloseWrite() error }); tell(err) == nil && ok {
		t.CloseWrite()
		<-gone
	}
}

// unread reports whether the client may have sent more than was read.
func (c *Conn) unread(err error) bool {
	switch dberr.CodeOf(err) {
	case dberr.ProtocolViolation, dberr.ProgramLimitExceeded, dberr.OutOfMemory, dberr.Internal, dberr.TooManyConnections:
		return true
	}
	return c.r != nil && c.r.w > c.r.r
}

func (c *Conn) end() {
	c.cancel()
	c.Close()
	if c.r != nil {
		c.r.release()
	}
	c.Logout()
	c.Door.forget(c)
}
