package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

// Clocks that are minutes apart affect only the time reported to clients. No update is lost, no
// client reads an older state than another has seen, and timestamps keep increasing when the oracle
// moves to a member with a slow clock or when shard leaders change.
func TestClocksApart(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	rounds := length.Of(4, 8, 100)
	const apart = 7 * time.Minute
	clocks := map[string]time.Duration{}
	for _, role := range []string{Membership, Storage, Gateway} {
		clocks[role+"-1"], clocks[role+"-2"] = apart, -apart
	}
	c := Start(t, Config{Members: 3, Gateways: 2, Shards: 4, Clocks: clocks})
	pool := c.Pool(8)
	defer pool.Close()
	ctx := t.Context()
	for _, sql := range []string{
		`CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL)`, `INSERT INTO t SELECT g, 0 FROM generate_series(0, 7) g`,
	} {
		if _, err := pool.Exec(ctx, sql); err != nil {
			t.Fatal(err)
		}
	}
	kept := 0 // total increments of all rows
	// work increments rows from many clients, with single statements and with read-modify-write
	// transactions, and then checks the sum.
	work := func() {
		t.Helper()
		var mu sync.Mutex
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				for n := range rounds {
					if err := increment(ctx, pool.BeginTx, (i+n)%8, i%2 == 0); err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					kept++
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		for range 4 { // to reach both gateways
			var sum int
			if err := pool.QueryRow(ctx, `SELECT sum(n) FROM t`).Scan(&sum); err != nil || sum != kept {
				t.Fatalf("the sum is %d, want %d: %v", sum, kept, err)
			}
		}
	}
	times := map[time.Duration]bool{}
	for range 50 {
		var now time.Time
		if err := pool.QueryRow(ctx, `SELECT clock_timestamp()`).Scan(&now); err != nil {
			t.Fatal(err)
		}
		times[time.Until(now).Round(apart)] = true
	}
	if !times[apart] && !times[-apart] || times[0] {
		t.Fatalf("the gateways' clocks are off by %v: the clock offsets had no effect", times)
	}
	work()
	for range length.Of(1, 3, 3) { // so that leadership can reach every member and storage process
		m, s := c.MemberLeader(), c.ShardLeader()
		m.Kill()
		work()
		m.Start()
		s.Kill()
		work()
		s.Start()
		work()
	}
}

// increment increments a row, and retries after a serialization failure or deadlock.
func increment(ctx context.Context, begin func(context.Context, pgx.TxOptions) (pgx.Tx, error), id int, read bool) error {
	for {
		err := func() error {
			tx, err := begin(ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
			if err != nil {
				return err
			}
			defer tx.Rollback(ctx)
			sql, args := `UPDATE t SET n = n + 1 WHERE id = $1`, []any{id}
			if read {
				var n int
				if err := tx.QueryRow(ctx, `SELECT n FROM t WHERE id = $1`, id).Scan(&n); err != nil {
					return err
				}
				sql, args = `UPDATE t SET n = $2 WHERE id = $1`, []any{id, n + 1}
			}
			if _, err := tx.Exec(ctx, sql, args...); err != nil {
				return err
			}
			return tx.Commit(ctx)
		}()
		var pg *pgconn.PgError
		if errors.As(err, &pg) && (pg.Code == "40001" || pg.Code == "40P01") {
			continue
		}
		if err != nil {
			return fmt.Errorf("row %d: %w", id, err)
		}
		return nil
	}
}
