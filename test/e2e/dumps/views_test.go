package dumps

import (
	"strings"
	"testing"

	"nodedb.internal/services/testkit/peer"
)

// Views keep their meaning after a dump and restore, although the restore runs with an empty
// search_path.
func TestViews(t *testing.T) {
	const look = `
		SELECT format('SELECT %L, to_json(v)::text FROM %1$s v ORDER BY 2', oid::regclass) FROM pg_class
		WHERE oid >= 16384 AND relkind IN ('v', 'm') AND relispopulated ORDER BY relname \gexec
		SELECT relname, relkind, relispopulated, reloptions, obj_description(oid) FROM pg_class
		WHERE oid >= 16384 AND relname NOT LIKE 'pg_toast%' ORDER BY 1;
		\dv
		\dm
		\d+ open
		\d sums
	`
	theirs, ours := peer.StartPostgres(t, "fsync=off").DSN(), nodedb(t)
	psql(t, ours, file(t, "views.sql"))
	same(t, copyDatabase(t, ours, theirs, plain), "")
	want := psql(t, theirs, look)
	if !strings.Contains(want, `top|{"max":`) {
		t.Fatalf("PostgreSQL has\n%s", want)
	}
	same(t, psql(t, ours, look), want)
	for _, from := range []string{ours, theirs} {
		to := nodedb(t)
		copyDatabase(t, from, to, custom)
		same(t, psql(t, to, look), want)
	}
}

// A streaming view is dumped as an ordinary materialized view, and its internal tables are left out.
func TestStreamingViews(t *testing.T) {
	theirs, ours := peer.StartPostgres(t, "fsync=off").DSN(), nodedb(t)
	psql(t, ours, `CREATE TABLE t (n int); INSERT INTO t VALUES (1), (2); CREATE MATERIALIZED VIEW total STREAMING AS SELECT sum(n) FROM t;`)
	same(t, copyDatabase(t, ours, theirs, plain), "")
	same(t, psql(t, theirs, `TABLE total; SELECT relname, relkind FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'm') ORDER BY 1;`), "3\nt|r\ntotal|m\n")
}
