package pgwire

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/frontend-svc/internal/listener"
)

// Protocol describes the PostgreSQL protocol.
var Protocol = listener.Protocol{Name: "pgwire", Prefix: "pg", Clients: "PostgreSQL clients", Port: 6432, ALPN: alpn}

// server is the state that all connections of a listener share.
type server struct {
	*listener.Listener
	cancels prometheus.Counter

	mu    sync.Mutex
	byPID map[int32]*conn // connections that have a session
}

// New returns a listener for PostgreSQL clients.
func New(cfg listener.Config, o listener.Options) (*listener.Listener, error) {
	s, err := newServer(cfg, o)
	return s.Listener, err
}

func newServer(cfg listener.Config, o listener.Options) (s *server, err error) {
	s = &server{byPID: map[int32]*conn{}, cancels: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "nodedb_pgwire_cancel_requests_total", Help: "Cancel requests received with a valid cancel key.",
	})}
	if o.Metrics != nil {
		o.Metrics.MustRegister(s.cancels)
	}
	s.Listener, err = listener.New(Protocol, cfg, o, func(c *listener.Conn) { newConn(s, c).serve() })
	return s, err
}

// registerCancelKey generates the connection's cancel key and registers it for cancel requests. The key has
// 4 bytes, or 32 if long is set, for protocol 3.2.
func (s *server) registerCancelKey(c *conn, long bool) {
	c.key = make([]byte, 4)
	if long {
		c.key = make([]byte, 32)
	}
	rand.Read(c.key)
	s.mu.Lock()
	s.byPID[c.PID] = c
	s.mu.Unlock()
}

func (s *server) unregisterCancelKey(c *conn) {
	s.mu.Lock()
	delete(s.byPID, c.PID)
	s.mu.Unlock()
}

// cancelRequest cancels the running statement of the session that the request names, if the key
// matches. The requester gets no response in either case.
func (s *server) cancelRequest(body []byte) {
	if len(body) < 12 || len(body) > 264 {
		return
	}
	pid, key := int32(binary.BigEndian.Uint32(body[4:])), body[8:]
	s.mu.Lock()
	c := s.byPID[pid]
	s.mu.Unlock()
	if c == nil || subtle.ConstantTimeCompare(key, c.key) != 1 {
		return
	}
	s.cancels.Inc()
	c.interruptCopy()
	ctx, cancel := context.WithTimeout(context.Background(), s.Config.StartTimeout)
	defer cancel()
	if err := s.Gateway.Cancel(ctx, c.id); err != nil {
		s.Logger.Warn("a cancel request failed", "pid", pid, "err", err)
	}
}
