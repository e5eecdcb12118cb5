package events

import (
	"testing"

	"nodedb.internal/services/testkit/length"
)

func TestAsyncTriggers(t *testing.T) {
	length.Long(t)
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, *client){
		"net_changes": asyncNetChanges, "conditions": asyncConditions, "dead_letters": asyncDeadLetters, "cycles": asyncCycles,
		"pauses": asyncPauses, "schema_changes": asyncSchemaChanges, "privileges": asyncPrivileges, "invalid": asyncInvalidDefinitions,
		"oversized": asyncOversizedMessage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := connectToSchema(t, dsn)
			c.do(`CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE log (n serial, entry text);
				CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT AS $$ BEGIN
					INSERT INTO log (entry) VALUES (concat(left(TG_OP, 1), OLD, NEW));
					IF NEW.id < 0 THEN RAISE 'negative ID'; END IF;
					RETURN NULL;
				END $$`)
			test(t, c)
		})
	}
}

const (
	asyncNote  = "CREATE TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION note()"
	asyncLog   = "SELECT entry FROM log ORDER BY n"
	asyncState = "SELECT state FROM nodedb_tasks WHERE name = 'note on ' || current_schema() || '.t'"
)

func asyncNetChanges(t *testing.T, c *client) {
	c.do("INSERT INTO t VALUES (0, 0)")
	c.do(asyncNote)
	c.want("SELECT pg_get_triggerdef(oid, true) FROM pg_trigger WHERE tgrelid = 't'::regclass",
		"CREATE TRIGGER note AFTER INSERT OR DELETE OR UPDATE ON t FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION note()")
	c.do("BEGIN; INSERT INTO t VALUES (9, 9)")
	c.want(asyncLog, "")
	c.do("ROLLBACK")
	c.do("INSERT INTO t VALUES (1, 1), (2, 2); UPDATE t SET v = 5 WHERE id = 1; DELETE FROM t WHERE id = 2")
	c.do("UPDATE t SET v = 6 WHERE id = 1")
	c.do("DELETE FROM t WHERE id = 0")
	c.await(asyncLog, "I(1,5) U(1,5)(1,6) D(0,0)")
	c.do("INSERT INTO t SELECT i, i FROM generate_series(100, 349) i")
	c.await("SELECT count(*), count(DISTINCT entry) FROM log", "253 253")
	c.do("DROP TRIGGER note ON t")
	c.want(asyncState, "")
}

func asyncConditions(t *testing.T, c *client) {
	c.do("ALTER TABLE t ADD other int; INSERT INTO t VALUES (1, 1), (2, 2)")
	c.do("CREATE TRIGGER note AFTER UPDATE OF v ON t FOR EACH ROW WHEN (NEW.id = 1) WITH (execution = async) EXECUTE FUNCTION note()")
	for _, sql := range []string{"UPDATE t SET other = 7", "UPDATE t SET v = v", "INSERT INTO t VALUES (3)", "UPDATE t SET v = NULL"} {
		c.do(sql)
	}
	c.await(asyncLog, "U(1,1,7)(1,,7)")
}

// The effects of a failed event are rolled back, and the events around it take effect once.
func asyncDeadLetters(t *testing.T, c *client) {
	c.do(asyncNote)
	c.do("INSERT INTO t VALUES (1, 1)")
	c.do("DELETE FROM t; INSERT INTO t VALUES (-1, 0), (2, 2)")
	c.await(asyncLog, "I(1,1) D(1,1) I(2,2)")
	const letters = "FROM nodedb_dead_letters WHERE schema = current_schema()"
	c.want("SELECT kind, source, consumer, attempts, error, event->>'op', event->'after' "+letters, `trigger t note 5 negative ID insert {"v": 0, "id": -1}`)
	c.await(asyncState, "active")
	c.do("DROP DEAD LETTERS OF TRIGGER note ON t")
	c.want("SELECT count(*) "+letters, "0")
}

// A message that can never be published must not hold back the later changes.
func asyncOversizedMessage(t *testing.T, c *client) {
	c.do(`CREATE TOPIC q;
		CREATE FUNCTION send() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PUBLISH TO oversized.q repeat('x', NEW.v); RETURN NULL; END$$;
		CREATE TRIGGER send AFTER INSERT ON t FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION send()`)
	c.do("INSERT INTO t VALUES (1, 2000000), (2, 2)")
	c.await("SELECT payload FROM TOPIC q", "xx")
	c.want("SELECT event->'key' FROM nodedb_dead_letters WHERE schema = current_schema()", `{"id": 1}`)
}

func asyncCycles(t *testing.T, c *client) {
	c.do(`CREATE FUNCTION again() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE cycles.t SET v = v + 1 WHERE id = NEW.id; RETURN NULL; END';
		CREATE TRIGGER again AFTER INSERT OR UPDATE ON t FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION again()`)
	c.do("INSERT INTO t VALUES (1, 0)")
	c.await("SELECT error FROM nodedb_dead_letters WHERE schema = current_schema()", "asynchronous triggers have fired each other more than 16 times")
	c.want("SELECT v FROM t", "16")
}

func asyncPauses(t *testing.T, c *client) {
	c.do(asyncNote)
	c.do("ALTER TABLE t DISABLE TRIGGER note")
	c.do("INSERT INTO t VALUES (1, 1)")
	c.want(asyncState, "paused")
	c.want(asyncLog, "")
	c.do("ALTER TABLE t ENABLE TRIGGER note")
	c.await(asyncLog, "I(1,1)")

	c.do("ALTER TABLE t DISABLE TRIGGER note")
	c.do("INSERT INTO t VALUES (2, 2)")
	c.do("ALTER TRIGGER note ON t RESTART")
	c.do("INSERT INTO t VALUES (3, 3)")
	c.do("CREATE OR REPLACE " + asyncNote[len("CREATE "):])
	c.await(asyncLog, "I(1,1) I(3,3)")
}

// A change that was made before a schema change reaches the function with the table's current columns.
func asyncSchemaChanges(t *testing.T, c *client) {
	c.do("ALTER TABLE t ADD gone int")
	c.do(asyncNote)
	c.do("ALTER TABLE t DISABLE TRIGGER note")
	for _, sql := range []string{
		"INSERT INTO t VALUES (1, 1, 1)", "ALTER TABLE t DROP gone", "ALTER TABLE t ALTER v TYPE numeric(3,1)", "TRUNCATE t",
		"ALTER TABLE t ADD w int DEFAULT 7", "INSERT INTO t VALUES (2, 2.5, 2)", "ALTER TABLE t ENABLE TRIGGER note",
	} {
		c.do(sql)
	}
	c.await(asyncLog, "I(1,1.0,7) I(2,2.5,2)")
	c.want("DROP FUNCTION note", "2BP01")
	c.do("DROP TABLE t")
	c.want(asyncState, "")
}

func asyncPrivileges(t *testing.T, c *client) {
	c.do(`CREATE ROLE async_owner; CREATE ROLE async_writer; GRANT ALL ON t, log, log_n_seq TO PUBLIC; ALTER TABLE t OWNER TO async_owner;
		ALTER TABLE log ADD author text DEFAULT current_user`)
	owner, writer := c.as("async_owner"), c.as("async_writer")
	writer.want(asyncNote, "42501")
	owner.do(asyncNote)
	writer.want("CREATE OR REPLACE TRIGGER note AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION note()", "42P17")
	writer.want("ALTER TRIGGER note ON t RESTART", "42501")
	writer.want("DROP DEAD LETTERS OF TRIGGER note ON t", "42501")
	writer.do("INSERT INTO t VALUES (1, 1)")
	c.await("SELECT author FROM log", "async_owner")
}

func asyncInvalidDefinitions(t *testing.T, c *client) {
	c.do("CREATE TEMP TABLE tmp (id int); CREATE TRIGGER plain AFTER INSERT ON t FOR EACH ROW WITH (execution = sync) EXECUTE FUNCTION note()")
	for clauses, want := range map[string]string{
		"BEFORE INSERT ON t FOR EACH ROW WITH (execution = async)":                           "42P17",
		"AFTER INSERT ON t WITH (execution = async)":                                         "42P17",
		"AFTER INSERT ON t REFERENCING NEW TABLE AS n FOR EACH ROW WITH (execution = async)": "42P17",
		"AFTER INSERT ON tmp FOR EACH ROW WITH (execution = async)":                          "0A000",
		"AFTER INSERT ON t FOR EACH ROW WITH (execution = later)":                            "22023",
		"AFTER INSERT ON t FOR EACH ROW WITH (execution)":                                    "22023",
		"AFTER INSERT ON t FOR EACH ROW WITH (speed = async)":                                "22023",
	} {
		c.want("CREATE TRIGGER x "+clauses+" EXECUTE FUNCTION note()", want)
	}
	c.want("ALTER TRIGGER plain ON t RESTART", "42809")
	c.want("DROP DEAD LETTERS OF TRIGGER plain ON t", "42809")
	c.want("INSERT INTO t VALUES (1, 1); "+asyncLog, "I(1,1)")
}
