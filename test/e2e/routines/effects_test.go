package routines

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file has subtests of TestNestedStatements about what a routine can see, reach and leave behind.

// A STABLE function shares the view of the trigger that calls it, which includes the statement's earlier rows.
func stableCallSeesEarlierRows(c, _ *client) {
	c.do(`CREATE TABLE t (id int PRIMARY KEY, by_expression bigint, by_query bigint);
		CREATE FUNCTION rows_so_far() RETURNS bigint LANGUAGE plpgsql STABLE AS $$
		BEGIN RETURN (SELECT count(*) FROM t); EXCEPTION WHEN OTHERS THEN RETURN -1; END $$;
		CREATE FUNCTION number() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN
			IF NEW.id < 10 THEN NEW.by_expression := rows_so_far();
			ELSE SELECT rows_so_far() INTO NEW.by_query FROM generate_series(1, 1); END IF;
			RETURN NEW;
		END $$;
		CREATE TRIGGER number BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION number()`)
	c.want("INSERT INTO t VALUES (1), (2), (3) RETURNING by_expression", "0 1 2")
	c.want("INSERT INTO t VALUES (11), (12), (13) RETURNING by_query", "3 4 5")
	c.want("INSERT INTO t VALUES (1), (4)", "23505") // The function's handler must not hide this.
	c.want("SELECT count(*) FROM t", "6")
}

// A frontend would send the calling query again for such a lock, although its client may have rows.
func stableTakesNoSessionLock(c, _ *client) {
	c.do("CREATE FUNCTION take() RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN pg_try_advisory_lock(34); END'")
	c.want("SELECT take()", "0A000")
}

func executeArgumentsRollBack(c, _ *client) {
	c.do(`CREATE TABLE log (n int); PREPARE divide(int) AS SELECT 6 / $1;
		CREATE FUNCTION logged(n int) RETURNS int LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO log VALUES (n); RAISE NOTICE '%', set_config('app.last', n::text, false); RETURN n; END $$`)
	c.want("EXECUTE divide(logged(2))", "3")
	c.want("EXECUTE divide(logged(0))", "22012")
	c.wantFired("2", "0")
	c.want("SELECT n, current_setting('app.last') FROM log", "2 2")
	c.want("DO $$ BEGIN SET app.own = 'set'; RESET ALL; ASSERT current_setting('app.own', true) IS DISTINCT FROM 'set'; END $$", "")
}

func domainCheckNeedsExecute(c, _ *client) {
	c.do(`CREATE ROLE domain_user;
		CREATE FUNCTION private(int) RETURNS bool LANGUAGE plpgsql SECURITY DEFINER AS 'BEGIN RAISE NOTICE ''called''; RETURN true; END';
		REVOKE ALL ON FUNCTION private FROM PUBLIC;
		SET ROLE domain_user; CREATE DOMAIN checked AS int CHECK (private(VALUE))`)
	const declare = "DO 'DECLARE v checked := 1; BEGIN END'"
	c.want(declare, "42501")
	c.wantFired()
	c.want("RESET ROLE; GRANT EXECUTE ON FUNCTION private TO domain_user; SET ROLE domain_user; "+declare, "")
	c.wantFired("called")
}

// The owner of a materialized view must not get its code run later by the role that refreshes it.
func refreshLeavesSessionAlone(c, _ *client) {
	c.do(`CREATE ROLE view_owner; SET ROLE view_owner; CREATE TABLE command (text text); INSERT INTO command VALUES (''); CREATE TABLE t (n int);
		CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE CONSTRAINT TRIGGER late AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION late();
		CREATE FUNCTION run() RETURNS int LANGUAGE plpgsql AS 'BEGIN EXECUTE (TABLE command); RETURN 1; END';
		CREATE MATERIALIZED VIEW v AS SELECT run() WITH NO DATA; RESET ROLE`)
	for command, want := range map[string]string{
		"SET search_path = pg_temp":         "t",
		"CREATE TEMP TABLE command ()":      "42501",
		"CREATE TEMP TABLE copy AS TABLE t": "42501",
		"CREATE VIEW pg_temp.t AS SELECT 1": "42501",
		"INSERT INTO t VALUES (1)":          "42501",
		"SET CONSTRAINTS ALL IMMEDIATE":     "42501",
	} {
		c.want("UPDATE command SET text = '"+command+"'; INSERT INTO t VALUES (0); REFRESH MATERIALIZED VIEW v; SELECT count(*) = 1 FROM v", want)
	}
}

func triggersOfCopy(c, _ *client) {
	c.do(`CREATE TABLE t (n int); CREATE TABLE log (n int PRIMARY KEY);
		CREATE FUNCTION logged() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO log VALUES (NEW.n); PERFORM set_config('app.last', NEW.n::text, false); RETURN NEW; END $$;
		CREATE TRIGGER logged BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION logged()`)
	ctx, cancel := c.bounded()
	defer cancel()
	if _, err := c.CopyFrom(ctx, strings.NewReader("1\n2\n"), "COPY t FROM STDIN"); err != nil {
		c.t.Fatal(err)
	}
	_, err := c.CopyFrom(ctx, strings.NewReader("3\n1\n"), "COPY t FROM STDIN")
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || strings.Count(e.Where, "COPY t") != 1 || !strings.Contains(e.Where, "COPY t, line 2") {
		c.t.Errorf("got %#v, want an error whose context names only line 2 of the data", err)
	}
	c.want("SELECT count(*), current_setting('app.last') FROM log", "2 2")
}

// These triggers make the UPDATE send its rows early, so its error passes through them.
func earlyErrorHidesValues(c, _ *client) {
	c.do(`CREATE ROLE blind_writer; CREATE TABLE t (id int PRIMARY KEY, n int, secret text, UNIQUE (n, secret));
		INSERT INTO t SELECT g, g, 'hidden' FROM generate_series(1, 3) g; GRANT UPDATE (n) ON t TO blind_writer;
		CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
		CREATE TRIGGER fire BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION fire()`)
	for _, definition := range []string{
		"AS 'BEGIN RETURN NEW; EXCEPTION WHEN OTHERS THEN RETURN NEW; END'",
		"SECURITY DEFINER AS 'BEGIN PERFORM FROM t; RETURN NEW; END'",
	} {
		c.do("CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql " + definition)
		_, err := c.query("SET LOCAL ROLE blind_writer; UPDATE t SET n = 0")
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "23505" || e.Detail != "" {
			c.t.Errorf("%s: got %#v, want a unique violation without a detail", definition, err)
		}
	}
}
