package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// probe returns the status code of a health endpoint, or 0 if the process does not respond.
func (p *Process) probe(path string) int {
	resp, err := http.Get("http://" + p.Metrics() + path)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

// awaitReadiness polls /readyz, which is all that an orchestrator has, until it returns want.
func (p *Process) awaitReadiness(ctx context.Context, want int) {
	p.c.t.Helper()
	for p.probe("/readyz") != want {
		if !backoff.Sleep(ctx, 50*time.Millisecond) {
			p.c.t.Fatalf("%s: /readyz returns %d, want %d", p.Name, p.probe("/readyz"), want)
		}
	}
}

// startWithTable starts a cluster with one shard, a short leader timeout and a table t.
func startWithTable(t *testing.T, cfg Config) (context.Context, *Cluster, *pgxpool.Pool) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	cfg.Shards, cfg.Env = 1, []string{"NODEDB_LEADER_TIMEOUT=4s"}
	c := Start(t, cfg)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	pool := c.Pool(8)
	t.Cleanup(pool.Close)
	execWhenServed(ctx, t, pool, "CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, v int)")
	execWhenServed(ctx, t, pool, "INSERT INTO t VALUES (0, 0) ON CONFLICT DO NOTHING")
	return ctx, c, pool
}

// execWhenServed repeats an idempotent statement until it succeeds.
func execWhenServed(ctx context.Context, t *testing.T, pool *pgxpool.Pool, sql string) {
	t.Helper()
	for {
		_, err := pool.Exec(ctx, sql)
		if err == nil {
			return
		}
		if !backoff.Sleep(ctx, 50*time.Millisecond) {
			t.Fatalf("%s: %v", sql, err)
		}
	}
}

// wantNoLeader runs statements concurrently. Each must fail with an error that names group.
func wantNoLeader(ctx context.Context, t *testing.T, pool *pgxpool.Pool, group string, statements ...string) {
	t.Helper()
	var wg sync.WaitGroup
	for _, sql := range statements {
		wg.Go(func() {
			began := time.Now()
			_, err := pool.Exec(ctx, sql)
			t.Logf("%s: after %v: %v", sql, time.Since(began).Round(time.Millisecond), err)
			var e *pgconn.PgError
			if !errors.As(err, &e) || e.Code != "57P03" && e.Code != "40003" || !strings.Contains(e.Message, group+" has had no reachable leader") {
				t.Errorf("%s: got %v, want an error that names %s", sql, err, group)
			}
		})
	}
	wg.Wait()
}

// Without a metadata quorum no process is ready, all stay live, and writes fail in time. All
// of that ends by itself when the quorum is back.
func TestLostMetadataQuorum(t *testing.T) {
	length.Long(t)
	t.Parallel()
	ctx, c, pool := startWithTable(t, Config{Members: 3, Storage: 1})
	gone := c.Of(Membership)[:2]
	survivors := slices.DeleteFunc(c.All(), func(p *Process) bool { return slices.Contains(gone, p) })
	for _, p := range survivors {
		p.awaitReadiness(ctx, http.StatusOK)
	}
	for _, p := range gone {
		p.Kill()
	}
	wantNoLeader(ctx, t, pool, "the metadata group",
		"INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)", "UPDATE t SET v = 1", "CREATE TABLE u (id int)")
	for _, p := range survivors {
		p.awaitReadiness(ctx, http.StatusServiceUnavailable)
		for _, path := range []string{"/livez", "/startupz"} {
			if got := p.probe(path); got != http.StatusOK {
				t.Errorf("%s: %s returns %d, so an orchestrator would restart the process", p.Name, path, got)
			}
		}
	}

	// A member that starts alone is not ready either, not even for a moment.
	last := c.Of(Membership)[2]
	last.Kill()
	last.Start()
	if got := last.probe("/readyz"); got != http.StatusServiceUnavailable {
		t.Errorf("a member without a quorum has started, and /readyz returns %d", got)
	}

	gone[0].Start()
	for _, p := range survivors {
		p.awaitReadiness(ctx, http.StatusOK)
	}
	execWhenServed(ctx, t, pool, "UPDATE t SET v = 2")
}

// Every kind of statement fails in time while its shard has no quorum.
func TestLostShardQuorum(t *testing.T) {
	length.Long(t)
	t.Parallel()
	ctx, c, pool := startWithTable(t, Config{})
	c.AwaitShards(func(s rpcclient.ShardStatus) bool { return len(s.Replicas) == 3 })
	for _, p := range c.Of(Storage)[:2] {
		p.Kill()
	}
	wantNoLeader(ctx, t, pool, "shard 1",
		"INSERT INTO t VALUES (1)", "SELECT * FROM t WHERE id = 0", "SELECT count(*) FROM t", "UPDATE t SET v = 1",
		"SELECT pg_advisory_lock(1)", "BEGIN; LOCK TABLE t; COMMIT")
	// By now the gateway knows that the replicas are down, so no request is lost on its way.
	wantNoLeader(ctx, t, pool, "shard 1", "BEGIN; DELETE FROM t; COMMIT", "CREATE INDEX CONCURRENTLY ON t (v)")
	c.Of(Storage)[0].Start()
	execWhenServed(ctx, t, pool, "UPDATE t SET v = 2")
}

// Nodes that advertise IP addresses find each other through --join after all have moved.
func TestNodesFindEachOtherAtNewAddresses(t *testing.T) {
	length.Long(t)
	t.Parallel()
	host := func(i int) string { return fmt.Sprintf("127.0.0.%d", 11+i) }
	if l, err := net.Listen("tcp", host(0)+":0"); err != nil || l.Close() != nil || clusterMode(t) == containers {
		t.Skip("the test needs several loopback addresses")
	}
	ctx, c, pool := startWithTable(t, Config{Nodes: 3, Direct: true})
	nodes := c.All()
	for _, p := range nodes {
		p.Kill()
	}
	for i, p := range nodes {
		var join []string
		for j, other := range nodes {
			if j != i {
				join = append(join, fmt.Sprintf("%s:%d", host(j), other.control))
			}
		}
		p.line = []string{
			"start", "--data", p.Dir, "--certs", c.certs, "--metrics", p.Metrics(), "--pg-addr", p.SQL(), "--resp-addr", p.Redis(),
			"--control", fmt.Sprintf("%s:%d", host(i), p.control), "--transport", fmt.Sprintf("%s:%d", host(i), p.transport),
			"--join", strings.Join(join, ","),
		}
		p.launch()
	}
	for _, p := range nodes {
		p.awaitReadiness(ctx, http.StatusOK)
	}
	execWhenServed(ctx, t, pool, "UPDATE t SET v = 1")
}
