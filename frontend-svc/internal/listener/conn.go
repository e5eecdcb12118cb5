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

// Conn is one client's connection. It belongs to the goroutine that serves the client. Other
// goroutines may call only Context, Terminate and Interrupt.
type Conn struct {
	net.Conn // the socket, or TLS over it
	Listener *Listener
	Remote   string
	TLS      *tls.ConnectionState // nil without encryption
	PID      int32                // PID of its most recent session

	addr   netip.Addr      // the client's IP address
	login  *security.Login // set by the most recent Register
	proven string          // verifier of the last correct password
	halted chan struct{}   // closed when stopped is set

	raw    net.Conn // the socket
	r      *reader  // nil before the first message
	ctx    context.Context
	cancel context.CancelFunc
	// writeTimeout is the time limit for a write, or 0 if Write does not set deadlines. writeDeadline is
	// the deadline that is currently set on the socket.
	writeTimeout  time.Duration
	writeDeadline time.Time

	// reserved is how much memory for long messages the connection holds. It counts against the
	// share of the role payer.
	reserved int
	payer    catalog.ID

	// awaiting is the argument of the running Receive. messageDue is when the message that has partly
	// arrived has to make progress, or zero if there is no such deadline.
	awaiting   Wait
	messageDue time.Time
	inputEnded bool      // see InputEnded
	gracedAt   time.Time // see Wait.Subscribed

	// These fields describe the handshake. Listener.mu guards them.
	from        netip.Prefix // the client's network
	arrival     uint64       // sequence number among all connections
	sentRequest bool         // the client has sent its first request
	evicted     bool         // evicted in favor of a newer connection
	registered  bool

	// counted is the role whose CONNECTION LIMIT the connection counts against, until Logout. It is
	// atomic because an HTTP connection may end while its request is still running.
	counted atomic.Pointer[security.Role]

	messages atomic.Uint64 // number of messages received
	checked  uint64        // value of messages at the last check by watchClients
	busy     atomic.Bool   // not waiting for the client

	mu          sync.Mutex
	waiting     bool  // blocked waiting for a message
	idle        bool  // waiting outside a transaction
	stopped     error // error that the next wait for the client returns
	interrupted bool
	deadline    time.Time // current read deadline
}

// NewConn wraps nc in a Conn. The connection does not get a startup slot, unlike those that the
// listener accepts from its own socket.
func (d *Listener) NewConn(nc net.Conn) *Conn {
	c := &Conn{Conn: nc, Listener: d, raw: nc, Remote: nc.RemoteAddr().String(), halted: make(chan struct{})}
	c.addr = security.Address(c.Remote)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Context returns the context for all work done for the client. It is canceled when the client
// disconnects or the server terminates the connection.
func (c *Conn) Context() context.Context { return c.ctx }

// Read reads from the connection and counts the bytes in the metrics.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.Listener.Metrics.in.Add(float64(max(n, 0)))
	return n, err
}

// Write writes b, and fails if the client does not accept it within WriteTimeout.
func (c *Conn) Write(b []byte) (int, error) {
	if c.writeTimeout > 0 {
		// Setting the deadline costs more than reading the clock, so it is renewed only after a
		// quarter of the timeout has passed.
		if now := time.Now(); c.writeDeadline.Sub(now) < c.writeTimeout*3/4 {
			c.writeDeadline = now.Add(c.writeTimeout)
			c.SetWriteDeadline(c.writeDeadline)
		}
	}
	n, err := c.Conn.Write(b)
	c.Listener.Metrics.out.Add(float64(max(n, 0)))
	return n, err
}

// Started marks the end of the handshake. It removes the handshake's deadline and allows long
// messages.
func (c *Conn) Started() {
	c.SetDeadline(time.Time{})
	c.writeTimeout = c.Listener.Config.WriteTimeout
	c.reader().max = int(c.Listener.Config.MaxMessage)
	c.r.progress = c.extendMessageDeadline
	if c.login != nil {
		c.chargeTo(c.login.Role.ID)
	}
}

// Run serves a connection that has a session. It calls start for the handshake and then loop for
// the requests. If either fails, tell sends the error to the client. The connection's Context is
// canceled when Run returns.
func (c *Conn) Run(start, loop func() error, tell func(error) error) {
	defer c.cancel()
	if err := c.Guard(start); err != nil {
		if c.Listener.wasEvicted(c) {
			err = ErrTooMany // the eviction is what made the read fail
		}
		if err != ErrCloseSilently {
			c.Listener.Logger.Info("a client was refused", "remote", c.Remote, "err", err)
			c.Listener.Metrics.Refuse(err)
			c.sendFinalError(err, tell)
		}
		return
	}
	if err := c.Guard(loop); err != nil && err != ErrCloseSilently {
		c.Listener.Metrics.Failure(err)
		c.sendFinalError(err, tell)
	}
}

// Guard runs f and converts a panic into an error, so that the panic ends only the connection and
// not the process.
func (c *Conn) Guard(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			panics.Log(c.Listener.Logger, "a connection", panics.Capture(v), "remote", c.Remote)
			err = dberr.New(dberr.Internal, "terminating connection due to an internal error")
		}
	}()
	return f()
}

// sendFinalError sends the error that terminates the connection.
func (c *Conn) sendFinalError(err error, tell func(error) error) {
	if e, ok := dberr.As(err); !ok {
		c.Listener.Logger.Debug("a connection ended", "remote", c.Remote, "err", err)
		return
	} else if e.Code == dberr.Internal {
		c.Listener.Logger.Error("a connection ended", "remote", c.Remote, "err", err)
	}
	c.Conn.SetWriteDeadline(time.Now().Add(time.Second))
	c.writeTimeout = 0
	if c.Listener.isDraining() && hasPendingBytes(c.raw) {
		c.sendFinalErrorInPipeline(err, tell)
		return
	}
	if tell(err) != nil || !c.mayHaveUnreadInput(err) {
		return
	}
	// Closing a socket with unread input resets the connection, and the client may then never read
	// the error.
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
		left, pause, total = max(left, 2*int(c.Listener.Config.MaxMessage)), 500*time.Millisecond, 5*time.Second
	}
	if c.r != nil {
		c.r.release()
	}
	sink := make([]byte, ProgressStep)
	for end := time.Now().Add(total); left > 0; {
		c.raw.SetReadDeadline(earlierDeadline(end, time.Now().Add(pause)))
		n, err := c.raw.Read(sink)
		if err != nil {
			return
		}
		left -= n
	}
}

// sendFinalErrorInPipeline is sendFinalError for a client in the middle of a pipeline, whose pending replies a
// connection reset would destroy. It discards the client's input while it writes, because the
// client may not read until it has written everything.
func (c *Conn) sendFinalErrorInPipeline(err error, tell func(error) error) {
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

// mayHaveUnreadInput reports whether the client may have sent data that was not read.
func (c *Conn) mayHaveUnreadInput(err error) bool {
	switch dberr.CodeOf(err) {
	case dberr.ProtocolViolation, dberr.ProgramLimitExceeded, dberr.OutOfMemory, dberr.Internal, dberr.TooManyConnections:
		return true
	}
	return c.r != nil && c.r.w > c.r.r
}

func (c *Conn) cleanUp() {
	c.cancel()
	c.Close()
	if c.r != nil {
		c.r.release()
	}
	c.Logout()
	c.Listener.removeConn(c)
}
