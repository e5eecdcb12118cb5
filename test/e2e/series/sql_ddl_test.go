package series

import (
	"os/exec"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/peer"
)

const createCPU = `CREATE TIMESERIES cpu (time timestamptz, host text TAG, region text TAG, usage float8, cores int8)`

func TestDefinitions(t *testing.T) {
	s := start(t).sql(t)
	const columns = `SELECT column_name, role, data_type FROM nodedb_series_columns WHERE collection_name = 'm' ORDER BY column_number`
	s.do(`CREATE TIMESERIES m (host text TAG, at timestamptz DEFAULT now(), boot timestamptz, v float8) WITH (slice = '2 hours', max_series = 50)`,
		`CREATE TIMESERIES IF NOT EXISTS m (time timestamptz)`, `CREATE COLLECTION other TYPE TIMESERIES (time timestamptz)`, `CREATE TABLE plain (id int)`)
	s.want(`SELECT schema_name, collection_name, slice_seconds, max_series FROM nodedb_series ORDER BY 2`, "public|m|7200|50; public|other|86400|1000000")
	s.want(columns, "host|tag|text; at|time|timestamp with time zone; boot|field|timestamp with time zone; v|field|double precision")
	s.want(`DESCRIBE other`, "time|timestamp with time zone|no||time")

	s.do(`ALTER TABLE m ADD COLUMN dc text TAG, ADD COLUMN IF NOT EXISTS v float8, ADD ok bool`, `ALTER TIMESERIES m DROP COLUMN boot`,
		`ALTER TIMESERIES m RENAME COLUMN host TO node`, `ALTER TIMESERIES m SET (max_series = 70)`)
	s.want(columns, "node|tag|text; at|time|timestamp with time zone; v|field|double precision; dc|tag|text; ok|field|boolean")
	s.want(`SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'm'::regclass`,
		"nodedb_timeseries_slice_7200_max_70|CHECK (((at IS NOT NULL) OR (node IS NULL) OR (dc IS NULL)))")

	s.do(`CREATE TABLE alike (LIKE m INCLUDING ALL)`, `ALTER TIMESERIES m RENAME TO renamed`, `DROP TIMESERIES other`, `DROP TIMESERIES IF EXISTS other`)
	s.want(`SELECT collection_name FROM nodedb_series`, "renamed")
	for _, text := range []string{
		`DROP TIMESERIES plain`, `ALTER TIMESERIES plain ADD n int`, `ALTER TIMESERIES plain RENAME TO x`,
		`ALTER TABLE plain ADD host text TAG`, `CREATE TABLE x (host text TAG)`,
	} {
		s.want(text, "42809")
	}
}

func TestThePointSizeIsLimited(t *testing.T) {
	s := start(t).sql(t)
	s.do(`CREATE TIMESERIES notes (time timestamptz, a text, b text)`,
		`INSERT INTO notes SELECT now() + g * interval '1 s', repeat('a', 1100000), 'b' FROM generate_series(1, 3) g`)
	s.want(`INSERT INTO notes VALUES (now(), repeat('a', 1100000), repeat('b', 1100000))`, "54000")
	s.want(`SELECT count(*) FROM notes`, "3")
}

func TestRefusals(t *testing.T) {
	s := start(t).sql(t)
	s.do(createCPU, `CREATE TABLE hosts (name text PRIMARY KEY)`, `CREATE DOMAIN positive AS int8 CHECK (VALUE > 0)`)
	for state, statements := range map[string][]string{
		"42P16": {`CREATE TIMESERIES x`, `CREATE TIMESERIES x (v float8)`, `CREATE TIMESERIES x (time timestamp)`, `CREATE TIMESERIES x (time timestamptz(0))`},
		"22023": {
			`CREATE TIMESERIES x (time timestamptz) WITH (slice = '1 second')`, `CREATE TIMESERIES x (time timestamptz) WITH (slice = '2 years')`,
			`CREATE TIMESERIES x (time timestamptz) WITH (max_series = 0)`, `CREATE TIMESERIES x (time timestamptz) WITH (ttl = 5)`,
			`ALTER TABLE cpu SET (max_series = 2000000000)`, `ALTER TABLE cpu SET (colour = 1)`,
		},
		"23502": {`INSERT INTO cpu (host, usage) VALUES ('a', 1)`},
		"22008": {`INSERT INTO cpu (time) VALUES ('infinity')`, `INSERT INTO cpu (time) VALUES ('1600-01-01')`},
		"54000": {`INSERT INTO cpu (time, host) VALUES (now(), repeat('x', 20000))`},
		"0A000": {
			`CREATE TIMESERIES x (time timestamptz PRIMARY KEY)`, `CREATE TIMESERIES x (time timestamptz UNIQUE)`,
			`CREATE TIMESERIES x (time timestamptz, v float8 CHECK (v > 0))`, `CREATE TIMESERIES x (time timestamptz, v float8 NOT NULL)`,
			`CREATE TIMESERIES x (time timestamptz, v float8 DEFAULT 1)`, `CREATE TIMESERIES x (time timestamptz, v serial)`,
			`CREATE TIMESERIES x (time timestamptz, v numeric)`, `CREATE TIMESERIES x (time timestamptz, v positive)`,
			`CREATE TIMESERIES x (time timestamptz, host int TAG)`, `CREATE TIMESERIES x (time timestamptz, host text TAG REFERENCES hosts)`,
			`CREATE TEMP TABLE x (time timestamptz, CONSTRAINT nodedb_timeseries_slice_60_max_1 CHECK (time IS NOT NULL))`,
			`CREATE TABLE x (host text REFERENCES cpu (host))`, `CREATE INDEX ON cpu (host)`,
			`ALTER TABLE cpu ADD v float8 DEFAULT 1`, `ALTER TABLE cpu ADD v float8 NOT NULL`, `ALTER TABLE cpu ADD v serial`,
			`ALTER TABLE cpu DROP host`, `ALTER TABLE cpu DROP time`, `ALTER TABLE cpu ALTER cores TYPE float8`,
			`ALTER TABLE cpu ALTER time DROP NOT NULL`, `ALTER TABLE cpu ALTER usage SET NOT NULL`, `ALTER TABLE cpu ALTER usage SET DEFAULT 1`,
			`ALTER TABLE cpu ADD CHECK (usage > 0)`, `ALTER TABLE cpu ADD PRIMARY KEY (time)`, `ALTER TABLE cpu ADD UNIQUE (time)`,
			`ALTER TABLE cpu SET (slice = '1 hour')`,
			`CREATE POLICY p ON cpu USING (usage > 0)`, `CREATE POLICY p ON cpu FOR INSERT WITH CHECK (time > now())`,
			`CREATE POLICY p ON cpu USING (cpu::text <> '')`, `CREATE POLICY p ON cpu USING (EXISTS (SELECT FROM hosts WHERE usage > 0))`,
			`UPDATE cpu SET usage = 1`, `MERGE INTO cpu USING hosts ON host = name WHEN MATCHED THEN DELETE`,
			`INSERT INTO cpu (time) VALUES (now()) ON CONFLICT DO NOTHING`, `INSERT INTO cpu (time) VALUES (now()) RETURNING time`,
			`DELETE FROM cpu RETURNING host`, `DELETE FROM cpu WHERE usage > 1`, `DELETE FROM cpu USING hosts WHERE host = name`,
			`DELETE FROM cpu WHERE host = 'a' OR time < now()`, `DELETE FROM cpu WHERE time <> now()`, `DELETE FROM cpu WHERE random() < 0.5`,
			`DELETE FROM cpu WHERE host IN (SELECT name FROM hosts)`,
			`SELECT * FROM cpu FOR UPDATE`, `SELECT * FROM cpu JOIN hosts ON host = name FOR SHARE`, `SELECT * FROM cpu AS OF SYSTEM TIME '-1 ms'`,
			`BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM cpu`,
		},
	} {
		for _, text := range statements {
			s.want(text, state)
			s.do("ROLLBACK")
		}
	}
}

func TestRolledBackTagAndSeriesLeaveNoTrace(t *testing.T) {
	n := start(t)
	s, other := n.sql(t), n.sql(t)
	s.do(createCPU, `INSERT INTO cpu (time, host, usage) VALUES ('2030-01-01', 'a', 1)`,
		`BEGIN`, `ALTER TABLE cpu ADD COLUMN rack text TAG`, `INSERT INTO cpu (time, host, rack, usage) VALUES ('2030-01-01', 'b', 'r1', 2)`)
	s.want(`SELECT host, rack FROM cpu ORDER BY 1`, "a|; b|r1")
	s.do(`ROLLBACK`)
	for _, s := range []session{s, other} {
		s.want(`SELECT * FROM cpu`, "2030-01-01 00:00:00+00|a||1|")
		s.want(`SELECT DISTINCT host FROM cpu`, "a")
		s.want(`SELECT count(*) FROM cpu WHERE replace(host, 'a', '1')::int = 1`, "1")
		s.want(`SELECT host, count(*) FROM cpu GROUP BY 1`, "a|1")
	}
	// The next column may get the ID of the tag that was rolled back.
	s.do(`ALTER TABLE cpu ADD COLUMN zone text TAG`, `INSERT INTO cpu (time, host, usage) VALUES ('2030-01-01', 'b', 3)`)
	s.want(`SELECT host, zone, usage FROM cpu ORDER BY 1`, "a||1; b||3")
}

func runProgram(t *testing.T, input, program string, args ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	c := exec.CommandContext(t.Context(), peer.Find(t, program), args...)
	c.Stdin, c.Stdout, c.Stderr = strings.NewReader(input), &stdout, &stderr
	if err := c.Run(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, &stderr)
	}
	return stdout.String()
}

func TestDumpKeepsRolesOptionsAndNullTags(t *testing.T) {
	peer.SkipUnlessLivePostgres(t)
	from, to := start(t), start(t)
	from.sql(t).do(
		`CREATE TIMESERIES m (host text TAG, time timestamptz DEFAULT now(), gone int, boot timestamptz, v float8) WITH (slice = '1 hour', max_series = 99)`,
		`ALTER TABLE m ADD rack text TAG, DROP gone`, `CREATE TIMESERIES untagged (time timestamptz, v text)`,
		`INSERT INTO m (host, rack, time, v) VALUES ('a', 'r', '2001-01-01', 1), ('a', NULL, '2001-01-01', 'NaN'), (NULL, NULL, '2001-01-01', NULL), ('', NULL, '2001-01-01', 4)`,
		`INSERT INTO untagged VALUES ('2001-01-01', E'tab\t')`,
		`ALTER TABLE m ENABLE ROW LEVEL SECURITY`, `CREATE POLICY own ON m USING (host = current_user)`)
	dump := runProgram(t, "", "pg_dump", "-d", from.DSN())
	described := runProgram(t, dump+`\d public.m`, "psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", to.DSN())
	if !strings.Contains(described, "nodedb_timeseries_slice_3600_max_99") {
		t.Errorf(`\d shows %s`, described)
	}
	original, restored := from.sql(t), to.sql(t)
	for _, query := range []string{
		`SELECT collection_name, slice_seconds, max_series FROM nodedb_series ORDER BY 1`,
		`SELECT collection_name, column_name, role, data_type FROM nodedb_series_columns ORDER BY 1, column_number`,
		`SELECT host IS NULL, * FROM m ORDER BY host, rack`, `TABLE untagged`, `SELECT policyname, qual FROM pg_policies`, `DESCRIBE m`,
	} {
		restored.want(query, original.do(query))
	}
}

func TestLikeKeepsTagsOnlyInATimeSeries(t *testing.T) {
	s := start(t).sql(t)
	s.do(createCPU, `INSERT INTO cpu (time, host, usage) VALUES ('2030-01-01', 'a', 1), ('2030-01-01', 'b', 2)`,
		`CREATE TIMESERIES archive (loaded timestamptz, LIKE cpu)`, `INSERT INTO archive SELECT NULL, * FROM cpu`,
		`CREATE TABLE plain (LIKE cpu INCLUDING ALL)`, `INSERT INTO plain TABLE cpu`, `INSERT INTO plain TABLE cpu`)
	s.want(`SELECT host, usage FROM archive ORDER BY 1`, "a|1; b|2")
	s.want(`SELECT count(*) FROM plain`, "4")
}
