// Package frontend is the service that clients connect to. It implements their protocols,
// authenticates them, and holds their sessions. It sends statements to a gateway, and stores
// nothing except its own certificate.
//
// The client ports open in the Boot phase. Until all startup phases have completed, clients get an
// error that says that the server is starting.
package frontend

import (
	"context"
	"sync"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/process"
	"nodedb.internal/services/schema/catalog"
)

// Frontend is the frontend service.
type Frontend struct {
	cfg     Config
	catalog *catalog.Follower

	mu     sync.Mutex
	opened map[string]*listener.Listener // keyed by protocol name
}

var (
	_ process.Service      = (*Frontend)(nil)
	_ process.Configurable = (*Frontend)(nil)
)

// New returns a frontend with the default settings.
func New() *Frontend { return With(DefaultConfig()) }

// With returns a frontend with the given settings.
func With(cfg Config) *Frontend { return &Frontend{cfg: cfg, opened: map[string]*listener.Listener{}} }

// Name returns "frontend-svc".
func (f *Frontend) Name() string { return "frontend-svc" }

// Build registers the frontend's startup gates, background tasks and listeners with the process.
func (f *Frontend) Build(env *process.Env) error {
	if err := f.cfg.Validate(); err != nil {
		return &process.UsageError{Cause: err}
	}
	f.catalog = env.Catalog()
	env.Hold(lifecycle.RegistryWarmup, "catalog", func(ctx context.Context) error {
		_, err := f.catalog.Newer(ctx, 0)
		return err
	})
	sessions := session.NewRegistry(env.Node(), f.catalog)
	sessions.SetSecurity(env.Registries())
	subscriptions := subscription.NewHub(env.Metrics())
	for _, d := range f.cfg.listenerSpecs() {
		d.cfg.Session.Registry, d.cfg.Session.Subscriptions = sessions, subscriptions
	}
	env.Serve(sessions)
	telemetry.Queue(env.Metrics(), "frontend_notify_bytes", sessions.Waiting, nil)
	env.Go(lifecycle.GatewayEnable, "temporary schemas", func(ctx context.Context) error {
		return sessions.DropTemporaries(ctx, env.Directory().Gateway(), env.Logger())
	})
	env.Go(lifecycle.GatewayEnable, "denied sessions", func(ctx context.Context) error { return listener.TerminateRevoked(ctx, sessions, f.catalog) })
	env.Go(lifecycle.GatewayEnable, "subscribed logs", func(ctx context.Context) error {
		return subscriptions.WatchLogs(ctx, env.Directory().Gateway())
	})
	env.Go(lifecycle.GatewayEnable, "subscribed schema", func(ctx context.Context) error { return subscriptions.WatchSchema(ctx, f.catalog) })
	if env.Clustered() {
		env.Go(lifecycle.GatewayEnable, "listening sessions", sessions.Watch)
	}
	f.buildListeners(env)
	return nil
}
