package schemachange_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	clusters "nodedb.internal/test/cluster"
)

// Transactions that write to several tables continue during schema changes, because the change
// waits for them, as in PostgreSQL. Only a few must retry, when a statement was planned just before
// the change and arrived just after it. Their error names the table.
func TestBlocksOutliveSchemaChanges(t *testing.T) {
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
	const tables, rows, writers, rounds = 3, 30, 6, 3
	admin := open()
	must := func(sql string) {
		t.Helper()
		if _, err := admin.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	for i := range tables {
		must(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, v int, w int)", i))
		must(fmt.Sprintf("INSERT INTO t%d SELECT i, 0, 0 FROM generate_series(0, %d) i", i, rows-1))
	}
	var over atomic.Bool
	var committed atomic.Int64
	var mu sync.Mutex // guards failed
	failed := map[string]int{}
	var all sync.WaitGroup
	for w := range writers {
		c := open()
		all.Go(func() {
			for n := 0; !over.Load(); n++ {
				err := pgx.BeginFunc(t.Context(), c, func(tx pgx.Tx) error {
					for i := range 2 + n%2 { // each writer has its own rows, so there are no lock waits or deadlocks
						sql := fmt.Sprintf("UPDATE t%d SET v = v + 1 WHERE id = $1", (w+n+i)%tables)
						if _, err := tx.Exec(t.Context(), sql, w+writers*(n%(rows/writers))); err != nil {
							return err
						}
					}
					return nil
				})
				if err == nil {
					committed.Add(1)
					continue
				}
				message := err.Error()
				if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
					message = e.Code + " " + e.Message + " | " + e.Detail
				}
				mu.Lock()
				failed[message]++
				mu.Unlock()
			}
		})
	}
	for range rounds {
		for i := range tables {
			for _, sql := range []string{
				"CREATE INDEX i%d ON t%[1]d (v)", "ALTER TABLE t%d ADD COLUMN x int DEFAULT 1", "ALTER TABLE t%d ALTER v SET NOT NULL",
				"ALTER TABLE t%d ADD CONSTRAINT k CHECK (v >= 0)", "DROP INDEX i%d",
				"ALTER TABLE t%d DROP CONSTRAINT k", "ALTER TABLE t%d ALTER v DROP NOT NULL", "ALTER TABLE t%d DROP COLUMN x",
			} {
				must(fmt.Sprintf(sql, i))
			}
		}
	}
	over.Store(true)
	all.Wait()
	t.Logf("%d blocks were committed", committed.Load())
	again := 0
	for message, n := range failed {
		t.Logf("%d blocks ended with %s", n, message)
		if again += n; !strings.HasPrefix(message, "40001 could not serialize access") {
			t.Errorf("%d blocks ended with %s", n, message)
		}
	}
	if again*50 > int(committed.Load()) {
		t.Errorf("%d transactions had to be retried", again)
	}
}
