package routines

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	native "nodedb.internal/client"
	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
	"nodedb.internal/test/e2e/doors"
)

// The scripts triggers.sql and triggerddl.sql in test/sqldiff compare triggers with PostgreSQL's. These
// tests cover what a script cannot: several sessions, other protocols, limits and deliberate differences.
func TestTriggers(t *testing.T) {
	length.Long(t)
	t.Parallel()
	db := cluster.Open(t, embedded.Config{Metrics: "127.0.0.1:0"})
	for name, test := range map[string]func(*testing.T, *cluster.Database){
		"update_waits": testUpdateWaitsForARowLock, "upsert_waits": testConflictingRowVanishes,
		"cached_cascade": testNewTriggerOnAGrandchild, "skipped_cascade": testSkippedCascadeLeavesNoOrphan,
		"folding": testFoldedAndFiredTriggersAgree, "documents": testDocumentOperationsFireTriggers,
		"deferred": testDeferredTriggers, "limits": testTriggerLimits, "many_rows": testTriggersOnManyRows,
		"explain": testExplainAnalyzeFiresTriggers,
	} {
		t.Run(name, func(t *testing.T) { test(t, db) })
	}
}

// createSay creates a trigger function that reports each call in a notice.
const createSay = `CREATE FUNCTION say() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN RAISE NOTICE '% % % %', TG_WHEN, TG_OP, OLD, NEW; RETURN coalesce(NEW, OLD); END $$;`

// wantFired checks and forgets the notices that the session has received.
func (c *client) wantFired(want ...string) {
	c.t.Helper()
	if !slices.Equal(c.notices, want) {
		c.t.Errorf("got notices %q, want %q", c.notices, want)
	}
	c.notices = nil
}

// requireEmbedded skips a test that needs the addresses of a database in this process.
func requireEmbedded(t *testing.T, db *cluster.Database) *embedded.DB {
	if db.Embedded() == nil {
		t.Skip("needs an embedded database")
	}
	return db.Embedded()
}

// sumOfMetric returns the sum of all series of a metric.
func sumOfMetric(t *testing.T, db *embedded.DB, name string) (sum float64) {
	t.Helper()
	res, err := http.Get("http://" + db.MetricsAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	page, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^`+name+`(?:\{.*\})? (.*)$`).FindAllSubmatch(page, -1) {
		n, _ := strconv.ParseFloat(string(m[1]), 64)
		sum += n
	}
	return sum
}

// startAndAwaitRowLock is like start, but returns only when the script waits for a row lock.
func (c *client) startAndAwaitRowLock(db *embedded.DB, sql string) (wait func() string) {
	const waits = "nodedb_shard_lock_waits_total"
	before := sumOfMetric(c.t, db, waits)
	wait = c.start(sql)
	for begin := time.Now(); sumOfMetric(c.t, db, waits) == before; {
		if time.Since(begin) > waitTimeout {
			c.t.Fatalf("%s does not wait for a row lock", sql)
		}
	}
	return wait
}

func testUpdateWaitsForARowLock(t *testing.T, db *cluster.Database) {
	server, holder, waiter := requireEmbedded(t, db), connectToSchema(t, db.DSN()), connectToSchema(t, db.DSN())
	holder.do(createSay + `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0);
		CREATE TRIGGER b BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION say();
		CREATE TRIGGER a AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION say()`)
	for _, rest := range []string{"WHERE id = 1", "WHERE n >= 0", "FROM (VALUES (1)) v (k) WHERE id = k"} {
		holder.do("BEGIN; UPDATE t SET n = 10")
		wait := waiter.startAndAwaitRowLock(server, "UPDATE t SET n = n + 1 "+rest+" RETURNING n")
		holder.do("COMMIT")
		if got := wait(); got != "11" {
			t.Errorf("%s: got %s, want 11", rest, got)
		}
		waiter.wantFired("BEFORE UPDATE (1,10) (1,11)", "AFTER UPDATE (1,10) (1,11)")
	}
}

func testConflictingRowVanishes(t *testing.T, db *cluster.Database) {
	server, holder, waiter := requireEmbedded(t, db), connectToSchema(t, db.DSN()), connectToSchema(t, db.DSN())
	holder.do(createSay + `CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE); INSERT INTO t VALUES (1, 1);
		CREATE TRIGGER b BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION say();
		CREATE TRIGGER a AFTER INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION say()`)
	for action, hold := range map[string]string{
		"(id) DO UPDATE SET u = 2": "SELECT FROM t FOR UPDATE",
		"(u) DO UPDATE SET u = 2":  "SELECT FROM t FOR UPDATE",
		"(id) DO NOTHING":          "DELETE FROM t", // As in PostgreSQL, it does not wait for a mere lock.
	} {
		holder.do("BEGIN; " + hold)
		wait := waiter.startAndAwaitRowLock(server, "INSERT INTO t VALUES (1, 1) ON CONFLICT "+action+" RETURNING u")
		holder.do("DELETE FROM t; COMMIT")
		if got := wait(); got != "1" {
			t.Errorf("%s: got %s, want 1", action, got)
		}
		waiter.wantFired("BEFORE INSERT <NULL> (1,1)", "AFTER INSERT <NULL> (1,1)")
	}
	waiter.want("INSERT INTO t VALUES (2, 1) ON CONFLICT DO NOTHING RETURNING u", "")
	waiter.wantFired("BEFORE INSERT <NULL> (2,1)")
	waiter.want("UPSERT INTO t VALUES (1, 5), (2, 6) RETURNING u", "5 6")
	waiter.wantFired("BEFORE INSERT <NULL> (1,5)", "BEFORE UPDATE (1,1) (1,5)", "BEFORE INSERT <NULL> (2,6)", "AFTER UPDATE (1,1) (1,5)", "AFTER INSERT <NULL> (2,6)")
}

const threeGenerations = `CREATE TABLE parent (id int PRIMARY KEY);
	CREATE TABLE child (id int PRIMARY KEY REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE grandchild (id int REFERENCES child ON DELETE CASCADE ON UPDATE CASCADE);
	INSERT INTO parent SELECT generate_series(1, 9); INSERT INTO child TABLE parent; INSERT INTO grandchild TABLE parent;`

func testNewTriggerOnAGrandchild(t *testing.T, db *cluster.Database) {
	admin, c := connectToSchema(t, db.DSN()), connectToSchema(t, db.DSN())
	admin.do(createSay + threeGenerations)
	for id := range 4 { // The statements share a cached plan.
		c.do(fmt.Sprintf("DELETE FROM parent WHERE id = %d", id))
	}
	admin.do("CREATE TRIGGER a AFTER DELETE ON grandchild FOR EACH ROW EXECUTE FUNCTION say()")
	c.do("DELETE FROM parent WHERE id = 4")
	c.wantFired("AFTER DELETE (4) <NULL>")
}

func testExplainAnalyzeFiresTriggers(t *testing.T, db *cluster.Database) {
	c := connectToSchema(t, db.DSN())
	c.do(createSay + threeGenerations + `CREATE TRIGGER a AFTER DELETE ON grandchild FOR EACH ROW EXECUTE FUNCTION say();
		CREATE TRIGGER b BEFORE INSERT ON parent FOR EACH ROW EXECUTE FUNCTION say();
		CREATE TRIGGER a AFTER INSERT ON parent EXECUTE FUNCTION say()`)
	c.do("EXPLAIN INSERT INTO parent VALUES (10)")
	c.wantFired()
	c.do("EXPLAIN ANALYZE INSERT INTO parent VALUES (10)")
	c.wantFired("BEFORE INSERT <NULL> (10)", "AFTER INSERT <NULL> <NULL>")
	c.do("EXPLAIN ANALYZE DELETE FROM parent WHERE id = 1")
	c.wantFired("AFTER DELETE (1) <NULL>")
}

func testSkippedCascadeLeavesNoOrphan(t *testing.T, db *cluster.Database) {
	c := connectToSchema(t, db.DSN())
	c.do(threeGenerations + `CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN RETURN CASE WHEN TG_OP = 'UPDATE' THEN OLD END; END $$;
		CREATE TRIGGER keep BEFORE UPDATE OR DELETE ON grandchild FOR EACH ROW EXECUTE FUNCTION keep()`)
	c.want("DELETE FROM parent WHERE id = 1", "23503")
	c.want("UPDATE parent SET id = 10 WHERE id = 1", "23503")
	c.do("ALTER TABLE grandchild DISABLE TRIGGER ALL")
	c.wantFired(`the foreign keys of table "grandchild" are still enforced while its triggers are disabled`)
	c.do("SET session_replication_role = replica")
	c.wantFired("foreign keys are still enforced while session_replication_role is replica")
	c.want("INSERT INTO grandchild VALUES (99)", "23503")
	c.want("DELETE FROM parent WHERE id = 1; SELECT count(*) FROM grandchild", "8")
}

// Two tables have the same triggers, but a variable keeps those of one table from being folded. Random
// writes through all protocols must give the same rows and errors on both.
func testFoldedAndFiredTriggersAgree(t *testing.T, db *cluster.Database) {
	server, admin := requireEmbedded(t, db), connectToSchema(t, db.DSN())
	for table, declare := range map[string]string{"folded": "", "fired": "DECLARE unused int;"} {
		admin.do(fmt.Sprintf(`CREATE TABLE %[1]s (id serial PRIMARY KEY, code varchar(3) NOT NULL, n int CHECK (n < 90), edits int2 DEFAULT 0,
				u int UNIQUE, half int GENERATED ALWAYS AS (n / 2) STORED);
			CREATE FUNCTION tidy_%[1]s() RETURNS trigger LANGUAGE plpgsql AS $$ %[2]s
			BEGIN
				NEW.code := coalesce(upper(NEW.code), 'N' || NEW.id * 7);
				IF NEW.n < 3 THEN RETURN NEW; ELSIF NEW.n %% 5 = 0 THEN NEW.u := NEW.n; ELSE NEW.u := NEW.half; END IF;
				IF TG_OP = 'UPDATE' THEN NEW.n := NEW.n + 60 / (NEW.n - 7); END IF;
				RETURN NEW;
			END $$;
			CREATE FUNCTION count_%[1]s() RETURNS trigger LANGUAGE plpgsql AS $$ %[2]s
			BEGIN IF NEW IS DISTINCT FROM OLD THEN NEW.edits := OLD.edits + 1; END IF; RETURN NEW; END $$;
			CREATE TRIGGER a BEFORE INSERT OR UPDATE OF n ON %[1]s FOR EACH ROW EXECUTE FUNCTION tidy_%[1]s();
			CREATE TRIGGER b BEFORE UPDATE ON %[1]s FOR EACH ROW WHEN (OLD.id %% 4 <> 0) EXECUTE FUNCTION count_%[1]s()`, table, declare))
	}
	writes := []string{
		"INSERT INTO $t (n) VALUES ($n)", "INSERT INTO $t (code, n) VALUES ('ab', $n), (NULL, $k)", "UPDATE $t SET n = $n WHERE id = $k",
		"UPDATE $t SET n = n + $k, edits = 10 / (id % 3) WHERE id = $k", "UPDATE $t SET code = 'x' WHERE id <= $k", "UPDATE $t SET code = NULL, n = n WHERE id = $k",
		"INSERT INTO $t AS t (id, n) VALUES ($k, $n) ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n", "UPSERT INTO $t (id, n) VALUES ($k, $n)",
		"MERGE INTO $t USING (SELECT $k AS k) s ON id = k WHEN MATCHED THEN UPDATE SET n = $n WHEN NOT MATCHED THEN INSERT (n) VALUES ($n)",
		"DELETE FROM $t WHERE id = $k",
	}
	for _, write := range writes[:len(writes)-1] {
		for table, fires := range map[string]bool{"folded": false, "fired": true} {
			plan := admin.ask("EXPLAIN " + strings.NewReplacer("$t", table, "$n", "1", "$k", "1").Replace(write))
			if strings.Contains(plan, "triggers") != fires {
				t.Errorf("%s has this plan on table %s: %s", write, table, plan)
			}
		}
	}
	var clients []doors.Client
	for _, name := range doors.WithSQL() {
		c, err := doors.Dial(t.Context(), name, server.Addr, db.User(), db.Password())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		clients = append(clients, c)
	}
	rng, outcomes := rand.New(rand.NewPCG(seed.Of(t, 1), 0)), map[string]int{}
	for i := range length.Of(120, 500, 20000) {
		write, c := writes[i%len(writes)], clients[rng.IntN(len(clients))]
		write = strings.NewReplacer("$n", fmt.Sprint(rng.IntN(100)), "$k", fmt.Sprint(1+rng.IntN(20))).Replace(write)
		var states, rows [2]string
		for side, table := range []string{"folding.folded", "folding.fired"} {
			_, err := c.Query(t.Context(), strings.ReplaceAll(write, "$t", table))
			states[side], rows[side] = doors.State(err), admin.ask("SELECT t FROM "+table+" t ORDER BY id")
		}
		if outcomes[states[0]]++; states[0] != states[1] || rows[0] != rows[1] {
			t.Fatalf("%s: the folded triggers give %q and\n%s\nbut the fired ones give %q and\n%s", write, states[0], rows[0], states[1], rows[1])
		}
		if states[0] != "" { // The tables may have used different numbers of serial values before the error.
			admin.do(fmt.Sprintf("SELECT setval('folded_id_seq', %d), setval('fired_id_seq', %[1]d)", 1+rng.IntN(20)))
		}
	}
	if outcomes[""] == 0 || len(outcomes) < 3 {
		t.Errorf("the writes have too few kinds of outcome: %v", outcomes)
	}
}

func testDocumentOperationsFireTriggers(t *testing.T, db *cluster.Database) {
	server, admin := requireEmbedded(t, db), connect(t, db.DSN())
	admin.do(`CREATE COLLECTION people; CREATE TABLE people_log (n serial, what text);
		CREATE FUNCTION stamp_person() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.doc := NEW.doc || '{"seen": true}'; RETURN NEW; END $$;
		CREATE FUNCTION log_person() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO people_log (what) VALUES (TG_OP || ':' || coalesce(NEW.doc, OLD.doc)); RETURN NULL; END $$;
		CREATE TRIGGER stamp BEFORE INSERT OR UPDATE ON people FOR EACH ROW EXECUTE FUNCTION stamp_person();
		CREATE TRIGGER log AFTER INSERT OR UPDATE OR DELETE ON people FOR EACH ROW EXECUTE FUNCTION log_person()`)
	wantLog := func() {
		t.Helper()
		admin.want("WITH gone AS (DELETE FROM people_log RETURNING *) SELECT what FROM gone ORDER BY n",
			`INSERT:{"a": 1, "seen": true} UPDATE:{"a": 2, "seen": true} UPDATE:{"a": 2, "b": 3, "seen": true} DELETE:{"a": 2, "b": 3, "seen": true}`)
	}
	for _, step := range [][2]string{{"PUT", `{"a": 1}`}, {"PUT", `{"a": 2}`}, {"PATCH", `{"b": 3}`}, {"DELETE", ""}} {
		req, err := http.NewRequestWithContext(t.Context(), step[0], "http://"+server.Addr("http")+"/v1/collections/people/ada", strings.NewReader(step[1]))
		if err != nil {
			t.Fatal(err)
		}
		req.SetBasicAuth(db.User(), db.Password())
		req.Header.Set("Content-Type", "application/json")
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		if res.Body.Close(); res.StatusCode >= 300 || step[1] != "" && !strings.Contains(string(body), "seen") {
			t.Errorf("%s: %s %s", step, res.Status, body)
		}
	}
	wantLog()
	c, err := native.Connect(t.Context(), native.Config{Addrs: []string{server.Addr("native")}, User: db.User(), Password: db.Password()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i, err := range []error{
		c.Put(t.Context(), "people", "ada", map[string]int{"a": 1}), c.Put(t.Context(), "people", "ada", map[string]int{"a": 2}),
		c.Patch(t.Context(), "people", "ada", map[string]int{"b": 3}), c.Delete(t.Context(), "people", "ada"),
	} {
		if err != nil {
			t.Errorf("operation %d: %v", i, err)
		}
	}
	wantLog()
	for _, name := range []string{"nodedb_gateway_triggers_fired_total", "nodedb_gateway_tables_with_triggers"} {
		if sumOfMetric(t, server, name) == 0 {
			t.Errorf("%s is 0", name)
		}
	}
}

func testDeferredTriggers(t *testing.T, db *cluster.Database) {
	c := connectToSchema(t, db.DSN())
	c.do(`CREATE ROLE queuer; CREATE TABLE t (n int); GRANT INSERT ON t TO queuer; LISTEN committed;
		CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN
			RAISE NOTICE '% as %', NEW.n, current_user;
			PERFORM pg_notify('committed', NEW.n::text);
			IF NEW.n > 1 THEN INSERT INTO t VALUES (NEW.n - 1); END IF;
			RETURN NULL;
		END $$;
		CREATE CONSTRAINT TRIGGER late AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION late()`)
	c.do("BEGIN; SET ROLE queuer; INSERT INTO t VALUES (2); RESET ROLE")
	c.wantFired()
	c.do("COMMIT")
	c.wantFired("2 as queuer", "1 as queuer")
	c.do("INSERT INTO t VALUES (0)")
	c.wantFired("0 as " + db.User())
	for begin := time.Now(); len(c.notifications) < 3 && time.Since(begin) < waitTimeout; {
		c.do("SELECT")
	}
	if want := []string{"committed:2", "committed:1", "committed:0"}; !slices.Equal(c.notifications, want) {
		t.Errorf("got notifications %q, want %q", c.notifications, want)
	}
	c.do("BEGIN; INSERT INTO t VALUES (5); DROP TRIGGER late ON t; COMMIT")
	c.wantFired()
}

func testTriggerLimits(t *testing.T, db *cluster.Database) {
	c := connectToSchema(t, db.DSN())
	c.do(`CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE FUNCTION again() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO t VALUES (NEW.*); RETURN NEW; END';
		CREATE TABLE t (s text); CREATE COLLECTION kv TYPE KEY_VALUE (key text PRIMARY KEY); CREATE COLLECTION keys TYPE KEYSPACE;
		CREATE TIMESERIES points (time timestamptz)`)
	for _, name := range []string{"kv", "keys", "points"} {
		c.want("CREATE TRIGGER a AFTER INSERT ON "+name+" EXECUTE FUNCTION nothing()", "0A000")
	}
	const fill = "INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 700)"
	c.do("SET work_mem = '1MB'; CREATE CONSTRAINT TRIGGER a AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION nothing()")
	c.want(fill+", generate_series(1, 2) twice", "53200")
	c.want(fill+"; "+fill, "53200")
	c.want(fill+"; SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED; "+fill+"; SELECT count(*) FROM t", "1400")
	c.do("RESET work_mem; CREATE TRIGGER b BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION again()")
	c.want("INSERT INTO t VALUES ('x')", "54001")
	c.want("SELECT count(*) FROM t", "1400")
}

// A statement that needs several requests for its own rows keeps them and its unique keys consistent,
// also when its triggers make it send some of them early.
func testTriggersOnManyRows(t *testing.T, db *cluster.Database) {
	c := connectToSchema(t, db.DSN())
	c.do(`CREATE TABLE t (u int UNIQUE, seen int); CREATE TABLE totals (op text, n int);
		CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN IF NEW.u % 1000 = 0 THEN NEW.seen := (SELECT count(*) FROM t WHERE sign(u) = sign(NEW.u)); END IF; RETURN NEW; END $$;
		CREATE FUNCTION total() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO totals SELECT TG_OP, count(*) FROM n; RETURN NULL; END';
		CREATE TRIGGER look BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION look();
		CREATE TRIGGER i AFTER INSERT ON t REFERENCING NEW TABLE n EXECUTE FUNCTION total();
		CREATE TRIGGER u AFTER UPDATE ON t REFERENCING NEW TABLE n EXECUTE FUNCTION total()`)
	c.do("INSERT INTO t SELECT generate_series(1, 2500)")
	c.want("SELECT seen FROM t WHERE seen IS NOT NULL ORDER BY u", "999 1999")
	c.do("UPDATE t SET u = -u")
	c.want("INSERT INTO t VALUES (-2500)", "23505")
	c.want("INSERT INTO t SELECT generate_series(1, 2500); SELECT * FROM totals ORDER BY op", "INSERT 2500 INSERT 2500 UPDATE 2500")
}
