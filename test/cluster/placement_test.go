package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// Shards that were created with a single storage process gain replicas when more processes join,
// and then survive the loss of the first.
func TestShardsGainReplicasWhenStorageJoins(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Members: 3, Storage: 1, Shards: 4})
	p := c.Pool(4)
	defer p.Close()
	ctx := context.Background()
	if _, err := p.Exec(ctx, `CREATE TABLE t (id int PRIMARY KEY, v text)`); err != nil {
		t.Fatal(err)
	}
	for i := range 200 {
		if _, err := p.Exec(ctx, `INSERT INTO t VALUES ($1, 'v')`, i); err != nil {
			t.Fatal(err)
		}
	}
	for n := 2; n <= 3; n++ {
		c.Add(Storage)
		c.AwaitShards(func(s rpcclient.ShardStatus) bool { return len(s.Replicas) == n && s.Learner == "" && s.Leader != "" })
	}
	c.Of(Storage)[0].Kill()
	var n int
	err := p.QueryRow(ctx, `SELECT count(*) FROM t`).Scan(&n)
	for deadline := time.Now().Add(waitTimeout); err != nil && time.Now().Before(deadline); {
		err = p.QueryRow(ctx, `SELECT count(*) FROM t`).Scan(&n)
	}
	if err != nil || n != 200 {
		t.Errorf("without the first storage process: %d rows, %v", n, err)
	}
}

// load is a group of clients that write in the background, at a fixed rate, until it is stopped.
type load struct {
	pool   *pgxpool.Pool
	stop   context.CancelFunc
	wg     sync.WaitGroup
	mu     sync.Mutex // guards the fields below
	writes int
	failed []error
	again  int // transactions that would have to be retried
	// longest is the highest latency of a write.
	longest time.Duration
}

// startLoad starts clients that insert, read and update rows in autocommit mode 20 times per second
// each, and that transfer amounts between accounts in transactions.
func startLoad(c *Cluster, clients int) *load {
	c.t.Helper()
	l := &load{pool: c.Pool(clients)}
	ctx, cancel := context.WithCancel(context.Background())
	l.stop = cancel
	for _, sql := range []string{
		`CREATE TABLE written (client int, n int, PRIMARY KEY (client, n))`,
		`CREATE TABLE accounts (id int PRIMARY KEY, amount int)`,
		`INSERT INTO accounts SELECT i, 100 FROM generate_series(0, 49) i`,
	} {
		if _, err := l.pool.Exec(ctx, sql); err != nil {
			c.t.Fatal(err)
		}
	}
	for i := range clients {
		l.wg.Go(func() { l.client(ctx, i) })
	}
	return l
}

func (l *load) client(ctx context.Context, id int) {
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for n := 0; ; n++ {
		select {
		case <-pace.C:
		case <-ctx.Done():
			return
		}
		// Statements are not canceled when the load stops, so that every outcome is known.
		began := time.Now()
		_, err := l.pool.Exec(context.Background(), `INSERT INTO written VALUES ($1, $2)`, id, n)
		took := time.Since(began)
		others := l.others(id, n, err == nil)
		var again bool
		if n%4 == 0 {
			again = l.transfer(id, n)
		}
		l.mu.Lock()
		if err != nil {
			l.failed = append(l.failed, fmt.Errorf("client %d, row %d: %w", id, n, err))
		} else {
			l.writes++
		}
		if others != nil {
			l.failed = append(l.failed, fmt.Errorf("client %d, after row %d: %w", id, n, others))
		}
		if again {
			l.again++
		}
		l.longest = max(l.longest, took)
		l.mu.Unlock()
	}
}

// others reads a client's row n, which must exist if it was acknowledged, and then updates an
// account.
func (l *load) others(id, n int, acknowledged bool) error {
	var found bool
	if err := l.pool.QueryRow(context.Background(), `SELECT EXISTS (SELECT FROM written WHERE client = $1 AND n = $2)`, id, n).Scan(&found); err != nil {
		return fmt.Errorf("read: %w", err)
	}
	if acknowledged && !found {
		return errors.New("an acknowledged row is not found")
	}
	if _, err := l.pool.Exec(context.Background(), `UPDATE accounts SET amount = amount + 0 WHERE id = $1`, n%50); err != nil {
		return fmt.Errorf("update: %w", err)
	}
	return nil
}

// transfer moves 1 from one account to another, and reports whether the transaction would have to
// be retried.
func (l *load) transfer(id, n int) (again bool) {
	err := pgx.BeginFunc(context.Background(), l.pool, func(tx pgx.Tx) error {
		for _, x := range []struct{ id, by int }{{(id*7 + n) % 50, -1}, {(id*11 + n + 1) % 50, 1}} {
			if _, err := tx.Exec(context.Background(), `UPDATE accounts SET amount = amount + $1 WHERE id = $2`, x.by, x.id); err != nil {
				return err
			}
		}
		return nil
	})
	var refused *pgconn.PgError
	switch {
	case err == nil:
		return false
	case errors.As(err, &refused) && (refused.Code == "40001" || refused.Code == "40P01"):
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = append(l.failed, fmt.Errorf("transaction of client %d: %w", id, err))
	return false
}

// end stops the load and checks that nothing failed and nothing was lost.
func (l *load) end(t *testing.T) {
	t.Helper()
	l.stop()
	l.wg.Wait()
	defer l.pool.Close()
	for i, err := range l.failed {
		if i == 5 {
			break
		}
		t.Error(err)
	}
	var n, sum int
	if err := l.pool.QueryRow(t.Context(), `SELECT count(*) FROM written`).Scan(&n); err != nil || n != l.writes {
		t.Errorf("%d rows are there, %d were written: %v", n, l.writes, err)
	}
	if err := l.pool.QueryRow(t.Context(), `SELECT sum(amount) FROM accounts`).Scan(&sum); err != nil || sum != 5000 {
		t.Errorf("the accounts hold %d, want 5000: %v", sum, err)
	}
	t.Logf("%d writes, %d failed, the longest took %v; %d transactions began again", l.writes, len(l.failed), l.longest.Round(time.Millisecond), l.again)
}

// Two new storage processes receive their share of replicas and are then decommissioned, while
// clients write. No statement fails and nothing is lost. Decommissioning continues across a leader
// change in the metadata group.
func TestStorageGrowsAndShrinksUnderLoad(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Members: 3, Shards: 6, Gateways: 2, Args: map[string][]string{Membership: {"--forget-after", "2s"}}})
	l := startLoad(c, 4)
	three := []string{"storage-1", "storage-2", "storage-3"}
	c.Add(Storage)
	c.Add(Storage)
	c.AwaitEven(append([]string{"storage-4", "storage-5"}, three...)...)
	for _, name := range []string{"storage-4", "storage-5"} {
		args := append([]string{"cluster", "decommission", name, "--no-wait"}, c.AdminArgs()...)
		if out, err := c.Nodedb(args...); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		if name == "storage-4" {
			c.retryControl(func(ctx context.Context, m *rpcclient.Control) error { return m.TransferLeader(ctx, 0, "") })
		}
	}
	for _, name := range []string{"storage-4", "storage-5"} {
		out, err := c.Nodedb(append([]string{"cluster", "decommission", name}, c.AdminArgs()...)...)
		if err != nil || !strings.Contains(out, "may be stopped") {
			t.Fatalf("%v\n%s", err, out)
		}
		c.Named(name).Stop()
		c.awaitNode(name, "")
	}
	c.AwaitEven(three...)
	out, err := c.Nodedb(append([]string{"cluster", "decommission", "storage-1"}, c.AdminArgs()...)...)
	if err == nil || !strings.Contains(out, "without storage-1 there are 2 storage processes to hold them") {
		t.Errorf("one of three is decommissioned: %v\n%s", err, out)
	}
	l.end(t)
}

// A storage process that stays dead is replaced if another one is available. It can rejoin later,
// initially without replicas.
func TestDeadStorageIsReplaced(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Shards: 3, Args: map[string][]string{Membership: {"--replace-after", "3s"}}})
	l := startLoad(c, 2)
	dead := c.Named("storage-2")
	dead.Kill()
	c.Add(Storage)
	c.AwaitEven("storage-1", "storage-3", "storage-4")
	dead.Start()
	c.AwaitEven("storage-1", "storage-2", "storage-3", "storage-4")
	l.end(t)
}
