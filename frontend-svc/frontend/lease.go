package frontend

import (
	"context"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/plan"
)

// gatewayOf returns the gateway to which the sessions of this process send their statements.
func gatewayOf(env *process.Env) rpcclient.Gateway {
	if env.Lease() == nil {
		return env.Directory().Gateway()
	}
	return leasedGateway{env.Directory().Gateway(), env.Lease()}
}

// leasedGateway is a gateway that rejects requests while the privilege lease is expired. During that time
// the frontend may have missed a catalog change that terminates its sessions.
type leasedGateway struct {
	rpcclient.Gateway
	lease *security.Lease
}

// Execute runs a statement if the lease is valid. Requests that renew or release a session's
// advisory locks always pass.
func (l leasedGateway) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if err := l.lease.Check(); err != nil && req.LockVerb == 0 {
		return nil, err
	}
	return l.Gateway.Execute(ctx, req, sink)
}

// Keyspace executes Redis commands or fetches Pub/Sub messages if the lease is valid. A request
// that closes a feed always passes.
func (l leasedGateway) Keyspace(ctx context.Context, req *rpcclient.KeyspaceRequest) ([]byte, error) {
	if feed, ok := req.Op.(*plan.Feed); !ok || feed.Verb != plan.FeedClose {
		if err := l.lease.Check(); err != nil {
			return nil, err
		}
	}
	return l.Gateway.Keyspace(ctx, req)
}
