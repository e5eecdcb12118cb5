package process

import (
	"context"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

const (
	// confirmTime is how long a process has to confirm that it has received a privilege change.
	confirmTime = 3 * time.Second
	// deadTime is the timeout for a request to a process that is considered dead. It is still
	// contacted, because it may be partitioned from only some processes.
	deadTime = 250 * time.Millisecond
	minLease = time.Second
)

// Steward returns a client for the security admin API of the metadata leader.
func (e *Env) Steward() rpcclient.SecurityAdmin { return rpcclient.NewSecurityAdmin(e.p.leaderConn()) }

func (p *Process) leaderConn() rpcclient.Conn {
	if p.cluster == nil {
		return p.loop.Conn()
	}
	return p.cluster.dir.Leader(p.loop.Conn())
}

// Confirm waits until all processes have the given catalog version, and returns the names of those
// that did not confirm it in time.
func (e *Env) Confirm(ctx context.Context, version uint64) []string {
	late := askOthers(ctx, e.p.cluster, confirmTime, func(ctx context.Context, node string, conn rpcclient.Conn) string {
		if _, err := conn.Call(ctx, wire.CatalogSeen, wire.AppendNumber(nil, version), nil); err != nil {
			return node
		}
		return ""
	})
	ctx, cancel := context.WithTimeout(ctx, confirmTime)
	defer cancel()
	if _, err := e.p.catalog.AtLeast(ctx, version); err != nil {
		late = append(late, e.Node())
	}
	return slices.DeleteFunc(late, func(node string) bool { return node == "" })
}

// askOthers calls f concurrently for every other process that has not left, and returns the results
// ordered by node name. It returns nil if c is nil.
func askOthers[T any](ctx context.Context, c *cluster, patience time.Duration, f func(context.Context, string, rpcclient.Conn) T) []T {
	if c == nil {
		return nil
	}
	nodes := slices.DeleteFunc(c.catalog.Current().Nodes(), func(n *catalog.Node) bool {
		return n.Name == c.p.id.Node || n.State == catalog.Left || c.members.State(n.Name) == liveness.Left
	})
	all := make([]T, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		limit := patience
		if c.members.State(n.Name) == liveness.Dead {
			limit = deadTime
		}
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			all[i] = f(ctx, n.Name, c.endpoint.Conn(n.Name))
		})
	}
	wg.Wait()
	return all
}

// Lease returns the process's privilege lease, or nil unless --privilege-lease is set.
func (e *Env) Lease() *security.Lease { return e.p.lease }

// keepLease acquires and renews the privilege lease of a gateway or frontend, if one is configured.
func (p *Process) keepLease(env *Env) {
	length := p.opts.RightsLease
	if length == 0 || !p.id.Role.Hosts(pki.Gateway) && !p.id.Role.Hosts(pki.Frontend) {
		return
	}
	p.lease = security.NewLease(length)
	p.troubles = append(p.troubles, p.lease.Check)
	held := make(chan struct{})
	first := sync.OnceFunc(func() { close(held) })
	env.Hold(lifecycle.GatewayEnable, "rights lease", func(ctx context.Context) error {
		select {
		case <-held:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	env.Go(lifecycle.RegistryWarmup, "renewal of the rights lease", func(ctx context.Context) error {
		for {
			if p.renewLease(ctx, length) == nil {
				first()
			}
			select {
			case <-time.After(min(length/4, time.Second)):
			case <-ctx.Done():
				return nil
			}
		}
	}, StopIn(lifecycle.DrainingEventPlane))
}

// renewLease extends the lease once the process has caught up with the leader's catalog version.
// The new lease counts from before the request was sent.
func (p *Process) renewLease(ctx context.Context, length time.Duration) error {
	asked := time.Now()
	ctx, cancel := context.WithTimeout(ctx, length/2)
	defer cancel()
	version, err := rpcclient.NewSecurityAdmin(p.leaderConn()).Version(ctx)
	if err == nil {
		_, err = p.catalog.AtLeast(ctx, version)
	}
	if err == nil {
		p.lease.Renew(asked)
	}
	return err
}
