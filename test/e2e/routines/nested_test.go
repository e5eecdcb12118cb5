package routines

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

// TestNestedStatements checks the transactions, snapshots and privileges of the statements that
// routines run. Its subtests share a database and run one after the other.
func TestNestedStatements(t *testing.T) {
	dsn := open(t)
	for name, test := range map[string]func(c, other *client){
		"loop_sees_only_original_rows":    loopSeesOnlyOriginalRows,
		"volatility_decides_the_snapshot": volatilityDecidesTheSnapshot,
		"what_handlers_catch":             whatHandlersCatch,
		"definer_is_undone_after_error":   definerIsUndoneAfterError,
		"stable_policy_fails_last_row":    stablePolicyFailsOnLastRow,
		"cursor_hides_no_error":           cursorHidesNoError,
		"number_of_calls":                 numberOfCalls,
		"nested_read_shares_table_locks":  nestedReadSharesTableLocks,
		"effects_outlive_the_function":    effectsOutliveTheFunction,
		"select_into_locks_one_row":       selectIntoLocksOneRow,
		"cached_plans_follow_changes":     cachedPlansFollowChanges,
		"notifications_follow_savepoints": notificationsFollowSavepoints,
		"stable_call_sees_earlier_rows":   stableCallSeesEarlierRows,
		"stable_takes_no_session_lock":    stableTakesNoSessionLock,
		"execute_arguments_roll_back":     executeArgumentsRollBack,
		"domain_check_needs_execute":      domainCheckNeedsExecute,
		"refresh_leaves_session_alone":    refreshLeavesSessionAlone,
		"triggers_of_copy":                triggersOfCopy,
		"early_error_hides_values":        earlyErrorHidesValues,
	} {
		t.Run(name, func(t *testing.T) { test(connectToSchema(t, dsn), connectToSchema(t, dsn)) })
	}
}

// The rows are wide and uncommitted, so the scan is still streaming the transaction's own write buffer
// when the body adds rows ahead of it. NODEDB_TEST_WRITE_OUT_AT=1 repeats this with spilled rows.
func loopSeesOnlyOriginalRows(c, _ *client) {
	rows := length.Of(600, 3000, 3000)
	c.do(`CREATE TABLE t (id int PRIMARY KEY, k int, pad text); CREATE INDEX ON t (k); CREATE TABLE source (n int)`)
	fill := fmt.Sprintf("BEGIN; INSERT INTO t SELECT g, g, repeat('x', 4000) FROM generate_series(1, %d) g;", rows)
	c.do(`CREATE FUNCTION add_ahead(id int) RETURNS int LANGUAGE sql AS 'INSERT INTO t VALUES (id + 1000000, id + 1000000) RETURNING 1';
		CREATE FUNCTION by_loop() RETURNS int LANGUAGE plpgsql AS $$
		DECLARE r record; n int := 0;
		BEGIN FOR r IN SELECT * FROM t WHERE k > 0 ORDER BY k LOOP n := n + add_ahead(r.id); END LOOP; RETURN n; END $$;
		CREATE FUNCTION by_cursor() RETURNS int LANGUAGE plpgsql AS $$
		DECLARE rows CURSOR FOR SELECT * FROM t WHERE k > 0 ORDER BY k; n int := 0;
		BEGIN FOR r IN rows LOOP n := n + add_ahead(r.id); END LOOP; RETURN n; END $$;
		CREATE FUNCTION copy_all() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO t SELECT id + 1000000, k + 1000000, pad FROM t WHERE k > 0; RETURN NULL; END $$;
		CREATE TRIGGER copy_all AFTER INSERT ON source FOR EACH ROW EXECUTE FUNCTION copy_all()`)
	for _, sql := range []string{
		"SELECT by_loop()", "SELECT by_cursor()", "SELECT sum(add_ahead(id) + 0 * length(pad)) FROM t WHERE k > 0", "INSERT INTO source VALUES (1)",
	} {
		c.do(fill + sql)
		c.want("SELECT count(*), max(id) FROM t", fmt.Sprint(2*rows, " ", 1000000+rows))
		c.do("ROLLBACK")
	}
}

func volatilityDecidesTheSnapshot(c, other *client) {
	c.do(`CREATE TABLE t (n int); INSERT INTO t VALUES (1);
		CREATE FUNCTION stable_count() RETURNS bigint LANGUAGE sql STABLE AS 'SELECT count(*) FROM t';
		CREATE FUNCTION volatile_count() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM t';
		CREATE FUNCTION pause() RETURNS int LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(6); RETURN 0; END';
		CREATE FUNCTION add_row() RETURNS int LANGUAGE sql AS 'INSERT INTO t VALUES (0) RETURNING 0';
		CREATE FUNCTION stable_after(int) RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN stable_count(); END'`)
	for level, want := range map[string]string{"READ COMMITTED": "1 2", "REPEATABLE READ": "1 1"} {
		other.do("BEGIN; SELECT pg_advisory_xact_lock(6); INSERT INTO t VALUES (2)")
		c.do("BEGIN ISOLATION LEVEL " + level)
		wait := c.start("SELECT stable_after(pause()), volatile_count()")
		other.awaitBlocked(1)
		if other.do("COMMIT"); wait() != want {
			c.t.Errorf("under %s, the functions do not count %s rows", level, want)
		}
		c.do("COMMIT; DELETE FROM t WHERE n = 2")
	}
	// The same holds for the transaction's own writes.
	c.want("SELECT stable_after(add_row()), volatile_count()", "1 2")
}

func whatHandlersCatch(c, other *client) {
	c.do(`CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0);
		CREATE FUNCTION try(command text) RETURNS text LANGUAGE plpgsql AS $$
		BEGIN EXECUTE command; RETURN 'done'; EXCEPTION WHEN OTHERS OR query_canceled THEN RETURN 'caught ' || SQLSTATE; END $$`)
	c.want("SELECT try('CREATE TABLE t ()'), try('ALTER TABLE t ADD n int'), try('CREATE TABLE made ()')", "caught 42P07 caught 42701 done")
	c.want("SELECT count(*) FROM made", "0")
	c.want("SET statement_timeout = '20ms'; SELECT try('SELECT pg_sleep(60)')", "57014")

	other.do("BEGIN; UPDATE t SET n = 1 WHERE id = 1; LOCK made")
	c.do("BEGIN; SET LOCAL lock_timeout = '5ms'; UPDATE t SET n = 2 WHERE id = 2")
	c.want("SELECT try('UPDATE t SET n = 2 WHERE id = 1'), try('TABLE made')", "caught 55P03 caught 55P03")
	c.want("SET LOCAL lock_timeout = 0; SELECT n FROM t WHERE id = 2", "2")

	// The younger transaction is the victim of the deadlock, whichever session closes the cycle.
	wait := other.start("SELECT try('UPDATE t SET n = 1 WHERE id = 2')")
	c.want("SELECT try('UPDATE t SET n = 2 WHERE id = 1')", "40P01")
	if got := wait(); got != "done" {
		c.t.Errorf("the older transaction got %q", got)
	}
	c.do("ROLLBACK")
	other.want("COMMIT; SELECT sum(n) FROM t", "2")
}

func definerIsUndoneAfterError(c, _ *client) {
	c.do(`CREATE ROLE definer_owner; CREATE ROLE definer_caller; SET ROLE definer_owner;
		CREATE TABLE secret (n int PRIMARY KEY); INSERT INTO secret VALUES (7);
		CREATE FUNCTION as_owner(command text) RETURNS text LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog AS $$
		DECLARE result text; BEGIN EXECUTE command INTO result; RETURN result; END $$;
		CREATE FUNCTION try(command text) RETURNS text LANGUAGE plpgsql AS $$
		BEGIN RETURN as_owner(command); EXCEPTION WHEN OTHERS THEN RETURN concat_ws(' ', SQLSTATE, current_user, current_schema); END $$;
		RESET ROLE; SET ROLE definer_caller`)
	const schema = "definer_is_undone_after_error"
	c.want("SELECT try('SELECT concat_ws('' '', current_user, current_schema, n) FROM "+schema+".secret')", "definer_owner pg_catalog 7")
	c.want("SELECT try('SELECT 1/0')", "22012 definer_caller "+schema)
	c.want("SELECT try('SET ROLE definer_owner')", "42501 definer_caller "+schema)
	c.want("SELECT as_owner('SELECT 1/0')", "22012")
	c.want("SELECT current_user, current_schema", "definer_caller "+schema)
	c.want("SELECT * FROM secret", "42501")
}

func stablePolicyFailsOnLastRow(c, _ *client) {
	c.do(`CREATE ROLE policy_user; CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE quota (most int); INSERT INTO quota VALUES (1999);
		CREATE FUNCTION allowed(id int) RETURNS bool LANGUAGE plpgsql STABLE SECURITY DEFINER SET app.inside = 'yes' AS $$
		BEGIN RETURN current_setting('app.inside') = 'yes' AND (id % 100 <> 0 OR id <= (SELECT most FROM quota)); END $$;
		ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY within ON t USING (true) WITH CHECK (allowed(id));
		GRANT ALL ON t TO policy_user; SET ROLE policy_user; SET app.inside = 'no'`)
	c.want("INSERT INTO t SELECT generate_series(1, 2000)", "42501")
	c.want("SELECT count(*), current_setting('app.inside') FROM t", "0 no")
	c.do("INSERT INTO t SELECT generate_series(1, 1999)")
	c.want("SELECT count(*) FROM t", "1999")
}

func cursorHidesNoError(c, _ *client) {
	c.do(`CREATE TABLE t (n int);
		CREATE FUNCTION write(n int) RETURNS text LANGUAGE plpgsql AS $$
		BEGIN IF n % 500 = 1 THEN INSERT INTO t VALUES (n); END IF; RETURN repeat('x', 2000) || 1 / (3000 - n); END $$;
		CREATE FUNCTION careful(n int) RETURNS text LANGUAGE plpgsql STABLE AS $$
		BEGIN
			IF n % 100 = 0 THEN PERFORM 1 / (t.n - t.n) FROM t; END IF;
			RETURN repeat('x', 2000);
		EXCEPTION WHEN division_by_zero THEN RETURN ''; END $$`)
	c.do("BEGIN")
	c.want("DECLARE writing CURSOR FOR SELECT write(n) FROM generate_series(1, 3000) n; MOVE 1 FROM writing", "22012")
	c.want("COMMIT; SELECT count(*) FROM t", "0")

	// The cursor's query is blocked on its full queue when the second row is inserted.
	c.do("BEGIN; INSERT INTO t VALUES (1); DECLARE reading CURSOR FOR SELECT careful(n) FROM generate_series(1, 5000) n")
	c.do("INSERT INTO t VALUES (2); MOVE ALL FROM reading")
	c.want("COMMIT; SELECT sum(n) FROM t", "3")
}

func numberOfCalls(c, _ *client) {
	c.do(`CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 5); CREATE SEQUENCE calls;
		CREATE FUNCTION counted(int) RETURNS int LANGUAGE plpgsql AS 'BEGIN PERFORM nextval(''calls''); RETURN $1; END';
		CREATE FUNCTION never() RETURNS int LANGUAGE plpgsql STABLE AS 'BEGIN RAISE ''called''; END'`)
	c.want("SELECT count(*) FROM t WHERE counted(1) = 1; SELECT currval('calls')", "5")
	c.want("SELECT counted(1) FROM t; SELECT currval('calls')", "10")
	c.want("SELECT count(*) FROM t WHERE CASE WHEN id > 0 THEN true ELSE never() = 1 END", "5")
	c.want("SELECT sum(coalesce(id, never())) FROM t", "15")
}

func nestedReadSharesTableLocks(c, other *client) {
	c.do(`CREATE TABLE t (n int); INSERT INTO t VALUES (1);
		CREATE FUNCTION stable_count(int) RETURNS bigint LANGUAGE sql STABLE AS 'SELECT count(*) FROM t';
		CREATE FUNCTION volatile_count(int) RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM t'`)
	locker := connectToSchema(c.t, c.dsn)
	for _, function := range []string{"stable_count", "volatile_count"} {
		other.do("BEGIN; SELECT pg_advisory_xact_lock(26)")
		read := c.start("SELECT " + function + "(length(pg_advisory_xact_lock(25 + n)::text)) FROM t")
		other.awaitBlocked(1)
		locked := locker.start("BEGIN; LOCK t; COMMIT")
		other.awaitBlocked(2)
		if other.do("COMMIT"); read() != "1" || locked() != "" {
			c.t.Errorf("%s did not read while LOCK TABLE waited for its caller", function)
		}
	}
}

func effectsOutliveTheFunction(c, other *client) {
	c.do(`CREATE SEQUENCE s START 40;
		CREATE FUNCTION change() RETURNS bigint LANGUAGE plpgsql AS $$
		BEGIN
			CREATE TABLE made (n bigint);
			INSERT INTO made VALUES (nextval('s'));
			PERFORM set_config('app.kept', 'yes', false), set_config('app.local', 'yes', true), pg_advisory_lock(27);
			RETURN currval('s');
		END $$`)
	c.want("SELECT change()", "40")
	c.want("SELECT n, currval('s'), current_setting('app.kept'), current_setting('app.local') = '' FROM made", "40 40 yes t")
	other.want("SELECT n, pg_try_advisory_lock(27) FROM made", "40 f")

	c.do(`CREATE FUNCTION times() RETURNS timestamptz[] LANGUAGE sql STABLE AS 'SELECT ARRAY[now(), statement_timestamp()] FROM made'`)
	c.want("SELECT times() = ARRAY[now(), statement_timestamp()]", "t")
}

func selectIntoLocksOneRow(c, other *client) {
	c.do(`CREATE TABLE job (id int PRIMARY KEY, queue text); INSERT INTO job SELECT g, 'q' FROM generate_series(1, 20) g;
		CREATE FUNCTION take() RETURNS int LANGUAGE plpgsql AS $$
		DECLARE taken int; BEGIN SELECT id INTO taken FROM job WHERE queue = 'q' ORDER BY id FOR UPDATE SKIP LOCKED; RETURN taken; END $$;
		CREATE FUNCTION take_any() RETURNS int LANGUAGE sql AS 'SELECT id FROM job FOR UPDATE SKIP LOCKED'`)
	c.want("BEGIN; SELECT take()", "1")
	other.want("BEGIN; SELECT take()", "2")
	c.want("SELECT take_any() IS NOT NULL", "t")
	other.want("SELECT count(*) >= 18 FROM (SELECT FROM job FOR UPDATE SKIP LOCKED) free", "t")
}

func cachedPlansFollowChanges(c, other *client) {
	c.do(`CREATE ROLE plans_user; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); GRANT SELECT ON t TO plans_user;
		CREATE FUNCTION inner_value() RETURNS int LANGUAGE plpgsql AS 'BEGIN PERFORM 1; RETURN 10; END';
		CREATE FUNCTION shown() RETURNS text LANGUAGE plpgsql AS $$
		DECLARE r t%ROWTYPE; BEGIN SELECT * INTO r FROM t; RETURN r::text || inner_value(); END $$; SET ROLE plans_user`)
	for _, step := range []struct{ change, want string }{
		{"", "(1)10"},
		{"ALTER TABLE t ADD note text DEFAULT 'n'", "(1,n)10"},
		{"CREATE OR REPLACE FUNCTION inner_value() RETURNS int LANGUAGE sql AS 'SELECT 20'", "(1,n)20"},
		{"ALTER TABLE t ENABLE ROW LEVEL SECURITY", "(,)20"},
		{"REVOKE EXECUTE ON FUNCTION inner_value FROM PUBLIC", "42501"},
		{"GRANT EXECUTE ON FUNCTION inner_value TO plans_user; REVOKE SELECT ON t FROM plans_user", "42501"},
	} {
		other.do(step.change)
		for range 2 {
			c.want("SELECT shown()", step.want)
		}
	}
}

func notificationsFollowSavepoints(c, _ *client) {
	c.do("LISTEN routine_events")
	c.do(`DO $$
		DECLARE sent text := pg_notify('routine_events', 'before');
		BEGIN
			BEGIN PERFORM pg_notify('routine_events', 'undone'); NOTIFY routine_events, 'too'; RAISE 'stop'; EXCEPTION WHEN OTHERS THEN NULL; END;
			COMMIT;
			sent := pg_notify('routine_events', 'rolled back');
			ROLLBACK;
			sent := pg_notify('routine_events', 'last');
		END $$`)
	c.awaitNotification("routine_events:last")
	if got := strings.Join(c.notifications, " "); got != "routine_events:before routine_events:last" {
		c.t.Errorf("got the notifications %q", got)
	}
}

// awaitNotification waits until the session has received a notification.
func (c *client) awaitNotification(want string) {
	c.t.Helper()
	ctx, cancel := c.bounded()
	defer cancel()
	for !slices.Contains(c.notifications, want) {
		if err := c.WaitForNotification(ctx); err != nil {
			c.t.Fatalf("got the notifications %q, want %q: %v", c.notifications, want, err)
		}
	}
}
