package ilp

import (
	"context"
	"errors"
	"fmt"
	"time"

	"nodedb.internal/frontend-svc/internal/lineprotocol"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/series"
)

const (
	// flushDelay is how long the first line of a chunk waits for more lines.
	flushDelay = 20 * time.Millisecond
	// warnInterval is the minimum time between two warnings about one connection.
	warnInterval = 10 * time.Second
)

var (
	errFlushDue    = errors.New("the chunk is due")
	errNoPlainUser = dberr.New(dberr.InvalidAuthorization,
		"plain lines need a client certificate or a server with --ilp-tcp-user; otherwise send them to /write over HTTP")
)

// plainConn is a connection that sends lines without HTTP. It alternates between reading a chunk
// and storing it, so at most one chunk and one line have been read but are not durable.
type plainConn struct {
	*listener.Conn
	server  *server
	session *session.Session
	memory  reservation

	flushAt time.Time // zero while the chunk is empty
	// unlogged has the lines since the last warning about rejected lines.
	unlogged               lineprotocol.Report
	warnedAt, retryNotedAt time.Time
}

func (s *server) servePlain(conn *listener.Conn) {
	c := &plainConn{Conn: conn, server: s}
	c.Run(c.logIn, c.receiveLines, func(err error) error {
		_, failed := fmt.Fprintf(c, "error: %s\n", listener.ToClientError(err).Message)
		return failed
	})
	if c.session != nil {
		c.logRejections()
		c.memory.release()
		c.CloseSession(c.session)
	}
}

func (c *plainConn) logIn() error {
	if err := c.Admit(); err != nil {
		return err
	}
	login, err := c.authenticate()
	if err != nil {
		return err
	}
	if err := c.Register(login); err != nil {
		return err
	}
	c.session, c.memory = c.NewSession(), reservation{listener: c.Listener, role: login.Role.ID}
	c.Started()
	return nil
}

func (c *plainConn) authenticate() (*security.Login, error) {
	switch user := c.server.cfg.TCPUser; {
	case c.CommonName() != "":
		return c.Login(c.Context(), "", "")
	case user != "":
		return c.Trust(user)
	}
	return nil, errNoPlainUser
}

// readerFunc is a function that is an io.Reader.
type readerFunc func([]byte) (int, error)

// Read calls the function.
func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func (c *plainConn) receiveLines() error {
	p := lineprotocol.NewParser(lineprotocol.Options{})
	src := readerFunc(func(b []byte) (int, error) {
		n, err := c.ReceiveBytes(b, listener.Wait{Idle: true, Until: c.flushAt, Late: errFlushDue})
		p.SetNow(clock.Now())
		return n, err
	})
	for {
		readErr := p.Fill(src)
		if c.InputEnded() {
			p.Finish()
		}
		if readErr == nil {
			readErr = c.memory.resize(p.Bytes())
		}
		for p.Full() || readErr != nil && !p.Empty() {
			if err := c.storeChunk(p.Take()); err != nil {
				return err
			}
			c.flushAt = time.Time{}
		}
		switch {
		case readErr == errFlushDue, readErr == error(errNoMemory):
			// The chunk has been stored, so this shrinks the reservation unless memory is short.
			if err := c.retry(func() error { return c.memory.resize(p.Bytes()) }); err != nil {
				return err
			}
		case readErr != nil:
			return readErr
		case c.flushAt.IsZero() && !p.Empty():
			c.flushAt = time.Now().Add(flushDelay)
		}
	}
}

// storeChunk does not use the connection's context, because a client may close the connection as
// soon as it has written its lines.
func (c *plainConn) storeChunk(chunk *lineprotocol.Chunk) error {
	err := c.server.storeChunk(c.Listener.Context(), chunk, c.ingest, &c.unlogged)
	if time.Since(c.warnedAt) >= warnInterval {
		c.logRejections()
	}
	if err != nil {
		c.Listener.Logger.Warn("closing a connection whose lines cannot be stored", "remote", c.Remote, "lost_lines", c.unlogged.Failed, "err", err)
	}
	return err
}

func (c *plainConn) ingest(ctx context.Context, collection string, points *series.Points) (out session.Ingested, err error) {
	err = c.retry(func() (err error) {
		out, err = c.session.Ingest(ctx, "", collection, points)
		return err
	})
	return out, err
}

// retry repeats an attempt while it fails temporarily, until the session or the listener ends.
func (c *plainConn) retry(attempt func() error) error {
	for failures := 0; ; failures++ {
		err := attempt()
		if err == nil || !isTemporary(err) {
			return err
		}
		if ended := c.session.Ended(); ended != nil {
			return ended
		}
		if time.Since(c.retryNotedAt) >= warnInterval {
			c.retryNotedAt = time.Now()
			c.Listener.Logger.Warn("reading is paused until lines can be stored again", "remote", c.Remote, "err", err)
		}
		if !backoff.Sleep(c.Listener.Context(), backoff.Delay(failures, 10*time.Millisecond, time.Second)) {
			return listener.ErrShutdown
		}
	}
}

func (c *plainConn) logRejections() {
	if c.unlogged.Rejected() == 0 {
		return
	}
	first := c.unlogged.Rejections[0]
	c.Listener.Logger.Warn("lines were rejected", "remote", c.Remote, "count", c.unlogged.Rejected(), "first_line", first.Line, "reason", first.Reason)
	c.unlogged, c.warnedAt = lineprotocol.Report{Failed: c.unlogged.Failed}, time.Now()
}
