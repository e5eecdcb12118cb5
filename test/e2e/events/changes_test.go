package events

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/length"
)

// changeLines returns the events of a call of CHANGES, each as its operation and its images.
func changeLines(c *client, args string) []string {
	c.t.Helper()
	var lines []string
	for _, row := range c.rows("SELECT op, before, after FROM CHANGES(" + args + ")") {
		lines = append(lines, strings.Join(slices.DeleteFunc(row, func(s string) bool { return s == "" }), " "))
	}
	return lines
}

func wantChanges(c *client, args string, want ...string) {
	c.t.Helper()
	if got := changeLines(c, args); !slices.Equal(got, want) {
		c.t.Errorf("CHANGES(%s) returns\n%s\nwant\n%s", args, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// afterNow returns the arguments with which CHANGES reads the events of stream s that follow.
func afterNow(c *client) string {
	c.t.Helper()
	return fmt.Sprintf("'s', after => '%s'", c.rows("SELECT position FROM CHANGES('s', after => 'now', progress => true)")[0][0])
}

func TestChangesFunction(t *testing.T) {
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, *client){
		"returns committed changes in order":                  testChangesInOrder,
		"resumes at every position":                           testChangesResume,
		"applies the columns and filters of a stream":         testChangesFilters,
		"decodes old layouts":                                 testChangesOldLayouts,
		"orders a truncation within its transaction":          testChangesTruncation,
		"starts with a snapshot":                              testChangesSnapshot,
		"waits":                                               testChangesWait,
		"applies new policies to both images":                 testChangesPolicies,
		"checks privileges while it waits":                    testChangesRevoke,
		"reveals no hidden values":                            testChangesRevealNothing,
		"LIVE SELECT needs capture and privileges":            testLiveSelectRequirements,
		"LIVE SELECT follows its result until DDL changes it": testLiveSelectEnds,
		"rejects bad arguments":                               testChangesBadArguments,
	} {
		t.Run(name, func(t *testing.T) { test(t, connectToSchema(t, dsn)) })
	}
}

func testChangesInOrder(t *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE heap (v text); INSERT INTO t VALUES (0, 'earlier')")
	c.do("CREATE CHANGE STREAM s ON t, heap")
	for _, sql := range []string{
		"INSERT INTO t VALUES (1, 'a')", "UPDATE t SET v = NULL WHERE id = 1", "BEGIN; DELETE FROM t; ROLLBACK", "UPDATE t SET id = 2 WHERE id = 1",
		"INSERT INTO heap VALUES ('h')",
	} {
		c.do(sql)
	}
	wantChanges(c, "'s'", `insert {"v": "a", "id": 1}`, `update {"v": "a", "id": 1} {"v": null, "id": 1}`,
		`delete {"v": null, "id": 1}`, `insert {"v": null, "id": 2}`, `insert {"v": "h"}`)
	c.want(`SELECT "table" = current_schema() || '.t', partition, key, now() - committed_at < '1 hour' FROM CHANGES('s') LIMIT 1`, `t 0 {"id": 1} t`)
	c.want(`SELECT jsonb_typeof(key->'rowid') FROM CHANGES('s') WHERE "table" LIKE '%.heap'`, "number")
	c.want(`SELECT count(*) FROM (VALUES ('s'), ('s')) v (name), CHANGES(v.name) c JOIN t ON t.id = (c.key->>'id')::int`, "2")

	large := afterNow(c)
	c.do("INSERT INTO t VALUES (3, repeat('a', 4000000))")
	c.do("UPDATE t SET v = repeat('b', 4000000) WHERE id = 3")
	c.want("SELECT length(before->>'v'), length(after->>'v') FROM CHANGES("+large+") WHERE op = 'update'", "4000000 4000000")
}

// One commit spans all shards and several pages, and every read stops inside it.
func testChangesResume(t *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE CHANGE STREAM s ON t")
	c.do("INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 1500) i")
	next, after := 1, "NULL"
	for _, limit := range []int{1, 7, 400, 1091, 1, 1} {
		for _, row := range c.rows(fmt.Sprintf("SELECT position, key FROM CHANGES('s', after => %s) LIMIT %d", after, limit)) {
			if want := fmt.Sprintf(`{"id": %d}`, next); row[1] != want {
				t.Fatalf("got the key %s, want %s", row[1], want)
			}
			next, after = next+1, "'"+row[0]+"'"
		}
	}
	if next != 1501 {
		t.Errorf("got %d events, want 1500", next-1)
	}
	c.want("SELECT count(*), count(DISTINCT position) FROM CHANGES('s')", "1500 1500")
}

func testChangesFilters(t *testing.T, c *client) {
	c.do(`CREATE TABLE t (id int PRIMARY KEY, n int, note text); CREATE TABLE later (id int PRIMARY KEY);
		CREATE CHANGE STREAM s ON t (n) WHERE (n > 10); CREATE CHANGE STREAM deletes ON t, later WITH (operations = 'delete')`)
	for _, sql := range []string{
		"INSERT INTO t VALUES (1, 5, 'x')", "UPDATE t SET n = 11", "UPDATE t SET n = 12", "UPDATE t SET n = 1", "DELETE FROM t",
		"INSERT INTO later VALUES (1)", "ALTER CHANGE STREAM s ADD TABLE later", "INSERT INTO later VALUES (2)",
	} {
		c.do(sql)
	}
	wantChanges(c, "'s'", `insert {"n": 11}`, `update {"n": 11} {"n": 12}`, `delete {"n": 12}`, `insert {"id": 2}`)
	wantChanges(c, "'deletes'", `delete {"n": 1, "id": 1, "note": "x"}`)
}

func testChangesOldLayouts(t *testing.T, c *client) {
	c.do("CREATE TYPE mood AS ENUM ('calm'); CREATE TABLE t (id int PRIMARY KEY, v int, m mood, gone text)")
	c.do("CREATE CHANGE STREAM s ON t")
	for _, sql := range []string{
		"INSERT INTO t VALUES (1, 10, 'calm', 'x')", "ALTER TABLE t DROP COLUMN gone, ADD COLUMN w int DEFAULT 7", "UPDATE t SET v = 11",
		"ALTER TABLE t ALTER v TYPE text", "UPDATE t SET v = 'twelve'", "DROP TABLE t", "DROP TYPE mood",
	} {
		c.do(sql)
	}
	columns := func(v string) string {
		return `{"columns": [{"name": "id", "type": "integer"}, {"name": "v", "type": "` + v + `"}, {"name": "m", "type": "mood"}, {"name": "w", "type": "integer"}]}`
	}
	wantChanges(c, "'s'", `insert {"m": "calm", "v": 10, "id": 1}`, "schema "+columns("integer"),
		`update {"m": "calm", "v": 10, "w": 7, "id": 1} {"m": "calm", "v": 11, "w": 7, "id": 1}`, "rewrite "+columns("text"),
		`update {"m": "calm", "v": "11", "w": 7, "id": 1} {"m": "calm", "v": "twelve", "w": 7, "id": 1}`, "drop")
}

func testChangesTruncation(t *testing.T, c *client) {
	c.do("BEGIN; CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t; INSERT INTO t VALUES (0); COMMIT")
	c.do("BEGIN; INSERT INTO t VALUES (1); TRUNCATE t; INSERT INTO t VALUES (2); COMMIT")
	wantChanges(c, "'s'", `insert {"id": 0}`, `insert {"id": 1}`, "truncate", `insert {"id": 2}`)
}

func testChangesSnapshot(t *testing.T, c *client) {
	c.do(`CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE heap (v text); INSERT INTO heap VALUES ('h');
		INSERT INTO t SELECT i, repeat('x', 500) FROM generate_series(1, 1000) i`)
	c.do("CREATE CHANGE STREAM s ON t (id), heap")
	c.want("SELECT count(*), count(DISTINCT key), min(op), max(op) FROM CHANGES('s', snapshot => true)", "1001 1001 read read")

	// The rest of the snapshot is unaffected by what changes while it is read.
	rest := "'s', after => '" + c.rows("SELECT position FROM CHANGES('s', snapshot => true) LIMIT 998")[997][0] + "'"
	c.do("DELETE FROM t WHERE id = 1000")
	c.do("INSERT INTO t VALUES (1001)")
	wantChanges(c, rest, `read {"id": 999}`, `read {"id": 1000}`, `read {"v": "h"}`, `delete {"id": 1000}`, `insert {"id": 1001}`)
	c.do("TRUNCATE heap")
	c.want("SELECT count(*) FROM CHANGES("+rest+")", "72000")
}

func testChangesWait(t *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t WHERE (id > 1)")
	c.want("SELECT op FROM CHANGES('s', progress => true) WAIT '10 ms'", "progress")
	events := c.as("nodedb").start("SELECT op, key FROM CHANGES(" + afterNow(c) + ") LIMIT 5 WAIT '1 hour'")
	c.do("INSERT INTO t VALUES (1)")
	c.do("INSERT INTO t VALUES (2)")
	if got := events(); got != `insert {"id": 2}` {
		t.Errorf("the waiting query returns %s", got)
	}

	markers := c.as("nodedb").start("SELECT op FROM CHANGES(" + afterNow(c) + ") WAIT '1 hour'")
	c.do("TRUNCATE t")
	if got := markers(); got != "truncate" {
		t.Errorf("the waiting query returns %s", got)
	}
	c.want("SET statement_timeout = 20; SELECT FROM CHANGES('s', after => 'now') WAIT '1 hour'", "57014")
}

func testChangesPolicies(t *testing.T, c *client) {
	c.do(`CREATE ROLE changes_tenant; CREATE TABLE t (id int PRIMARY KEY, team text); CREATE TABLE teams (name text);
		CREATE CHANGE STREAM s ON t; GRANT SELECT ON t, teams TO changes_tenant; GRANT SELECT ON CHANGE STREAM s TO changes_tenant`)
	for _, sql := range []string{"INSERT INTO t VALUES (1, 'red')", "UPDATE t SET team = 'blue'", "UPDATE t SET team = 'green'", "UPDATE t SET team = 'red'"} {
		c.do(sql)
	}
	tenant := c.as("changes_tenant")
	tenant.want("SELECT count(*) FROM CHANGES('s')", "4")
	c.do("ALTER TABLE t ENABLE ROW LEVEL SECURITY")
	wantChanges(tenant, "'s'")

	red := []string{`insert {"id": 1, "team": "red"}`, `delete {"id": 1, "team": "red"}`, `insert {"id": 1, "team": "red"}`}
	c.do(`INSERT INTO teams VALUES ('red'); CREATE POLICY p ON t USING (true);
		CREATE FUNCTION is_mine(text) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN $1 IN (SELECT name FROM teams); END';
		CREATE FUNCTION is_red(text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN ASSERT $1 = ''red'', $1; RETURN true; END'`)
	tenant.do("SET app.team = 'red'")
	for _, condition := range []string{
		"team = current_setting('app.team')", "team IN (SELECT name FROM teams)", "EXISTS (SELECT FROM teams WHERE name = team)", "is_mine(team)",
		"1 / (team = 'red')::int = 1", "is_red(team)", // An error hides the image, and does not quote it.
	} {
		c.do("ALTER POLICY p ON t USING (" + condition + ")")
		wantChanges(tenant, "'s'", red...)
		wantChanges(tenant, "'s', snapshot => true", `read {"id": 1, "team": "red"}`)
	}
	tenant.want("SET row_security = off; SELECT FROM CHANGES('s')", "42501")
	c.want("SELECT count(*) FROM CHANGES('s')", "4")
}

func testChangesRevoke(t *testing.T, c *client) {
	c.do(`CREATE ROLE changes_guest; CREATE TABLE t (id int PRIMARY KEY, v text, salary int);
		CREATE CHANGE STREAM s ON t (v); CREATE CHANGE STREAM whole ON t`)
	guest := c.as("changes_guest")
	for _, grant := range []string{"SELECT ON CHANGE STREAM s, whole", "SELECT (v) ON t", "SELECT (id) ON t"} {
		guest.want("SELECT FROM CHANGES('s')", "42501")
		c.do("GRANT " + grant + " TO changes_guest")
	}
	guest.want("SELECT count(*) FROM CHANGES('s')", "0")
	guest.want("SELECT FROM CHANGES('whole')", "42501")

	wait := func() func() string {
		query := "SELECT after FROM CHANGES(" + afterNow(c) + ") WAIT '1 hour'"
		result := guest.start(query)
		c.await("SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query = $$"+query+"$$", "1")
		return result
	}
	result := wait()
	c.do("ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (v = 'open')")
	c.do("INSERT INTO t VALUES (1, 'secret')")
	c.do("INSERT INTO t VALUES (2, 'open')")
	if got := result(); got != `{"v": "open"}` {
		t.Errorf("a query that waited for a new policy returns %s", got)
	}
	result = wait()
	c.do("REVOKE SELECT ON CHANGE STREAM s FROM changes_guest")
	c.do("INSERT INTO t VALUES (3, 'open')")
	if got := result(); got != "42501" {
		t.Errorf("a query that waited for a REVOKE returns %s", got)
	}
}

func testChangesRevealNothing(t *testing.T, c *client) {
	c.do(`CREATE ROLE changes_prier; CREATE TABLE t (name text PRIMARY KEY, id int NOT NULL, open bool, pin text); CREATE CHANGE STREAM s ON t;
		GRANT SELECT ON t TO changes_prier; GRANT SELECT ON CHANGE STREAM s TO changes_prier;
		ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (open)`)
	c.do("INSERT INTO t VALUES ('a', 1, true, 'secret'), ('b secret', 2, false, ''), ('c', 3, true, 'secret'), ('d secret', 4, false, '')")
	c.do("ALTER TABLE t DROP COLUMN pin")
	prier := c.as("changes_prier")
	// count reads all events one by one, and checks every value and position that the role gets.
	count := func(start string) (events int) {
		for args := start; ; events++ {
			rows := prier.rows("SELECT * FROM CHANGES('s', max_events => 1, progress => true" + args + ")")
			if text := fmt.Sprint(rows); strings.Contains(text, "secret") || strings.Contains(text, fmt.Sprintf("%x", "secret")) {
				t.Errorf("the role gets %s", text)
			}
			if args = ", after => '" + rows[len(rows)-1][0] + "'"; len(rows) == 1 {
				return events
			}
		}
	}
	wantCount := func(when, start string, want int) {
		t.Helper()
		if got := count(start); got != want {
			t.Errorf("%s, the role gets %d events, want %d", when, got, want)
		}
	}
	wantCount("after DROP COLUMN", "", 3)
	wantCount("in a snapshot", ", snapshot => true", 2)

	c.do("ALTER POLICY p ON t USING (true); ALTER TABLE t ALTER open TYPE text")
	c.do("ALTER POLICY p ON t USING (open IS NOT NULL)")
	prier.want("SELECT count(*) FROM CHANGES('s') WHERE key IS NOT NULL", "0") // The policy cannot judge the old images.

	c.do("ALTER TABLE t DISABLE ROW LEVEL SECURITY, DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)")
	c.do("ALTER TABLE t DROP COLUMN name")
	count("") // The old positions contain the dropped column.
	c.want("SELECT count(*) FROM CHANGES('s') WHERE op = 'insert'", "4")

	c.do("INSERT INTO t VALUES (5, 'secret')")
	c.do("DROP TABLE t")
	wantChanges(prier, "'s'", "drop")
	c.want("SELECT count(*) FROM CHANGES('s') WHERE op = 'insert'", "5")
}

func testChangesBadArguments(t *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t")
	old := afterNow(c)
	c.do("DROP CHANGE STREAM s")
	c.do("CREATE CHANGE STREAM s ON t")
	for from, want := range map[string]string{
		"CHANGES(" + old + ")": "72000", "CHANGES('nothing')": "42704", "CHANGES('t')": "42704", "CHANGES(NULL)": "22004", "CHANGES()": "42883",
		"CHANGES('s', since => 1)": "42883", "CHANGES('s', NULL, after => NULL)": "42883", "CHANGES('s', snapshot => 1.5)": "42804",
		"CHANGES('s', after => 'xyz')": "22023", "CHANGES('s', after => '7fffffffffffffffff')": "22023", "CHANGES('s', max_events => -1)": "22023",
		"CHANGES('s') WAIT '2 hours'": "22023", "CHANGES('s') WAIT '-1 s'": "22023", "t WAIT '1 s'": "42601", "CHANGES('s'), t WAIT '1 s'": "42601",
		"CHANGES('s') WITH ORDINALITY": "0A000", "CHANGES('s') wait": "0", "t wait": "0", "CHANGES('s') LIMIT 0": "",
	} {
		c.want("SELECT count(*) FROM "+from, want)
	}
	c.want("CREATE VIEW v AS SELECT * FROM CHANGES('s')", "0A000")
	c.want("CREATE FUNCTION changes(text) RETURNS text LANGUAGE sql RETURN $1; SELECT * FROM changes('mine')", "mine")
	c.want("SELECT count(*) FROM pg_catalog.changes('s')", "0")
}

// Old events are removed unless a consumer group needs them. A reader that needs them gets an error, and
// the reader of a table that has not changed does not.
func TestChangesExpire(t *testing.T) {
	length.Long(t)
	c := connect(t, open(t))
	for _, name := range []string{"kept", "idle", "altered", "t"} {
		c.do(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY); CREATE CHANGE STREAM %[1]s_s ON %[1]s WITH (retention = '1 second')", name))
	}
	c.do("ALTER CHANGE STREAM t_s RENAME TO s")
	c.do("CREATE CONSUMER GROUP slow ON kept_s")
	c.do("INSERT INTO kept VALUES (1)")
	c.do("ALTER TABLE altered ADD v int")
	c.do("CREATE TOPIC brief WITH (retention = '1 second')")
	c.do("PUBLISH TO brief 'soon gone'")
	// The second round begins after the event of the table kept has expired, so that log is trimmed meanwhile.
	first := afterNow(c)
	for id := range 2 {
		start := afterNow(c)
		c.do(fmt.Sprintf("INSERT INTO t VALUES (%d)", id))
		c.await("SELECT pg_sleep(0.05), count(*) FROM CHANGES("+start+")", "72000")
	}
	wantChanges(c, "'s'")
	c.await("SELECT pg_sleep(0.05), count(*) FROM CHANGES('altered_s')", "0")
	c.await("SELECT pg_sleep(0.05), count(*) FROM TOPIC brief AFTER NULL", "0")
	wantChanges(c, strings.Replace(first, "'s'", "'idle_s'", 1))
	wantChanges(c, "'kept_s'", `insert {"id": 1}`)
}

// A snapshot that is older than gc_window can still be read, although the gateway has been idle.
func TestChangesSnapshotSurvivesGarbageCollection(t *testing.T) {
	if !length.Soak() {
		t.Skip("takes longer than the smallest gc_window, which is a minute")
	}
	const password = "sesame"
	s := embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password})
	p, err := process.Start(process.Options{Name: "nodedb", DataDir: t.TempDir()}, s.All...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Shutdown()
		if err := p.Wait(); err != nil {
			t.Error(err)
		}
	})
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	shorten := &catalog.Change{PutSetting: &catalog.PutSetting{Name: "gc_window", Value: "1m"}} // No statement sets it.
	if _, err := s.All[0].(rpcclient.Membership).Change(t.Context(), shorten); err != nil {
		t.Fatal(err)
	}
	c := connect(t, embedded.DSN(s.Frontend.PGAddr().String(), password))
	c.do("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); CREATE CHANGE STREAM s ON t")
	earlier := c.ask("SELECT now()")
	rest := "'s', after => '" + c.ask("SELECT position FROM CHANGES('s', snapshot => true) LIMIT 1") + "'"
	c.do("DELETE FROM t WHERE id = 2")
	time.Sleep(130 * time.Second) // The idle time is the subject of the test.
	c.want("SELECT count(*) FROM t AS OF SYSTEM TIME '"+earlier+"'", "72000")
	wantChanges(c, rest, `read {"id": 2}`, `delete {"id": 2}`)
}
