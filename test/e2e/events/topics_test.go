package events

import (
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

// execWithParams runs a statement through the extended protocol, and returns its tag or its SQLSTATE.
func execWithParams(c *client, sql string, params ...string) string {
	values := make([][]byte, len(params))
	for i, p := range params {
		values[i] = []byte(p)
	}
	result := c.ExecParams(c.t.Context(), sql, values, nil, nil, nil).Read()
	if result.Err != nil {
		return code(result.Err)
	}
	return result.CommandTag.String()
}

func TestTopics(t *testing.T) {
	length.Long(t)
	t.Parallel()
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, *client){
		"messages keep their order":          messagesKeepTheirOrder,
		"rolled back messages are not seen":  rolledBackMessagesAreNotSeen,
		"routines and triggers publish":      routinesAndTriggersPublish,
		"a retried statement publishes once": retriedStatementPublishesOnce,
		"topic definitions":                  topicDefinitions,
		"topics are not tables":              topicsAreNotTables,
		"topic privileges":                   topicPrivileges,
	} {
		t.Run(name, func(t *testing.T) {
			c := connectToSchema(t, dsn)
			c.do("CREATE TOPIC jobs")
			test(t, c)
		})
	}
}

func messagesKeepTheirOrder(t *testing.T, c *client) {
	c.do("PUBLISH TO jobs 'z'; PUBLISH TO jobs KEY 'k' 'y'; PUBLISH TO jobs KEY 7 jsonb_build_array(1)")
	if tag := execWithParams(c, "PUBLISH TO jobs KEY $1 $2", "it's", "x"); tag != "PUBLISH 1" {
		t.Errorf("the tag is %q", tag)
	}
	c.want("SELECT coalesce(key, '-'), payload FROM TOPIC jobs", "- z k y 7 [1] it's x")
	second := c.ask("SELECT max(position) FROM (SELECT position FROM TOPIC jobs LIMIT 2) m")
	c.want("SELECT m.payload FROM TOPIC jobs AFTER '"+second+"' AS m LIMIT 1", "[1]")
	c.do("CREATE TOPIC bulk; INSERT INTO bulk (payload) SELECT i FROM generate_series(1, 3000) i")
	c.want("SELECT count(*), bool_and(payload::int = n) FROM (SELECT payload, row_number() OVER () n FROM TOPIC bulk) m", "3000 t")
	c.do("CREATE TOPIC copied")
	c.do("BEGIN ISOLATION LEVEL SERIALIZABLE; PUBLISH TO copied 'c'")
	if _, err := c.CopyFrom(t.Context(), strings.NewReader("k\tb\n\\N\ta\n"), "COPY copied FROM STDIN"); err != nil {
		t.Error(err)
	}
	c.do("COMMIT")
	c.want("SELECT payload FROM TOPIC copied", "c b a")
	c.want("PUBLISH TO jobs NULL", "23502")
	c.want("PUBLISH TO jobs repeat('x', 1048577)", "54000")
	c.want("PUBLISH TO bulk repeat('x', 1048576); SELECT 1", "1")
	c.want("SELECT max(length(payload)) FROM TOPIC bulk", "1048576")
}

func rolledBackMessagesAreNotSeen(t *testing.T, c *client) {
	other := connectToSchema(t, c.dsn)
	c.do("BEGIN; PUBLISH TO jobs 'undone'; ROLLBACK")
	c.want("PUBLISH TO jobs 'failed'; SELECT 1 / 0", "22012")
	c.do("BEGIN; PUBLISH TO jobs 'a'; SAVEPOINT s; PUBLISH TO jobs 'undone'; ROLLBACK TO s; PUBLISH TO jobs 'b'")
	other.do("PUBLISH TO jobs 'first'")
	other.want("SELECT payload FROM TOPIC jobs", "first")
	c.do("COMMIT")
	other.want("SELECT payload FROM TOPIC jobs", "first a b")
	c.want("BEGIN READ ONLY; PUBLISH TO jobs 'refused'", "25006")
}

func routinesAndTriggersPublish(_ *testing.T, c *client) {
	c.do(`CREATE TABLE orders (id int PRIMARY KEY);
		CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN
			PUBLISH TO jobs KEY NEW.id 'created';
			BEGIN
				PUBLISH TO jobs 'undone';
				RAISE 'no';
			EXCEPTION WHEN raise_exception THEN
				PUBLISH TO jobs KEY TG_OP to_jsonb(NEW);
			END;
			RETURN NULL;
		END $$;
		CREATE TRIGGER announce AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce();
		CREATE PROCEDURE send(text) LANGUAGE sql AS 'PUBLISH TO jobs $1'`)
	c.do("INSERT INTO orders VALUES (1)")
	c.want("INSERT INTO orders VALUES (2), (1)", "23505")
	c.do("CALL send('called')")
	c.want("SELECT coalesce(key, '-'), payload FROM TOPIC jobs", `1 created INSERT {"id": 1} - called`)
}

// The block publishes, waits for a row that another transaction then changes, and is run again by the gateway.
func retriedStatementPublishesOnce(t *testing.T, c *client) {
	c.do("CREATE TABLE counters (n int); INSERT INTO counters VALUES (0); CREATE SEQUENCE attempts CACHE 1")
	c.do("SET default_transaction_isolation = 'repeatable read'")
	other := connectToSchema(t, c.dsn)
	other.do("BEGIN; UPDATE counters SET n = 1")
	wait := c.start("DO $$ BEGIN PUBLISH TO jobs 'attempt ' || nextval('attempts'); UPDATE counters SET n = n + 1; END $$")
	other.await("SELECT is_called FROM attempts", "t")
	other.do("COMMIT")
	if got := wait(); got != "" {
		t.Fatalf("the block failed with %s", got)
	}
	c.want("SELECT payload, n FROM TOPIC jobs, counters", "attempt 2 2")
}

func topicDefinitions(t *testing.T, c *client) {
	const listed = "SELECT name, retention FROM nodedb_topics WHERE schema = current_schema ORDER BY 1"
	c.do("CREATE TOPIC IF NOT EXISTS jobs; CREATE TOPIC short WITH (retention = '1h'); PUBLISH TO short 'kept'")
	c.want(listed, "jobs 1 day short 01:00:00")
	c.do("ALTER TOPIC jobs SET (retention = '2 days'); ALTER TOPIC short RESET (retention); ALTER TOPIC short RENAME TO renamed")
	c.want(listed, "jobs 2 days renamed 1 day")
	c.want("SELECT payload FROM TOPIC renamed", "kept")
	if got := c.ask("SHOW TOPICS"); !strings.Contains(got, "topic_definitions renamed nodedb 1 day") {
		t.Errorf("SHOW TOPICS returns %q", got)
	}
	c.do("CREATE SCHEMA moved; CREATE TOPIC moving; ALTER TOPIC moving SET SCHEMA moved; PUBLISH TO moved.moving 'there'")
	c.want("SELECT payload FROM TOPIC moved.moving", "there")
	c.do("CREATE CONSUMER GROUP g ON moved.moving; DROP SCHEMA moved CASCADE")
	c.want("CREATE TOPIC jobs", "42P07")
	// Consumer groups name streams and topics alike, so the two cannot share a name.
	c.do(`CREATE TABLE followed (id int); CREATE CHANGE STREAM taken ON followed;
		CREATE SCHEMA aside; CREATE TOPIC aside.taken; CREATE CHANGE STREAM aside.jobs ON followed`)
	for _, sql := range []string{
		"CREATE TOPIC taken", "ALTER TOPIC jobs RENAME TO taken", "ALTER TOPIC jobs SET SCHEMA aside",
		"CREATE CHANGE STREAM jobs ON followed", "ALTER CHANGE STREAM taken RENAME TO jobs", "ALTER CHANGE STREAM taken SET SCHEMA aside",
	} {
		c.want("BEGIN; "+sql, "42710")
		c.do("ROLLBACK")
	}
	c.do("DROP SCHEMA aside CASCADE; CREATE TABLE taken (id int); CREATE TABLE topic (id int); GRANT SELECT ON topic TO PUBLIC")
	c.want("GRANT INSERT ON TOPIC jobs TO PUBLIC; REVOKE INSERT ON TOPIC jobs FROM PUBLIC", "")
	if got := c.ask("SHOW RETENTION POLICIES"); !strings.Contains(got, "topic_definitions jobs retention 2 days") {
		t.Errorf("SHOW RETENTION POLICIES returns %q", got)
	}
	c.want("CREATE TOPIC bad WITH (fillfactor = 50)", "22023")
	c.want("ALTER TOPIC jobs SET (retention = '7')", "22023")
	c.do("BEGIN; CREATE TOPIC undone; PUBLISH TO undone 'x'; DROP TOPIC jobs; ROLLBACK")
	c.do("DROP TOPIC renamed; DROP TOPIC IF EXISTS renamed, undone; CREATE TOPIC renamed")
	c.want("SELECT count(*) FROM TOPIC renamed", "0")
	c.want(listed, "jobs 2 days renamed 1 day")
}

func topicsAreNotTables(_ *testing.T, c *client) {
	c.do("CREATE TABLE plain (key text, payload text)")
	for _, sql := range []string{
		"TABLE jobs", "UPDATE jobs SET key = ''", "DELETE FROM jobs", "TRUNCATE jobs", "DROP TABLE jobs", "COPY jobs TO STDOUT", "LOCK jobs; SELECT",
		"MERGE INTO jobs USING plain ON true WHEN MATCHED THEN DELETE", "CREATE POLICY p ON jobs USING (true)",
		"PUBLISH TO plain 'x'", "DROP TOPIC plain", "ALTER TOPIC plain RENAME TO other", "SELECT * FROM TOPIC plain",
	} {
		c.want(sql, "42809")
	}
	for _, sql := range []string{
		"ALTER TABLE jobs ADD n int", "ALTER TABLE jobs RENAME key TO k", "CREATE INDEX ON jobs (key)", "ALTER TABLE jobs ENABLE ROW LEVEL SECURITY",
		"INSERT INTO jobs VALUES ('k', 'p') RETURNING key", "INSERT INTO jobs VALUES ('k', 'p') ON CONFLICT DO NOTHING",
	} {
		c.want(sql, "0A000")
	}
	c.want("ANALYZE; SELECT count(*) FROM pg_class WHERE relname = 'jobs'", "0")

	// A table can still have the name "topic", and an alias can be "consumer".
	c.do("CREATE TABLE topic (id int); INSERT INTO topic VALUES (5)")
	c.want("SELECT jobs.id FROM topic jobs", "5")
	c.want("SELECT t.id FROM topic t JOIN topic AS u USING (id)", "5")
	c.want("SELECT consumer FROM generate_series(1, 1) consumer GROUP BY 1", "1")
	c.want("SELECT count(*) FROM TOPIC jobs j", "0")
}

func topicPrivileges(_ *testing.T, c *client) {
	c.do("CREATE ROLE topic_user")
	user := c.as("topic_user")
	user.want("PUBLISH TO jobs 'x'", "42501")
	c.do("GRANT INSERT ON jobs TO topic_user")
	user.do("PUBLISH TO jobs 'x'")
	user.want("SELECT payload FROM TOPIC jobs", "42501")
	user.want("CREATE CONSUMER GROUP g ON jobs", "42501")
	user.want("DROP TOPIC jobs", "42501")
	c.do("GRANT SELECT ON jobs TO topic_user")
	user.want("SELECT payload FROM TOPIC jobs", "x")
}
