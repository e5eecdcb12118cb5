package frontend

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"nodedb.internal/frontend-svc/internal/console"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/listener/ilp"
	"nodedb.internal/frontend-svc/internal/listener/native"
	"nodedb.internal/frontend-svc/internal/listener/pgwire"
	"nodedb.internal/frontend-svc/internal/listener/resp"
	"nodedb.internal/frontend-svc/internal/listener/web"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/process"
	"nodedb.internal/services/schema/catalog"
)

// listenerSpec describes the listener for one client protocol: its settings and its constructor.
type listenerSpec struct {
	listener.Protocol
	cfg   *listener.Config
	build func(*process.Env, listener.Options) (*listener.Listener, error)
}

// listenerSpecs returns all listeners, in the order in which their sockets are opened.
func (c *Config) listenerSpecs() []listenerSpec {
	return []listenerSpec{
		{pgwire.Protocol, &c.PG, func(_ *process.Env, o listener.Options) (*listener.Listener, error) {
			return pgwire.New(c.PG, o)
		}},
		{native.Protocol, &c.Native, func(_ *process.Env, o listener.Options) (*listener.Listener, error) {
			return native.New(c.Native, o)
		}},
		{web.Protocol, &c.HTTP.Config, func(env *process.Env, o listener.Options) (*listener.Listener, error) {
			return web.New(c.HTTP, o, web.Deps{Overview: env.Overview, Console: console.Handler()})
		}},
		{resp.Protocol, &c.RESP.Config, func(env *process.Env, o listener.Options) (*listener.Listener, error) {
			return resp.New(c.RESP, o, env.Catalog())
		}},
		{ilp.Protocol, &c.ILP.Config, func(_ *process.Env, o listener.Options) (*listener.Listener, error) {
			return ilp.New(c.ILP, o)
		}},
	}
}

// candidateAddrs returns the addresses that a listener tries to bind, in order of preference.
//
// A port that the operator did not ask for must not prevent another process on the same machine
// from starting. Therefore only the process that uses the default port of the PostgreSQL protocol
// takes the default ports of the other protocols. A cluster node also leaves the port after that
// one free, because the next node may use it.
func (c *Config) candidateAddrs(d listenerSpec, clustered bool) []string {
	if d.cfg.Addr != listener.Auto {
		return []string{d.cfg.Addr}
	}
	const free = "127.0.0.1:0"
	_, port, err := net.SplitHostPort(c.PG.Addr)
	if err == nil && port != strconv.Itoa(pgwire.Protocol.Port) || clustered && d.Port == pgwire.Protocol.Port+1 {
		return []string{free}
	}
	return []string{"127.0.0.1:" + strconv.Itoa(d.Port), free}
}

// Addr returns the address of the listener for the named protocol: "pgwire", "native", "http",
// "resp" or "ilp". It returns nil before the Boot phase has completed, and for a disabled listener.
func (f *Frontend) Addr(name string) net.Addr {
	if d := f.listenerNamed(name); d != nil {
		return d.Addr()
	}
	return nil
}

// PGAddr returns the address of the PostgreSQL listener.
func (f *Frontend) PGAddr() net.Addr { return f.Addr(pgwire.Protocol.Name) }

func (f *Frontend) listenerNamed(name string) *listener.Listener {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.opened[name]
}

// buildListeners registers the listeners with the process lifecycle, so that they respond to clients
// from the first phase of startup to the last phase of shutdown.
func (f *Frontend) buildListeners(env *process.Env) {
	specs := slices.DeleteFunc(f.cfg.listenerSpecs(), func(d listenerSpec) bool { return d.cfg.Addr == listener.Off })
	env.Hold(lifecycle.Boot, "doors", func(context.Context) error { return f.openListeners(env, specs) })
	for _, d := range specs {
		ifOpen := func(do func(*listener.Listener, context.Context)) func(context.Context) error {
			return func(ctx context.Context) error {
				if open := f.listenerNamed(d.Name); open != nil {
					do(open, ctx)
				}
				return nil
			}
		}
		env.Go(lifecycle.Boot, d.Name+" socket", func(ctx context.Context) error {
			return f.listenerNamed(d.Name).Serve(ctx, lifecycle.Hard(ctx))
		}, process.StopIn(lifecycle.Closed))
		if env.Clustered() {
			// Clients move to another frontend while this process transfers its leaderships.
			env.Leave(d.Clients, ifOpen((*listener.Listener).Leave))
		}
		env.Drain(lifecycle.DrainingListeners, d.Name, ifOpen((*listener.Listener).Drain))
		env.Trouble(func() error {
			if open := f.listenerNamed(d.Name); open != nil {
				return open.Full()
			}
			return nil
		})
	}
}

// openListeners creates the listeners and opens their sockets.
func (f *Frontend) openListeners(env *process.Env, specs []listenerSpec) error {
	cert, err := f.cfg.loadCertificate(filepath.Join(env.DataDir(), "frontend"), time.Now())
	if err != nil {
		return err
	}
	o := listener.Options{
		Gateway:     gatewayOf(env),
		Lease:       env.Lease(),
		Catalog:     func() *catalog.Snapshot { return f.catalog.Current().Committed() },
		Ready:       env.Lifecycle().Ready,
		Status:      func() listener.Status { return publicStatus(env) },
		Certificate: cert,
		Metrics:     env.Metrics(),
		Logger:      env.Logger(),
	}
	if o.Logins, err = listener.NewLogins(f.cfg.Login, env.Registries(), o); err != nil {
		return err
	}
	for _, d := range specs {
		o.Logger = env.Logger().With("listener", d.Name)
		open, err := d.build(env, o)
		if err != nil {
			return err
		}
		if err := open.Listen(f.cfg.candidateAddrs(d, env.Clustered())...); err != nil {
			return fmt.Errorf("%s socket: %w", d.Name, err)
		}
		// Startup may fail before Serve takes ownership of the socket.
		if !env.Drain(lifecycle.Closed, d.Name+" socket", func(context.Context) error { open.CloseSocket(); return nil }) {
			open.CloseSocket()
		}
		o.Logger.Info("listening", "addr", open.Addr().String())
		f.mu.Lock()
		f.opened[d.Name] = open
		f.mu.Unlock()
	}
	return nil
}

// publicStatus returns the process status that unauthenticated clients may see. It omits the reason for a
// failed startup, which may contain the names of files and peers.
func publicStatus(env *process.Env) listener.Status {
	snap := env.Lifecycle().Snapshot()
	phase, failed := env.Stopping()
	switch {
	case failed, phase == "" && snap.Error != "":
		return listener.Status{State: "failed", Phase: cmp.Or(phase, snap.Phase)}
	case phase != "":
		return listener.Status{State: "draining", Phase: phase}
	case snap.Ready && env.Unavailable() != nil:
		return listener.Status{State: "unavailable", Phase: snap.Phase, Waiting: []string{"metadata quorum"}}
	case snap.Ready:
		return listener.Status{State: "ready", Phase: snap.Phase}
	}
	s := listener.Status{State: "starting", Phase: snap.Phase}
	for _, p := range snap.Phases {
		for _, g := range p.Gates {
			if p.Phase == snap.Phase && g.State == "open" {
				s.Waiting = append(s.Waiting, g.Name)
			}
		}
	}
	return s
}
