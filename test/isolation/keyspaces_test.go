package isolation

import (
	"os"
	"slices"
	"testing"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
	"nodedb.internal/test/isolation/keyspaces"
)

var keyspaceTargets = []target{
	{"leader of vshard 0", func(c *cluster.Cluster) *cluster.Process { return c.Named(c.Home().Leader) }},
	{"follower of vshard 0", func(c *cluster.Cluster) *cluster.Process {
		home := c.Home()
		return c.Named(home.Replicas[slices.IndexFunc(home.Replicas, func(r string) bool { return r != home.Leader })])
	}},
	{"gateway", func(c *cluster.Cluster) *cluster.Process { return c.Of(cluster.Gateway)[0] }},
	{"frontend", func(c *cluster.Cluster) *cluster.Process { return c.Of(cluster.Frontend)[0] }},
}

// Redis clients see no anomalies when any one process fails, or while their shard is split and
// moved. Memory and logs are so small that keys are read from disk and replicas catch up from Raft
// snapshots.
func TestHistoriesUnderFaultsOfKeyspaces(t *testing.T) {
	length.Long(t)
	if os.Getenv("NODEDB_TEST_TRANSPORT") != "" {
		t.Skip("processes encode their messages in any case")
	}
	c := cluster.Start(t, cluster.Config{
		Storage: 4, Gateways: 2, Frontends: 2, Shards: 2, Args: map[string][]string{cluster.Storage: keyspaces.Tight},
		// Keys would expire early if a leader trusted these clocks.
		Clocks: map[string]time.Duration{"storage-2": 3 * time.Second, "storage-4": 3 * time.Second},
	})
	h := keyspaceHistory(t, c)
	random := seed.Of(t, 0)
	stop := h.Start(random)
	defer stop()
	defer func() { t.Log(h) }()
	progress := func(after string) {
		t.Helper()
		if err := h.Progress(10); err != nil {
			c.LogStacks()
			t.Fatalf("after %s: %v", after, err)
		}
		t.Logf("%s: work goes on after %s", time.Now().UTC().Format("15:04:05.000"), after)
	}
	progress("the start")
	d := time.Duration(length.Setting(t, "NODEDB_TEST_FAULT_SECONDS", length.Of(1, 1, 12))) * time.Second
	for round := range length.Setting(t, "NODEDB_TEST_KEYSPACE_FAULTS", length.Of(1, 1, 5)) {
		for i, target := range keyspaceTargets {
			some := faults
			if !length.Soak() && (i > 0 || length.Sample()) { // the seed chooses a single fault
				some = faults[(random+uint64(round+i))%uint64(len(faults)):][:1]
			}
			for _, f := range some {
				p := target.find(c)
				f.strike(c, p)
				work(t, d)
				if i == 0 { // the new leader serves while the old one may still believe that it leads
					progress("the loss of " + p.Name)
				}
				f.heal(c, p)
				progress(f.name + " of " + p.Name + ", " + target.name)
			}
		}
		moveHome(c)
		progress("a move")
		splitHome(c)
		progress("a split")
	}
	stop()
	if err := h.Check(); err != nil {
		t.Error(err)
	}
}

func keyspaceHistory(t *testing.T, c *cluster.Cluster) *keyspaces.History {
	t.Helper()
	pool := c.Pool(1)
	defer pool.Close()
	if _, err := pool.Exec(t.Context(), keyspaces.Create); err != nil {
		t.Fatal(err)
	}
	doors := c.Of(cluster.Frontend)
	h, err := keyspaces.New(cluster.Password, doors[0].Redis(), doors[1].Redis())
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// moveHome moves the leader replica of vshard 0 to the storage process that has no replica of it.
func moveHome(c *cluster.Cluster) {
	home := c.Home()
	for _, p := range c.Of(cluster.Storage) {
		if !slices.Contains(home.Replicas, p.Name) {
			c.MoveReplica(home.ID, home.Leader, p.Name)
			c.AwaitShards(func(s rpcclient.ShardStatus) bool { return s.ID != home.ID || slices.Contains(s.Replicas, p.Name) })
		}
	}
}

func splitHome(c *cluster.Cluster) {
	home := c.Home()
	c.SplitShard(home.ID)
	c.AwaitShards(func(s rpcclient.ShardStatus) bool { return s.First != 0 || s.Last < home.Last })
}
