package frontend

import (
	"context"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/plan"
)

// gatewayOf returns what the process's sessions send their statements to.
func gatewayOf(env *process.Env) rpcclient.Gateway {
	if env.Lease() == nil {
		return env.Directory().Gateway()
	}
	return leased{env.Directory().Gateway(), env.Lease()}
}

// leased passes on no statement while the frontend may have missed that its sessions are to end.
type leased struct {
	rpcclient.Gateway
	lease *security.Lease
}

// Execute runs a statement, or tends a session's locks.
func (l leased) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if err := l.lease.Check(); err != nil && req.Tend == 0 {
		return nil, err
	}
	return l.Gateway.Execute(ctx, req, sink)
}

// Keyspace carries out commands of Redis's clients, or fetches messages for them.
func (l leased) Keyspace(ctx context.Context, req *rpcclient.KeyspaceRequest) ([]byte, error) {
	if feed, ok := req.Op.(*plan.Feed); !ok || feed.Verb != plan.FeedClose {
		if err := l.lease.Check(); err != nil {
			return nil, err
		}
	}
	return l.Gateway.Keyspace(ctx, req)
}
