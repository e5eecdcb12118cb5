package events

import (
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

func TestRetentionPolicies(t *testing.T) {
	length.Long(t)
	t.Parallel()
	dsn := open(t)

	t.Run("statements", func(t *testing.T) {
		c := connectToSchema(t, dsn)
		c.do("CREATE TABLE t (id int PRIMARY KEY, at timestamptz, note text); CREATE VIEW v AS SELECT 1; CREATE TEMP TABLE mine (at date); CREATE ROLE visitor")
		const list = "SELECT policy_name, column_name, drop_after, paused FROM nodedb_retention_policies WHERE schema_name = current_schema"
		for _, tt := range [][2]string{
			{"CREATE RETENTION POLICY keep ON t DROP AFTER '1 day'", "42P17"},
			{"CREATE RETENTION POLICY keep ON t (nothing) DROP AFTER '1 day'", "42703"},
			{"CREATE RETENTION POLICY keep ON t (note) DROP AFTER '1 day'", "42804"},
			{"CREATE RETENTION POLICY keep ON v (at) DROP AFTER '1 day'", "0A000"},
			{"CREATE RETENTION POLICY keep ON mine (at) DROP AFTER '1 day'", "0A000"},
			{"CREATE RETENTION POLICY keep ON t (at) DROP AFTER '1 day'; " + list, "keep at 1 day f"},
			{"CREATE RETENTION POLICY other ON t (at) DROP AFTER '1 day'", "42710"},
			{"ALTER TABLE t DROP at", "2BP01"},
			{"ALTER TABLE t ALTER at TYPE text", "42804"},
			{"ALTER TABLE t RENAME at TO made; ALTER RETENTION POLICY keep ON t PAUSE; " + list, "keep made 1 day t"},
			{"ALTER TABLE t ALTER made TYPE date", ""},
			{"TRUNCATE t", ""},
			{"SELECT kind, name, state FROM nodedb_tasks", "table_retention statements.t paused"},
			{"ALTER TABLE t DROP made CASCADE", ""},
			{"TABLE nodedb_tasks", ""},
		} {
			c.want(tt[0], tt[1])
		}
		if !strings.Contains(strings.Join(c.notices, "\n"), "has no index") {
			t.Errorf("no notice mentions the missing index: %q", c.notices)
		}
		c.as("visitor").want("CREATE RETENTION POLICY keep ON t (at) DROP AFTER '1 day'", "42501")
	})

	t.Run("rows", func(t *testing.T) {
		c := connectToSchema(t, dsn)
		c.do(`CREATE TABLE "odd name" (a int, "b c" text, at timestamptz, PRIMARY KEY (a, "b c"));
			INSERT INTO "odd name" SELECT i / 2, i % 2, now() - interval '2 days' FROM generate_series(1, 2500) i;
			INSERT INTO "odd name" VALUES (-1, 'new', now()), (-2, 'never', NULL);
			CREATE TABLE batches (n bigint);
			CREATE FUNCTION count_batch() RETURNS trigger LANGUAGE plpgsql AS
				'BEGIN INSERT INTO rows.batches SELECT count(*) FROM gone HAVING count(*) > 0; RETURN NULL; END';
			CREATE TRIGGER counted AFTER DELETE ON "odd name" REFERENCING OLD TABLE gone EXECUTE FUNCTION count_batch();
			CREATE TABLE no_key (at timestamp);
			INSERT INTO no_key SELECT now() - i * interval '1 hour' + interval '30 minutes' FROM generate_series(1, 1500) i;
			CREATE TABLE days (day date PRIMARY KEY); CREATE TABLE notes (day date REFERENCES days ON DELETE CASCADE);
			INSERT INTO days VALUES (current_date - 3), (current_date); INSERT INTO notes TABLE days`)
		c.do("BEGIN; CREATE RETENTION POLICY keep ON no_key (at) DROP AFTER '1 second'; ROLLBACK")
		for _, on := range []string{`"odd name" (at)`, "no_key (at)", "days (day)"} {
			c.do("CREATE RETENTION POLICY keep ON " + on + " DROP AFTER '1 day'")
		}
		c.await(`SELECT count(*) FROM "odd name"`, "2")
		c.want("SELECT n FROM batches ORDER BY n", "500 1000 1000")
		c.await("SELECT count(*) FROM no_key", "24")
		c.await("SELECT count(*) FROM notes", "1")
		c.do(`DROP TABLE "odd name", no_key, days CASCADE`)
		c.want("TABLE nodedb_tasks", "")
	})

	t.Run("kept_rows", func(t *testing.T) {
		c := connectToSchema(t, dsn)
		c.do(`CREATE TABLE t (at timestamptz, held bool);
			INSERT INTO t SELECT timestamptz '2001-01-01' + i * interval '1 minute', i <= 1100 FROM generate_series(1, 2200) i;
			CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
			CREATE TRIGGER keep BEFORE DELETE ON t FOR EACH ROW WHEN (OLD.held) EXECUTE FUNCTION keep();
			CREATE RETENTION POLICY keep ON t (at) DROP AFTER '1 day'`)
		c.await("SELECT count(*), bool_and(held) FROM t", "1100 t")
		c.do("DROP TABLE t")
	})

	t.Run("errors", func(t *testing.T) {
		c := connectToSchema(t, dsn)
		c.do("CREATE ROLE keeper")
		k := c.as("keeper")
		k.do("CREATE TABLE t (at timestamptz PRIMARY KEY); INSERT INTO t VALUES ('2001-01-01'); REVOKE DELETE ON t FROM keeper")
		k.do("CREATE RETENTION POLICY keep ON t (at) DROP AFTER '1 day'")
		k.await("SELECT state, error FROM nodedb_tasks", "failing permission denied for table t")
		k.do("GRANT DELETE ON t TO keeper")
		k.await("SELECT state, (SELECT count(*) FROM t) FROM nodedb_tasks", "active 0")
	})

	t.Run("logs", func(t *testing.T) {
		c := connectToSchema(t, dsn)
		c.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t; CREATE TOPIC q; CREATE ROLE bystander")
		const periods = "SELECT (SELECT retention FROM nodedb_change_streams), (SELECT retention FROM nodedb_topics)"
		c.as("bystander").want("CREATE RETENTION POLICY keep ON s DROP AFTER '1 second'", "42501")
		for _, tt := range [][2]string{
			{"CREATE RETENTION POLICY keep ON s (id) DROP AFTER '2 days'", "42P17"},
			{"CREATE RETENTION POLICY keep ON s DROP AFTER '2 days'; CREATE RETENTION POLICY keep ON q DROP AFTER '3 days'; " + periods, "2 days 3 days"},
			{"CREATE RETENTION POLICY other ON s DROP AFTER '2 days'", "42710"},
			{"ALTER RETENTION POLICY keep ON s PAUSE", "0A000"},
			{"ALTER RETENTION POLICY keep ON s RENAME TO long; ALTER RETENTION POLICY long ON s DROP AFTER '5 days'; " + periods, "5 days 3 days"},
			{"SELECT collection_name, policy_name FROM nodedb_retention_policies WHERE schema_name = 'logs' ORDER BY 1", "q keep s long"},
			{"DROP RETENTION POLICY long ON s; DROP RETENTION POLICY keep ON q; " + periods, "1 day 1 day"},
		} {
			c.want(tt[0], tt[1])
		}
	})
}
