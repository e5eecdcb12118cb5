package gateway

import (
	"context"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/webhook"
	"nodedb.internal/gateway-svc/internal/executor"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/feed/trim"
	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/gateway-svc/internal/retention"
	"nodedb.internal/gateway-svc/internal/schedule"
	"nodedb.internal/gateway-svc/internal/streamview"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/process"
	"nodedb.internal/services/schema/catalog"
)

// taskDeps holds what the sources of background tasks are built from.
type taskDeps struct {
	env          *process.Env
	coordinator  *txn.Coordinator
	feeds        *feed.Feed
	server       *executor.Gateway
	runner       *event.Runner
	webhookAllow webhook.AllowList
}

// taskSources lists the features that have background tasks.
func taskSources(d taskDeps) []event.Source {
	views := streamview.New(streamview.Deps{
		Catalog: d.env.Catalog(), Registries: d.env.Registries(), Feed: d.feeds, Runner: d.runner, Logger: d.env.Logger(), Metrics: d.env.Metrics(),
	})
	d.server.UseStreamingViews(views)
	series := &retention.Enforcer{Router: d.coordinator.Router(), Registries: d.env.Registries(), Clock: clock.Now, Timestamp: d.coordinator.Timestamp, Release: views.ReleaseSlices}
	logs := &trim.Trimmer{Feed: d.feeds, Catalog: d.env.Catalog(), Change: d.env.Directory().Membership().Change, Runner: d.runner}
	return []event.Source{
		logs.Source(),
		series.Source(),
		retention.TableSource(d.env.Catalog().Current),
		schedule.Source(d.env.Registries(), d.server.RunScript, d.env.Metrics()),
		views.Source(),
		views.CleanupSource(),
		group.Tasks{Registries: d.env.Registries(), Query: d.runner.Query, HoldSnapshot: d.feeds.HoldSnapshot}.Source(),
	}
}

// buildTasks connects the runner of background tasks. Steps need the shards, so an orderly stop lets
// them finish before anything shuts down.
func buildTasks(d taskDeps) {
	env := d.env
	d.runner = event.New(event.Deps{
		Catalog: env.Catalog(), Node: env.Node(), Gateways: func() []string { return liveGateways(env) },
		RunAs: func(ctx context.Context, role string, work func(event.Tx) error) error {
			return d.server.RunAs(ctx, role, func(tx *executor.Tx) error { return work(tx) })
		},
		Clock: clock.Now, Timestamp: d.coordinator.Timestamp, Logger: env.Logger(), Metrics: env.Metrics(),
	})
	d.runner.Register(taskSources(d)...)
	d.runner.Register(reactionSources(d)...)
	d.server.UseTasks(d.runner)
	env.Repaired(d.runner.Relist)
	env.Go(lifecycle.GatewayEnable, "background tasks", d.runner.Run)
	env.Leave("background steps", d.runner.Leave)
	if members := env.Liveness(); members != nil {
		env.Go(lifecycle.GatewayEnable, "task assignment", func(ctx context.Context) error {
			events := members.Subscribe()
			defer events.Close()
			for {
				d.runner.Reassign()
				if _, err := events.Next(ctx); err != nil {
					return nil // ctx has ended
				}
			}
		})
	}
}

// liveGateways returns this gateway and those that the failure detector considers alive.
func liveGateways(env *process.Env) (names []string) {
	members := env.Liveness()
	for _, p := range env.Peers(catalog.RoleGateway) {
		if p.Node == env.Node() || members != nil && members.State(p.Node) == liveness.Alive {
			names = append(names, p.Node)
		}
	}
	return names
}
