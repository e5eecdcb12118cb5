package events

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// sortedRows returns the rows of a query as text that tells NULL from the empty string.
func (c *client) sortedRows(query string) (lines []string) {
	c.t.Helper()
	for _, row := range c.rows("SELECT q::text FROM (" + query + ") q") {
		lines = append(lines, row[0])
	}
	slices.Sort(lines)
	return lines
}

// compareView refreshes a streaming view, and returns an error unless it has exactly the rows of a query.
func (c *client) compareView(name, query string) error {
	c.t.Helper()
	c.do("REFRESH MATERIALIZED VIEW " + name)
	if got, want := c.sortedRows("TABLE "+name), c.sortedRows(query); !slices.Equal(got, want) {
		return fmt.Errorf("view %s of %s\nhas  %v\nwant %v", name, query, got, want)
	}
	return nil
}

// createStreamingView creates a view and waits for its first rebuild. The result checks it after a script.
func (c *client) createStreamingView(name, query string) (after func(script string)) {
	c.t.Helper()
	c.do("CREATE MATERIALIZED VIEW " + name + " STREAMING AS " + query)
	c.do("REFRESH MATERIALIZED VIEW " + name)
	return func(script string) {
		c.t.Helper()
		c.do(script)
		if err := c.compareView(name, query); err != nil {
			c.t.Errorf("after %s: %v", script, err)
		}
	}
}

// viewStatus returns a query for some columns of a view's row in nodedb_streaming_views.
func viewStatus(name, columns string) string {
	return fmt.Sprintf("SELECT %s FROM nodedb_streaming_views WHERE relid = '%s'::regclass", columns, name)
}

func TestStreamingViews(t *testing.T) {
	dsn := open(t)
	for name, test := range map[string]func(*client){
		"follow their table without a refresh":    viewsFollowTheirTable,
		"refuse other shapes":                     viewsRefuseOtherShapes,
		"lose their last or widest input":         viewsLoseTheirLastOrWidestInput,
		"recover from a row that fails":           viewsRecoverFromAFailingRow,
		"survive schema changes":                  viewsSurviveSchemaChanges,
		"follow the functions that they reach":    viewsFollowIndirectCalls,
		"are created and dropped in transactions": viewsAreTransactional,
		"need ownership and pause under policies": viewsPauseUnderPolicies,
		"apply large commits":                     viewsApplyLargeCommits,
		"warn about missing indexes":              viewsWarnAboutMissingIndexes,
	} {
		t.Run(name, func(t *testing.T) { test(connectToSchema(t, dsn)) })
	}
}

func viewsFollowTheirTable(c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, g text, n int); INSERT INTO t VALUES (1, 'a', 1)")
	c.want("CREATE MATERIALIZED VIEW v (name, total) STREAMING AS SELECT g, sum(n) FROM t GROUP BY g; TABLE v", "a 1")
	c.await(viewStatus("v", "rebuilds"), "1")
	c.do("CREATE UNIQUE INDEX ON v (name)")
	c.do("INSERT INTO t VALUES (2, 'a', 2), (3, 'b', 4)")
	c.await("TABLE v ORDER BY name", "a 3 b 4")
	c.do("UPDATE t SET g = 'c' WHERE id = 3")
	c.await("SELECT total FROM v WHERE name = 'c'", "4")
	c.want(viewStatus("v", "state, lag, rebuilds, recomputed_groups, error IS NULL, applied_until IS NOT NULL"), "active 00:00:00 1 0 t t")

	c.do("REFRESH MATERIALIZED VIEW CONCURRENTLY v")
	c.do("REFRESH MATERIALIZED VIEW v REBUILD")
	c.want(viewStatus("v", "rebuilds"), "2")
	c.want("REFRESH MATERIALIZED VIEW v WITH NO DATA", "0A000")
	c.want("BEGIN; REFRESH MATERIALIZED VIEW v", "25001")
	c.do("ROLLBACK")
	c.want("DELETE FROM v", "42809")
	c.want("CREATE MATERIALIZED VIEW plain AS TABLE t; REFRESH MATERIALIZED VIEW plain REBUILD", "42809")
}

func viewsRefuseOtherShapes(c *client) {
	c.do(`CREATE TABLE t (id int PRIMARY KEY, n int, at timestamptz); CREATE VIEW plain AS TABLE t; CREATE MATERIALIZED VIEW stored AS TABLE t;
		CREATE TIMESERIES s (time timestamptz, host text TAG, n int); CREATE COLLECTION kv TYPE KEY_VALUE (key text PRIMARY KEY);
		CREATE TEMP TABLE passing (n int); CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int)`)
	for query, reason := range map[string]string{
		"SELECT 1":                                        "without a table",
		"SELECT DISTINCT n FROM t":                        "DISTINCT",
		"SELECT n FROM t ORDER BY n":                      "ORDER BY",
		"SELECT n FROM t LIMIT 1":                         "LIMIT",
		"SELECT n FROM t FOR UPDATE":                      "locking",
		"SELECT n FROM t WITH NO DATA":                    "WITH NO DATA",
		"SELECT n FROM t UNION ALL SELECT n FROM t":       "UNION",
		"WITH w AS (TABLE t) TABLE w":                     "WITH",
		"SELECT n FROM t GROUP BY ROLLUP (n)":             "ROLLUP",
		"SELECT n FROM t WHERE id IN (SELECT n FROM t)":   "subquery",
		"SELECT (SELECT max(n) FROM t) FROM t":            "subquery",
		"SELECT n FROM (SELECT n FROM t LIMIT 1) x":       "in FROM",
		"SELECT relname FROM pg_class":                    "in FROM",
		"SELECT rank() OVER (ORDER BY n) FROM t":          "window",
		"SELECT generate_series(1, n) FROM t":             "set-returning",
		"SELECT a.n FROM t a LEFT JOIN t b ON a.n = b.id": "outer join",
		"SELECT a.n FROM t a JOIN t b ON a.n < b.id":      "equality",
		"SELECT a.n FROM t a, t b, t c WHERE a.n = b.n":   "more than two",
		"SELECT to_jsonb(t) FROM t":                       "whole row",
		"SELECT total(n) FROM t":                          "user-defined aggregate",
		"SELECT n FROM t WHERE at > now()":                "IMMUTABLE",
		"SELECT sum(random()) FROM t":                     "IMMUTABLE",
		"SELECT count(*) FROM t GROUP BY at::date":        "IMMUTABLE",
		"SELECT n FROM t GROUP BY n HAVING n > random()":  "IMMUTABLE",
		"TABLE plain":   `view "plain"`,
		"TABLE stored":  `materialized view "stored"`,
		"TABLE kv":      "key-value",
		"TABLE passing": "temporary",
		"TABLE s":       "time_bucket",
		"SELECT count(*) FROM s GROUP BY time_bucket('1h', time)":           "time_bucket",
		"SELECT t.id FROM s JOIN t USING (n)":                               "join with a time-series",
		"SELECT time_bucket(n * interval '1h', time) FROM s GROUP BY 1":     "not constant",
		"SELECT time_bucket('1h', time, 'Europe/Berlin') FROM s GROUP BY 1": "midnight",
	} {
		if _, err := c.query("CREATE MATERIALIZED VIEW v STREAMING AS " + query); code(err) != "0A000" || !strings.Contains(err.Error(), reason) {
			c.t.Errorf("%s: got %v, want 0A000 because of %s", query, err, reason)
			c.do("DROP MATERIALIZED VIEW IF EXISTS v")
		}
	}
}

func viewsLoseTheirLastOrWidestInput(c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, d numeric)")
	after := c.createStreamingView("v", "SELECT count(*) AS n, count(d) AS known, sum(d), avg(d) FROM t")
	after("INSERT INTO t VALUES (1, NULL), (2, 1.5), (3, 2.125), (4, 3.5)")
	after("DELETE FROM t WHERE id = 3")
	c.want("SELECT sum FROM v", "5.0")
	after("UPDATE t SET d = 3.50 WHERE id = 4")
	after("UPDATE t SET d = 'NaN' WHERE id = 2")
	after("UPDATE t SET d = '-Infinity' WHERE id = 2")
	after("DELETE FROM t WHERE id = 2")
	after("DELETE FROM t WHERE id = 4")
	c.want("SELECT n, sum IS NULL FROM v", "1 t")
	after("INSERT INTO t VALUES (5, 7)")
	after("DELETE FROM t")
	c.want(viewStatus("v", "rebuilds"), "1")
}

func viewsRecoverFromAFailingRow(c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
	c.want("CREATE MATERIALIZED VIEW v STREAMING AS SELECT id, 12 / n AS share FROM t", "22012")
	c.do("UPDATE t SET n = 2")
	after := c.createStreamingView("v", "SELECT id, 12 / n AS share FROM t")
	c.do("INSERT INTO t VALUES (2, 3), (3, 0)")
	c.want("REFRESH MATERIALIZED VIEW v", "22012")
	c.await(viewStatus("v", "state, error, lag > '0'"), "failing division by zero t")
	c.want("TABLE v", "1 6")
	after("UPDATE t SET n = 4 WHERE id = 3")
	c.await(viewStatus("v", "state, lag"), "active 00:00:00")
}

func viewsSurviveSchemaChanges(c *client) {
	c.do(`CREATE TABLE t (spare int, g int, n int, other int); INSERT INTO t VALUES (0, 1, 1, 1);
		CREATE FUNCTION scaled(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 * 2; END'`)
	after := c.createStreamingView("v", "SELECT g, scaled(n) FROM t")
	after("INSERT INTO t VALUES (0, 2, 2, 2); ALTER TABLE t DROP spare, ADD later int DEFAULT 5; UPDATE t SET n = n + later")
	after("ALTER TABLE t RENAME n TO m; UPDATE t SET m = m + 1; ALTER TABLE t RENAME m TO n")
	c.want(viewStatus("v", "rebuilds"), "1")
	after("ALTER TABLE t ALTER other TYPE text")
	after("UPDATE t SET n = 0 WHERE g = 1")
	after("CREATE OR REPLACE FUNCTION scaled(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 * 3; END'")
	after("INSERT INTO t VALUES (3, 3); TRUNCATE t; INSERT INTO t VALUES (4, 4)")
	after("TRUNCATE t")
	after("INSERT INTO t VALUES (5, 5)")
	after("ALTER MATERIALIZED VIEW v RENAME TO w; INSERT INTO t VALUES (6, 6); ALTER MATERIALIZED VIEW w RENAME TO v")
	c.want("ALTER TABLE t DROP n", "2BP01")
	c.want("DROP TABLE t", "2BP01")
	c.do("DROP TABLE t CASCADE")
	c.want("SELECT count(*) FROM nodedb_streaming_views WHERE schema_name = current_schema", "0")
	c.want("CHECK CATALOG", "")
}

// Without a rebuild, the view would subtract other values than it has added.
func viewsFollowIndirectCalls(c *client) {
	c.do(`CREATE TABLE t (n int); INSERT INTO t VALUES (1), (2);
		CREATE FUNCTION "Third one"(int) RETURNS int IMMUTABLE LANGUAGE sql RETURN $1 + 1;
		CREATE FUNCTION second_one(int) RETURNS int IMMUTABLE LANGUAGE plpgsql SET search_path FROM CURRENT AS 'BEGIN RETURN "Third one" ($1); END';
		CREATE FUNCTION first_one(int) RETURNS int IMMUTABLE LANGUAGE sql RETURN second_one($1)`)
	after := c.createStreamingView("v", "SELECT sum(first_one(n)) FROM t")
	after(`CREATE OR REPLACE FUNCTION "Third one"(int) RETURNS int IMMUTABLE LANGUAGE sql RETURN $1 + 10; DELETE FROM t WHERE n = 1`)
}

func viewsAreTransactional(c *client) {
	const create = "CREATE MATERIALIZED VIEW v STREAMING AS SELECT sum(n) FROM t; "
	const tasks = "SELECT count(*) FROM nodedb_tasks WHERE id = to_regclass('v')"
	c.do("CREATE TABLE t (n int)")
	c.want("BEGIN; INSERT INTO t VALUES (1); "+create+"TABLE v", "1")
	c.want("ROLLBACK; "+tasks, "0")
	c.do("BEGIN; INSERT INTO t VALUES (1); " + create + "INSERT INTO t VALUES (2); COMMIT")
	c.await("TABLE v", "3")
	c.do("BEGIN; DROP MATERIALIZED VIEW v; ROLLBACK; INSERT INTO t VALUES (4)")
	c.await("TABLE v", "7")
	c.want(tasks, "1")

	// The drop waits for no step, although one wants the view while it holds the cursor.
	c.do("BEGIN; LOCK TABLE t IN ROW SHARE MODE; ALTER MATERIALIZED VIEW v RENAME TO w")
	c.as("none").do("INSERT INTO t VALUES (8)")
	c.do("DROP MATERIALIZED VIEW w; COMMIT")
}

func viewsPauseUnderPolicies(c *client) {
	c.do("CREATE ROLE view_owner; CREATE ROLE view_reader")
	owner, reader := c.as("view_owner"), c.as("view_reader")
	owner.do("CREATE TABLE t (id int PRIMARY KEY, secret text); INSERT INTO t VALUES (1, 'old'); GRANT ALL ON t TO view_reader")
	reader.want("CREATE MATERIALIZED VIEW v STREAMING AS TABLE t", "42501")
	after := owner.createStreamingView("v", "TABLE t")
	reader.want("TABLE v", "42501")
	owner.do("GRANT SELECT ON v TO view_reader")
	reader.want("REFRESH MATERIALIZED VIEW v", "42501")
	reader.want(viewStatus("v", "state"), "")

	c.do(`CREATE POLICY low ON t USING (id < 2); ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
		INSERT INTO t VALUES (2, 'hidden')`)
	owner.want("CREATE MATERIALIZED VIEW w STREAMING AS TABLE t", "42501")
	owner.want("REFRESH MATERIALIZED VIEW v", "42501")
	c.want("REFRESH MATERIALIZED VIEW v", "42501") // A superuser's REFRESH also runs as the owner.
	owner.await(viewStatus("v", "state, error"), `failing query would be affected by row-level security policy for table "t"`)
	reader.want("TABLE v", "1 old")
	after("ALTER TABLE t NO FORCE ROW LEVEL SECURITY")

	owner.do("REVOKE SELECT ON t FROM view_owner")
	owner.do("INSERT INTO t VALUES (3, 'unread')")
	owner.want("REFRESH MATERIALIZED VIEW v", "42501")
	reader.want("SELECT count(*) FROM v", "2")
	owner.do("GRANT SELECT ON t TO view_owner")
	reader.await("SELECT count(*) FROM v", "3")
}

// A commit of more than one batch of the feed changes more keys than fit into one write.
func viewsApplyLargeCommits(c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, note text)")
	const groups = "SELECT left(note, 100) AS g, max(id) FROM t GROUP BY 1"
	c.createStreamingView("groups", groups)
	after := c.createStreamingView("copy", "SELECT id, length(note) FROM t")
	after("INSERT INTO t SELECT i, i / 2 || repeat('x', 1000) FROM generate_series(1, 5000) i")
	after("DELETE FROM t WHERE id % 2 = 1")
	if err := c.compareView("groups", groups); err != nil {
		c.t.Error(err)
	}
	c.want(viewStatus("copy", "rebuilds")+" UNION "+viewStatus("groups", "rebuilds"), "1")
}

func viewsWarnAboutMissingIndexes(c *client) {
	c.do("CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int PRIMARY KEY, parent int, n int)")
	notices := func(query string) int {
		c.notices = nil
		c.do("BEGIN; CREATE MATERIALIZED VIEW v STREAMING AS " + query + "; ROLLBACK")
		return len(c.notices)
	}
	const join, extreme = "SELECT n FROM child JOIN parent ON parent = parent.id", "SELECT parent, max(n) FROM child GROUP BY 1"
	if got := []int{notices(join), notices(extreme), notices("SELECT parent, sum(n) FROM child GROUP BY 1")}; !slices.Equal(got, []int{1, 1, 0}) {
		c.t.Errorf("without an index, got %v notices", got)
	}
	c.do("CREATE INDEX ON child (parent)")
	if got := notices(join) + notices(extreme); got != 0 {
		c.t.Errorf("with an index, got %d notices", got)
	}
}
