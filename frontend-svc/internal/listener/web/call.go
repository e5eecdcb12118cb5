package web

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/schema/catalog"
)

// call is one HTTP request and its response.
type call struct {
	s    *server
	conn *listener.Conn
	ctx  context.Context // canceled when the client disconnects
	r    *http.Request
	w    http.ResponseWriter
	id   string
	user *catalog.User
	sess *session.Session // nil until it is needed
	in   *buffer          // nil until the body is read

	status int
	header http.Header
	out    *buffer
	sent   bool // the handler has taken over sending the response
}

func (s *server) handler(serve func(*call) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := &call{
			s: s, conn: listener.ConnOf(r.Context()), ctx: r.Context(), r: r, w: w, id: requestID(r),
			status: http.StatusOK, header: w.Header(),
		}
		c.out = c.newBuffer()
		defer c.out.free()
		c.header["X-Request-Id"] = []string{c.id}
		c.header["Content-Security-Policy"] = dataPolicy
		c.header["X-Content-Type-Options"] = noSniff
		c.header["Cache-Control"] = noStore
		if r.ContentLength != 0 { // even if net/http only discards the body
			c.readUntil(time.Now().Add(s.cfg.StartTimeout))
		}
		err := s.checkHost(r)
		if err == nil {
			err = c.conn.Guard(func() error { return serve(c) })
		}
		// Release before responding, so that the client's next request cannot find locks that this
		// one still holds.
		c.release()
		switch {
		case c.sent:
		case err != nil:
			c.sendError(err)
		default:
			c.sendResponse(jsonType)
		}
	}
}

// requestID returns the client's X-Request-Id if it is safe to log, and otherwise generates one.
func requestID(r *http.Request) string {
	id := r.Header.Get("X-Request-Id")
	if id == "" || len(id) > 64 || strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return strconv.FormatUint(rand.Uint64(), 36)
	}
	return id
}

// admit admits and authenticates the client, as far as the route's access level requires.
func (c *call) admit(who access) error {
	if who == always {
		return nil
	}
	if err := c.conn.Admit(); err != nil || who == anybody {
		return err
	}
	login, err := c.authenticate()
	if err == nil {
		err = c.conn.Register(login)
	}
	if err == nil {
		c.user = &login.Role.User
		c.out.role = c.user.ID
	}
	return err
}

func (c *call) session() *session.Session {
	if c.sess == nil {
		c.sess = c.conn.NewSession()
	}
	return c.sess
}

// release frees all resources of the call except the response buffer.
func (c *call) release() {
	if c.sess != nil {
		c.conn.CloseSession(c.sess)
	}
	if c.in != nil {
		c.in.free()
	}
	c.sess, c.in = nil, nil
	c.conn.Logout()
}

// sendResponse sends the response. It ignores write errors, whose only consequence is that the connection
// closes.
func (c *call) sendResponse(contentType []string) {
	if len(c.out.b) == 0 {
		c.w.WriteHeader(c.status)
		return
	}
	c.out.writeRaw("\n")
	c.header["Content-Type"] = contentType
	if len(c.out.b) >= compressFrom && acceptsGzip(c.r) {
		z, done := c.newGzipWriter()
		defer done()
		c.w.WriteHeader(c.status)
		z.Write(c.out.b)
		return
	}
	c.header["Content-Length"] = []string{strconv.Itoa(len(c.out.b))}
	c.w.WriteHeader(c.status)
	c.w.Write(c.out.b)
}
