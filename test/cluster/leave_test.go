package cluster

import (
	"context"
	"fmt"
	"syscall"
	"testing"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// awaitNode waits until the node list shows a process in the wanted state. "" means that it is not
// listed.
func (c *Cluster) awaitNode(name string, want string) {
	c.t.Helper()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		nodes, err := m.Nodes(ctx)
		if err != nil {
			return err
		}
		got := ""
		for _, n := range nodes {
			if n.Name != name {
				continue
			}
			if got = n.State; got == "" {
				got = "serving"
			}
		}
		if got != want {
			return fmt.Errorf("%s is %q, want %q", name, got, want)
		}
		return nil
	})
}

// A process drains before it shuts down. A gateway that has shut down is marked as left and later
// removed from the list. It is listed again if it restarts, or if it was only unresponsive. A
// storage process that shuts down is not marked as left.
func TestGoneGatewaysLeaveTheList(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Storage: 1, Gateways: 2, Args: map[string][]string{
		Membership: {"--forget-after", "2s"}, Gateway: {"--lame-duck", "2s"},
	}})
	pool := c.Pool(2)
	defer pool.Close()
	query := func() {
		t.Helper()
		if _, err := pool.Exec(t.Context(), "SELECT 1"); err != nil {
			t.Error(err)
		}
	}
	g := c.Named("gateway-2")
	g.currentRun().cmd.Process.Signal(syscall.SIGTERM)
	c.awaitNode(g.Name, "draining")
	query()
	<-g.Done()
	c.awaitNode(g.Name, "left")
	query()
	c.awaitNode(g.Name, "")
	g.Start()
	c.awaitNode(g.Name, "serving")

	g.Pause()
	c.awaitNode(g.Name, "")
	query()
	g.Resume()
	c.awaitNode(g.Name, "serving")

	g.Kill()
	c.awaitNode(g.Name, "")
	query()

	s := c.Named("storage-1")
	s.Stop()
	c.awaitNode(s.Name, "draining")
	if out, err := c.Nodedb(append([]string{"cluster", "leave", s.Name}, c.AdminArgs()...)...); err == nil {
		t.Errorf("a storage process with replicas leaves: %s", out)
	}
	s.Start()
	c.awaitNode(s.Name, "serving")
	query()
}
