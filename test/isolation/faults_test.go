package isolation

import (
	"context"
	"os"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
)

// fault is a way to disrupt one process of a cluster, and to end the disruption.
type fault struct {
	name   string
	strike func(c *cluster.Cluster, p *cluster.Process)
	heal   func(c *cluster.Cluster, p *cluster.Process)
}

var faults = []fault{
	{"kill -9",
		func(_ *cluster.Cluster, p *cluster.Process) { p.Kill() },
		func(_ *cluster.Cluster, p *cluster.Process) { p.Start() }},
	{"pause",
		func(_ *cluster.Cluster, p *cluster.Process) { p.Pause() },
		func(_ *cluster.Cluster, p *cluster.Process) { p.Resume() }},
	{"partition",
		func(c *cluster.Cluster, p *cluster.Process) { c.Isolate(p) },
		func(c *cluster.Cluster, _ *cluster.Process) { c.Heal() }},
}

// target selects the process that a fault is applied to.
type target struct {
	name string
	find func(c *cluster.Cluster) *cluster.Process
}

var targets = []target{
	{"leader of shards", (*cluster.Cluster).ShardLeader},
	{"follower of shards", (*cluster.Cluster).ShardFollower},
	{"leader of the members", (*cluster.Cluster).MemberLeader},
	{"gateway", func(c *cluster.Cluster) *cluster.Process { return c.Of(cluster.Gateway)[0] }},
}

// Clients keep their connections, see no anomalies and lose no acknowledged writes when any one
// process other than a frontend fails, including during shard splits.
func TestHistoriesUnderFaults(t *testing.T) {
	length.Long(t)
	h := underFaults(t, cluster.Config{Members: 3, Gateways: 2, Shards: 8}, targets)
	if h.stats.broken > 0 {
		t.Error("clients lost their connections")
	}
}

// The same holds for nodes that run all services and that also serve reads for shards led by other
// nodes, except that a failed node drops its clients' connections.
func TestHistoriesUnderFaultsOfNodes(t *testing.T) {
	length.Long(t)
	underFaults(t, cluster.Config{Nodes: 3, Shards: 8}, targets[:2])
}

func underFaults(t *testing.T, cfg cluster.Config, targets []target) *history {
	t.Helper()
	if os.Getenv("NODEDB_TEST_TRANSPORT") != "" {
		t.Skip("processes encode their messages in any case")
	}
	rounds := length.Setting(t, "NODEDB_TEST_FAULTS", length.Of(1, 1, 10))
	// In a soak test, faults last longer than session and transaction leases.
	d := time.Duration(length.Setting(t, "NODEDB_TEST_FAULT_SECONDS", length.Of(2, 2, 12))) * time.Second
	c := cluster.Start(t, cfg)
	h := &history{dsn: c.DSN(), works: workloads()}
	stacks := sync.OnceFunc(c.LogStacks)
	h.stalled = func(sql string, args []any) {
		t.Logf("%s: no answer yet to %s %v", time.Now().UTC().Format(time.TimeOnly), sql, args)
		stacks()
	}
	if err := h.setup(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan struct{})
	random := seed.Of(t, 1)
	go func() {
		defer close(done)
		h.run(ctx, random)
	}()
	for range rounds {
		for i, target := range targets {
			c.Split()
			some := faults
			if length.Sample() { // one fault per target; the gateway is paused, so it resumes with stale transactions
				some = faults[(i+1)%len(faults):][:1]
			}
			for _, f := range some {
				p := target.find(c)
				before, _ := h.stats.readMeasurement()
				h.stats.startMeasurement()
				f.strike(c, p)
				work(t, d)
				during, gap := h.stats.readMeasurement()
				f.heal(c, p)
				h.progress(t, h.done.Load())
				t.Logf("%s of %s, %s: %d operations during the fault, the longest gap %v",
					f.name, p.Name, target.name, during-before, gap.Round(time.Millisecond))
			}
		}
	}
	work(t, d)
	cancel()
	<-done
	for name, err := range h.check(t.Context()) {
		t.Errorf("%s: %v", name, err)
	}
	led := map[uint32]bool{}
	c.AwaitShards(func(s rpcclient.ShardStatus) bool {
		led[s.ID] = true
		return s.Leader != "" && len(s.SplitInto) == 0
	})
	if len(led) <= cfg.Shards {
		t.Errorf("there are %d shards as before: none was split", len(led))
	}
	t.Log(&h.stats)
	return h
}

// progress waits until the clients have completed more operations after the first n.
func (h *history) progress(t *testing.T, n int64) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); h.done.Load() < n+int64(len(h.works)); {
		if time.Now().After(deadline) {
			t.Fatal("the clients made no progress for a minute")
		}
		work(t, 10*time.Millisecond)
	}
}
