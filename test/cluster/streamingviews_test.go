package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// faultedViews are the queries of streaming views. The column balance of each adds up to 0 at every
// timestamp, except for the continuous aggregate, which only converges.
var faultedViews = map[string]string{
	"balances":  "SELECT id, balance FROM accounts WHERE balance <> 0",
	"by_branch": "SELECT branch, count(*), sum(balance) AS balance, max(balance) FROM accounts GROUP BY branch",
	"located":   "SELECT a.id, region, balance FROM accounts a JOIN branches b ON branch = b.id",
	"by_region": "SELECT region, sum(balance) AS balance FROM accounts JOIN branches b ON branch = b.id GROUP BY region",
	"hourly":    "SELECT time_bucket('1 hour', time), sum(amount), 0 AS balance FROM transfers GROUP BY 1",
}

// viewLoad writes to the tables of faultedViews and reads the views. It ignores errors, because the views
// must be right whichever writes have committed.
type viewLoad struct {
	t      *testing.T
	ctx    context.Context
	pool   *pgxpool.Pool
	writes atomic.Int64 // the number of acknowledged writes
	stop   atomic.Bool
}

func (l *viewLoad) write(r *rand.Rand) {
	for !l.stop.Load() && backoff.Sleep(l.ctx, 5*time.Millisecond) {
		from, amount := r.IntN(40), r.IntN(100)
		sql := []string{
			fmt.Sprintf("UPDATE accounts SET balance = balance + CASE id WHEN %d THEN -%d ELSE %[2]d END WHERE id IN (%[1]d, %[3]d)", from, amount, (from+1+r.IntN(39))%40),
			fmt.Sprintf("UPDATE accounts SET branch = %d WHERE id = %d", r.IntN(8), from),
			fmt.Sprintf("UPDATE branches SET region = %d WHERE id = %d", r.IntN(3), r.IntN(8)),
			fmt.Sprintf("INSERT INTO transfers VALUES (timestamptz '2024-01-01Z' + interval '%d minutes', '%d', %d)", r.IntN(100_000), from, amount),
		}[r.IntN(4)]
		if _, err := l.pool.Exec(l.ctx, sql); err == nil {
			l.writes.Add(1)
		}
	}
}

func (l *viewLoad) read() {
	for !l.stop.Load() && backoff.Sleep(l.ctx, 50*time.Millisecond) {
		for name := range faultedViews {
			var total int64
			if err := l.pool.QueryRow(l.ctx, "SELECT coalesce(sum(balance), 0)::int8 FROM "+name).Scan(&total); err == nil && total != 0 {
				l.t.Errorf("the balances in %s add up to %d, which they never did in the tables", name, total)
				l.stop.Store(true)
			}
		}
	}
}

// awaitProgress waits until more writes have been acknowledged, and the runner has applied them to all views.
func (l *viewLoad) awaitProgress() {
	l.t.Helper()
	for goal := l.writes.Load() + 40; l.writes.Load() < goal && !l.stop.Load(); {
		if !backoff.Sleep(l.ctx, 10*time.Millisecond) {
			l.t.Fatal("no write is acknowledged")
		}
	}
	var since time.Time
	for behind := 1; behind > 0 && !l.stop.Load(); {
		err := l.pool.QueryRow(l.ctx, `SELECT count(*) FILTER (WHERE (applied_until > $1) IS NOT TRUE), greatest($1, max(applied_until) FILTER (WHERE $2))
			FROM nodedb_streaming_views`, since, since.IsZero()).Scan(&behind, &since)
		if err != nil {
			behind = 1
		}
		if !backoff.Sleep(l.ctx, 100*time.Millisecond) {
			l.t.Fatalf("%d views do not advance: %v", behind, err)
		}
	}
}

// countDifferences returns the number of rows that only the view or only its query has.
func (l *viewLoad) countDifferences(name, query string) (n int) {
	l.t.Helper()
	execWhenServed(l.ctx, l.t, l.pool, "REFRESH MATERIALIZED VIEW "+name)
	sql := fmt.Sprintf("SELECT count(*) FROM ((TABLE %s EXCEPT ALL %s) UNION ALL (%[2]s EXCEPT ALL TABLE %[1]s)) d", name, query)
	for err := l.pool.QueryRow(l.ctx, sql).Scan(&n); err != nil; err = l.pool.QueryRow(l.ctx, sql).Scan(&n) {
		if !backoff.Sleep(l.ctx, 50*time.Millisecond) {
			l.t.Fatal(err)
		}
	}
	return n
}

func TestStreamingViewsEqualTheirQueriesBesideFaults(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Gateways: 2, Shards: 2})
	ctx, cancel := context.WithTimeout(t.Context(), length.Of(3*waitTimeout, 3*waitTimeout, time.Hour))
	defer cancel()
	l := &viewLoad{t: t, ctx: ctx, pool: c.Pool(6)}
	execWhenServed(ctx, t, l.pool, `CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, branch int, balance int);
		CREATE TABLE IF NOT EXISTS branches (id int PRIMARY KEY, region int);
		CREATE TIMESERIES IF NOT EXISTS transfers (time timestamptz, account text TAG, amount int);
		UPSERT INTO accounts SELECT i, i % 8, 0 FROM generate_series(0, 39) i; UPSERT INTO branches SELECT i, i % 3 FROM generate_series(0, 7) i`)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer l.stop.Store(true)
	for i := range uint64(3) {
		r := rand.New(rand.NewPCG(seed.Of(t, 1), i))
		clients.Go(func() { l.write(r) })
	}
	for name, query := range faultedViews {
		execWhenServed(ctx, t, l.pool, "CREATE MATERIALIZED VIEW IF NOT EXISTS "+name+" STREAMING AS "+query)
	}
	clients.Go(l.read)
	l.awaitProgress()

	gateways := c.Of(Gateway)
	for i := range length.Of(1, 1, 10) {
		killed := []*Process{gateways[i%2], c.ShardLeader()}
		for _, p := range killed {
			p.Kill()
		}
		l.awaitProgress()
		for _, p := range killed {
			p.Start()
		}
		c.Split()
		l.awaitProgress()
		gateways[1-i%2].Pause()
		l.awaitProgress()
		gateways[1-i%2].Resume()
		l.awaitProgress()
		c.partitionShardLeader()
		l.awaitProgress()
		c.Heal()
	}
	l.stop.Store(true)
	clients.Wait()
	for name, query := range faultedViews {
		if n := l.countDifferences(name, query); n > 0 {
			t.Errorf("%s differs from its query in %d rows", name, n)
		}
	}
	if l.countDifferences("balances", faultedViews["balances"]+" AND id % 2 = 0") == 0 {
		t.Error("the comparison misses rows that the query lacks")
	}
	var rebuilds int
	if err := l.pool.QueryRow(ctx, "SELECT max(rebuilds) FROM nodedb_streaming_views").Scan(&rebuilds); err != nil || rebuilds != 1 {
		t.Errorf("a view was built %d times, which could hide a wrong step: %v", rebuilds, err)
	}
}
