package transactions

import (
	"fmt"
	"testing"
)

// A transaction with a snapshot from before a refresh keeps seeing the old rows, and cannot refresh
// the view on top of the new ones.
func TestRefreshBesideSnapshots(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int)")
	exec(t, a, "CREATE MATERIALIZED VIEW m AS TABLE t")
	for _, old := range []int64{0, 5000} {
		exec(t, a, "INSERT INTO t SELECT generate_series(1, 5000)")
		exec(t, b, "BEGIN ISOLATION LEVEL REPEATABLE READ")
		number(t, b, "SELECT count(*) FROM t")
		exec(t, a, "REFRESH MATERIALIZED VIEW m")
		if n := number(t, b, "SELECT count(*) FROM m"); n != old {
			t.Errorf("the snapshot has %d rows, want %d", n, old)
		}
		if _, err := b.Exec(t.Context(), "REFRESH MATERIALIZED VIEW m"); code(err) != "40001" {
			t.Errorf("a refresh over %d rows: got %v, want 40001", old, err)
		}
		exec(t, b, "ROLLBACK")
		if n := number(t, b, "SELECT count(*) FROM m"); n != old+5000 {
			t.Errorf("%d rows, want %d", n, old+5000)
		}
	}
}

func TestViewsOfViewsAreBounded(t *testing.T) {
	c := connect(t, start(t))
	exec(t, c, "CREATE VIEW v0 AS SELECT 1 AS n")
	for i := range 14 {
		exec(t, c, fmt.Sprintf("CREATE VIEW v%d AS TABLE v%d UNION ALL TABLE v%[2]d", i+1, i))
	}
	for sql, want := range map[string]string{"TABLE v14": "54001", "CREATE OR REPLACE VIEW v0 AS TABLE v3": "42P17"} {
		if _, err := c.Exec(t.Context(), sql); code(err) != want {
			t.Errorf("%s: got %v, want %s", sql, err, want)
		}
	}
}
