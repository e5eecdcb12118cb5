package routines

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

func (c *client) bounded() (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.t.Context(), waitTimeout)
}

func TestEndlessRoutinesEnd(t *testing.T) {
	dsn := open(t)
	c := connect(t, dsn)
	deep := strings.Repeat("(SELECT ", 150) + "deep(n + 1)" + strings.Repeat(")", 150)
	c.do(`CREATE FUNCTION direct(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN direct(n + 1) + 1; END';
		CREATE FUNCTION by_query(n int) RETURNS int LANGUAGE sql STABLE AS 'SELECT by_query(n + 1) FROM generate_series(1, 1)';
		CREATE FUNCTION deep(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN ` + deep + `; END';
		CREATE PROCEDURE again() LANGUAGE plpgsql AS 'BEGIN EXECUTE ''DO $$ BEGIN CALL again(); END $$''; END';
		CREATE FUNCTION stubborn() RETURNS void LANGUAGE plpgsql AS 'BEGIN PERFORM stubborn(); EXCEPTION WHEN OTHERS THEN PERFORM stubborn(); END';
		CREATE FUNCTION endless_set() RETURNS SETOF text LANGUAGE plpgsql AS 'BEGIN LOOP RETURN NEXT repeat(''x'', 1000); END LOOP; END';
		SET work_mem = '4MB'`)
	for sql, want := range map[string]string{
		"SELECT direct(0)":   "54001",
		"SELECT by_query(0)": "54001",
		"SELECT deep(0)":     "54001",
		"DO $$ BEGIN LOOP PERFORM set_config('app.v', repeat('x', 1000000), false); END LOOP; END $$":                                       "54000",
		"DO $$ BEGIN FOR i IN 1..999 LOOP EXECUTE 'LISTEN ' || repeat('c', 59) || i; END LOOP; LOOP LISTEN a; UNLISTEN a; END LOOP; END $$": "54000",
		"CALL again()":                "54001",
		"SELECT * FROM endless_set()": "53200",
		"DO $$ DECLARE s text := 'x'; BEGIN LOOP s := s || s; END LOOP; END $$":                                              "53200",
		"DO $$ DECLARE c refcursor; BEGIN LOOP c := NULL; OPEN c FOR SELECT 1; END LOOP; END $$":                             "53400",
		"DO $$ DECLARE c refcursor; BEGIN LOOP c := NULL; OPEN c FOR SELECT repeat('x', 100000); END LOOP; END $$":           "53200",
		"DO $$ BEGIN " + strings.Repeat("BEGIN ", 5000) + strings.Repeat("END; ", 5000) + "END $$":                           "54001",
		"SET statement_timeout = '20ms'; DO $$ BEGIN LOOP END LOOP; END $$":                                                  "57014",
		"SET statement_timeout = '50ms'; SELECT stubborn()":                                                                  "57014",
		"SET statement_timeout = '20ms'; DO $$ BEGIN LOOP BEGIN RAISE 'x'; EXCEPTION WHEN OTHERS THEN END; END LOOP; END $$": "57014",
	} {
		c.want(sql, want)
	}
	c.want("SELECT 1", "1")
}

// Each call is at the bottom of a long chain of operators, so a few calls fill the Go stack.
func TestRecursionThroughDeepQueries(t *testing.T) {
	length.Long(t)
	c := connect(t, open(t))
	const queries = 4000
	with := "WITH q0 AS MATERIALIZED (SELECT deep() AS x)"
	for i := range queries {
		with += fmt.Sprintf(", q%d AS MATERIALIZED (SELECT x FROM q%d)", i+1, i)
	}
	c.do(fmt.Sprintf(`CREATE SEQUENCE calls; CREATE FUNCTION deep() RETURNS int LANGUAGE plpgsql AS $$
		BEGIN PERFORM nextval('calls'); RETURN (%s SELECT x FROM q%d); END $$`, with, queries))
	c.want("SELECT deep()", "54001")
	c.want("SELECT currval('calls') < 20", "t")

	// Each streaming loop keeps a read open, so deep loops collect their rows instead.
	c.do(`CREATE TABLE t AS SELECT repeat('x', 1000) FROM generate_series(1, 300);
		CREATE FUNCTION loops(n int) RETURNS int LANGUAGE plpgsql AS $$
		DECLARE r record; BEGIN FOR r IN SELECT * FROM t WHERE n > 0 LOOP RETURN loops(n - 1) + 1; END LOOP; RETURN 0; END $$`)
	c.want("SELECT loops(30)", "30")
	c.want("SET work_mem = '1MB'; SELECT loops(16)", "16")
	c.want("SET work_mem = '1MB'; SELECT loops(30)", "53200")
}

// The client cancels each statement when it receives the first notice, so the statement can only end
// if notices arrive while it runs.
func TestNoticesArriveWhileARoutineRuns(t *testing.T) {
	cfg, err := pgconn.ParseConfig(open(t))
	if err != nil {
		t.Fatal(err)
	}
	var first *pgconn.Notice
	cfg.OnNotice = func(c *pgconn.PgConn, n *pgconn.Notice) {
		if first == nil {
			first = n
			if err := c.CancelRequest(t.Context()); err != nil {
				t.Error(err)
			}
		}
	}
	c := &client{t: t}
	if c.PgConn, err = pgconn.ConnectConfig(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	for _, sql := range []string{
		"DO $$ BEGIN LOOP RAISE NOTICE 'working'; END LOOP; END $$",
		"DO $$ BEGIN RAISE NOTICE 'working'; PERFORM pg_sleep(3600); END $$",
	} {
		first = nil
		if c.want(sql, "57014"); first == nil || first.Message != "working" || first.Where != "PL/pgSQL function inline_code_block line 1 at RAISE" {
			t.Errorf("%s: the first notice is %+v", sql, first)
		}
	}
}
