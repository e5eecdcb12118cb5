package gateway

import (
	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/retention"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/process"
	"nodedb.internal/services/schema/catalog"
)

// buildTasks connects the runner of background tasks. Steps need the shards, so an orderly stop lets
// them finish before anything shuts down.
func buildTasks(env *process.Env, coordinator *txn.Coordinator) {
	policies := &retention.Enforcer{Router: coordinator.Router(), Registries: env.Registries(), Clock: clock.Now, Timestamp: coordinator.Timestamp}
	runner := event.New(event.Deps{
		Catalog: env.Catalog(), Node: env.Node(), Gateways: func() []string { return liveGateways(env) },
		Logger: env.Logger(), Metrics: env.Metrics(),
	}, policies.Source())
	env.Go(lifecycle.GatewayEnable, "background tasks", runner.Run)
	env.Leave("background steps", runner.Leave)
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
