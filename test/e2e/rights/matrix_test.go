package rights

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/test/e2e/doors"
)

// privilegeLevel is the minimum privilege level that an operation requires.
type privilegeLevel int

const (
	anybody   privilegeLevel = iota
	granted                  // has all privileges on the objects
	unlimited                // also is not restricted by a policy
	owner
	superuser
	nobody // the operation is not supported
)

// The columns of the privilege matrix. Only levels above granted may see table rows that contain
// the word "secret".
var columns = []struct {
	user string
	is   privilegeLevel
}{{"m_owner", owner}, {"m_granted", unlimited}, {"m_policy", granted}, {"m_stranger", anybody}}

// denied is a role that has all privileges but is on the deny list.
const denied = "m_denied"

const matrixObjects = `
	CREATE SCHEMA m AUTHORIZATION m_owner;
	GRANT USAGE ON SCHEMA m TO PUBLIC;
	CREATE SCHEDULE m_yearly CRON '@yearly' AS SELECT 1;
	ALTER SCHEDULE m_yearly OWNER TO m_owner;
	SET ROLE m_owner;
	SET search_path = m;
	CREATE TABLE t (id int PRIMARY KEY, v text);
	CREATE COLLECTION docs;
	CREATE COLLECTION kv TYPE KEY_VALUE (key text PRIMARY KEY, v text);
	CREATE COLLECTION plain_kv TYPE KEY_VALUE (key text PRIMARY KEY, v text);
	CREATE TIMESERIES ts (time timestamptz DEFAULT now(), v text TAG, n float8);
	CREATE TIMESERIES expiring (time timestamptz) WITH (retention = '1 day');
	CREATE TABLE plain (id int PRIMARY KEY);
	CREATE TOPIC jobs;
	CREATE CONSUMER GROUP g ON jobs;
	CREATE SEQUENCE s;
	CREATE PROCEDURE read_t() LANGUAGE sql AS 'SELECT FROM m.t';
	CREATE TYPE e AS ENUM ('a');
	CREATE FUNCTION plus(int, int) RETURNS int LANGUAGE sql IMMUTABLE RETURN $1 + $2;
	CREATE FUNCTION all_of_t() RETURNS SETOF t LANGUAGE sql AS 'TABLE m.t';
	REVOKE ALL ON FUNCTION plus FROM PUBLIC;
	GRANT ALL ON FUNCTION plus TO m_granted, m_policy, m_denied;
	INSERT INTO t VALUES (1, 'open'), (2, 'secret');
	INSERT INTO docs [{id: '1', v: 'open'}, {id: '2', v: 'secret'}];
	INSERT INTO kv VALUES ('1', 'open'), ('2', 'secret');
	INSERT INTO ts (v) VALUES ('open'), ('secret');
	CREATE TRIGGER same BEFORE UPDATE ON plain FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
	CREATE VIEW invoked WITH (security_invoker) AS SELECT * FROM t;
	CREATE PROPERTY GRAPH g VERTEX TABLES (t) EDGE TABLES (t AS loops SOURCE KEY (id) REFERENCES t DESTINATION KEY (id) REFERENCES t);
	CREATE ALERT al ON t WHEN count(*) < 0 EVERY '1 day';
	CREATE TABLE watched (id int);
	CREATE TRIGGER later AFTER UPDATE ON watched FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION suppress_redundant_updates_trigger();
	CREATE VIEW shown AS SELECT id FROM t;
	CREATE MATERIALIZED VIEW kept AS SELECT id FROM t;
	CREATE TABLE captured (id int PRIMARY KEY);
	CREATE CHANGE STREAM watcher ON captured;
	GRANT ALL ON CHANGE STREAM watcher TO m_granted, m_policy, m_denied;
	GRANT ALL ON ALL TABLES IN SCHEMA m TO m_granted, m_policy, m_denied;
	GRANT ALL ON s TO m_granted, m_policy, m_denied;`

var matrixOnce sync.Once

// matrix returns the server with the users and objects of the matrix. Tests must leave them
// unchanged.
func matrix(t *testing.T) *server {
	s := shared(t)
	matrixOnce.Do(func() {
		admin := s.admin(t)
		admin.must(t, "CREATE ROLE m_group; CREATE USER "+denied+" PASSWORD '"+password+"'")
		for _, c := range columns {
			admin.must(t, "CREATE USER "+c.user+" PASSWORD '"+password+"'")
		}
		admin.must(t, matrixObjects)
		for _, table := range []string{"t", "docs", "kv", "ts"} {
			admin.must(t, fmt.Sprintf(`ALTER TABLE %s ENABLE ROW LEVEL SECURITY;
				CREATE POLICY p ON %[1]s USING (current_user <> 'm_policy' OR v = 'open')`, table))
		}
		admin.must(t, "RESET ROLE; DENY USER "+denied)
	})
	return s
}

// statements are the rows of the matrix, keyed by the statement's type name in package ast. Each
// runs in a transaction that is rolled back, unless it begins with "!".
var statements = map[string]map[string]privilegeLevel{
	"Select": {
		"SELECT 1": anybody, "TABLE m.t": granted, "SELECT count(*) FROM m.t": granted, "SELECT t FROM m.t FOR UPDATE": granted,
		"SELECT v FROM m.docs": granted, "SELECT v FROM m.kv WHERE key = '2'": granted, "TABLE m.invoked": granted,
		"TABLE m.shown": granted, "TABLE m.kept": granted, "!SELECT * FROM m.t AS OF SYSTEM TIME '-1 ms'": granted,
		"TABLE m.s": granted, "SELECT nextval('m.' || 's')": granted, "SELECT setval('m.s', 1)": granted,
		"WITH gone AS (DELETE FROM m.t RETURNING v) TABLE gone": granted, "SELECT * INTO m.made FROM m.t": owner,
		"SELECT * FROM GRAPH_TABLE (m.g MATCH ANY ()->+(b) COLUMNS (b.v))": granted, "SELECT * FROM pagerank('m.g')": granted,
		"SELECT * FROM CHANGES('m.watcher', snapshot => true)": granted,
		"SELECT m.plus(1, 2)": granted, "SELECT * FROM m.all_of_t()": granted,
		"TABLE m.ts": granted, "SELECT max(v) FROM m.ts": granted, "SELECT DISTINCT v FROM m.ts": granted, "TABLE nodedb_series_columns": anybody,
	},
	"LiveSelect": {"!LIVE SELECT count(*) FROM m.t GROUP BY v": nobody}, // test/e2e/events checks its privileges.
	"Insert": {
		"INSERT INTO m.t VALUES (3, 'open')": granted, "INSERT INTO m.t VALUES (3, 'other')": unlimited,
		"INSERT INTO m.docs {id: '3', v: 'open'}": granted, "INSERT INTO m.kv VALUES ('3', 'open')": granted,
		"UPSERT INTO m.t VALUES (1, 'open')": granted, "UPSERT INTO m.t VALUES (2, 'open')": unlimited,
		"UPSERT INTO m.kv VALUES ('2', 'open')":                                                 unlimited,
		"INSERT INTO m.t VALUES (2, 'open') ON CONFLICT (id) DO UPDATE SET v = t.v RETURNING v": unlimited,
		"INSERT INTO m.ts (v) VALUES ('open')":                                                  granted, "INSERT INTO m.ts (v) VALUES ('other')": unlimited,
	},
	"Update":   {"UPDATE m.t SET v = v RETURNING v": granted, "UPDATE m.t SET id = id + 10": granted, "UPDATE m.invoked SET v = v RETURNING v": granted},
	"Delete":   {"DELETE FROM m.t RETURNING v": granted, "DELETE FROM m.kv WHERE key = '1'": granted, "DELETE FROM m.ts": granted},
	"Merge":    {"MERGE INTO m.t USING (SELECT 1 AS id) s ON t.id = s.id WHEN MATCHED THEN DELETE": granted},
	"Truncate": {"TRUNCATE m.t": granted, "!TRUNCATE m.plain": granted, "TRUNCATE m.ts": granted},
	"Copy":     {"COPY m.t TO STDOUT": granted, "COPY m.ts TO STDOUT": granted, "COPY (TABLE m.t) TO STDOUT": granted, "COPY m.t TO '/dev/null'": nobody},
	"Explain":  {"EXPLAIN TABLE m.t": granted, "EXPLAIN ANALYZE DELETE FROM m.t": granted, "EXPLAIN ANALYZE TABLE m.ts": granted},

	"Prepare":       {"PREPARE p AS TABLE m.t": anybody},
	"Execute":       {"PREPARE p AS TABLE m.t; EXECUTE p": granted},
	"Deallocate":    {"DEALLOCATE ALL": anybody},
	"DeclareCursor": {"DECLARE c CURSOR FOR TABLE m.t": granted},
	"Fetch":         {"DECLARE c CURSOR FOR TABLE m.t; FETCH ALL c": granted},
	"CloseCursor":   {"CLOSE ALL": anybody},
	"LockTable":     {"LOCK m.t": granted, "LOCK m.shown IN ACCESS SHARE MODE": granted},

	"Transaction":    {"SAVEPOINT a": anybody},
	"SetTransaction": {"SET TRANSACTION READ ONLY": anybody},
	"SetConstraints": {"SET CONSTRAINTS ALL DEFERRED": anybody},
	"SetVar":         {"SET work_mem = '8MB'": anybody, "SET log_min_duration_statement = 0": superuser, "SET ROLE m_owner": owner, "SET SESSION AUTHORIZATION nodedb": superuser},
	"Reset":          {"RESET work_mem": anybody, "RESET log_min_duration_statement": superuser},
	"Discard":        {"DISCARD PLANS": anybody},
	"Listen":         {"LISTEN news": anybody},
	"Unlisten":       {"UNLISTEN *": anybody},
	"Notify":         {"NOTIFY news": anybody},
	"Show":           {"SHOW work_mem": anybody},
	"ShowObjects": {
		"SHOW COLLECTIONS": anybody, "SHOW INDEXES ON m.t": granted, "SHOW SHARDS": superuser,
		"SHOW API KEYS": superuser, "SHOW DENIED": superuser, "SHOW LOGIN RULES": superuser,
	},
	"Describe":    {"DESCRIBE m.t": granted},
	"Analyze":     {"ANALYZE m.t": anybody}, // it skips other roles' tables
	"Vacuum":      {"!VACUUM m.t": anybody},
	"Checkpoint":  {"CHECKPOINT": superuser},
	"Backup":      {"!BACKUP CATALOG": superuser, "!BACKUP ROWS": superuser, "!RESTORE CATALOG": superuser, "!RESTORE ROWS": superuser},
	"Do":          {"DO 'BEGIN END'": anybody, "DO 'BEGIN PERFORM FROM m.t; END'": granted},
	"Call":        {"CALL m.read_t()": granted},
	"Unsupported": {"CLUSTER m.t": nobody},

	"CreateTable":     {"CREATE TABLE m.made (id int)": owner, "CREATE TIMESERIES m.made (time timestamptz)": owner, "CREATE TABLE public.made (id int)": superuser},
	"CreateTableAs":   {"CREATE TEMP TABLE made AS TABLE m.t; TABLE made": granted, "CREATE MATERIALIZED VIEW m.made AS SELECT 1": owner},
	"CreateView":      {"CREATE VIEW m.made AS SELECT 1": owner, "CREATE TEMP VIEW made AS TABLE m.t; TABLE made": granted},
	"Reindex":         {"REINDEX TABLE m.t": owner},
	"CreateGraph":     {"CREATE PROPERTY GRAPH m.made VERTEX TABLES (m.t)": owner, "CREATE TEMP PROPERTY GRAPH made VERTEX TABLES (m.t); SELECT * FROM GRAPH_TABLE (made MATCH (a) COLUMNS (a.v))": granted},
	"AlterGraph":      {"ALTER PROPERTY GRAPH m.g DROP EDGE TABLES (loops)": owner},
	"CreateIndex":     {"CREATE INDEX ON m.plain (id)": owner},
	"CreateSequence":  {"CREATE SEQUENCE m.made": owner},
	"AlterSequence":   {"ALTER SEQUENCE m.s RESTART": owner},
	"CreateSchema":    {"CREATE SCHEMA made": superuser},
	"AlterSchema":     {"ALTER SCHEMA m OWNER TO nodedb": superuser},
	"CreateEnum":      {"CREATE TYPE m.made AS ENUM ()": owner},
	"CreateComposite": {"CREATE TYPE m.made AS (n int)": owner},
	"CreateDomain":    {"CREATE DOMAIN m.made AS int": owner},
	"AlterType":       {"ALTER TYPE m.e ADD VALUE 'b'": owner},
	"CreateExtension": {"CREATE EXTENSION pgcrypto": superuser},
	"AlterTable":      {"ALTER TABLE m.plain ADD n int": owner, "ALTER TIMESERIES m.ts SET (max_series = 5)": owner},
	"Rename":          {"ALTER TABLE m.plain RENAME TO made": owner},
	"Comment":         {"COMMENT ON TABLE m.t IS 'mine'": owner},
	"Refresh":         {"REFRESH MATERIALIZED VIEW m.kept": owner},
	"Drop":            {"DROP TABLE m.plain": owner, "DROP TIMESERIES m.ts": owner},

	"CreateRoutine": {
		"CREATE FUNCTION m.made() RETURNS int RETURN 1": owner, "CREATE OR REPLACE FUNCTION m.plus(int, int) RETURNS int RETURN 0": owner,
		"CREATE FUNCTION m.made() RETURNS int LEAKPROOF RETURN 1": superuser, "CREATE PROCEDURE pg_temp.made() LANGUAGE sql AS ''": anybody,
		"CREATE FUNCTION m.made() RETURNS int SET log_min_duration_statement = 0 RETURN 1": superuser,
	},
	"CreateAggregate": {"CREATE AGGREGATE m.made(int) (sfunc = m.plus, stype = int)": owner, "CREATE AGGREGATE pg_temp.made(int) (sfunc = m.plus, stype = int)": granted},
	"AlterRoutine":    {"ALTER FUNCTION m.plus SECURITY DEFINER": owner, "ALTER FUNCTION m.plus RENAME TO made": owner, "ALTER FUNCTION m.plus OWNER TO nodedb": superuser},
	"CommentRoutine":  {"COMMENT ON FUNCTION m.plus IS 'mine'": owner},
	"DropRoutine":     {"DROP FUNCTION m.plus": owner},

	"CreateKey":       {"CREATE API KEY made ROLE m_owner": superuser},
	"DropKey":         {"DROP API KEY made": superuser},
	"Deny":            {"DENY ADDRESS '192.0.2.1'": superuser},
	"CreateLoginRule": {"CREATE LOGIN RULE 1 USING password, key": superuser},
	"DropLoginRule":   {"DROP LOGIN RULE 1": superuser},

	"CreateRetentionPolicy": {"CREATE RETENTION POLICY made ON m.ts DROP AFTER '1 day'": owner},
	"AlterRetentionPolicy":  {"ALTER RETENTION POLICY retention ON m.expiring PAUSE": owner},
	"DropRetentionPolicy":   {"DROP RETENTION POLICY retention ON m.expiring": owner},

	"CreateStream": {"CREATE CHANGE STREAM m.made ON m.captured": owner, "SHOW CHANGE STREAMS": anybody, "ALTER TABLE m.captured SET (changes = on)": owner},
	"AlterStream": {
		"ALTER CHANGE STREAM m.watcher SET (retention = '1h')": owner, "ALTER CHANGE STREAM m.watcher OWNER TO nodedb": superuser,
		"COMMENT ON CHANGE STREAM m.watcher IS 'mine'": owner, "DROP CHANGE STREAM m.watcher": owner, "TRUNCATE m.captured": granted,
	},

	"CreateGroup":   {"CREATE CONSUMER GROUP made ON m.jobs": granted, "CREATE TOPIC m.made": owner, "PUBLISH TO m.jobs 'open'": granted, "SELECT * FROM TOPIC m.jobs": granted},
	"AlterGroup":    {"ALTER CONSUMER GROUP g ON m.jobs RESET": owner, "ALTER TOPIC m.jobs RESET (retention)": owner},
	"DropGroup":     {"DROP CONSUMER GROUP g ON m.jobs": owner, "DROP TOPIC m.jobs": owner},
	"CommitOffsets": {"COMMIT OFFSET PARTITION 0 AT NULL ON m.jobs CONSUMER GROUP g": owner, "SELECT * FROM TOPIC m.jobs CONSUMER GROUP g": owner},

	"CreateSchedule": {"CREATE SCHEDULE made CRON '@yearly' AS SELECT 1": superuser},
	"AlterSchedule":  {"ALTER SCHEDULE m_yearly PAUSE": owner},
	"DropSchedule":   {"DROP SCHEDULE m_yearly": owner},
	"ShowSchedules":  {"SHOW SCHEDULES": anybody, "SHOW SCHEDULE m_yearly": owner},

	"CreateAlert":       {"CREATE ALERT m.made ON m.t WHEN count(*) > 0": owner},
	"AlterAlert":        {"ALTER ALERT m.al PAUSE": owner, "ALTER ALERT m.al RENAME TO other": owner, "DROP ALERT m.al": owner, "TABLE m.al": granted},
	"CreateWithWebhook": {"CREATE TOPIC m.made WITH (webhook_url = 'http://localhost')": superuser},
	"RestartTrigger":    {"ALTER TRIGGER later ON m.watched RESTART": owner},
	"DropDeadLetters":   {"DROP DEAD LETTERS OF TRIGGER later ON m.watched": owner},

	"AlterDefaults":  {"ALTER DEFAULT PRIVILEGES FOR ROLE m_owner GRANT SELECT ON TABLES TO m_group": owner},
	"AlterDatabase":  {"ALTER DATABASE nodedb OWNER TO m_owner": superuser},
	"ReassignOwned":  {"REASSIGN OWNED BY m_group TO m_owner": superuser},
	"DropOwned":      {"DROP OWNED BY m_group": superuser},
	"CreateTrigger":  {"CREATE TRIGGER made BEFORE UPDATE ON m.t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()": granted},
	"RenameTrigger":  {"ALTER TRIGGER same ON m.plain RENAME TO other": owner},
	"DropTrigger":    {"DROP TRIGGER same ON m.plain": owner, "ALTER TABLE m.plain DISABLE TRIGGER same": owner, "COMMENT ON TRIGGER same ON m.plain IS 'x'": owner},
	"CreatePolicy":   {"CREATE POLICY made ON m.t USING (true)": owner},
	"AlterPolicy":    {"ALTER POLICY p ON m.t USING (true)": owner},
	"DropPolicy":     {"DROP POLICY p ON m.t": owner},
	"Audit":          {"AUDIT NONE": superuser},
	"ShowAudit":      {"SHOW AUDIT LOG": superuser},
	"ShowQuarantine": {"SHOW QUARANTINE": superuser},
	"CheckCatalog":   {"!CHECK CATALOG": superuser},

	"ShowSchemaJobs":  {"SHOW SCHEMA JOBS": superuser},
	"CancelSchemaJob": {"CANCEL SCHEMA JOB 0": superuser},

	"CreateRole": {"CREATE ROLE made": superuser},
	"AlterRole":  {"ALTER ROLE m_group LOGIN": superuser},
	"DropRole":   {"DROP ROLE m_group": superuser},
	"GrantRole":  {"GRANT m_group TO m_stranger": superuser},
	"Grant":      {"GRANT SELECT ON m.t TO m_group": granted, "GRANT EXECUTE ON FUNCTION m.plus TO m_group": granted}, // without the grant option it only warns and grants nothing
}

// declared returns the matches of a pattern in the source files of a package.
func declared(t *testing.T, dir, pattern string) (names []string) {
	files, _ := filepath.Glob(filepath.Join("../../..", dir, "*.go"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
	}
	if len(names) == 0 {
		t.Fatalf("%s has nothing like %s", dir, pattern)
	}
	return names
}

// withoutSQL lists the protocols that do not accept SQL, with the tests of their matrices.
var withoutSQL = map[string]func(*testing.T){"resp": TestMatrixOfKeyspaces, "ilp": TestMatrixOfLines}

func TestMatrixIsComplete(t *testing.T) {
	for _, kind := range declared(t, "gateway-svc/internal/sql/ast", `func \(\*(\w+)\) stmt\(\)`) {
		if len(statements[kind]) == 0 {
			t.Errorf("statement %s has no row", kind)
		}
	}
	for _, kind := range declared(t, "services/schema/plan", `func \(\*(\w+)\) Kind\(\)`) {
		if !slices.ContainsFunc(operations(plan.Table{}), func(o operation) bool { return fmt.Sprintf("%T", o.op) == "*plan."+kind }) {
			t.Errorf("operation %s has no row", kind)
		}
	}
	for _, door := range declared(t, "frontend-svc/frontend", `\{(\w+)\.Protocol, &`) {
		if door = strings.Replace(door, "web", "http", 1); !slices.Contains(doors.Names(), door) {
			t.Errorf("protocol %s is not in package doors", door)
		} else if !slices.Contains(doors.WithSQL(), door) && withoutSQL[door] == nil {
			t.Errorf("protocol %s does not accept SQL and has no matrix of its own", door)
		}
	}
	for _, verb := range verbs() {
		if !slices.ContainsFunc(slices.Concat(requests, ingestions, traversals, searches), func(r request) bool { return r.verb == verb }) {
			t.Errorf("verb %s has no row", verb)
		}
	}
}

// checkAccess checks a user's result against that user's privilege level.
func checkAccess(t *testing.T, what string, is, must privilegeLevel, state, told string) {
	t.Helper()
	want := ""
	if must == nobody {
		want = "0A000"
	} else if is < must {
		want = "42501"
	}
	if state != want || is < unlimited && strings.Contains(told, "secret") {
		t.Errorf("%s: got %s %s, want %q", what, state, told, want)
	}
}

func TestStatements(t *testing.T) {
	s := matrix(t)
	for _, door := range doors.Names() {
		if _, err := doors.Dial(bounded(t), door, s.addr, denied, password); doors.State(err) != "28000" {
			t.Errorf("%s at %s: %v", denied, door, err)
		}
	}
	for _, door := range doors.WithSQL() {
		for _, column := range columns {
			c := s.at(t, door, column.user)
			if got := c.must(t, "SELECT count(*) FROM pg_class WHERE relname = 'kept'"); got != "[[1]]" {
				t.Fatalf("the matrix has no objects: %s", got)
			}
			for _, rows := range statements {
				for text, must := range rows {
					if lacks(door, text) && column.is >= must {
						must = nobody
					}
					state, told := c.try(t, text)
					checkAccess(t, fmt.Sprintf("%s at %s: %s", column.user, door, text), column.is, must, state, told)
				}
			}
		}
	}
}

// lacks reports whether a protocol has no messages for a statement.
func lacks(door, text string) bool {
	return door != "pgwire" && strings.Contains(text, "STDOUT") || door == "http" && strings.HasPrefix(text, "LISTEN")
}

// try runs one row of the statement matrix.
func (c session) try(t *testing.T, text string) (state, told string) {
	text, alone := strings.CutPrefix(text, "!")
	if !alone {
		text = "BEGIN; " + text
	}
	rows, err := c.Query(bounded(t), text)
	c.must(t, "ROLLBACK; DEALLOCATE ALL")
	switch state = doors.State(err); {
	case state == "" && err != nil:
		t.Fatalf("%s: %v", text, err)
	case state == "25001" && strings.Contains(err.Error(), "left a transaction open"): // over HTTP this means that the whole script ran
		state = ""
	}
	return state, fmt.Sprint(rows, err)
}
