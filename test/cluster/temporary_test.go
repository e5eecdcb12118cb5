package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

// Temporary tables are private to their session. They survive gateway failures and are dropped
// however the session ends.
func TestTemporaryTables(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Frontends: 2, Shards: 1})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	// says returns the last value that a script produces, or its SQLSTATE.
	says := func(conn *pgx.Conn, sql string) (last string) {
		t.Helper()
		results, err := conn.PgConn().Exec(ctx, sql).ReadAll()
		if e, ok := errors.AsType[*pgconn.PgError](err); ok {
			return e.Code
		} else if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		for _, row := range results[len(results)-1].Rows {
			last = string(row[0])
		}
		return last
	}
	expect := func(conn *pgx.Conn, sql, want string) {
		t.Helper()
		if got := says(conn, sql); got != want {
			t.Fatalf("%s: got %q, want %q", sql, got, want)
		}
	}
	here, there := c.Of(Frontend)[0], c.Of(Frontend)[1]
	open := func(p *Process, name string) (_ *pgx.Conn, schema string) {
		conn := p.connect(ctx)
		expect(conn, "CREATE TEMP TABLE t AS SELECT '"+name+"' v", "")
		return conn, says(conn, "SELECT pg_my_temp_schema()::regnamespace")
	}
	stays, _ := open(here, "stays")
	awaitGone := func(schema string) {
		for says(stays, "SELECT to_regnamespace('"+schema+"') IS NULL FROM pg_sleep(0.02)") != "t" {
		}
		expect(stays, "SELECT v FROM t", "stays")
	}

	closes, schema := open(there, "closes")
	c.Of(Gateway)[0].Kill()
	c.Of(Gateway)[0].Start()
	c.Of(Gateway)[0].AwaitReady()
	for range 3 { // until the plans are cached
		expect(stays, "SELECT v FROM t", "stays")
		expect(closes, "SELECT v FROM t", "closes")
	}
	expect(here.connect(ctx), "SELECT v FROM t", "42P01")
	expect(stays, "SELECT v FROM "+schema+".t", "0A000")
	expect(stays, "SELECT count(*) FROM information_schema.tables WHERE table_name = 't'", "1")
	expect(closes, "BEGIN; UPDATE t SET v = 'open'", "")
	closes.Close(ctx)
	awaitGone(schema)

	robbed, schema := open(there, "robbed")
	expect(stays, "DROP SCHEMA "+schema+" CASCADE", "")
	_, err := robbed.WaitForNotification(ctx)
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "57P01" {
		t.Errorf("a session without its temporary schema got %v, want 57P01", err)
	}

	_, schema = open(there, "killed")
	there.Kill()
	there.Start()
	there.AwaitReady()
	awaitGone(schema)

	_, schema = open(there, "gone for good")
	there.Stop()
	awaitGone(schema)
}
