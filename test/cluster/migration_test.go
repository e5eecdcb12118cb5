package cluster

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/testkit/length"
)

// The uncommitted DDL of a transaction block is rolled back when its gateway dies, even if that
// node led the metadata group. Committed DDL is visible on every gateway.
func TestMigrationLosesItsNode(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c, ctx := Start(t, Config{Nodes: 3}), t.Context()
	run := func(conn *pgx.Conn, sql string) {
		t.Helper()
		for try := 1; ; try++ { // leadership may move during the statement
			_, err := conn.Exec(ctx, sql)
			if err == nil {
				return
			}
			if e, ok := err.(interface{ SQLState() string }); !ok || e.SQLState() != "40001" || try == 5 {
				t.Fatalf("%s: %v", sql, err)
			}
			_, _ = conn.Exec(ctx, "ROLLBACK") // the next attempt reports any error
		}
	}
	const migration = `BEGIN; UPDATE t SET v = id; CREATE UNIQUE INDEX ON t (v); ALTER TABLE t ALTER v TYPE bigint USING v * 2;
		ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (0, 5000000000)`
	leader := c.MemberLeader()
	var others []*pgx.Conn
	for _, p := range c.Of(Node) {
		if p != leader {
			others = append(others, p.connect(ctx))
		}
	}
	sum := func(table string, want int64) {
		t.Helper()
		var got int64
		if err := others[1].QueryRow(ctx, "SELECT sum(v) FROM "+table).Scan(&got); err != nil || got != want {
			t.Fatalf("%s: got %d, %v, want %d", table, got, err, want)
		}
	}
	run(others[0], "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT g, 1 FROM generate_series(1, 100) g")
	run(leader.connect(ctx), migration)
	leader.Kill()
	sum("t", 100)
	run(others[0], migration+"; COMMIT")
	sum("u", 5000010100)
}
