package resp

import (
	"context"
	"runtime"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
)

// conn is one client's connection.
type conn struct {
	*listener.Conn
	listener *redisListener
	in       reader
	w        resp.Writer // replies not yet written to the socket
	spool    *spool
	// endReason is the reason why the connection is ending. No command starts once it is set.
	endReason error

	// s and user are nil until the client logs in, which it must do before loginBy.
	s       *session.Session
	user    *security.Role // the role as of the login
	loginBy time.Time
	// stalled is how long the connection has waited for the next listener.ProgressStep bytes of a long
	// command, and arrived is how many of them it has received.
	stalled time.Duration
	arrived int

	db target // the keyspace chosen with SELECT
	// segment is the pending pipeline segment: the commands for shards that were not sent yet. writes
	// is set if any of them writes, and last is the name of the last one.
	segment      []byte
	writes       bool
	last         string
	bodies       int // bytes of script bodies in segment that EVALSHA expanded
	request      batchEntry
	requestCtx   context.Context // if not nil, cancels the requests of this connection
	hasReplySlot bool            // holds a large-reply slot

	txn transaction
	sub subscriber
	// about holds the values set with CLIENT SETNAME and CLIENT SETINFO.
	about struct {
		name, library, version string
	}
	opened time.Time
	// held is set while w collects replies for the listener's own use, which must not be flushed to
	// the client. muted is set while CLIENT REPLY discards replies. If skips is not 0, it counts the
	// commands until replies resume.
	held, muted bool
	skips       int
}

func (d *redisListener) serve(lc *listener.Conn) {
	d.connections.Add(1)
	c := &conn{Conn: lc, listener: d, spool: newSpool(lc.Conn, &d.spools), db: numberedTarget(0), opened: time.Now()}
	lc.Conn = c.spool
	c.in = reader{max: int(d.Config.MaxMessage), reserve: c.Reserve}
	c.loginBy = c.opened.Add(d.Config.StartTimeout)
	c.request.wake = make(chan bool, 1)
	c.Run(c.startSession, func() error { return c.serveCommands(false) }, c.sendFinalError)
	c.logOut()
	c.in.resize(0)
	c.holdBodies(0)
}

// startSession serves a new connection from its first byte until it has a session.
func (c *conn) startSession() error {
	c.spool.direct = true
	if err := c.Sniff(); err != nil {
		return err
	}
	c.spool.direct = false
	if c.CommonName() != "" && c.Admit() == nil {
		if err := c.logIn("", ""); err != nil { // the client may still send a password
			c.listener.Logger.Debug("login by client certificate failed", "remote", c.Remote, "err", err)
		}
	}
	return c.serveCommands(true)
}

// serveCommands serves commands until the connection ends or, if starting is set, until the client has a
// session.
func (c *conn) serveCommands(starting bool) error {
	count := uint64(0)
	defer func() { c.listener.commands.Add(count) }()
	for c.endReason == nil {
		if starting && c.s != nil {
			return nil
		}
		args, err := c.in.next()
		if args != nil {
			count++
			c.dispatch(args)
			continue
		}
		c.flushSegment()
		c.listener.commands.Add(count)
		if count = 0; err == nil {
			err = c.receive()
		}
		c.setEndReason(err)
	}
	if c.flush(); c.endReason == listener.ErrCloseSilently && c.s != nil { // the client may have only half-closed the socket
		c.spool.awaitDrained(c.Context(), 0)
	}
	return c.endReason
}

// setEndReason records why the connection ends. Only the first non-nil reason is kept.
func (c *conn) setEndReason(why error) {
	if c.endReason == nil {
		c.endReason = why
	}
}

// receive flushes the replies, and waits for more input or a pub/sub message.
func (c *conn) receive() error {
	c.deliverMessages()
	if c.flush(); c.endReason != nil {
		return c.endReason
	}
	wait := listener.Wait{Until: c.loginBy, Late: listener.ErrCloseSilently}
	if c.s != nil {
		c.s.EndRequest()
		wait = listener.Wait{Idle: !c.txn.open}
		if timeout, late := c.s.IdleTimeout(); timeout > 0 && c.sub.total == 0 {
			wait.Until, wait.Late = time.Now().Add(timeout), late
		}
	}
	if c.request.sharedLast { // yield first: input is more likely once the batch's other clients have been served
		c.request.sharedLast = false
		runtime.Gosched()
	}
	room, err := c.in.freeSpace()
	if err != nil {
		return err
	}
	n, err := c.read(room, wait)
	if c.in.w += n; err == listener.ErrInterrupted {
		return nil
	}
	return err
}

var errCommandTimeout = protocolError("timed out waiting for the rest of a large command")

// read calls ReceiveBytes. In the middle of a large command it applies a timeout, because the
// command holds memory that other connections need.
func (c *conn) read(room []byte, wait listener.Wait) (int, error) {
	timeout := c.listener.Config.WriteTimeout
	if c.in.w-c.in.r < keptBuffer || timeout == 0 {
		c.stalled, c.arrived = 0, 0
		return c.ReceiveBytes(room, wait)
	}
	began := time.Now()
	if until := began.Add(timeout - c.stalled); wait.Until.IsZero() || until.Before(wait.Until) {
		wait.Until, wait.Late = until, errCommandTimeout
	}
	n, err := c.ReceiveBytes(room, wait)
	c.stalled += time.Since(began)
	if c.arrived += n; c.arrived >= listener.ProgressStep {
		c.stalled, c.arrived = 0, 0
	}
	return n, err
}

// writeLargeReply calls reply with more bytes reserved, for a reply that exceeds the connection's
// unaccounted buffer by that much. It writes an error if the memory is not available.
func (c *conn) writeLargeReply(more int, reply func()) {
	if more = max(more, 0); !c.Reserve(more) {
		c.w.Error(c.recordFailure(errNoMemory))
		return
	}
	defer c.Reserve(-more)
	if reply(); more > 0 {
		c.flush()
	}
}

// dispatch adds a command to the pending segment, or handles it in the listener.
func (c *conn) dispatch(args [][]byte) {
	spec := command.Lookup(args[0])
	if spec != nil && spec.Does&command.Internal != 0 {
		spec = nil
	}
	// Fast path. No command that the listener handles itself has a key at a fixed position.
	if spec != nil && spec.Keys.First > 0 && spec.Fits(len(args)) && c.s != nil && !c.txn.open && !c.isSubscribedInRESP2() && !c.s.ReadOnly() {
		c.addCommand(spec, args)
	} else {
		c.dispatchSlow(spec, args)
	}
	if c.skips > 0 {
		c.countSkippedReply()
	}
	if len(c.w.Buf) >= keptBuffer {
		c.flush()
	}
}

// dispatchSlow is the slow path of dispatch.
func (c *conn) dispatchSlow(spec *command.Spec, args [][]byte) {
	o, refusal := findLocalCommand(spec, args)
	if o == nil && (command.Is(args[0], "post") || command.Is(args[0], "host:")) {
		c.listener.Logger.Info("received an HTTP request on the Redis port, possibly from a web page; closing the connection", "remote", c.Remote)
		c.w.Buf, c.segment = nil, nil
		c.setEndReason(listener.ErrCloseSilently)
		return
	}
	if refusal == "" {
		refusal = c.checkAllowed(o, spec)
	}
	switch {
	case refusal != "":
		c.flushSegment()
		c.rejectCommand(o, refusal)
	case c.txn.open && (o == nil || o.is&notQueued == 0):
		c.enqueue(o, spec, args)
	case o == nil || o.run == nil:
		if spec, refusal = c.rewriteEvalSHA(o, spec, args); refusal != "" {
			c.flushSegment()
			c.w.Error(refusal)
		} else if o != nil {
			c.addScript(spec, args)
		} else {
			c.addCommand(spec, args)
		}
	default:
		if c.flushSegment(); c.beginCommand(o.name) {
			o.run(c, args)
		}
	}
}

// checkAllowed returns an error reply if the command is not allowed in the connection's current state,
// and "" otherwise.
func (c *conn) checkAllowed(o *localCommand, spec *command.Spec) string {
	if o == nil {
		o = &localCommand{name: spec.Name}
	}
	if c.s == nil && o.name != "quit" {
		if err := c.Admit(); err != nil {
			return c.rejectLogin(err)
		}
		if o.is&public == 0 {
			return "NOAUTH Authentication required."
		}
	}
	if c.isSubscribedInRESP2() && o.is&whileSubscribed == 0 {
		return "ERR Can't execute '" + o.name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
	}
	changes := o.name == "flushall" || o.name == "evalsha" || spec != nil && spec.Does&command.Writes&^command.Publishes != 0
	if changes && c.s != nil && c.s.ReadOnly() {
		return "READONLY You can't write: default_transaction_read_only is on for this user."
	}
	return ""
}

// beginCommand records the current command in the session's activity. It returns false if the connection is
// ending.
func (c *conn) beginCommand(name string) bool {
	if c.s != nil {
		c.setEndReason(c.s.BeginRequest(name))
	}
	return c.endReason == nil
}

// appendReplies appends replies to the output buffer. Large replies bypass the buffer.
func (c *conn) appendReplies(replies []byte) {
	if len(c.w.Buf)+len(replies) < keptBuffer || c.held {
		c.w.Buf = append(c.w.Buf, replies...)
		return
	}
	c.flush()
	c.write(replies)
}

func (c *conn) flush() {
	if c.held {
		return
	}
	c.write(c.w.Buf)
	c.w.Buf = resetBuffer(c.w.Buf)
}

// write sends b. It blocks only while the client has too many unread replies, which stops the
// client from sending more commands.
func (c *conn) write(b []byte) {
	if len(b) == 0 || c.muted {
		return
	}
	_, err := c.Write(b)
	c.releaseReplySlot()
	ctx, most := c.Context(), c.listener.spools.limit/2
	if c.s == nil && c.spool.bytes.Load() > 0 { // unauthenticated clients may not use spool memory
		late, cancel := context.WithDeadline(ctx, c.loginBy)
		defer cancel()
		ctx, most = late, 0
	}
	if err != nil || !c.spool.awaitDrained(ctx, most) {
		c.setEndReason(c.Lost())
	}
}

// resetBuffer truncates a buffer for reuse, or returns nil if it is too large to keep.
func resetBuffer(b []byte) []byte {
	if cap(b) > 2*keptBuffer {
		return nil
	}
	return b[:0]
}

// sendFinalError sends the error that ends the connection. As in Redis, a client that is disconnected by
// a shutdown or idle timeout gets no error. It would mistake the error for a reply, whereas a
// closed socket makes it reconnect.
func (c *conn) sendFinalError(err error) error {
	if code := dberr.CodeOf(err); code != dberr.AdminShutdown && code != dberr.IdleSessionTimeout {
		c.w.Error(errorReply(err))
	}
	c.held, c.muted = false, false
	c.flush()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	c.spool.awaitDrained(ctx, 0)
	return ctx.Err()
}

func (c *conn) flags() keyspace.Flags {
	if c.w.V3 {
		return keyspace.V3
	}
	return 0
}
