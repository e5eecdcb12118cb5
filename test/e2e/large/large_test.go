// Package large sends large statements, rows and lists, over both transports.
package large

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
)

// each runs f over every transport.
func each(t *testing.T, f func(t *testing.T, c *pgx.Conn)) {
	for _, mode := range []string{"direct", "encoded"} {
		t.Run(mode, func(t *testing.T) {
			t.Setenv("NODEDB_TEST_TRANSPORT", mode)
			f(t, connect(t, start(t, embedded.Config{Shards: 4})))
		})
	}
}

// start starts a database for the test, in a directory of its own.
func start(t *testing.T, cfg embedded.Config) *embedded.DB {
	t.Helper()
	cfg.Dir, cfg.StartTimeout = t.TempDir(), time.Minute
	db, err := embedded.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := db.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	return db
}

func connect(t *testing.T, db *embedded.DB) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// wants executes a statement and checks that its command tag, or the SQLSTATE of its error, equals
// want.
func wants(t *testing.T, c *pgx.Conn, want, sql string, args ...any) {
	t.Helper()
	tag, err := c.Exec(t.Context(), sql, args...)
	got := tag.String()
	var e *pgconn.PgError
	if errors.As(err, &e) {
		got = e.Code
		t.Logf("%.40s: %s", sql, e.Message)
	} else if err != nil {
		got = err.Error()
	}
	if got != want {
		t.Fatalf("%.60s: got %s, want %s", sql, got, want)
	}
}

// Long lists work both for key lookups and as filters on other columns.
func TestLongLists(t *testing.T) {
	const rows, list = 5_000, 100_000
	ids := make([]int32, list)
	var text strings.Builder
	for i := range ids {
		ids[i] = int32(i)
		fmt.Fprintf(&text, "%d,", i)
	}
	in := "(" + strings.TrimSuffix(text.String(), ",") + ")"
	each(t, func(t *testing.T, c *pgx.Conn) {
		wants(t, c, "CREATE TABLE", "CREATE TABLE t (id int PRIMARY KEY, v int)")
		wants(t, c, fmt.Sprintf("INSERT 0 %d", rows), fmt.Sprintf("INSERT INTO t SELECT g, g FROM generate_series(1, %d) g", rows))
		wants(t, c, "SELECT 5000", "SELECT id FROM t WHERE id IN "+in)
		wants(t, c, "SELECT 5000", "SELECT id FROM t WHERE id = ANY($1)", ids)
		wants(t, c, "SELECT 5000", "SELECT id FROM t WHERE id = ANY($1) FOR UPDATE", ids)
		wants(t, c, "SELECT 5000", "SELECT id FROM t WHERE v IN "+in)
		wants(t, c, "SELECT 5000", "SELECT id FROM t WHERE v = ANY($1)", ids)
		wants(t, c, "UPDATE 5000", "UPDATE t SET v = v + 1 WHERE v = ANY($1)", ids)
		wants(t, c, "UPDATE 5000", "UPDATE t SET v = v + 1 WHERE id = ANY($1)", ids)
		wants(t, c, "DELETE 5000", "DELETE FROM t WHERE id IN "+in)
	})
}

// One statement sends long keys to a shard in several messages.
func TestLongKeys(t *testing.T) {
	keys := make([]string, 3000)
	for i := range keys {
		keys[i] = fmt.Sprintf("%04d%s", i, strings.Repeat("k", 1996))
	}
	each(t, func(t *testing.T, c *pgx.Conn) {
		wants(t, c, "CREATE COLLECTION", "CREATE COLLECTION t TYPE DOCUMENT STRICT (k text, p int, v int, PRIMARY KEY (p, k)) PARTITION BY (p)")
		wants(t, c, "INSERT 0 3000", "INSERT INTO t (k, p, v) SELECT k, 1, 0 FROM unnest($1::text[]) k", keys)
		wants(t, c, "SELECT 3000", "SELECT v FROM t WHERE p = 1 AND k = ANY($1)", keys)
		wants(t, c, "UPDATE 3000", "UPDATE t SET v = v + 1 WHERE p = 1 AND k = ANY($1)", keys)
		wants(t, c, "SELECT 3000", "SELECT v FROM t WHERE v = 1")
		wants(t, c, "BEGIN", "BEGIN")
		wants(t, c, "SELECT 3000", "SELECT v FROM t WHERE p = 1 AND k = ANY($1) FOR UPDATE", keys)
		wants(t, c, "DELETE 3000", "DELETE FROM t WHERE p = 1 AND k = ANY($1)", keys)
		wants(t, c, "ROLLBACK", "ROLLBACK")
		wants(t, c, "SELECT 3000", "SELECT v FROM t")
	})
}

// A statement may be larger than a message between services. A value that cannot be split across
// messages is rejected as too large.
func TestLargeStatements(t *testing.T) {
	length.Long(t)
	const rows, size = 6000, 2000
	var values strings.Builder
	for i := range rows {
		fmt.Fprintf(&values, ",(%d, 0, '%s')", i, strings.Repeat("y", size))
	}
	insert := "INSERT INTO t VALUES " + values.String()[1:]
	each(t, func(t *testing.T, c *pgx.Conn) {
		wants(t, c, "CREATE TABLE", "CREATE TABLE t (id int PRIMARY KEY, v int, b bytea)")
		wants(t, c, "INSERT 0 6000", insert)
		wants(t, c, "INSERT 0 6000", insert+" ON CONFLICT (id) DO UPDATE SET v = excluded.v + 1")
		wants(t, c, "23505", insert)
		wants(t, c, "SELECT 6000", "SELECT b FROM t WHERE v = 1")
		wants(t, c, "DELETE 5999", "DELETE FROM t WHERE id < 5999")
		wants(t, c, "23505", insert) // its last row already exists
		wants(t, c, "SELECT 1", "SELECT b FROM t")
		wants(t, c, "UPDATE 1", "UPDATE t SET b = $1", make([]byte, 3<<20))
		wants(t, c, "INSERT 0 1", "INSERT INTO t VALUES (1, 1, $1)", make([]byte, 3<<20))
		wants(t, c, "SELECT 2", "SELECT b FROM t WHERE b = $1", make([]byte, 3<<20))
		wants(t, c, "54000", "INSERT INTO t VALUES (2, 1, $1)", make([]byte, 8<<20))
		wants(t, c, "54000", "INSERT INTO t VALUES (2, 1, '"+strings.Repeat("x", 8<<20)+"')")
		wants(t, c, "54000", "UPDATE t SET b = $1", make([]byte, 8<<20))
		wants(t, c, "54000", "UPDATE t SET b = b || b")
		wants(t, c, "SELECT 0", "SELECT id FROM t WHERE id = $1 AND $2::bytea IS NULL", 1, make([]byte, 8<<20))
	})
}
