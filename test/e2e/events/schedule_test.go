package events

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

func TestScheduleStatements(t *testing.T) {
	c := connect(t, open(t))
	const list = "SELECT name, schedule, time_zone, state, command FROM nodedb_schedules"
	c.want("SHOW SCHEDULES", "")
	c.do(`CREATE SCHEDULE nightly CRON '0 2 1 1 *' WITH (time_zone = 'Asia/Tokyo') AS BEGIN SELECT CASE WHEN true THEN 1 END; SELECT ';'; END`)
	c.want(list, "nightly 0 2 1 1 * Asia/Tokyo active SELECT CASE WHEN true THEN 1 END; SELECT ';'")
	c.want("SELECT to_char(next_run AT TIME ZONE 'UTC', 'MM-DD HH24:MI'), catch_up FROM nodedb_schedules", "12-31 17:00 01:00:00")
	if row := c.rows("SHOW SCHEDULE nightly"); len(row) != 1 || row[0][1] != "nightly" || row[0][5] != "active" {
		t.Errorf("SHOW SCHEDULE returned %q", row)
	}
	for _, tt := range [][2]string{
		{"CREATE SCHEDULE nightly CRON '@yearly' AS SELECT 1", "42710"},
		{"CREATE SCHEDULE IF NOT EXISTS nightly CRON '@yearly' AS SELECT 1", ""},
		{"CREATE SCHEDULE s CRON '61 * * * *' AS SELECT 1", "22023"},
		{"CREATE SCHEDULE s CRON '@yearly' AS 'SELEC 1'", "42601"},
		{"CREATE SCHEDULE s CRON '@yearly' AS BEGIN SELECT 1", "42601"},
		{"CREATE SCHEDULE s CRON '@yearly' AS ''", "22023"},
		{"CREATE SCHEDULE s CRON '@yearly' AS 'SELECT " + strings.Repeat(" ", 64<<10) + "1'", "54000"},
		{"CREATE SCHEDULE s CRON '@yearly' WITH (time_zone = 'Mars') AS SELECT 1", "22023"},
		{"CREATE SCHEDULE s CRON '@yearly' WITH (catch_up = 5) AS SELECT 1", "22023"},
		{"CREATE SCHEDULE s CRON '@yearly' WITH (colour = 'red') AS SELECT 1", "22023"},
		{"ALTER SCHEDULE missing PAUSE", "42704"},
		{"SHOW SCHEDULE missing", "42704"},
		{"ALTER SCHEDULE IF EXISTS missing PAUSE; DROP SCHEDULE IF EXISTS missing", ""},
		{"BEGIN READ ONLY; DROP SCHEDULE nightly", "25006"},
		{"ROLLBACK; BEGIN; DROP SCHEDULE nightly; CREATE SCHEDULE other CRON '@yearly' AS SELECT 2; " + list, "other @yearly UTC active SELECT 2"},
		{"ROLLBACK; SELECT name, state FROM nodedb_tasks", "nightly active"},
		{"ALTER SCHEDULE nightly CRON '@yearly'; ALTER SCHEDULE nightly AS $$SELECT 3$$; ALTER SCHEDULE nightly RENAME TO yearly", ""},
		{"ALTER SCHEDULE yearly SET (time_zone = 'UTC'); ALTER SCHEDULE yearly PAUSE; " + list, "yearly @yearly UTC paused SELECT 3"},
		{"ALTER SCHEDULE yearly RESUME; CREATE OR REPLACE SCHEDULE yearly CRON '0 0 30 2 *' AS SELECT 4; " + list, "yearly 0 0 30 2 * UTC active SELECT 4"},
		{"SELECT next_run IS NULL FROM nodedb_schedules", "t"},
	} {
		c.want(tt[0], tt[1])
	}
	c.want("DROP SCHEDULE "+c.ask("SELECT id FROM nodedb_schedules")+"; TABLE nodedb_tasks", "")

	t.Run("privileges", func(t *testing.T) {
		c.do("CREATE ROLE ann; CREATE ROLE bob; CREATE ROLE eve; GRANT CREATE ON DATABASE nodedb TO ann, bob")
		ann, bob, eve := c.as("ann"), c.as("bob"), c.as("eve")
		eve.want("CREATE SCHEDULE mine CRON '@yearly' AS SELECT 1", "42501")
		ann.do("CREATE SCHEDULE mine CRON '@yearly' AS SELECT 'ann'")
		for _, sql := range []string{"ALTER SCHEDULE mine AS SELECT 1", "DROP SCHEDULE mine", "SHOW SCHEDULE mine"} {
			bob.want(sql, "42501")
		}
		bob.want("SELECT (SELECT count(*) FROM nodedb_schedules) + (SELECT count(*) FROM nodedb_tasks)", "0")
		bob.do("CREATE SCHEDULE mine CRON '@yearly' AS SELECT 'bob'")
		bob.want("ALTER SCHEDULE mine OWNER TO nodedb", "42501")
		c.want("DROP SCHEDULE mine", "42P09")
		c.do("REVOKE CREATE ON DATABASE nodedb FROM ann; ALTER ROLE ann RENAME TO anna")
		c.want("DROP ROLE anna", "2BP01")
		c.want("DROP OWNED BY bob; REASSIGN OWNED BY anna TO eve; SELECT name, owner, state FROM nodedb_tasks", "mine eve active")
	})
}

func TestEventSchemaIsReserved(t *testing.T) {
	c := connect(t, open(t))
	c.want("CREATE SCHEMA pg_nodedb_events", "42939")
	c.do("CREATE TABLE mine (id int)")
	c.do("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM mine; CREATE SCHEDULE first CRON '@yearly' AS SELECT 1; COMMIT")
	for _, sql := range []string{
		"TABLE pg_nodedb_events.cursors", "DELETE FROM pg_nodedb_events.cursors", "TRUNCATE pg_nodedb_events.cursors", "DROP TABLE pg_nodedb_events.cursors",
		"COPY pg_nodedb_events.cursors TO STDOUT", "LOCK pg_nodedb_events.cursors", "ALTER TABLE pg_nodedb_events.cursors ADD x int",
		"CREATE TABLE pg_nodedb_events.more (id int)", "ALTER TABLE mine SET SCHEMA pg_nodedb_events", "DROP SCHEMA pg_nodedb_events CASCADE",
		"ALTER SCHEMA pg_nodedb_events RENAME TO taken", "GRANT ALL ON pg_nodedb_events.cursors TO PUBLIC", "CREATE CHANGE STREAM s ON pg_nodedb_events.cursors",
		"SET LOCAL search_path = pg_nodedb_events; TABLE cursors", "DO $$BEGIN EXECUTE 'DELETE FROM pg_nodedb_events.cursors'; END$$",
	} {
		if got, err := c.query(sql); err == nil || code(err) == "XX000" {
			t.Errorf("%s: got %q and %v, want a refusal", sql, got, err)
		}
	}
	c.want(`SELECT (SELECT count(*) FROM pg_namespace WHERE nspname = 'pg_nodedb_events'), (SELECT count(*) FROM pg_class WHERE relname LIKE 'cursors%'),
		(SELECT count(*) FROM information_schema.tables WHERE table_schema = 'pg_nodedb_events')`, "0 0 0")
	c.want("SHOW SCHEMAS", "public")
	if grants := c.ask("SHOW GRANTS"); strings.Contains(grants, "pg_nodedb_events") {
		t.Errorf("SHOW GRANTS lists the schema: %s", grants)
	}

	// The server's own statements ignore the objects of the session that causes them.
	c.do(`CREATE TEMP TABLE text (id int); SET search_path = public, pg_catalog`)
	c.do("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM mine; ALTER SCHEDULE first PAUSE; COMMIT")
	c.want("SELECT state FROM nodedb_tasks", "paused")
}

// lastRun returns a query for the status and the message of a schedule's latest run.
func lastRun(name string) string {
	return fmt.Sprintf("SELECT status, message FROM nodedb_schedule_runs WHERE schedule_name = '%s' ORDER BY run_id DESC LIMIT 1", name)
}

func TestSchedulesRun(t *testing.T) {
	length.Long(t)
	t.Parallel()
	c := connectToSchema(t, open(t))
	c.do(`CREATE ROLE runner; GRANT CREATE ON DATABASE nodedb TO runner; CREATE TABLE secret (id int)`)
	r := c.as("runner")
	r.do(`CREATE TABLE ticks (who name DEFAULT current_user); CREATE TABLE undone (id int); CREATE TABLE batches (id int); CREATE TABLE once (id int);
		CREATE TABLE deferred (id int UNIQUE DEFERRABLE INITIALLY DEFERRED);
		CREATE PROCEDURE in_batches() LANGUAGE plpgsql AS 'BEGIN INSERT INTO batches VALUES (1); COMMIT; INSERT INTO batches VALUES (2); END'`)
	jobs := []struct{ name, options, command, want string }{
		{"tick", "", "INSERT INTO ticks DEFAULT VALUES; NOTIFY ticked; SELECT FROM generate_series(1, 3)", "succeeded 3 rows"},
		{"broken", "", "INSERT INTO undone VALUES (1); SELECT 1 / count(*) FROM batches WHERE false", "failed division by zero"},
		{"nosy", "", "RESET ROLE; TABLE secret", "failed permission denied for table secret"},
		{"at_commit", "", "INSERT INTO deferred VALUES (1), (1)", `failed duplicate key value violates unique constraint "deferred_id_key"`},
		{"slow", "WITH (timeout = '1 second')", "SELECT pg_sleep(3600)", "failed canceling statement due to the timeout of the schedule"},
		{"cleaning", "", "VACUUM ticks", "succeeded VACUUM"},
		{"commits", "", "CALL in_batches()", "succeeded CALL"},
		{"block", "", "BEGIN; INSERT INTO undone VALUES (2); ROLLBACK", "succeeded ROLLBACK"},
		{"left_open", "", "BEGIN; INSERT INTO undone VALUES (3)", "failed the script has left a transaction open, which was rolled back"},
		{"refused", "", "INSERT INTO undone VALUES (4); SELECT FROM undone TABLESAMPLE SYSTEM (1)", "failed TABLESAMPLE is not supported"},
		{"isolated", "", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; INSERT INTO undone VALUES (5); SELECT 1 / 0", "failed division by zero"},
		{"savepoint", "", "SAVEPOINT s; INSERT INTO undone VALUES (6); ROLLBACK TO s -- comment", "succeeded COMMIT"},
		{"read_only", "", "SET TRANSACTION READ ONLY; SELECT 1", "succeeded COMMIT"},
		{"limited", "", "DO 'DECLARE c refcursor; BEGIN LOOP c := NULL; OPEN c FOR SELECT 1; END LOOP; END'", "failed too many open cursors in one transaction"},
		{"pauses_itself", "", "INSERT INTO once VALUES (1); ALTER SCHEDULE pauses_itself PAUSE", "succeeded 0 rows"},
	}
	c.do("LISTEN ticked")
	for _, j := range jobs {
		r.do(fmt.Sprintf("CREATE SCHEDULE %s CRON '1 second' %s AS $$%s$$", j.name, j.options, j.command))
	}
	r.do("CREATE SCHEDULE drops_itself CRON '1 second' AS $$INSERT INTO once VALUES (2); DROP SCHEDULE drops_itself$$")
	r.do("CREATE SCHEDULE endless CRON '1 second' AS SELECT pg_sleep(3600)")
	for _, j := range jobs {
		r.await("SELECT count(*) > 0 FROM nodedb_schedule_runs WHERE status <> 'running' AND schedule_name = '"+j.name+"'", "t")
		r.want(strings.Replace(lastRun(j.name), "DESC", "", 1), j.want)
	}
	r.await("SELECT count(*) > 1 FROM ticks", "t")
	r.await("SELECT count(*) FROM nodedb_schedules WHERE name = 'drops_itself'", "0")
	r.do("DROP SCHEDULE endless; ALTER SCHEDULE tick PAUSE") // Neither waits for a command.
	r.want(`SELECT count(*) = (SELECT count(*) FROM ticks WHERE who = 'runner'), max(due_at) - min(due_at) = (count(*) - 1) * interval '1 second'
		FROM nodedb_schedule_runs WHERE schedule_name = 'tick'`, "t t")
	r.want("SELECT id FROM once ORDER BY id", "1 2")
	r.want("SELECT count(*) FROM undone", "0")
	r.want("SELECT count(*) FILTER (WHERE id = 1) - count(*) FILTER (WHERE id = 2) IN (0, 1) FROM batches", "t")
	for len(c.notifications) == 0 {
		if err := c.WaitForNotification(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	c.do("GRANT SELECT ON secret TO runner")
	r.await(lastRun("nosy"), "succeeded 0 rows")
}

func TestPgCron(t *testing.T) {
	length.Long(t)
	t.Parallel()
	c := connect(t, open(t))
	c.want("SELECT cron.schedule('@yearly', 'SELECT 1')", "3F000")
	c.do(`CREATE EXTENSION pg_cron; CREATE ROLE marco; CREATE TABLE polled (id int); GRANT INSERT ON polled TO marco;
		CREATE FUNCTION schedule(text, text) RETURNS text LANGUAGE sql RETURN 'mine'`)
	c.want("SELECT schedule('a', 'b')", "mine")
	m := c.as("marco")
	m.want("SELECT cron.schedule('@yearly', 'SELECT 1')", "42501")
	m.want("TABLE cron.job", "42501")
	c.do("GRANT USAGE ON SCHEMA cron TO marco")

	poll := m.ask("SELECT cron.schedule('poll', '1 seconds', 'INSERT INTO polled VALUES (1)')")
	unnamed := m.ask("SELECT cron.schedule('0 3 1 1 *', 'VACUUM')")
	const jobs = "SELECT jobid, jobname, schedule, username, active FROM cron.job ORDER BY jobid"
	m.want(jobs, poll+" poll 1 seconds marco t "+unnamed+"  0 3 1 1 * marco t")
	m.await("SELECT status, return_message, end_time >= start_time FROM cron.job_run_details WHERE jobid = "+poll+" ORDER BY runid LIMIT 1", "succeeded 1 row t")
	m.want("SELECT cron.schedule('poll', '@yearly', 'SELECT 1')", poll)
	m.do("SELECT cron.alter_job(" + poll + ", schedule := '@monthly', active := false); SELECT cron.unschedule(" + unnamed + ")")
	m.want(jobs, poll+" poll @monthly marco f")
	for _, tt := range [][2]string{
		{"SELECT cron.schedule('x', 'often', 'SELECT 1')", "22023"},
		{"SELECT cron.schedule('x', '60 seconds', 'SELECT 1')", "22023"},
		{"SELECT cron.schedule(NULL, '@yearly', 'SELECT 1')", "22004"},
		{"SELECT cron.schedule_in_database('x', '@yearly', 'SELECT 1', 'other')", "3D000"},
		{"SELECT cron.schedule_in_database('x', '@yearly', 'SELECT 1', 'nodedb', 'nodedb')", "42501"},
		{"SELECT cron.alter_job(" + poll + ", username := 'nodedb')", "42501"},
		{"SELECT cron.alter_job(" + poll + ")", "22023"},
		{"SELECT cron.unschedule('missing')", "42704"},
		{"SELECT cron.unschedule(-1)", "42704"},
		{"BEGIN READ ONLY; SELECT cron.unschedule('poll')", "25006"},
		{"ROLLBACK; BEGIN; SELECT cron.unschedule('poll'); ROLLBACK", ""},
		{"SELECT cron.schedule('undone', '@yearly', 'SELECT 1'), 1 / (random() * 0)::int", "22012"},
		{"DO $$BEGIN PERFORM cron.unschedule('missing'); EXCEPTION WHEN OTHERS THEN PERFORM cron.schedule('j0', '@yearly', 'SELECT 1'); END$$", ""},
		{"SELECT count(DISTINCT cron.schedule('j' || i, '@yearly', 'SELECT 1')) FROM generate_series(1, 3) i", "3"},
		{"SELECT cron.unschedule(jobid) FROM cron.job WHERE jobname LIKE 'j%'", "t t t t"},
		{"SELECT jobname FROM cron.job", "poll"},
	} {
		m.want(tt[0], tt[1])
	}
	c.do("CREATE FUNCTION inlined() RETURNS bigint LANGUAGE sql AS $$SELECT cron.schedule('inlined', '@yearly', 'SELECT 1')$$")
	c.want("SELECT inlined() > 0", "t")
	c.want("SELECT cron.unschedule('inlined')", "t")
	own := c.ask("SELECT cron.schedule('poll', '@yearly', 'SELECT 2')")
	m.want("SELECT cron.unschedule("+own+")", "42501")
	m.want("SELECT count(*) FROM cron.job", "1")
	c.want("CREATE VIEW all_jobs AS SELECT jobname FROM cron.job; TABLE all_jobs", "poll poll")
	c.want("DROP VIEW all_jobs; CREATE SCHEDULE stays CRON '@yearly' AS SELECT 1; DROP EXTENSION pg_cron; SELECT name FROM nodedb_tasks", "stays")
	c.want("TABLE cron.job", "42P01")
	c.want("CREATE EXTENSION pg_cron WITH SCHEMA pg_catalog; SELECT jobname FROM cron.job", "stays")
}
