package archive

import (
	"testing"
	"time"

	"nodedb.internal/services/base/backoff"
)

// Restored streaming views follow their tables again. A continuous aggregate keeps the buckets whose rows
// had expired, even if the retention policy no longer exists.
func TestStreamingViews(t *testing.T) {
	d := start(t)
	d.exec(
		`CREATE TABLE t (g int, n int)`, `INSERT INTO t VALUES (1, 1), (1, 2), (2, 4)`,
		`CREATE MATERIALIZED VIEW sums STREAMING AS SELECT g, sum(n) FROM t GROUP BY g`, `CREATE UNIQUE INDEX ON sums (g)`,
		`CREATE TIMESERIES cpu (time timestamptz, host text TAG, load int)`,
		`INSERT INTO cpu VALUES ('2001-01-01Z', 'a', 1), ('2001-01-01Z', 'b', 2), ('2200-01-01Z', 'a', 4)`,
		`CREATE MATERIALIZED VIEW daily STREAMING AS SELECT time_bucket('1 day', time), sum(load) FROM cpu GROUP BY 1`,
		`CREATE RETENTION POLICY keep ON cpu DROP AFTER '1 day'`,
	)
	for begin := time.Now(); d.rows(`SELECT count(*) FROM cpu`) != "1"; backoff.Sleep(t.Context(), 10*time.Millisecond) {
		if time.Since(begin) > time.Minute {
			t.Fatal("retention has not dropped the expired rows")
		}
	}
	d.exec(`DROP RETENTION POLICY keep ON cpu`)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	to.exec(
		`REFRESH MATERIALIZED VIEW sums`, `DELETE FROM t WHERE n = 1`, `REFRESH MATERIALIZED VIEW sums`,
		`INSERT INTO cpu VALUES ('2001-01-01Z', 'c', 8), ('2200-01-01Z', 'b', 16)`, `REFRESH MATERIALIZED VIEW daily`,
	)
	for sql, want := range map[string]string{
		`TABLE sums ORDER BY g`:                                          "1 2\n2 4",
		`SELECT sum FROM daily ORDER BY time_bucket`:                     "3\n20",
		`SELECT view_name, state FROM nodedb_streaming_views ORDER BY 1`: "daily active\nsums active",
	} {
		if got := to.rows(sql); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", sql, got, want)
		}
	}
}
