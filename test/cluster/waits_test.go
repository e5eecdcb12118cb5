package cluster

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

var lockWaits = regexp.MustCompile(`(?m)^nodedb_queue_length\{queue="storage_lock_waits"\} (\d+)`)

// More statements wait for row locks than a connection can carry concurrent requests. The lock
// holder must still make progress, and then the waiters do.
func TestWhoWaitsKeepsNobodyOut(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	const shards, waiters = 64, 24 // each waiter blocks on every shard
	addr := fmt.Sprintf("127.0.0.1:%d", peer.Port(t))
	c := Start(t, Config{Storage: 1, Shards: shards, Args: map[string][]string{Storage: {"--metrics", addr}}})
	pool := c.Pool(waiters + 1)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	exec := func(sql string) {
		t.Helper()
		if _, err := pool.Exec(ctx, sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	exec("CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(fmt.Sprintf("INSERT INTO t SELECT g, 0 FROM generate_series(1, %d) g", 20*shards))
	holder, err := pool.Begin(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := holder.Exec(ctx, "UPDATE t SET v = 1"); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for range waiters {
		all.Go(func() {
			if _, err := pool.Exec(ctx, "SELECT id FROM t FOR SHARE"); err != nil {
				t.Errorf("waiter: %v", err)
			}
		})
	}
	for n := 0; n < shards*waiters; time.Sleep(10 * time.Millisecond) { // there is no event to wait for
		found := lockWaits.FindStringSubmatch(fetchMetrics(t, addr))
		if found == nil {
			t.Fatal("there is no number of lock waits")
		}
		if n, err = strconv.Atoi(found[1]); err != nil || ctx.Err() != nil {
			t.Fatalf("%d statements wait, %v", n, ctx.Err())
		}
	}
	for i := range 3 {
		if _, err := holder.Exec(ctx, "UPDATE t SET v = v + 1 WHERE id <= $1", 100*i); err != nil {
			t.Fatalf("lock holder: %v", err)
		}
	}
	if err := holder.Commit(ctx); err != nil {
		t.Fatalf("COMMIT: %v", err)
	}
	all.Wait()
}
