package listener

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"time"
)

const (
	maxHeader = 32 << 10
	// keepAlive is how long an HTTP connection may stay idle between requests.
	keepAlive = 2 * time.Minute
)

type connKey struct{}

// ConnOf returns the connection of a request that arrived at a listener created by NewHTTP.
func ConnOf(ctx context.Context) *Conn { return ctx.Value(connKey{}).(*Conn) }

// NewHTTP returns a listener for HTTP/1.1, with and without TLS. The handler h must call Admit and
// Register on the ConnOf each request, and must limit the size of request bodies. If it hijacks a
// connection, it must watch Draining and close the connection itself.
func NewHTTP(p Protocol, cfg Config, o Options, h http.Handler) (*Listener, error) {
	return NewHTTPOrPlain(p, cfg, o, h, nil)
}

// NewHTTPOrPlain is NewHTTP for a port that also accepts a protocol of text lines. If the first
// line of a connection is not an HTTP request, plain serves the connection from its first byte.
func NewHTTPOrPlain(p Protocol, cfg Config, o Options, h http.Handler, plain func(*Conn)) (*Listener, error) {
	in := &httpHandover{plain: plain, conns: make(chan net.Conn), closed: make(chan struct{})}
	d, err := New(p, cfg, o, in.serve)
	if err != nil {
		return nil, err
	}
	in.listener = d
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.TLS = ConnOf(r.Context()).TLS
			h.ServeHTTP(w, r)
		}),
		ConnContext: func(_ context.Context, nc net.Conn) context.Context {
			c := nc.(*httpConn).Conn
			return context.WithValue(c.ctx, connKey{}, c)
		},
		ConnState: func(nc net.Conn, state http.ConnState) {
			if state == http.StateIdle && d.isDraining() {
				nc.Close()
			}
		},
		ReadHeaderTimeout: cfg.StartTimeout,
		IdleTimeout:       keepAlive,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(d.Logger.Handler(), slog.LevelWarn),

		DisableGeneralOptionsHandler: true, // it would wait indefinitely for a body
	}
	d.background = func(ctx context.Context) {
		context.AfterFunc(d.leaving, func() { server.SetKeepAlivesEnabled(false) })
		context.AfterFunc(ctx, func() { server.Close() })
		server.Serve(in)
	}
	return d, nil
}

// httpHandover is the net.Listener through which net/http receives the connections of a Listener.
type httpHandover struct {
	listener *Listener
	plain    func(*Conn) // nil if the port accepts only HTTP
	conns    chan net.Conn
	closed   chan struct{}
}

func (h *httpHandover) serve(c *Conn) {
	if c.Sniff() != nil {
		return
	}
	if h.plain != nil {
		line, err := c.peekLine()
		if err != nil {
			return
		}
		if !requestLine.Match(line) {
			h.plain(c)
			return
		}
	}
	c.SetWriteDeadline(time.Time{})
	c.writeTimeout = c.Listener.Config.WriteTimeout
	back := make(chan struct{})
	h.conns <- &httpConn{Conn: c, release: sync.OnceFunc(func() { close(back) })}
	<-back
}

// requestLine matches the first line of an HTTP request, or its beginning if it is incomplete.
var requestLine = regexp.MustCompile(`^[A-Za-z]+ ([^ \n]+ HTTP/\d\.\d\r?\n|/[^\n]*$)`)

// peekLine returns the beginning of the input without consuming it. It reads until it has a
// newline, the end of the input, or maxHeader bytes.
func (c *Conn) peekLine() ([]byte, error) {
	var head []byte
	for complete := false; !complete && len(head) < maxHeader; {
		head = slices.Grow(head, 512)
		fresh := head[len(head):cap(head)]
		n, err := c.Conn.Read(fresh)
		if err != nil && err != io.EOF {
			return nil, err
		}
		head, complete = head[:len(head)+n], err == io.EOF || slices.Contains(fresh[:n], '\n')
	}
	c.Conn = &prefixed{Conn: c.Conn, first: head}
	return head, nil
}

// Accept returns the next connection that has sent data.
func (h *httpHandover) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close makes Accept fail. net/http calls it only once.
func (h *httpHandover) Close() error {
	close(h.closed)
	return nil
}

// Addr returns the listener's address.
func (h *httpHandover) Addr() net.Addr { return h.listener.Addr() }

// httpConn is a connection that net/http is serving. It prevents net/http from overriding the deadlines
// that the listener has set.
type httpConn struct {
	*Conn
	release func()
}

// SetReadDeadline sets the read deadline, unless the listener has stopped all reading.
func (l *httpConn) SetReadDeadline(t time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped == nil {
		l.readUntil(t)
	}
	return nil
}

// SetDeadline sets only the read deadline.
func (l *httpConn) SetDeadline(t time.Time) error { return l.SetReadDeadline(t) }

// SetWriteDeadline does nothing, because WriteTimeout applies to every write.
func (l *httpConn) SetWriteDeadline(time.Time) error { return nil }

// CloseWrite half-closes the socket, so that a client can read an error response even if its
// request was not read completely.
func (l *httpConn) CloseWrite() error {
	if t, ok := l.raw.(interface{ CloseWrite() error }); ok {
		return t.CloseWrite()
	}
	return nil
}

// Close closes the connection and lets the listener's goroutine for it finish.
func (l *httpConn) Close() error {
	defer l.release()
	return l.Conn.Close()
}
