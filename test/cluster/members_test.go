package cluster

import (
	"context"
	"fmt"
	"syscall"
	"testing"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// awaitSeen waits until the failure detector of each membership process in at has a view of p that
// satisfies want. It returns the last of these views.
func (c *Cluster) awaitSeen(at []*Process, p *Process, want func(rpcclient.Seen) bool) (seen rpcclient.Seen) {
	c.t.Helper()
	for _, m := range at {
		c.retryControlAt([]*Process{m}, func(ctx context.Context, m *rpcclient.Control) error {
			v, err := m.View(ctx)
			if err != nil {
				return err
			}
			if seen = v.Of(p.Name); !want(seen) {
				return fmt.Errorf("%s has %s as %+v", v.Node, p.Name, seen)
			}
			return nil
		})
	}
	return seen
}

// Every process is a cluster member, whatever its role. The others notice when it dies, returns,
// drains and leaves.
func TestEveryProcessIsAMember(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{
		Members: 3, Args: map[string][]string{Gateway: {"--lame-duck", "2s"}},
		Env: []string{"NODEDB_SWIM_INTERVAL=250ms", "NODEDB_SWIM_TIMEOUT=125ms"}, // a quarter of the defaults
	})
	at := c.Of(Membership)[:2]
	is := func(l rpcclient.Liveness, epoch uint64) func(rpcclient.Seen) bool {
		return func(s rpcclient.Seen) bool { return s.Liveness == l && s.Epoch == epoch }
	}
	last := map[string]*Process{}
	for _, p := range c.All() {
		c.awaitSeen(at, p, is(rpcclient.Alive, 1))
		last[p.Role] = p
	}
	for _, p := range last {
		p.Kill()
	}
	for _, p := range last {
		if s := c.awaitSeen(at, p, is(rpcclient.Dead, 1)); len(s.By) != 1 || s.By[0] == p.Name || s.Role != p.Role {
			t.Errorf("got %+v", s)
		}
	}
	for _, role := range []string{Membership, Storage, Gateway, Frontend} {
		last[role].Start()
		c.awaitSeen(at, last[role], is(rpcclient.Alive, 2))
	}

	g := last[Gateway]
	g.currentRun().cmd.Process.Signal(syscall.SIGTERM)
	c.awaitSeen(at, g, func(s rpcclient.Seen) bool { return s.Liveness == rpcclient.Alive && s.Draining })
	<-g.Done()
	c.awaitSeen(at, g, is(rpcclient.Left, 2))
	g.Start()
	c.awaitSeen(at, g, is(rpcclient.Alive, 3))
}
