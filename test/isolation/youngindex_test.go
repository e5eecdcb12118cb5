package isolation

import (
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

// An index built after a snapshot was taken lacks the versions that only this snapshot can see, so
// reads at that snapshot must not use the index.
func TestYoungIndexes(t *testing.T) {
	ctx := t.Context()
	dsn := cluster.Open(t, embedded.Config{Shards: 4}).DSN()
	c, old, cursor := connect(t, dsn), connect(t, dsn), connect(t, dsn)
	run := func(c *pgx.Conn, sql string) {
		t.Helper()
		if _, err := c.Exec(ctx, sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	ids := func(c *pgx.Conn, sql string) string {
		t.Helper()
		rows, err := c.Query(ctx, sql)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		list, err := pgx.CollectRows(rows, pgx.RowTo[int])
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return fmt.Sprint(list)
	}
	run(c, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	run(c, "INSERT INTO t SELECT i, i FROM generate_series(1, 100) i")
	var past string
	if err := c.QueryRow(ctx, "SELECT clock_timestamp()::text").Scan(&past); err != nil {
		t.Fatal(err)
	}
	const equal, first = "SELECT id FROM t WHERE v = 5", "SELECT id FROM t ORDER BY v LIMIT 3"
	for _, c := range []*pgx.Conn{old, cursor} {
		run(c, "BEGIN ISOLATION LEVEL REPEATABLE READ")
		ids(c, equal)
		ids(c, first)
	}
	run(c, "UPDATE t SET v = v + 1000")
	run(c, "CREATE INDEX t_v ON t (v)")
	run(c, "DELETE FROM t WHERE id = 100")

	for range 3 { // the plan is cached from the second execution on
		if got := ids(c, "SELECT id FROM t WHERE v = 1005"); got != "[5]" {
			t.Errorf("now: got %s", got)
		}
		if got := ids(old, equal); got != "[5]" {
			t.Errorf("%s in the old snapshot: got %s", equal, got)
		}
		if got := ids(old, first); got != "[1 2 3]" {
			t.Errorf("%s in the old snapshot: got %s", first, got)
		}
		if got := ids(c, "SELECT id FROM t AS OF SYSTEM TIME '"+past+"' WHERE v = 5"); got != "[5]" {
			t.Errorf("as of %s: got %s", past, got)
		}
	}
	run(cursor, "DECLARE x CURSOR FOR "+equal)
	if got := ids(cursor, "FETCH ALL FROM x"); got != "[5]" {
		t.Errorf("a cursor in the old snapshot: got %s", got)
	}
	var conflict *pgconn.PgError
	if _, err := old.Exec(ctx, "UPDATE t SET v = 0 WHERE v = 5"); !errors.As(err, &conflict) || conflict.Code != "40001" {
		t.Errorf("an update of what has changed: got %v", err)
	}
	run(old, "ROLLBACK")

	run(old, "BEGIN ISOLATION LEVEL REPEATABLE READ")
	rows, err := old.Query(ctx, "EXPLAIN (COSTS OFF) SELECT id FROM t WHERE v = 1005")
	if err != nil {
		t.Fatal(err)
	}
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil || len(lines) == 0 || lines[0] != "index lookup" {
		t.Errorf("a younger snapshot does not use the index: %v, %v", lines, err)
	}
}
