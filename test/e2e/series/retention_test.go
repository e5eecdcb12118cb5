package series

import (
	"fmt"
	"testing"
	"time"
)

const listPolicies = "SELECT collection_name, policy_name, drop_after, paused FROM nodedb_retention_policies ORDER BY 1"

// awaitAnswer repeats a query until a background task has changed its answer to want.
func (s session) awaitAnswer(text, want string) {
	s.t.Helper()
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for ctx := bounded(s.t); s.do(text) != want; <-poll.C {
		if ctx.Err() != nil {
			s.t.Fatalf("%s\ngot  %s\nwant %s", text, s.do(text), want)
		}
	}
}

// awaitRetentionPass returns after a policy that did not exist before has been enforced.
func (s session) awaitRetentionPass() {
	s.t.Helper()
	s.do("CREATE TIMESERIES witness (time timestamptz, v float8)", "INSERT INTO witness VALUES ('2001-01-01', 1)",
		"CREATE RETENTION POLICY keep ON witness DROP AFTER '1 day'")
	s.awaitAnswer("SELECT count(*) FROM witness", "0")
	s.do("DROP TABLE witness")
}

func TestRetentionStatements(t *testing.T) {
	s := start(t).sql(t)
	s.do("CREATE TIMESERIES cpu (time timestamptz, v float8)", "CREATE TABLE plain (time timestamptz)",
		"CREATE TIMESERIES mem (time timestamptz, v float8) WITH (retention = '36 hours')")
	for _, step := range [][2]string{
		{"CREATE RETENTION POLICY keep ON plain DROP AFTER '1 day'", "42P17"},
		{"CREATE RETENTION POLICY keep ON nothing DROP AFTER '1 day'", "42P01"},
		{"CREATE RETENTION POLICY keep ON cpu DROP AFTER 'soon'", "22007"},
		{"CREATE RETENTION POLICY keep ON cpu DROP AFTER '-1 day'", "22023"},
		{"CREATE RETENTION POLICY keep ON cpu DROP AFTER '201 years'", "22023"},
		{"CREATE TIMESERIES bad (time timestamptz) WITH (retention = '0 days')", "22023"},
		{"ALTER TIMESERIES mem SET (retention = 30)", "22023"},
		{"CREATE RETENTION POLICY keep ON cpu DROP AFTER '30'", "22023"},
		{"ALTER RETENTION POLICY keep ON cpu PAUSE", "42704"},
		{"CREATE RETENTION POLICY keep ON cpu DROP AFTER INTERVAL '30 days'", "CREATE RETENTION POLICY"},
		{"CREATE RETENTION POLICY other ON cpu DROP AFTER '1 day'", "42710"},
		{"CREATE RETENTION POLICY IF NOT EXISTS keep ON cpu DROP AFTER '1 day'", "CREATE RETENTION POLICY"},
		{listPolicies, "cpu|keep|30 days|f; mem|retention|1 day 12:00:00|f"},

		{"INSERT INTO cpu VALUES (now() - interval '31 days', 1)", "23514"},
		{"ALTER RETENTION POLICY keep ON cpu PAUSE", "ALTER RETENTION POLICY"},
		{"INSERT INTO cpu VALUES (now() - interval '31 days', 1)", "INSERT 0 1"},
		{"ALTER TIMESERIES cpu SET (retention = '1 year')", "ALTER TIMESERIES"},
		{"ALTER RETENTION POLICY keep ON cpu RENAME TO long", "ALTER RETENTION POLICY"},
		{"ALTER TIMESERIES mem RESET (retention)", "ALTER TIMESERIES"},
		{listPolicies, "cpu|long|365 days 06:00:00|t"},

		{"ALTER RETENTION POLICY long ON cpu DROP AFTER '7d'", "ALTER RETENTION POLICY"},
		{"ALTER RETENTION POLICY long ON cpu RESUME", "ALTER RETENTION POLICY"},
		{"TRUNCATE cpu", "TRUNCATE TABLE"},
		{listPolicies, "cpu|long|7 days|f"},
		{"CHECK CATALOG", "CHECK"},

		{"DROP RETENTION POLICY keep ON cpu", "42704"},
		{"DROP RETENTION POLICY IF EXISTS keep ON cpu", "DROP RETENTION POLICY"},
		{"DROP RETENTION POLICY long ON cpu", "DROP RETENTION POLICY"},
		{listPolicies, ""},
	} {
		s.want(step[0], step[1])
	}
}

func TestRetentionDropsOnlyExpiredSlices(t *testing.T) {
	n := start(t)
	s := n.sql(t)
	// The policy is enforced although its owner is bound by row security and has no privileges.
	s.do("CREATE ROLE keeper", "CREATE TIMESERIES cpu (time timestamptz, host text TAG, age int4) WITH (slice = '1 hour')",
		"INSERT INTO cpu SELECT now() - age * interval '1 day', 'h' || h, age FROM generate_series(1, 20) h, unnest('{9, 5, 1, -3650}'::int4[]) age",
		"ALTER TABLE cpu OWNER TO keeper", "REVOKE ALL ON cpu FROM keeper", "ALTER TABLE cpu ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
	const ages = "SELECT age, count(*) FROM cpu GROUP BY 1 ORDER BY 1"
	s.do("CREATE RETENTION POLICY keep ON cpu DROP AFTER '7 days'")
	s.awaitAnswer(ages, "-3650|20; 1|20; 5|20") // The rows ten years ahead do not move the cut.

	other := n.sql(t)
	other.do("BEGIN", "ALTER RETENTION POLICY keep ON cpu DROP AFTER '1 minute'")
	s.awaitRetentionPass()
	other.do("ROLLBACK")
	s.do("ALTER RETENTION POLICY keep ON cpu PAUSE", "ALTER RETENTION POLICY keep ON cpu DROP AFTER '3 days'")
	s.awaitRetentionPass()
	s.want(ages, "-3650|20; 1|20; 5|20")

	s.do("ALTER RETENTION POLICY keep ON cpu RESUME")
	s.awaitAnswer(ages, "-3650|20; 1|20")
}

func TestRetentionRemovesRowsCommittedToAnExpiredSlice(t *testing.T) {
	n := start(t)
	s, late := n.sql(t), n.sql(t)
	// The period is chosen so that a slice expires a few seconds from now. Under load the insert
	// may come too late for that, and the attempt is repeated with more time.
	for margin := 2 * time.Second; ; margin *= 2 {
		end := time.Now().Truncate(time.Minute)
		point := end.Add(-time.Microsecond).UTC().Format(time.RFC3339Nano)
		s.do("DROP TABLE IF EXISTS cpu", fmt.Sprintf("CREATE TIMESERIES cpu (time timestamptz, host text TAG, v float8) WITH (slice = '1 minute', retention = '%d seconds')",
			int((time.Since(end)+margin).Seconds())))
		insert := fmt.Sprintf("INSERT INTO cpu SELECT '%s', 'h' || h, %%d FROM generate_series(1, 20) h", point)
		_, failed := s.ask(fmt.Sprintf(insert, 1))
		if failed == nil {
			if _, failed = late.ask("BEGIN; " + fmt.Sprintf(insert, 2)); failed == nil {
				break
			}
			late.do("ROLLBACK")
		}
		if failed.Code != "23514" || margin > time.Minute {
			t.Fatal(failed)
		}
	}
	s.awaitAnswer("SELECT count(*) FROM cpu", "0")
	late.do("COMMIT")
	s.awaitAnswer("SELECT count(*) FROM cpu", "0")
}

func TestIngestionCreatesPoliciesAndRejectsExpiredLines(t *testing.T) {
	n := start(t)
	s := n.sql(t)
	s.do("CREATE USER agent PASSWORD '"+password+"'", "GRANT CREATE ON SCHEMA public TO agent", "ALTER ROLE agent SET nodedb.series_retention = '30 days'")
	n.wantPosted(t, "agent", "?precision=s", "cpu v=1\ncpu v=2 10\ncpu,host=a v=3", "422 stored 2 rejected 1 2:23514")
	n.wantPosted(t, n.User(), "?precision=s", "forever v=2 10", "200 stored 1 rejected 0")
	s.want(listPolicies, "cpu|retention|30 days|f")
	s.do("ALTER ROLE agent SET nodedb.series_retention = 'it''s long'")
	n.wantPosted(t, "agent", "", "mem v=1\ncpu v=1", "422 stored 1 rejected 1 1:22023")
}
