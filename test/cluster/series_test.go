package cluster

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// Writers add, overwrite and delete points while processes are killed, shards split, replicas move and
// leaders change. Afterwards every replica has each acknowledged point once, with its last value.
func TestTimeSeriesKeepAcknowledgedPointsThroughFailures(t *testing.T) {
	length.Long(t)
	addr := fmt.Sprintf("127.0.0.1:%d", peer.Port(t))
	c := Start(t, Config{Shards: 2, Gateways: 2, Args: map[string][]string{Frontend: {"--ilp-addr", addr}}})
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	pool := c.Pool(4)
	defer pool.Close()
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()

	// A DELETE seals all older rows, so one collection has none and is sealed only because of its volume.
	var writers []*pointWriter
	stop := make(chan struct{})
	for id, collection := range []string{"with_deletes", "with_deletes", "without_deletes", "without_deletes"} {
		execWhenServed(ctx, t, pool, "CREATE TIMESERIES IF NOT EXISTS "+collection+
			" (time timestamptz, writer text TAG, host text TAG, a int8, b int8, padding text) WITH (slice = '1 hour')")
		writers = append(writers, newPointWriter(id, collection, collection == "with_deletes", pool, addr))
	}
	for _, w := range writers {
		running.Go(func() {
			if err := w.run(ctx, stop); err != nil && ctx.Err() == nil {
				t.Errorf("writer %d: %v", w.id, err)
				cancel()
			}
		})
	}
	began := time.Now()
	proceed := func(after string) {
		t.Helper()
		awaitWrites(ctx, t, writers, length.Of[int64](40, 40, 400))
		t.Logf("%v: %s", time.Since(began).Round(time.Second), after)
	}
	crash := func(p *Process) {
		t.Helper()
		p.Kill()
		proceed("killed " + p.Name)
		p.Start()
	}
	proceed("started")
	crash(c.ShardLeader())
	for _, gateway := range c.Of(Gateway) {
		crash(gateway)
	}
	c.splitShard(int(c.Home().ID), func() {})
	proceed("split a shard")
	c.splitShard(2, func() { crash(c.ShardLeader()) })
	proceed("split a shard while a leader was killed")
	c.Add(Storage)
	crash(c.ShardLeader())
	c.AwaitEven("storage-1", "storage-2", "storage-3", "storage-4")
	proceed("moved replicas to a new process")
	c.leadAllShardsAt("storage-4")
	proceed("transferred leadership")
	if !slices.ContainsFunc(c.Of(Storage), func(p *Process) bool { return hasSealed.MatchString(fetchMetrics(t, p.Metrics())) }) {
		t.Error("no storage process has sealed rows")
	}
	for _, p := range c.Of(Storage) {
		if maintenanceHasFailed.MatchString(fetchMetrics(t, p.Metrics())) {
			t.Errorf("maintenance has failed on %s", p.Name)
		}
		p.Kill()
	}
	for _, p := range c.Of(Storage) {
		p.launch()
	}
	for _, p := range c.Of(Storage) {
		p.AwaitReady()
	}
	proceed("killed all storage processes")
	close(stop)
	running.Wait()

	for _, p := range c.Of(Storage) {
		c.leadAllShardsAt(p.Name)
		for _, w := range writers {
			if err := w.verify(ctx, allHosts); err != nil {
				t.Fatalf("writer %d, with %s as the leader: %v", w.id, p.Name, err)
			}
		}
	}
	for _, w := range writers {
		t.Logf("writer %d: %d writes, %d retries, %d points", w.id, w.acknowledged.Load(), w.retries, len(w.want))
	}
}

var (
	hasSealed            = regexp.MustCompile(`(?m)^nodedb_series_maintenance_steps_total(\{.*\})? [1-9]`)
	maintenanceHasFailed = regexp.MustCompile(`(?m)^nodedb_series_maintenance_failures_total(\{.*\})? [1-9]`)
)

// awaitWrites waits until each writer has had n more writes acknowledged.
func awaitWrites(ctx context.Context, t *testing.T, writers []*pointWriter, n int64) {
	t.Helper()
	targets := make([]int64, len(writers))
	for i, w := range writers {
		targets[i] = w.acknowledged.Load() + n
	}
	for i, w := range writers {
		for w.acknowledged.Load() < targets[i] {
			if !backoff.Sleep(ctx, 10*time.Millisecond) {
				t.Fatalf("writer %d has stopped: %v", w.id, ctx.Err())
			}
		}
	}
}

// leadAllShardsAt makes a storage process the leader of every shard of which it has a replica.
func (c *Cluster) leadAllShardsAt(name string) {
	c.t.Helper()
	done := map[uint32]bool{} // The balancer may take leadership away again.
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		shards, err := m.Shards(ctx)
		for _, s := range shards {
			if done[s.ID] = done[s.ID] || s.Leader == name || !slices.Contains(s.Replicas, name); !done[s.ID] {
				err = fmt.Errorf("shard %d is led by %q, and the transfer returned %v", s.ID, s.Leader, m.TransferLeader(ctx, s.ID, name))
			}
		}
		return err
	})
}
