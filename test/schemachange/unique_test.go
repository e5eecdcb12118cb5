package schemachange_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	clusters "nodedb.internal/test/cluster"
)

// Writes run concurrently with schema changes, and some fail or are canceled. Afterwards no two
// rows share a unique key, and every unused key is free.
func TestUniqueKeysBesideSchemaChanges(t *testing.T) {
	dsn := clusters.Open(t, embedded.Config{Shards: 4}).DSN()
	open := func() *pgx.Conn {
		t.Helper()
		c, err := pgx.Connect(t.Context(), dsn)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close(context.Background()) })
		return c
	}
	const keys, writers, rounds = 12, 6, 3
	admin := open()
	code := func(err error) string {
		var e *pgconn.PgError
		if errors.As(err, &e) {
			return e.Code
		}
		return fmt.Sprint(err)
	}
	must := func(sql string) {
		t.Helper()
		if _, err := admin.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	var mu sync.Mutex
	ends := map[string]int{}
	var next atomic.Int64
	for round := range rounds {
		key := ""
		if round%3 != 0 {
			key = " PRIMARY KEY"
		}
		must("CREATE TABLE u (id int" + key + ", k int, w int, v int DEFAULT 0, CONSTRAINT u_k UNIQUE (k))")
		var over atomic.Bool
		var all sync.WaitGroup
		for w := range writers {
			c := open()
			rng := rand.New(rand.NewPCG(uint64(round), uint64(w)))
			all.Go(func() {
				for !over.Load() {
					k, l := rng.IntN(keys), rng.IntN(keys)
					statement := func() string {
						id := next.Add(1)
						return []string{
							fmt.Sprintf("INSERT INTO u (id, k, w) VALUES (%d, %d, %d)", id, k, id),
							fmt.Sprintf("INSERT INTO u (id, k, w) VALUES (%d, %d, %d) ON CONFLICT (k) DO UPDATE SET v = u.v + 1", id, k, id),
							fmt.Sprintf("INSERT INTO u (id, k, w) VALUES (%d, %d, %d) ON CONFLICT (k) DO UPDATE SET k = %d", id, k, id, l),
							fmt.Sprintf("INSERT INTO u (id, k, w) VALUES (%d, %d, %d), (%d, %d, %d) ON CONFLICT DO NOTHING RETURNING k", id, k, id, next.Add(1), l, -id),
							fmt.Sprintf("UPDATE u SET k = %d WHERE k = %d", k, l),
							fmt.Sprintf("UPDATE u SET k = %d - k WHERE k IN (%d, %d)", k+l, k, l),
							fmt.Sprintf("UPDATE u SET id = %d, k = %d WHERE k = %d", id, k, l),
							fmt.Sprintf("DELETE FROM u WHERE k = %d", k),
							fmt.Sprintf("DELETE FROM u WHERE k = %d", l),
						}[rng.IntN(9)]
					}
					ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
					err := func() error {
						if rng.IntN(3) == 0 {
							_, err := c.Exec(ctx, statement())
							return err
						}
						if rng.IntN(4) == 0 {
							timer := time.AfterFunc(time.Duration(rng.IntN(8000))*time.Microsecond, func() { c.PgConn().CancelRequest(context.Background()) })
							defer timer.Stop()
						}
						level := []pgx.TxIsoLevel{pgx.ReadCommitted, pgx.RepeatableRead}[rng.IntN(2)]
						return pgx.BeginTxFunc(ctx, c, pgx.TxOptions{IsoLevel: level}, func(tx pgx.Tx) error {
							for range 1 + rng.IntN(3) {
								err := pgx.BeginFunc(ctx, tx, func(sub pgx.Tx) error {
									for range 1 + rng.IntN(2) {
										if _, err := sub.Exec(ctx, statement()); err != nil {
											return err
										}
									}
									if rng.IntN(4) == 0 {
										return errors.New("no more")
									}
									return nil
								})
								if s := code(err); err != nil && s != "23505" && s != "no more" {
									return err
								}
							}
							return nil
						})
					}()
					cancel()
					mu.Lock()
					ends[code(err)]++
					mu.Unlock()
					if c.IsClosed() {
						return
					}
				}
			})
		}
		time.Sleep(300 * time.Millisecond)
		begun := time.Now()
		change := []string{"TRUNCATE u", "CREATE UNIQUE INDEX u_w ON u (w)", "ALTER TABLE u ADD PRIMARY KEY (id)", "DROP INDEX u_w",
			"CREATE UNIQUE INDEX u_v ON u (v)", "ALTER TABLE u DROP COLUMN w", "ALTER TABLE u ADD CHECK (v >= 0)"}
		for _, i := range rng(round).Perm(len(change))[:4] {
			at := time.Now()
			_, err := admin.Exec(t.Context(), change[i])
			t.Logf("%s: %v %v", change[i], time.Since(at), err)
			mu.Lock()
			ends["  "+change[i]+": "+code(err)]++
			mu.Unlock()
		}
		time.Sleep(200 * time.Millisecond)
		over.Store(true)
		all.Wait()
		t.Logf("round %d: %v", round, time.Since(begun))
		check := open()
		for k := range 3 * keys {
			var n int
			if err := check.QueryRow(t.Context(), "SELECT count(*) FROM u WHERE k + 0 = $1", k).Scan(&n); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			_, err := check.Exec(ctx, "INSERT INTO u (id, k, v) VALUES ($1, $2, $1)", next.Add(1), k)
			cancel()
			if n > 1 || (n == 1) != (code(err) == "23505") || n == 0 && err != nil {
				t.Errorf("round %d: %d rows have key %d, and another gets %v", round, n, k, err)
			}
		}
		must("DROP TABLE u")
	}
	t.Log(ends)
}

func rng(n int) *rand.Rand { return rand.New(rand.NewPCG(uint64(n), 7)) }
