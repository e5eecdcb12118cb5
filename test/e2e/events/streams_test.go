package events

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"nodedb.internal/services/testkit/length"
)

func TestStreamDDL(t *testing.T) {
	length.Long(t)
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, *client){
		"markers_in_autocommit":        func(t *testing.T, c *client) { checkDDLMarkers(t, c, "%s") },
		"markers_in_a_block":           func(t *testing.T, c *client) { checkDDLMarkers(t, c, "BEGIN; %s; COMMIT") },
		"rolled_back_ddl":              rolledBackDDLLeavesNoMarker,
		"truncate_between_writes":      truncateSortsBetweenWrites,
		"truncate_keeps_its_features":  truncateKeepsItsFeatures,
		"old_events_decode":            oldEventsStillDecode,
		"start_in_a_block":             streamHasTheWritesOfItsBlock,
		"restart_in_a_block":           captureCannotRestartAfterAWrite,
		"start_with_an_open_writer":    streamWaitsForAnOpenWriter,
		"start_with_concurrent_writes": concurrentStreamsMissNoLaterWrite,
		"materialized_view":            streamOfAMaterializedView,
		"definitions":                  streamDefinitions,
		"refusals":                     streamRefusals,
		"privileges":                   streamPrivileges,
	} {
		t.Run(name, func(t *testing.T) { test(t, connectToSchema(t, dsn)) })
	}
}

// opsOf returns a query for the operations of a stream's events.
func opsOf(stream string) string { return fmt.Sprintf("SELECT op FROM CHANGES('%s')", stream) }

// checkDDLMarkers runs every kind of DDL on a captured table, each time followed by a write. frame is the
// format of the script around the DDL.
func checkDDLMarkers(t *testing.T, c *client, frame string) {
	home := c.ask("SELECT current_schema")
	c.do(`CREATE TABLE t (id int PRIMARY KEY, a varchar(5), b int); CREATE CHANGE STREAM s ON t; CREATE SCHEMA ` + home + `_other`)
	c.do(fmt.Sprintf("SET search_path = %[1]s, %[1]s_other, %[1]s_renamed", home))
	table, after := "t", c.ask("SELECT position FROM CHANGES('s', progress => true)")
	for i, x := range []struct{ ddl, marker string }{
		{"ALTER TABLE t ADD c int DEFAULT 7", "schema"},
		{"ALTER TABLE t DROP b", "schema"},
		{"ALTER TABLE t RENAME c TO d", "schema"},
		{"ALTER TABLE t ALTER a TYPE varchar(9)", "schema"},
		{"ALTER TABLE t ADD e int UNIQUE, ADD f int", "schema"},
		{"ALTER TABLE t ALTER d TYPE text", "rewrite"},
		{"ALTER TABLE t ADD n serial", "rewrite"},
		{"ALTER TABLE t DROP CONSTRAINT t_pkey", "rewrite"},
		{"ALTER TABLE t ADD PRIMARY KEY (id)", "rewrite"},
		{"TRUNCATE t", "truncate"},
		{"TRUNCATE t RESTART IDENTITY", "truncate"},
		{"CREATE INDEX ON t (a)", ""},
		{"ALTER TABLE t ADD CHECK (id >= 0), ALTER a SET DEFAULT 'x', ALTER d SET NOT NULL", ""},
		{"COMMENT ON TABLE t IS 'watched'", ""},
		{"ALTER TABLE t SET (changes = on)", ""},
		{"ALTER TABLE t SET (changes = off)", ""},
		{"ALTER TABLE t SET SCHEMA " + home + "_other", "schema"},
		{fmt.Sprintf("ALTER SCHEMA %[1]s_other RENAME TO %[1]s_renamed", home), "schema"},
		{"ALTER TABLE t RENAME TO u", "schema"},
		{"DROP TABLE u", "drop"},
	} {
		c.do(fmt.Sprintf(frame, x.ddl))
		want := x.marker
		if strings.HasSuffix(x.ddl, "RENAME TO u") {
			table = "u"
		}
		if x.marker != "drop" {
			c.do(fmt.Sprintf("INSERT INTO %s (id) VALUES (%d)", table, i))
			want = strings.TrimSpace(want + " insert")
		}
		var got []string
		for _, event := range c.rows(fmt.Sprintf("SELECT op, position FROM CHANGES('s', after => '%s')", after)) {
			got, after = append(got, event[0]), event[1]
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got the events %q, want %q", x.ddl, got, want)
		}
	}
}

func rolledBackDDLLeavesNoMarker(_ *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t")
	c.do("INSERT INTO t VALUES (1)")
	c.do("BEGIN; TRUNCATE t; ALTER TABLE t ADD a int; DROP TABLE t; ROLLBACK")
	c.do("BEGIN; SAVEPOINT p; TRUNCATE t; INSERT INTO t VALUES (9); ROLLBACK TO p; INSERT INTO t VALUES (2); COMMIT")
	c.do("BEGIN; SAVEPOINT p; DROP CHANGE STREAM s; ROLLBACK TO p; INSERT INTO t VALUES (3); COMMIT")
	c.want("ALTER TABLE t ADD a int NOT NULL", "23502")
	c.want("SELECT op, key->'id' FROM CHANGES('s')", "insert 1 insert 2 insert 3")
	c.want("SELECT id FROM t ORDER BY id", "1 2 3")
}

func truncateSortsBetweenWrites(_ *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY)")
	for i, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
		stream := fmt.Sprint("s", i)
		c.do("CREATE CHANGE STREAM " + stream + " ON t")
		c.do("BEGIN ISOLATION LEVEL " + level + "; SELECT count(*) FROM t; INSERT INTO t VALUES (1); TRUNCATE t; INSERT INTO t VALUES (2)")
		c.want("SELECT id FROM t", "2")
		c.want("COMMIT", "")
		c.want("SELECT op, key->'id' FROM CHANGES('"+stream+"')", "insert 1 truncate  insert 2")
		c.want("SELECT id FROM t", "2")
	}
}

func truncateKeepsItsFeatures(_ *testing.T, c *client) {
	c.do(`CREATE TABLE parent (id serial PRIMARY KEY);
		CREATE TABLE child (parent int REFERENCES parent);
		CREATE TABLE seen (timing text, rows bigint);
		CREATE CHANGE STREAM s ON parent`)
	fill := "INSERT INTO parent DEFAULT VALUES; INSERT INTO child SELECT id FROM parent"
	c.do(fill)
	c.want("TRUNCATE parent", "0A000")
	c.do("BEGIN; TRUNCATE parent RESTART IDENTITY CASCADE; ROLLBACK")
	c.want("SELECT nextval('parent_id_seq'), count(*) FROM child", "2 1")
	c.do("TRUNCATE parent RESTART IDENTITY CASCADE")
	c.do(fill)
	c.want("TABLE child", "1")
	c.want("INSERT INTO child VALUES (2)", "23503")

	c.do(`CREATE FUNCTION count_rows() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO seen SELECT TG_WHEN, count(*) FROM parent; RETURN NULL; END $$;
		CREATE TRIGGER a BEFORE TRUNCATE ON parent EXECUTE FUNCTION count_rows();
		CREATE TRIGGER b AFTER TRUNCATE ON parent EXECUTE FUNCTION count_rows()`)
	c.do("TRUNCATE parent, child")
	c.want("SELECT * FROM seen ORDER BY 1", "AFTER 0 BEFORE 1")
	c.do("DO 'BEGIN INSERT INTO parent VALUES (5); TRUNCATE parent CASCADE; INSERT INTO parent VALUES (6); END'")
	c.want(opsOf("s"), "insert truncate insert truncate insert truncate insert")
	c.want("TABLE parent", "6")
}

func oldEventsStillDecode(_ *testing.T, c *client) {
	c.do(`CREATE TYPE mood AS ENUM ('sad');
		CREATE TABLE t (id int PRIMARY KEY, gone text, n int, m mood);
		CREATE CHANGE STREAM s ON t`)
	c.do("ALTER TYPE mood ADD VALUE 'glad'")
	for _, step := range []string{
		"INSERT INTO t VALUES (1, 'secret', 5, 'glad')",
		"ALTER TABLE t DROP gone",
		"ALTER TABLE t ADD later int DEFAULT 7",
		"UPDATE t SET n = 6",
		"ALTER TABLE t ALTER n TYPE text USING 'n' || n",
		"DELETE FROM t",
	} {
		c.do(step)
	}
	const query = "SELECT op, before, after FROM CHANGES('s') WHERE key IS NOT NULL"
	const want = `insert  {"m": "glad", "n": 5, "id": 1} ` +
		`update {"m": "glad", "n": 5, "id": 1, "later": 7} {"m": "glad", "n": 6, "id": 1, "later": 7} ` +
		`delete {"m": "glad", "n": "n6", "id": 1, "later": 7}`
	c.want(query, want)
	c.do("DROP TABLE t")
	c.do("DROP TYPE mood")
	c.do("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (2)")
	c.want(query, want)
	c.want(opsOf("s"), "insert schema schema update rewrite delete drop")
	c.want("SELECT table_name, table_dropped FROM nodedb_change_streams WHERE schema = current_schema", "t t")
	c.do("ALTER CHANGE STREAM s DROP TABLE t")
	c.want(opsOf("s"), "")
}

func streamHasTheWritesOfItsBlock(_ *testing.T, c *client) {
	c.do("CREATE TABLE old (id int PRIMARY KEY)")
	c.do("INSERT INTO old VALUES (0)")
	c.do(`BEGIN; CREATE TABLE new (id int PRIMARY KEY); CREATE CHANGE STREAM s ON old, new;
		INSERT INTO old VALUES (1); INSERT INTO new VALUES (2); COMMIT`)
	c.do("INSERT INTO old VALUES (3)")
	c.want("SELECT key->'id' FROM CHANGES('s')", "1 2 3")

	// A table that joins a stream brings none of its earlier changes, even if it has a log.
	c.do("CREATE CHANGE STREAM later ON new")
	c.do("INSERT INTO old VALUES (4)")
	c.do("ALTER CHANGE STREAM later ADD TABLE old")
	c.do("INSERT INTO old VALUES (5)")
	c.want("SELECT key->'id' FROM CHANGES('later')", "5")
}

// streamWaitsForAnOpenWriter starts capture while a transaction has written without logging. Its rows
// must be in the table as of the stream's start, or else nowhere.
func streamWaitsForAnOpenWriter(t *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY)")
	writer, creator := connectToSchema(t, c.dsn), connectToSchema(t, c.dsn)
	writer.do("BEGIN; INSERT INTO t SELECT generate_series(1, 20)")
	created := creator.start("CREATE CHANGE STREAM s ON t")
	c.await(fmt.Sprintf("SELECT count(*) FROM pg_locks WHERE NOT granted AND pid = %d", creator.PID()), "1")
	writer.do("INSERT INTO t VALUES (21); COMMIT")
	if got := created(); got != "" {
		t.Fatalf("CREATE CHANGE STREAM failed with %s", got)
	}
	c.do("INSERT INTO t VALUES (22)")
	c.want("SELECT key->'id' FROM CHANGES('s')", "22")
	start := c.ask("SELECT started_at FROM nodedb_change_streams WHERE schema = current_schema")
	c.want("SELECT count(*) FROM t AS OF SYSTEM TIME '"+start+"'", "21")
}

// concurrentStreamsMissNoLaterWrite creates two streams at once while writers are active. For each stream,
// the table as of its start and its events must have every row.
func concurrentStreamsMissNoLaterWrite(t *testing.T, c *client) {
	writers := []*client{connectToSchema(t, c.dsn), connectToSchema(t, c.dsn)}
	other := connectToSchema(t, c.dsn)
	for round := range length.Of(2, 4, 100) {
		table := fmt.Sprint("t", round)
		c.do("CREATE TABLE " + table + " (id int PRIMARY KEY)")
		var running sync.WaitGroup
		created := make(chan struct{})
		for w, writer := range writers {
			running.Go(func() {
				for id, last := w*1e6, false; !last; id += 2 {
					select {
					case <-created:
						last = true
					default:
					}
					script := fmt.Sprintf("INSERT INTO %s VALUES (%d), (%d)", table, id, id+1)
					if w > 0 {
						script = fmt.Sprintf("BEGIN; INSERT INTO %[1]s VALUES (%[2]d); INSERT INTO %[1]s VALUES (%[3]d); COMMIT", table, id, id+1)
					}
					if got := writer.ask(script); got != "" && (last || got != "40001") {
						t.Errorf("%s: %s", script, got)
					} else if got != "" {
						writer.ask("ROLLBACK")
					}
				}
			})
		}
		c.await("SELECT count(*) > 4 FROM "+table, "t")
		second := other.start(fmt.Sprintf("CREATE CHANGE STREAM %[1]s_b ON %[1]s", table))
		first := c.ask(fmt.Sprintf("CREATE CHANGE STREAM %[1]s_a ON %[1]s", table))
		if got := first + second(); got != "" {
			t.Errorf("CREATE CHANGE STREAM failed with %s", got)
		}
		close(created)
		running.Wait()
		// started_at is rounded down to a microsecond.
		streams := c.rows("SELECT name, started_at + '1 us' FROM nodedb_change_streams WHERE schema = current_schema AND table_name = '" + table + "'")
		for _, stream := range streams {
			before := c.ask(fmt.Sprintf("SELECT array_agg(id) FROM %s AS OF SYSTEM TIME '%s'", table, stream[1]))
			c.want(fmt.Sprintf("TABLE %s EXCEPT SELECT unnest('%s'::int[]) EXCEPT SELECT (key->>'id')::int FROM CHANGES('%s')", table, before, stream[0]), "")
		}
		if len(streams) != 2 {
			t.Errorf("got the streams %v", streams)
		}
	}
}

func streamOfAMaterializedView(_ *testing.T, c *client) {
	c.do("CREATE TABLE t (n int); INSERT INTO t VALUES (1); CREATE MATERIALIZED VIEW v AS TABLE t")
	c.do("CREATE CHANGE STREAM s ON v")
	c.do("UPDATE t SET n = 2; REFRESH MATERIALIZED VIEW v")
	c.do("DROP TABLE t CASCADE")
	c.want("SELECT op, coalesce(after, before)->'n' FROM CHANGES('s')", "delete 1 insert 2 drop")
}

func streamDefinitions(_ *testing.T, c *client) {
	const view = "SELECT name, table_name, columns, row_filter, operations, retention FROM nodedb_change_streams WHERE schema = current_schema ORDER BY 2"
	c.do(`CREATE TABLE a (id int PRIMARY KEY, n int, note text); CREATE COLLECTION b;
		CREATE CHANGE STREAM s ON a (id, n) WHERE (n > 0), b WHERE kind = 'x' WITH (operations = 'insert, delete', retention = '7d')`)
	c.do("CREATE CHANGE STREAM IF NOT EXISTS s ON b")
	c.do("INSERT INTO a VALUES (1, 1, 'x'), (2, -1, 'y')")
	c.do("UPDATE a SET n = n * 2")
	c.do("INSERT INTO b [{id: '1', kind: 'x'}, {id: '2', kind: 'y'}]")
	c.do("TRUNCATE a")
	c.want("SELECT op, key, after->'n', after ? 'note' FROM CHANGES('s')", `insert {"id": 1} 1 f insert {"id": "1"}  f`)

	c.do("ALTER CHANGE STREAM s DROP TABLE b")
	c.do("ALTER TABLE a RENAME n TO amount")
	c.want(view, "s a {id,amount} amount > 0 insert, delete 7 days")
	c.want("ALTER TABLE a DROP amount", "2BP01")
	c.want("ALTER TABLE a ALTER amount TYPE text", "0A000")
	c.do("ALTER CHANGE STREAM s SET TABLE a (id, amount); ALTER CHANGE STREAM s SET (retention = '1 hour', operations = 'update')")
	c.do("ALTER TABLE a DROP amount")
	c.do("ALTER CHANGE STREAM s RENAME TO r; COMMENT ON CHANGE STREAM r IS 'mine'; ALTER CHANGE STREAM IF EXISTS s RENAME TO q")
	c.want(view, "r a {id}  update 01:00:00")
	if all := c.ask("SHOW CHANGE STREAMS"); !strings.Contains(all, "definitions r nodedb definitions.a update 01:00:00") {
		c.t.Errorf("SHOW CHANGE STREAMS returned %q", all)
	}

	c.do("CREATE SCHEMA definitions_moved; ALTER CHANGE STREAM r SET SCHEMA definitions_moved")
	c.want(opsOf("r"), "42704")
	c.want("DROP SCHEMA definitions_moved", "2BP01")
	c.do("DROP SCHEMA definitions_moved CASCADE")
	c.want("SELECT count(*) FROM nodedb_change_streams WHERE name = 'r'", "0")
	c.do("CREATE CHANGE STREAM x ON a; CREATE CHANGE STREAM y ON a; DROP CHANGE STREAM x, y; DROP CHANGE STREAM IF EXISTS x")
	c.want("CHECK CATALOG", "")
}

func streamRefusals(_ *testing.T, c *client) {
	c.do(`CREATE TABLE t (id int PRIMARY KEY, at timestamptz); CREATE CHANGE STREAM s ON t;
		CREATE VIEW v AS TABLE t; CREATE SEQUENCE q; CREATE TEMP TABLE tmp (id int); CREATE DOMAIN positive AS int CHECK (VALUE > 0);
		CREATE COLLECTION kv TYPE KEY_VALUE (key text PRIMARY KEY, v text); CREATE TIMESERIES ts (time timestamptz);
		CREATE FUNCTION odd(int) RETURNS bool LANGUAGE sql IMMUTABLE RETURN $1 % 2 = 1`)
	c.do("CREATE COLLECTION ks TYPE KEYSPACE")
	for definition, state := range map[string]string{
		"s ON t": "42710", "x ON t, t": "42710", "x ON nothing": "42P01", "pg_temp.x ON t": "0A000",
		"x ON v": "42809", "x ON q": "42809", "x ON pg_class": "42501",
		"x ON tmp": "0A000", "x ON kv": "0A000", "x ON ks": "0A000", "x ON ts": "0A000",
		"x ON t (nothing)": "42703", "x ON t (id, id)": "42701",
		"x ON t WHERE id": "42804", "x ON t WHERE at > now()": "42P17", "x ON t WHERE odd(id)": "0A000",
		"x ON t WHERE id IN (SELECT 1)": "0A000", "x ON t WHERE count(*) > 1": "42803", "x ON t WHERE id::positive > 1": "0A000",
		"x ON t WITH (retention = 7)": "22023", "x ON t WITH (retention = '-1 day')": "22023", "x ON t WITH (retention = 'soon')": "22007",
		"x ON t WITH (operations = 'merge')": "22023", "x ON t WITH (operations = '')": "22023", "x ON t WITH (color = 'red')": "22023",
		"x": "42601",
	} {
		c.want("CREATE CHANGE STREAM "+definition, state)
	}
	c.want("ALTER CHANGE STREAM s ADD TABLE t", "42710")
	c.want("ALTER CHANGE STREAM s DROP TABLE v", "42704")
	c.want("ALTER CHANGE STREAM s OWNER TO nobody", "42704")
	c.want("DROP CHANGE STREAM x", "42704")
	c.want("ALTER TABLE kv SET (changes = on)", "0A000")
	c.want("ALTER TABLE t SET (changes = maybe)", "22023")
	c.want("GRANT INSERT ON CHANGE STREAM s TO PUBLIC", "0LP01")
	c.want("BEGIN READ ONLY; DROP CHANGE STREAM s", "25006")
	c.do("ROLLBACK")
}

func streamPrivileges(_ *testing.T, c *client) {
	c.do(`CREATE ROLE ddl_owner; CREATE ROLE ddl_reader; CREATE TABLE theirs (id int PRIMARY KEY); GRANT ALL ON theirs TO PUBLIC`)
	owner, reader := c.as("ddl_owner"), c.as("ddl_reader")
	owner.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t; INSERT INTO t VALUES (1); GRANT SELECT ON t TO PUBLIC")
	owner.want("CREATE CHANGE STREAM x ON theirs", "42501")
	owner.want("ALTER CHANGE STREAM s ADD TABLE theirs", "42501")
	const listed = "SELECT count(*) FROM nodedb_change_streams WHERE schema = current_schema"
	reader.want(opsOf("s"), "42501")
	reader.want(listed, "0")

	owner.do("GRANT SELECT ON CHANGE STREAM s TO ddl_reader")
	reader.want(opsOf("s"), "insert")
	reader.want(listed, "1")
	reader.want("DROP CHANGE STREAM s", "42501")
	c.want("DROP ROLE ddl_reader", "2BP01")
	c.want("SELECT count(*) > 0 FROM pg_shdepend", "t")
	owner.do("REVOKE ALL ON CHANGE STREAM s FROM ddl_reader")
	reader.want(opsOf("s"), "42501")

	c.do("REASSIGN OWNED BY ddl_owner TO ddl_reader; DROP ROLE ddl_owner")
	reader.want(opsOf("s"), "insert")
	c.do("DROP OWNED BY ddl_reader; DROP ROLE ddl_reader")
	c.want(listed, "0")
	c.want("CHECK CATALOG", "")
}

// The record of the first write would not show the second one.
func captureCannotRestartAfterAWrite(_ *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE CHANGE STREAM s ON t")
	c.do("BEGIN; INSERT INTO t VALUES (1, 1); DROP CHANGE STREAM s; UPDATE t SET n = 2")
	c.want("CREATE CHANGE STREAM s ON t", "0A000")
	c.do("ROLLBACK")
	c.do("BEGIN; DROP CHANGE STREAM s; INSERT INTO t VALUES (1, 1); CREATE CHANGE STREAM s ON t; INSERT INTO t VALUES (2, 2); COMMIT")
	c.want("SELECT after->'n' FROM CHANGES('s')", "2")
}
