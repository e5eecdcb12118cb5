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

// Protocol names what is spoken at a door.
type Protocol struct {
	Name    string // in logs, and in metrics: nodedb_NAME_errors_total
	Prefix  string // of settings and queues: PREFIX-addr, PREFIX_sessions
	Clients string // for people: "PostgreSQL clients"
	Port    int    // the usual one
	ALPN    string
	Lowest  byte // with which a client may begin
}

// Status is what anybody may know of the process behind a door.
type Status struct {
	// State is "starting", "ready", "unavailable", "draining" or "failed". A server is
	// unavailable while it cannot reach a quorum of the metadata group.
	State string `json:"state"`
	// Phase is that of startup or shutdown.
	Phase string `json:"phase"`
	// Waiting names the gates that keep the phase of startup from passing.
	Waiting []string `json:"waiting,omitempty"`
}

// Options are what all doors of a frontend get from it.
type Options struct {
	Gateway rpcclient.Gateway
	// Lease lets nobody log in once it has run out; nil never does.
	Lease *security.Lease
	// Catalog returns the newest snapshot; version 0 is none yet.
	Catalog func() *catalog.Snapshot
	// Logins decides who gets in; nil gives the door its own, for passwords and keys.
	Logins *Logins
	// Ready reports whether clients may come in. Once it has said so it is not asked
	// again; nil is always.
	Ready  func() bool
	Status func() Status
	// Certificate is the server's; nil refuses encryption.
	Certificate *tls.Certificate
	Logger      *slog.Logger
	// Metrics is where the door's metrics are registered; nil is nowhere.
	Metrics prometheus.Registerer
}

// Door is a port, and the connections that came through it. Its fields do not change.
type Door struct {
	Options
	Protocol Protocol
	Config   Config
	Metrics  *Metrics

	serve   func(*Conn)
	tls     *tls.Config
	binding []byte
	// beside, if not nil, runs as long as Serve does.
	beside func(context.Context)

	ln      net.Listener
	enabled atomic.Bool
	leaving context.Context // ends when the door begins to drain
	leave   context.CancelFunc
	cutting context.Context // ends when it cuts those who have not left
	cut     context.CancelFunc
	left    chan struct{} // closed by allLeft: it drains, and active is 0
	allLeft func()
	large   atomic.Int64 // memory of long messages
	shares  roleShares   // the same memory, by role
	held    session.Counts
	// How often there was no room.
	crowded, full, tooLarge atomic.Uint64
	wg                      sync.WaitGroup

	mu      sync.Mutex
	conns   map[*Conn]struct{} // all
	active  int                // those that have proven who they are
	turned  int                // those that are told that there is no room
	arrived uint64             // connections so far
}

// New returns a door that has no socket yet. serve is the life of a connection, which is
// closed when it returns.
func New(p Protocol, cfg Config, o Options, serve func(*Conn)) (*Door, error) {
	if err := cfg.Validate(p); err != nil {
		return nil, err
	}
	d := &Door{Options: o, Protocol: p, Config: cfg, Metrics: newMetrics(p, o.Metrics), serve: serve, conns: map[*Conn]struct{}{}}
	d.leaving, d.leave = context.WithCancel(context.Background())
	d.cutting, d.cut = context.WithCancel(context.Background())
	d.left = make(chan struct{})
	d.allLeft = sync.OnceFunc(func() { close(d.left) })
	d.Config.Session.Counts = &d.held
	if cfg.Session.Registry == nil {
		d.Config.Session.Registry = session.NewRegistry("", new(catalog.Follower))
	}
	d.queues(o.Metrics)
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
		if d.tls.ClientCAs = d.Logins.authorities; d.tls.ClientCAs != nil {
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

// Listen opens the socket at the first of addrs that can be had. Clients that connect are
// answered once Serve runs.
func (d *Door) Listen(addrs ...string) (err error) {
	for _, addr := range addrs {
		if d.ln, err = net.Listen("tcp", addr); err == nil {
			return nil
		}
	}
	return fmt.Errorf("listen for %s: %w", d.Protocol.Clients, err)
}

// Addr returns the address of the socket.
func (d *Door) Addr() net.Addr { return d.ln.Addr() }

func (d *Door) isEnabled() bool {
	if !d.enabled.Load() && (d.Ready == nil || d.Ready()) {
		d.enabled.Store(true)
	}
	return d.enabled.Load()
}

// CloseSocket closes the socket, for a door whose Serve may not have run.
func (d *Door) CloseSocket() {
	d.leave()
	d.ln.Close()
}

// Serve accepts clients until ctx ends, then drains: hard is when what is still
// open is cut. It returns when all connections are closed.
func (d *Door) Serve(ctx, hard context.Context) error {
	var others sync.WaitGroup
	defer others.Wait()
	serving, served := context.WithCancel(context.Background())
	defer served()
	others.Go(func() { d.watchClients(serving) })
	if d.beside != nil {
		others.Go(func() { d.beside(serving) })
	}
	stop := context.AfterFunc(ctx, func() { d.ln.Close() })
	defer stop()
	err := d.accept(ctx)
	d.Drain(hard)
	d.cut()
	d.each(func(c *Conn) {
		c.Cut()
		c.raw.Close()
	})
	d.wg.Wait()
	return err
}

func (d *Door) accept(ctx context.Context) error {
	for failures := 0; ; {
		nc, err := d.ln.Accept()
		switch {
		case err == nil:
			failures = 0
			d.admitSocket(nc)
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed) && d.draining():
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept %s: %w", d.Protocol.Clients, err)
		default:
			// Out of file descriptors, mostly: others will be closed.
			d.Logger.Warn("accepting a client failed", "err", err)
			backoff.Sleep(ctx, backoff.Delay(failures, 5*time.Millisecond, time.Second))
			failures++
		}
	}
}

// admitSocket starts a connection's goroutine.
func (d *Door) admitSocket(nc net.Conn) {
	nc = socket.Stream(nc)
	d.Metrics.opened.Inc()
	c := d.NewConn(nc)
	nc.SetDeadline(time.Now().Add(d.Config.StartTimeout))
	if !d.seat(c) {
		// No goroutine is spent, and no answer that might block.
		d.Metrics.Refuse(ErrTooMany)
		nc.Close()
		c.cancel()
		return
	}
	go func() {
		defer d.wg.Done()
		defer c.end()
		d.serve(c)
	}()
}

func (d *Door) each(f func(*Conn)) {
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

// watchClients cancels the statements of clients that have gone: nobody reads
// from a connection while its statement runs, so nobody else would notice.
func (d *Door) watchClients(ctx context.Context) {
	tick := time.NewTicker(d.Config.CheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		d.each(func(c *Conn) {
			if c.busySinceLastCheck() && hungUp(c.raw) {
				d.Logger.Debug("a client disconnected while its statement was running", "remote", c.Remote)
				d.Metrics.vanished.Inc()
				c.cancel()
			}
		})
	}
}
