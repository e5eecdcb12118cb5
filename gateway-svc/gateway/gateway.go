// Package gateway is the service that plans and executes SQL for frontends, which call it through
// rpcclient.Gateway. It stores no data. It follows the catalog of tables and shards through the
// membership service.
package gateway

import (
	"context"
	"fmt"

	"nodedb.internal/gateway-svc/internal/event/webhook"
	"nodedb.internal/gateway-svc/internal/executor"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/locks"
	"nodedb.internal/gateway-svc/internal/notify"
	"nodedb.internal/gateway-svc/internal/pgcatalog"
	"nodedb.internal/gateway-svc/internal/plancache"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/gateway-svc/internal/statcache"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Config holds the settings of the gateway service.
type Config struct {
	API executor.Config
	// WebhookAllow lists the destinations of webhooks, in the form of webhook.ParseAllowList.
	WebhookAllow string
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{API: executor.DefaultConfig()} }

// Validate returns an error if the Config is invalid.
func (c *Config) Validate() error {
	if c.API.Plans < 1 || c.API.OpenSessions < 1 || c.API.Text < 1 {
		return fmt.Errorf("gateway-plans, gateway-sessions and the maximum statement length must be greater than 0")
	}
	_, err := webhook.ParseAllowList(c.WebhookAllow)
	return err
}

// Gateway is the gateway service, which plans and executes statements.
type Gateway struct {
	cfg     Config
	catalog *catalog.Follower
}

var (
	_ process.Service      = (*Gateway)(nil)
	_ process.Configurable = (*Gateway)(nil)
)

// New returns a gateway with the default settings.
func New() *Gateway { return With(DefaultConfig()) }

// With returns a gateway with these settings.
func With(cfg Config) *Gateway { return &Gateway{cfg: cfg} }

// Name returns "gateway-svc".
func (g *Gateway) Name() string { return "gateway-svc" }

// Configure registers the settings.
func (g *Gateway) Configure(set *config.Set) {
	set.StartGroup("Gateway")
	set.Int(&g.cfg.API.Plans, "gateway-plans", "maximum number of query plans in the gateway's plan cache")
	set.Int(&g.cfg.API.OpenSessions, "gateway-sessions", "maximum number of sessions with an open transaction on the gateway")
	set.Duration(&g.cfg.API.Slow, "log-min-duration-statement", "log statements that take at least this long; 0: disabled")
	set.String(&g.cfg.WebhookAllow, "webhook-allow", "hosts and networks to which webhooks may connect, such as hooks.example.com:443,10.1.0.0/16:8080; empty: none")
	set.Check(g.cfg.Validate)
}

// Build creates the gateway's components and registers their background tasks.
func (g *Gateway) Build(env *process.Env) error {
	if err := g.cfg.Validate(); err != nil {
		return &process.UsageError{Cause: err}
	}
	webhookAllow, _ := webhook.ParseAllowList(g.cfg.WebhookAllow) // Validate has checked it.
	members := env.Directory().Membership()
	g.catalog = env.Catalog()
	var coordinator *txn.Coordinator
	oracle := tso.NewClient(members, func() uint64 { return coordinator.Oldest() })
	coordinator = txn.New(txn.Deps{
		AllShardsLocal: !env.Clustered(),
		Lossless:       env.Lossless(),
		PlanAction:     planner.Action,
		LeaderTimeout:  env.LeaderTimeout(),
		Directory:      env.Directory(), Catalog: g.catalog, Oracle: oracle, Logger: env.Logger(), Metrics: env.Metrics(),
	})
	numbers := executor.Sequences{Storage: &executor.SequenceStorage{Router: coordinator.Router(), Catalog: g.catalog, Gateway: env.Node()}}
	numbers.Cache = sequence.New(numbers.Storage)
	plans := plancache.New(g.cfg.API.Plans)
	figures := statcache.New(coordinator.Router(), env.Logger())
	office := notify.New(func() []rpcclient.Peer { return env.Peers(catalog.RoleFrontend) }, env.Logger())
	env.Drain(lifecycle.DrainingEventPlane, "notifications", func(context.Context) error {
		office.Stop()
		return nil
	})
	held := locks.New(coordinator.Router(), env.Node(), env.Clustered())
	feeds := feed.New(feed.Deps{Shards: coordinator.Router(), Timestamps: coordinator, Catalog: g.catalog, Memory: env.QueryMemory(), Metrics: env.Metrics()})
	server := executor.New(g.cfg.API, executor.Deps{
		Catalog: g.catalog, Registries: env.Registries(), Members: members, Coordinator: coordinator, Feed: feeds, Plans: plans, Stats: figures,
		Virtual: pgcatalog.New(), Objects: pgcatalog.NewObjects, Sequences: numbers, Locks: held, Peers: env.Peers, Secrets: env.Secrets, Notifier: office,
		SecurityAdmin: env.Steward(), Lease: env.Lease(), WebhookAllow: webhookAllow,
		Memory: env.QueryMemory(), Metrics: executor.NewMetrics(env.Metrics()), Logger: env.Logger(),
	})
	env.Repaired(plans.Clear)
	server.Watch(env.Metrics())
	env.Requests(server.TotalTime)
	telemetry.Queue(env.Metrics(), "gateway_timestamps", oracle.Waiting, nil)
	telemetry.Queue(env.Metrics(), "gateway_notify_bytes", office.Waiting, nil)
	env.Hold(lifecycle.RegistryWarmup, "catalog", func(ctx context.Context) error {
		_, err := g.catalog.Newer(ctx, 0)
		return err
	})
	// A cluster has no shards until enough storage processes have joined.
	env.Hold(lifecycle.GatewayEnable, "shards", func(ctx context.Context) error {
		for snap := g.catalog.Current(); len(snap.Shards()) == 0; {
			var err error
			if snap, err = g.catalog.Newer(ctx, snap.Version); err != nil {
				return err
			}
		}
		return nil
	})
	env.Drain(lifecycle.DrainingControlPlane, "sequences", numbers.Cache.Stop)
	env.Go(lifecycle.RegistryWarmup, "invalidator", func(ctx context.Context) error { return plans.EvictStale(ctx, g.catalog) })
	env.Go(lifecycle.RegistryWarmup, "statistics", figures.Run)
	// The coordinator keeps renewing transactions until the last client has disconnected.
	env.Go(lifecycle.RegistryWarmup, "transactions", coordinator.Run, process.StopIn(lifecycle.DrainingControlPlane))
	env.Go(lifecycle.RegistryWarmup, "change logs", feeds.Run, process.StopIn(lifecycle.DrainingControlPlane))
	env.Go(lifecycle.RegistryWarmup, "locks", held.Run, process.StopIn(lifecycle.DrainingControlPlane))
	env.Go(lifecycle.RegistryWarmup, "lost messages", server.Warn, process.StopIn(lifecycle.DrainingControlPlane))
	if members := env.Liveness(); members != nil {
		env.Go(lifecycle.RegistryWarmup, "routes", func(ctx context.Context) error {
			return coordinator.Router().Follow(ctx, &members.Tracker)
		}, process.StopIn(lifecycle.DrainingControlPlane))
	}
	if env.Clustered() {
		env.Go(lifecycle.RegistryWarmup, "locked tables", held.Watch, process.StopIn(lifecycle.DrainingControlPlane))
		env.Go(lifecycle.RegistryWarmup, "former locks", held.Inherit, process.StopIn(lifecycle.DrainingControlPlane))
		env.Go(lifecycle.RegistryWarmup, "abandoned sessions", server.Sweep, process.StopIn(lifecycle.DrainingControlPlane))
		// Other gateways take over the sessions that this one refuses.
		env.Leave("open transactions", server.Leave)
	}
	buildTasks(taskDeps{env: env, coordinator: coordinator, feeds: feeds, server: server, webhookAllow: webhookAllow})
	env.Serve(server)
	return nil
}
