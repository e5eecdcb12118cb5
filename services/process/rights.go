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
	// confirmTime is for a process to confirm that it has a change of rights.
	confirmTime = 3 * time.Second
	// deadTime is for any answer of one that is taken for dead: it may be cut off from some only.
	deadTime = 250 * time.Millisecond
	minLease = time.Second
)

// Steward is the leader of the metadata group as it looks after rights.
func (e *Env) Steward() rpcclient.Steward { return rpcclient.NewSteward(e.p.leader()) }

func (p *Process) leader() rpcclient.Conn {
	if p.cluster == nil {
		return p.loop.Conn()
	}
	return p.cluster.dir.Leader(p.loop.Conn())
}

// Confirm waits until all processes have the catalog of a version, and names those that have not.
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

// askOthers returns what f makes of each process that has not said goodbye, by their names. c may be nil.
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

// Lease is that of the process's rights; nil unless --privilege-lease asks for one.
func (e *Env) Lease() *security.Lease { return e.p.lease }

// keepLease gives a process that clients reach a lease, if it is to have one, and renews that.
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

// renewLease counts from before it asks, and only once the process has what the leader had.
func (p *Process) renewLease(ctx context.Context, length time.Duration) error {
	asked := time.Now()
	ctx, cancel := context.WithTimeout(ctx, length/2)
	defer cancel()
	version, err := rpcclient.NewSteward(p.leader()).Version(ctx)
	if err == nil {
		_, err = p.catalog.AtLeast(ctx, version)
	}
	if err == nil {
		p.lease.Renew(asked)
	}
	return err
}
