package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/socket"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport/mux"
	"nodedb.internal/services/rpc/wire"
)

// ALPN names the protocol of connections between processes, with its version.
const ALPN = "nodedb/11"

// Peer identifies the other end of a connection, according to its certificate.
type Peer struct {
	Role, Node string
	Epoch      uint64 // the boot epoch that the peer reported
}

// Handler handles a request from a peer. It must follow the rules of mux.Handler.
type Handler func(ctx context.Context, p Peer, m wire.Method, body []byte, part func([]byte) error) ([]byte, error)

// Credentials provides an Endpoint's TLS configurations and identifies peers. The functions are
// called for each connection, so that certificates can be replaced.
type Credentials struct {
	Server, Client func() *tls.Config
	// Identify returns the peer's role and name from the certificate of a verified connection.
	Identify func(tls.ConnectionState) (role, node string, err error)
}

// Config configures an Endpoint. Node, Credentials and Resolve are required.
type Config struct {
	Addr        string // host:port to listen on; an empty host is every address, port 0 any
	Node, Role  string // must match this process's certificate
	Epoch       uint64 // boot epoch; a peer that sees a higher one drops its old connections
	Credentials Credentials
	// Resolve returns the address of a node, host:port, or "" if it has none yet.
	Resolve func(node string) string
	// ResetKey lets a restarted process tell its peers that their connections are gone. It must be
	// secret and stable across restarts. If it is zero, a random key is used until the process
	// exits.
	ResetKey [32]byte
	Logger   *slog.Logger // nil discards log messages
	// Datagram receives the datagrams that peers Post. If it is nil, datagrams are disabled in both
	// directions. It is called by one goroutine per connection and may keep b.
	Datagram func(from Peer, b []byte)

	MaxRequests       int           // limit on concurrent ordinary requests from all peers; 0 is 4096
	DialTimeout       time.Duration // 0 is 1 s
	Grace             time.Duration // see mux.Config; 0 is 2 s
	HeartbeatInterval time.Duration // 0 is 100 ms
	// AlwaysHeartbeat reports whether heartbeats are always exchanged with peers of a role. If it is
	// nil, that applies to all roles. Other peers exchange heartbeats, and can become unresponsive,
	// only while a request is in flight.
	AlwaysHeartbeat func(role string) bool
	// A peer that is unresponsive for Suspect (default 500 ms) gets no new ordinary requests. After
	// DisconnectAfter (default 700 ms) its connection is closed, and its in-flight requests have an
	// unknown outcome. A peer that is not a storage process gets twice as long, because no other
	// process can take over its work without first resolving that outcome.
	Suspect, DisconnectAfter time.Duration

	NoYield bool // see mux.Config
}

func (c Config) withDefaults() Config {
	or := func(d *time.Duration, def time.Duration) {
		if *d == 0 {
			*d = def
		}
	}
	or(&c.DialTimeout, time.Second)
	or(&c.Grace, 2*time.Second)
	or(&c.HeartbeatInterval, 100*time.Millisecond)
	or(&c.Suspect, 500*time.Millisecond)
	or(&c.DisconnectAfter, 700*time.Millisecond)
	if c.MaxRequests == 0 {
		c.MaxRequests = 4096
	}
	if c.AlwaysHeartbeat == nil {
		c.AlwaysHeartbeat = func(string) bool { return true }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Endpoint manages all of a process's connections to other processes. It uses one UDP socket for
// both incoming and outgoing connections. It is safe for concurrent use.
type Endpoint struct {
	cfg      Config
	udp      *net.UDPConn
	quic     *quic.Transport
	listener *quic.Listener
	handler  atomic.Pointer[Handler]
	gate     *mux.Gate
	stats    mux.Stats
	counters counters
	draining atomic.Bool
	places   chan struct{} // semaphore for connections that are still exchanging greetings
	self     selfConn

	ctx    context.Context // ends when the endpoint closes
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	closed bool
	peers  map[string]*peer
	kept   map[string]bool
	subs   map[*PeerEvents]struct{}
}

// errClosing ends sessions when the endpoint closes.
var errClosing = errors.New("the endpoint is closing")

// Listen opens the socket. Requests are refused until Handle is called.
func Listen(cfg Config) (*Endpoint, error) {
	cfg = cfg.withDefaults()
	addr, err := net.ResolveUDPAddr("udp", cfg.Addr)
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenUDP("udp", addr)
	if err != nil {
		return nil, err
	}
	key := quic.StatelessResetKey(cfg.ResetKey)
	if cfg.ResetKey == [32]byte{} {
		key = randomKey()
	}
	e := &Endpoint{
		cfg: cfg, udp: udp, gate: mux.NewGate(cfg.MaxRequests),
		quic:   &quic.Transport{Conn: socket.Packets(udp), StatelessResetKey: &key},
		places: make(chan struct{}, 64),
		peers:  map[string]*peer{}, kept: map[string]bool{}, subs: map[*PeerEvents]struct{}{},
	}
	e.self.e = e
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.listener, err = e.quic.Listen(e.serverTLS(), e.quicConfig())
	if err != nil {
		e.quic.Close()
		udp.Close()
		return nil, err
	}
	e.wg.Go(e.acceptLoop)
	e.wg.Go(e.heartbeatLoop)
	return e, nil
}

// Addr is where the endpoint listens.
func (e *Endpoint) Addr() *net.UDPAddr { return e.udp.LocalAddr().(*net.UDPAddr) }

// Handle sets the handler for incoming requests.
func (e *Endpoint) Handle(h Handler) { e.handler.Store(&h) }

func (e *Endpoint) serve(ctx context.Context, p Peer, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	h := e.handler.Load()
	if h == nil {
		return nil, dberr.New(dberr.CannotConnectNow, "node %s is starting", e.cfg.Node)
	}
	return (*h)(ctx, p, m, body, part)
}

// Conn returns the connection to a node. The caller may keep it for the life of the process,
// because each call uses the existing QUIC connection or dials a new one. Calls to the process
// itself do not use the network.
func (e *Endpoint) Conn(node string) rpcclient.Conn {
	if node == e.cfg.Node {
		return &e.self
	}
	return &nodeConn{e, node}
}

// KeepConnected replaces the set of nodes to which the endpoint stays connected, so that it notices
// when they become unresponsive. Other nodes are connected only while they are in use.
func (e *Endpoint) KeepConnected(nodes []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.kept)
	for _, n := range nodes {
		if n != e.cfg.Node {
			e.kept[n] = true
		}
	}
}

// Drain tells peers to stop sending ordinary requests, rejects any that still arrive with
// dberr.Draining, and waits until none are running or ctx ends. Outgoing, reserved and Raft
// requests continue.
func (e *Endpoint) Drain(ctx context.Context) error {
	e.draining.Store(true)
	for _, p := range e.allPeers() {
		for _, l := range p.currentLinks() {
			l.session.Drain()
		}
	}
	if err := e.gate.Idle(ctx); err != nil {
		return dberr.Wrap(err, dberr.AdminShutdown, "%d requests are still running", e.gate.Running())
	}
	return nil
}

// partingTime is how long Close waits for peers to receive pending responses.
const partingTime = 300 * time.Millisecond

// Close closes all connections and the socket. It first gives peers partingTime to receive pending
// responses. It then cancels running handlers and waits for them until ctx ends.
func (e *Endpoint) Close(ctx context.Context) error {
	e.mu.Lock()
	was := e.closed
	e.closed = true
	e.mu.Unlock()
	if was {
		return nil
	}
	err := e.listener.Close()
	e.goAwayAll(ctx)
	e.cancel()
	for _, p := range e.allPeers() {
		for _, l := range p.currentLinks() {
			l.session.Close(errClosing)
		}
	}
	ended := make(chan struct{})
	go func() { e.wg.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-ctx.Done():
		err = dberr.Wrap(context.Cause(ctx), dberr.AdminShutdown, "%d requests did not end", e.stats.Served.Load())
	}
	return errors.Join(err, e.quic.Close(), e.udp.Close())
}

// goAwayAll sends GoAway on all connections and waits for them to end. A peer closes its connection once
// it has received all its responses.
func (e *Endpoint) goAwayAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, partingTime)
	defer cancel()
	var all []*link
	for _, p := range e.allPeers() {
		all = append(all, p.currentLinks()...)
	}
	for _, l := range all {
		l.session.GoAway()
	}
	for _, l := range all {
		select {
		case <-l.session.Done():
		case <-ctx.Done():
			return
		}
	}
}

// spawn runs f in a goroutine that Close waits for. It returns false if the endpoint is already
// closed.
func (e *Endpoint) spawn(f func()) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return false
	}
	e.wg.Go(f)
	return true
}

// peerFor returns the state of a node.
func (e *Endpoint) peerFor(node string) *peer {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.peers[node]
	if p == nil {
		p = newPeer(e, node)
		e.peers[node] = p
	}
	return p
}

func (e *Endpoint) allPeers() []*peer {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := make([]*peer, 0, len(e.peers))
	for _, p := range e.peers {
		all = append(all, p)
	}
	return all
}

// nodeConn sends each call over the current connection to a node.
type nodeConn struct {
	e    *Endpoint
	node string
}

var _ rpcclient.Conn = (*nodeConn)(nil)

// attempts limits the retries of a call whose connection closed before anything was sent.
const attempts = 4

// Call implements rpcclient.Conn. If no connection can be established, it fails with
// CannotConnectNow, which means that nothing was executed.
func (c *nodeConn) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	p := c.e.peerFor(c.node)
	if connected, silent := p.state(); connected && silent >= c.e.cfg.Suspect && m.Class() == wire.Ordinary {
		return nil, dberr.New(dberr.CannotConnectNow, "node %s has been unresponsive for %v", c.node, silent.Round(time.Millisecond))
	}
	for n := 0; ; n++ {
		s, err := p.sessionOrDial(ctx)
		if err != nil {
			return nil, err
		}
		answer, err := s.Call(ctx, m, body, part)
		if err == nil || n == attempts || !errors.Is(err, mux.ErrNotSent) {
			return answer, err
		}
	}
}
