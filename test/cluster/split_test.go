package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// splitShard splits a shard and waits until both new shards have a leader.
func (c *Cluster) splitShard(id int, during func()) (lower, upper uint32) {
	c.t.Helper()
	out, err := c.Nodedb(append([]string{"cluster", "split-shard", fmt.Sprint(id)}, c.AdminArgs()...)...)
	if err != nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
	if _, err := fmt.Sscanf(out, fmt.Sprintf("shard %d is being split into %%d and %%d", id), &lower, &upper); err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}
	during()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		shards, err := m.Shards(ctx)
		if err != nil {
			return err
		}
		found := 0
		for _, s := range shards {
			if (s.ID == lower || s.ID == upper) && s.Leader != "" {
				found++
			}
		}
		if found != 2 {
			return fmt.Errorf("shard %d is not split yet: %+v", id, shards)
		}
		return nil
	})
	return lower, upper
}

// A cluster with one shard splits it and rebalances while clients write. No statement fails and
// nothing is lost, even if the shard and the metadata group change leaders during a split.
func TestShardsSplitUnderLoad(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Members: 3, Shards: 1, Gateways: 2})
	l := startLoad(c, 4)
	for _, sql := range []string{
		`CREATE TABLE old (id int PRIMARY KEY, v int, s text)`, `CREATE INDEX ON old (v)`,
		`INSERT INTO old SELECT i, i % 100, repeat('x', 200) FROM generate_series(1, 20000) i`,
	} {
		if _, err := l.pool.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	var reader sync.WaitGroup
	var done atomic.Bool
	stop := func() {
		done.Store(true)
		reader.Wait()
	}
	defer stop()
	reader.Go(func() { // a small read, which is batched across each node's shards
		for ; !done.Load(); time.Sleep(5 * time.Millisecond) {
			var n int
			if err := l.pool.QueryRow(t.Context(), `SELECT count(*) FROM old WHERE v = 7`).Scan(&n); err != nil || n != 200 {
				t.Errorf("the index finds %d rows, want 200: %v", n, err)
				return
			}
		}
	})
	lower, upper := c.splitShard(1, func() {})
	out, err := c.Nodedb(append([]string{"cluster", "split-shard", "1"}, c.AdminArgs()...)...)
	if err == nil || !strings.Contains(out, "there is no shard 1") {
		t.Errorf("a shard that is gone is split: %v\n%s", err, out)
	}
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error { // retried until all replicas have finished the first split
		_, _, err := m.SplitShard(ctx, upper, 700)
		return err
	})
	killed := c.ShardLeader()
	killed.Kill()
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error { return m.TransferLeader(ctx, 0, "") })
	c.AwaitShards(func(s rpcclient.ShardStatus) bool { return s.ID != upper && s.Leader != "" })
	killed.Start()
	c.Add(Storage)
	c.AwaitEven("storage-1", "storage-2", "storage-3", "storage-4")
	var rows, byIndex int
	if err := l.pool.QueryRow(t.Context(), `SELECT count(*), (SELECT count(*) FROM old WHERE v = 7) FROM old`).Scan(&rows, &byIndex); err != nil || rows != 20000 || byIndex != 200 {
		t.Errorf("%d rows, of which the index finds %d: %v", rows, byIndex, err)
	}
	shards := 0
	c.AwaitShards(func(s rpcclient.ShardStatus) bool { shards++; return s.ID >= lower })
	if shards < 3 {
		t.Errorf("there are %d shards", shards)
	}
	stop()
	l.end(t)
}
