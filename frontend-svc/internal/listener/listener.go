package listener

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/socket"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Protocol describes the protocol that a listener serves.
type Protocol struct {
	Name    string // used in logs and metrics: nodedb_NAME_errors_total
	Prefix  string // used in settings and queues: PREFIX-addr, PREFIX_sessions
	Clients string // used in messages: "PostgreSQL clients"
	Port    int    // default port
	ALPN    string
	Lowest  byte // lowest valid first byte of a connection
}

// Status is the state of the process, as shown to unauthenticated clients.
type Status struct {
	// State is "starting", "ready", "unavailable", "draining" or "failed". A server is
	// unavailable while it cannot reach a quorum of the metadata group.
	State string `json:"state"`
	// Phase is the current startup or shutdown phase.
	Phase string `json:"phase"`
	// Waiting names the gates that block the current startup phase.
	Waiting []string `json:"waiting,omitempty"`
}

// Options contains the dependencies that a frontend provides to all its listeners.
type Options struct {
	Gateway rpcclient.Gateway
	// Lease blocks all logins while it is expired. A nil Lease never expires.
	Lease *security.Lease
	// Catalog returns the latest catalog snapshot, which has version 0 until one has arrived.
	Catalog func() *catalog.Snapshot
	// Logins authenticates clients. If it is nil, the listener creates its own, which supports
	// passwords and API keys.
	Logins *Logins
	// Ready reports whether the server accepts clients. It is not called again after it has returned
	// true. Nil means always ready.
	Ready  func() bool
	Status func() Status
	// Certificate is the server's TLS certificate. Nil disables TLS.
	Certificate *tls.Certificate
	Logger      *slog.Logger
	// Metrics is the registry for the listener's metrics. It may be nil.
	Metrics prometheus.Registerer
}

// Listener is a TCP port for one protocol, together with the connections that it has accepted. Its
// exported fields do not change.
type Listener struct {
	Options
	Protocol Protocol
	Config   Config
	Metrics  *Metrics

	serve   func(*Conn)
	tls     *tls.Config
	binding []byte
	// background, if not nil, runs in its own goroutine for as long as Serve does.
	background func(context.Context)

	ln      net.Listener
	enabled atomic.Bool
	leaving context.Context // canceled when the listener begins to drain
	leave   context.CancelFunc
	cutting context.Context // canceled when the remaining connections are terminated
	cut     context.CancelFunc
	left    chan struct{} // closed by allLeft, when draining and active is 0
	allLeft func()
	large   atomic.Int64 // memory reserved for long messages
	shares  roleShares   // the same memory, by role
	held    session.Counts
	// These count how often a startup slot, a session slot or message memory was unavailable.
	crowded, full, tooLarge atomic.Uint64
	wg                      sync.WaitGroup

	mu      sync.Mutex
	conns   map[*Conn]struct{} // all open connections
	active  int                // connections that are authenticated and registered
	evicted int                // evicted connections that have not closed yet
	arrived uint64             // connections accepted so far
}

// New returns a listener that has no socket yet. It calls serve for each connection, and closes the
// connection when serve returns.
func New(p Protocol, cfg Config, o Options, serve func(*Conn)) (*Listener, error) {
	if err := cfg.Validate(p); err != nil {
		return nil, err
	}
	d := &Listener{Options: o, Protocol: p, Config: cfg, Metrics: newMetrics(p, o.Metrics), serve: serve, conns: map[*Conn]struct{}{}}
	d.leaving, d.leave = context.WithCancel(context.Background())
	d.cutting, d.cut = context.WithCancel(context.Background())
	d.left = make(chan struct{})
	d.allLeft = sync.OnceFunc(func() { close(d.left) })
	d.Config.Session.Counts = &d.held
	if cfg.Session.Registry == nil {
		d.Config.Session.Registry = session.NewRegistry("", new(catalog.Follower))
	}
	d.registerQueueMetrics(o.Metrics)
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Logins == nil {
		var err error
		if d.Logins, err = NewLogins(LoginConfig{}, security.NewRegistries(), d.Options); err != nil {
			return nil, err
		}
	}
	if o.Certificate != nil {
		d.tls = &tls.Config{
			Certificates: []tls.Certificate{*o.Certificate},
			MinVersion:   tls.VersionTLS12,
			NextProtos:   []string{p.ALPN},
		}
		if d.tls.ClientCAs = d.Logins.clientCAs; d.tls.ClientCAs != nil {
			d.tls.ClientAuth = tls.VerifyClientCertIfGiven
		}
		leaf, err := x509.ParseCertificate(o.Certificate.Certificate[0])
		if err != nil {
			return nil, fmt.Errorf("server certificate: %w", err)
		}
		d.binding = endpointBinding(leaf)
	}
	return d, nil
}

// Listen opens the socket on the first of addrs that it can bind. Clients that connect get no
// response until Serve runs.
func (d *Listener) Listen(addrs ...string) (err error) {
	for _, addr := range addrs {
		if d.ln, err = net.Listen("tcp", addr); err == nil {
			return nil
		}
	}
	return fmt.Errorf("listen for %s: %w", d.Protocol.Clients, err)
}

// Addr returns the address of the socket.
func (d *Listener) Addr() net.Addr { return d.ln.Addr() }

func (d *Listener) isEnabled() bool {
	if !d.enabled.Load() && (d.Ready == nil || d.Ready()) {
		d.enabled.Store(true)
	}
	return d.enabled.Load()
}

// CloseSocket closes the socket of a listener whose Serve may never have run.
func (d *Listener) CloseSocket() {
	d.leave()
	d.ln.Close()
}

// Serve accepts clients until ctx ends, and then drains the listener. Connections that are still
// open when hard ends are terminated. Serve returns when all connections are closed.
func (d *Listener) Serve(ctx, hard context.Context) error {
	var others sync.WaitGroup
	defer others.Wait()
	serving, served := context.WithCancel(context.Background())
	defer served()
	others.Go(func() { d.watchClients(serving) })
	if d.background != nil {
		others.Go(func() { d.background(serving) })
	}
	stop := context.AfterFunc(ctx, func() { d.ln.Close() })
	defer stop()
	err := d.acceptLoop(ctx)
	d.Drain(hard)
	d.cut()
	d.eachConn(func(c *Conn) {
		c.Terminate()
		c.raw.Close()
	})
	d.wg.Wait()
	return err
}

func (d *Listener) acceptLoop(ctx context.Context) error {
	for failures := 0; ; {
		nc, err := d.ln.Accept()
		switch {
		case err == nil:
			failures = 0
			d.admitSocket(nc)
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed) && d.isDraining():
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept %s: %w", d.Protocol.Clients, err)
		default:
			// The usual cause is a lack of file descriptors, which ends when other connections close.
			d.Logger.Warn("accepting a client failed", "err", err)
			backoff.Sleep(ctx, backoff.Delay(failures, 5*time.Millisecond, time.Second))
			failures++
		}
	}
}

// admitSocket starts the goroutine for a newly accepted connection.
func (d *Listener) admitSocket(nc net.Conn) {
	nc = socket.Stream(nc)
	d.Metrics.opened.Inc()
	c := d.NewConn(nc)
	nc.SetDeadline(time.Now().Add(d.Config.StartTimeout))
	if !d.reserveStartupSlot(c) {
		// Close the socket without starting a goroutine or sending an error, which could block.
		d.Metrics.Refuse(ErrTooMany)
		nc.Close()
		c.cancel()
		return
	}
	go func() {
		defer d.wg.Done()
		defer c.cleanUp()
		d.serve(c)
	}()
}

func (d *Listener) eachConn(f func(*Conn)) {
	d.mu.Lock()
	all := make([]*Conn, 0, len(d.conns))
	for c := range d.conns {
		all = append(all, c)
	}
	d.mu.Unlock()
	for _, c := range all {
		f(c)
	}
}

// watchClients cancels the statements of clients that have disconnected. Nothing reads from a
// connection while its statement runs, so the disconnect would otherwise go unnoticed.
func (d *Listener) watchClients(ctx context.Context) {
	tick := time.NewTicker(d.Config.CheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		d.eachConn(func(c *Conn) {
			if c.busySinceLastCheck() && hungUp(c.raw) {
				d.Logger.Debug("a client disconnected while its statement was running", "remote", c.Remote)
				d.Metrics.vanished.Inc()
				c.cancel()
			}
		})
	}
}
