package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// awaitFindings waits until Explain returns exactly these findings. Each is written as
// "severity|subject|part of the text".
func (c *Cluster) awaitFindings(want ...string) {
	c.t.Helper()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		found, err := m.Explain(ctx)
		if err != nil {
			return err
		}
		if len(found) != len(want) {
			return fmt.Errorf("got %+v, want %v", found, want)
		}
		for i, w := range want {
			p := strings.SplitN(w, "|", 3)
			if f := found[i]; string(f.Severity) != p[0] || f.Subject != p[1] || !strings.Contains(f.Problem, p[2]) {
				return fmt.Errorf("got %+v, want %q", f, w)
			}
		}
		return nil
	})
}

// Explain reports nothing for a healthy cluster, and describes the problems of a broken one.
func TestClusterExplainsItself(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Members: 3, Shards: 1})
	c.awaitFindings()
	c.Named("storage-2").Kill()
	c.awaitFindings("warning|node storage-2|it has been unresponsive")
	c.Named("storage-3").Stop()
	c.awaitFindings(
		"critical|shard 1|it has no quorum and is unavailable: of its 3 replicas, those on storage-2, storage-3 are dead",
		"warning|node storage-2|it has been unresponsive", "warning|node storage-3|it was stopped")
	c.Named("storage-2").Start()
	c.Named("storage-3").Start()
	c.awaitFindings()
	lead := c.MemberLeader()
	for _, p := range c.Of(Membership) {
		if p != lead {
			p.Kill()
		}
	}
	c.awaitFindings("critical|cluster|" + lead.Name + " sees no leader of the metadata group")
}
