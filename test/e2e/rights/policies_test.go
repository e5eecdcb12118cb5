package rights

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/client"
	"nodedb.internal/client/protocol"
	"nodedb.internal/embedded"
	"nodedb.internal/test/e2e/doors"
)

// tenants creates a schema and a user with the given name. A policy with the given condition shows
// the user only tenant 1's rows of table t. It returns a session for the superuser and one for that
// user.
func tenants(t *testing.T, name, condition string) (admin, user session) {
	t.Helper()
	s := shared(t)
	admin = s.admin(t)
	admin.must(t, fmt.Sprintf(`CREATE USER %[1]s PASSWORD '%[2]s'; CREATE SCHEMA %[1]s; GRANT USAGE ON SCHEMA %[1]s TO %[1]s;
		SET search_path = %[1]s; CREATE TABLE members (who name, tenant int);
		CREATE TABLE t (id int PRIMARY KEY, tenant int, v text UNIQUE, n int CHECK (n < 100)); CREATE INDEX ON t (tenant);
		GRANT ALL ON t, members TO %[1]s; ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (%[3]s)`, name, password, condition))
	admin.must(t, "INSERT INTO members VALUES ('"+name+"', 1); INSERT INTO t VALUES (1, 1, '1', 1), (2, 2, 'secret', 0), (3, NULL, 'secret too', 0)")
	user = s.at(t, "pgwire", name)
	user.must(t, "SET app.tenant = 1")
	return admin, user
}

func (c session) wantRows(t *testing.T, want, text string, params ...any) {
	t.Helper()
	if got := c.must(t, text, params...); got != want {
		t.Errorf("%s: got %s, want %s", text, got, want)
	}
}

// These conditions are evaluated by shards, by the gateway, or by both.
var conditions = map[string]string{
	"setting":    "tenant = current_setting('app.tenant')::int",
	"computed":   "tenant + 0 = 1",
	"listed":     "tenant IN (SELECT tenant FROM members WHERE who = current_user)",
	"correlated": "id < 9 AND EXISTS (SELECT FROM members m WHERE m.tenant = t.tenant AND who = current_user)",
}

// Each of these statements fails for the superuser, on a row that must stay hidden from the user.
func TestNothingIsComputedOfHiddenRows(t *testing.T) {
	for name, condition := range conditions {
		admin, user := tenants(t, "leak_"+name, condition)
		for _, text := range []string{
			"SELECT id FROM t WHERE v::int = 1",
			"SELECT id FROM t WHERE id IN (1, 2, 3) AND 1 / n = 1",
			"SELECT id FROM t WHERE CASE WHEN v = 'secret' THEN 1 / length('') ELSE 1 END = 1",
			"SELECT id FROM t WHERE v <> 'secret' OR 1 / length('') = 1",
			"SELECT id FROM t WHERE v::int = (SELECT 1)",
			"SELECT id FROM t WHERE v::int = 1 FOR UPDATE",
			"SELECT id FROM t WHERE v::int IN (SELECT tenant FROM members)",
			"SELECT id FROM t ORDER BY v::int LIMIT 1",
			"SELECT max(v::int) FROM t",
			"SELECT max(id) FROM t WHERE v::int > 0",
			"SELECT DISTINCT v::int FROM t",
			"SELECT a.id FROM t a JOIN t b ON a.id = b.v::int",
			"SELECT count(t.id) FROM generate_series(1, 3) g LEFT JOIN t ON id = g AND v::int > 0",
			"SELECT sum((SELECT v::int FROM t WHERE id = g)) FROM generate_series(1, 3) g",
			"SELECT x FROM (SELECT v::int AS x FROM t) s WHERE x = 1",
			"UPDATE t SET n = 1 WHERE v::int = 1 RETURNING id",
			"UPDATE t SET n = v::int RETURNING id",
			"UPDATE t SET n = 1 FROM members m WHERE v::int = m.tenant RETURNING id",
			"WITH gone AS (DELETE FROM t WHERE v::int = 7) SELECT 1",
		} {
			if _, err := admin.Query(bounded(t), text); !strings.HasPrefix(doors.State(err), "22") {
				t.Errorf("%s shows nothing: the superuser gets %v", text, err)
			}
			user.wantRows(t, "[[1]]", text)
		}
		user.wantRows(t, "[]", "SELECT id FROM t WHERE v = 'secret' AND n = 1 / length('')")
		user.wantRows(t, "[]", "DELETE FROM t WHERE v::int = 7")
		_, err := user.Query(bounded(t), "INSERT INTO t VALUES (2, 1) ON CONFLICT (id) DO UPDATE SET n = t.v::int WHERE t.v::int > 0")
		if doors.State(err) != "42501" {
			t.Errorf("%s: a conflict with a hidden row: got %v, want 42501", name, err)
		}
		// Hidden rows are not locked either.
		user.must(t, "BEGIN; SELECT FROM t FOR UPDATE; UPDATE t SET n = 1")
		admin.wantRows(t, "[[2] [3]]", "SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED")
		user.must(t, "ROLLBACK")
	}
}

func TestUpsertUnderEveryPolicy(t *testing.T) {
	for name, condition := range conditions {
		admin, user := tenants(t, "upsert_"+name, condition)
		user.must(t, "UPSERT INTO t VALUES (1, 1, 'one', 5), (4, 1, 'four', 6)")
		user.fails(t, "42501", "UPSERT INTO t VALUES (5, 1, 'five', 7), (2, 1, 'mine', 7)")
		admin.wantRows(t, "[[1 5] [2 0] [3 0] [4 6]]", "SELECT id, n FROM t ORDER BY id")
	}
}

// After ON CONFLICT has waited for a row, it re-evaluates that row, which may now be hidden,
// deleted, or have a different key.
func TestConflictsThatWereWaitedFor(t *testing.T) {
	admin, user := tenants(t, "conflicts", conditions["correlated"])
	watcher := shared(t).admin(t)
	const byKey, byIndex = "(1, 1, 'new', 7) ON CONFLICT (id)", "(5, 1, '1', 7) ON CONFLICT (v)"
	for _, c := range []struct{ meanwhile, insert, want string }{
		{"UPDATE t SET tenant = 2 WHERE id = 1", byKey, "42501"},
		{"UPDATE t SET tenant = 2 WHERE id = 1", byIndex, "42501"},
		{"INSERT INTO t VALUES (5, 2)", "(5, 1) ON CONFLICT (id)", "42501"},
		{"INSERT INTO t VALUES (5, 1, '5', 20)", "(5, 1) ON CONFLICT (id)", "[[5 21]]"},
		{"UPDATE t SET n = 30 WHERE id = 1", byIndex, "[[1 31]]"},
		{"DELETE FROM t WHERE id = 1", byKey, "[[1 7]]"},
		{"UPDATE t SET tenant = 2, v = 'other' WHERE id = 1", byIndex, "[[5 7]]"},
	} {
		admin.must(t, "DELETE FROM t; INSERT INTO t VALUES (1, 1, '1', 1)")
		admin.must(t, "BEGIN; SELECT FROM t FOR UPDATE")
		if strings.HasPrefix(c.meanwhile, "INSERT") { // otherwise nothing would block the user
			admin.must(t, c.meanwhile)
			c.meanwhile = "SELECT"
		}
		done := make(chan string, 1)
		go func() {
			rows, err := user.Query(bounded(t), "INSERT INTO t VALUES "+c.insert+" DO UPDATE SET n = t.n + 1 RETURNING id, n")
			if err != nil {
				done <- doors.State(err)
			} else {
				done <- fmt.Sprint(rows)
			}
		}()
		for seen := 0; seen < 10 && len(done) == 0; { // pg_stat_activity does not distinguish waiting from running
			if watcher.must(t, "SELECT 1 FROM pg_stat_activity WHERE state = 'active' AND usename = 'conflicts'") != "[]" {
				seen++
			}
		}
		admin.must(t, c.meanwhile+"; COMMIT")
		if got := <-done; got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestExplainTellsNothingOfHiddenRows(t *testing.T) {
	for name, condition := range conditions {
		admin, user := tenants(t, "explain_"+name, condition)
		admin.must(t, "ANALYZE t")
		explain := func(guess string) string {
			plan := user.must(t, "EXPLAIN (ANALYZE, TIMING off, SUMMARY off) SELECT * FROM t WHERE v = '"+guess+"'")
			return strings.ReplaceAll(plan, guess, "?")
		}
		if hit, miss := explain("secret"), explain("sekret"); hit != miss || strings.Contains(hit, "cost=") {
			t.Errorf("%s: of a hidden row\n%s\nof none\n%s", name, hit, miss)
		}
		user.wantRows(t, "[[0]]", "SELECT count(*) FROM pg_stats WHERE tablename = 't'")
	}
}

func native(t *testing.T, user string) *client.Conn {
	t.Helper()
	c, err := client.Connect(bounded(t), client.Config{Addrs: []string{shared(t).addr("native")}, User: user, Password: password})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestDetailsHaveNoHiddenValues(t *testing.T) {
	admin, _ := tenants(t, "details", conditions["computed"])
	admin.must(t, `CREATE TABLE child (id int PRIMARY KEY, of int NOT NULL REFERENCES t ON DELETE SET NULL, note text);
		GRANT ALL ON child TO details; ALTER TABLE child ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON child FOR INSERT WITH CHECK (true);
		CREATE POLICY w ON t FOR UPDATE USING (true); CREATE VIEW small AS SELECT * FROM t WHERE n < 5 WITH CHECK OPTION; GRANT ALL ON small TO details`)
	admin.must(t, "INSERT INTO child VALUES (1, 1, 'secret')")
	user := native(t, "details")
	for text, want := range map[string]string{
		"UPDATE t SET n = 100":                    "23514 ",
		"UPDATE small SET n = 9 WHERE id = 2":     "44000 ",
		"INSERT INTO t VALUES (7, 1, 'secret')":   "23505 ",
		"DELETE FROM t":                           "23502 ",
		"INSERT INTO child VALUES (2, 8)":         `23503 Key is not present in table "t".`,
		"UPDATE t SET id = 5 WHERE id = 1":        `23503 Key is still referenced from table "child".`,
		"INSERT INTO t VALUES (7, 2, 'anything')": "42501 ",
	} {
		_, err := user.Query(bounded(t), text)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.SQLState+" "+e.Detail != want {
			t.Errorf("%s: got %#v, want %s", text, err, want)
		}
	}
}

func TestPoliciesAndConditionsUseKeys(t *testing.T) {
	admin, user := tenants(t, "keyed", conditions["setting"])
	admin.must(t, "INSERT INTO t SELECT g, g FROM generate_series(10, 2000) g")
	admin.must(t, "ANALYZE t")
	for text, want := range map[string]string{
		"SELECT * FROM t":                     "t_tenant_idx",
		"SELECT * FROM t WHERE v::int > 0":    "t_tenant_idx",
		"SELECT * FROM t WHERE id = 1":        "point get",
		"UPDATE t SET n = n + 1 WHERE id = 1": "update by point get",
	} {
		if plan := user.must(t, "EXPLAIN "+text); !strings.Contains(plan, want) {
			t.Errorf("%s has no %s: %s", text, want, plan)
		}
	}
}

func TestKeptPlansFollowPoliciesRolesAndSettings(t *testing.T) {
	admin, user := tenants(t, "kept", conditions["setting"])
	other := shared(t).at(t, "native", "kept")
	sees := func(c session, want string) {
		t.Helper()
		for range 3 { // until the plan is cached
			c.wantRows(t, want, "SELECT id FROM t WHERE id > $1 ORDER BY id", "0")
			c.wantRows(t, want, "SELECT id FROM t WHERE id > 0 ORDER BY id")
		}
	}
	other.fails(t, "42704", "SELECT id FROM t WHERE id = 1")
	other.must(t, "SET app.tenant = 2")
	sees(user, "[[1]]")
	sees(other, "[[2]]")
	for _, step := range [][2]string{
		{"CREATE ROLE kept_all; CREATE POLICY everything ON t TO kept_all USING (true)", "[[1]]"},
		{"GRANT kept_all TO kept", "[[1] [2] [3]]"},
		{"ALTER ROLE kept NOINHERIT", "[[1]]"},
		{"ALTER ROLE kept BYPASSRLS", "[[1] [2] [3]]"},
		{"ALTER ROLE kept NOBYPASSRLS", "[[1]]"},
		{"ALTER POLICY p ON t USING (tenant IS NULL)", "[[3]]"},
		{"ALTER TABLE t OWNER TO kept", "[[1] [2] [3]]"},
		{"ALTER TABLE t FORCE ROW LEVEL SECURITY", "[[3]]"},
		{"ALTER TABLE t DISABLE ROW LEVEL SECURITY", "[[1] [2] [3]]"},
	} {
		admin.must(t, step[0])
		sees(user, step[1])
	}
	// A session that reads while another transaction enables row security must not cache a plan
	// without policies.
	admin.must(t, "BEGIN; ALTER TABLE t ENABLE ROW LEVEL SECURITY")
	user.must(t, "SET statement_timeout = 50")
	user.fails(t, "57014", "SELECT id FROM t WHERE id > $1 ORDER BY id", "0")
	admin.must(t, "COMMIT")
	user.must(t, "RESET statement_timeout")
	sees(user, "[[3]]")
}

// A row that moved to another tenant while a statement waited for it is re-evaluated, starting with
// the policy.
func TestRowsThatWereWaitedFor(t *testing.T) {
	for _, name := range []string{"setting", "correlated"} {
		admin, user := tenants(t, "wait_"+name, conditions[name])
		watcher := shared(t).admin(t)
		for _, text := range []string{
			"UPDATE t SET n = 2 WHERE v::int = 1 RETURNING v",
			"DELETE FROM t USING members m WHERE v::int = m.tenant RETURNING v",
			"SELECT v FROM t WHERE v::int = 1 FOR UPDATE",
		} {
			admin.must(t, "UPDATE t SET tenant = 1, v = '1' WHERE id = 1")
			admin.must(t, "BEGIN; UPDATE t SET tenant = 2, v = 'new secret' WHERE id = 1")
			done := make(chan string, 1)
			go func() {
				rows, err := user.Query(bounded(t), text)
				done <- fmt.Sprint(rows, err)
			}()
			for seen := 0; seen < 3 && len(done) == 0; { // pg_stat_activity does not distinguish waiting from running
				if watcher.must(t, "SELECT 1 FROM pg_stat_activity WHERE state = 'active' AND usename = 'wait_"+name+"'") != "[]" {
					seen++
				}
			}
			admin.must(t, "COMMIT")
			if got := <-done; got != "[] <nil>" {
				t.Errorf("%s: %s: got %s", name, text, got)
			}
		}
	}
}

func TestOperationsOnEveryEngine(t *testing.T) {
	admin, _ := tenants(t, "engines", "true")
	root, user, ctx := native(t, embedded.User), native(t, "engines"), bounded(t)
	if _, err := root.Query(ctx, "SET search_path = engines"); err != nil {
		t.Fatal(err)
	}
	type doc = map[string]string
	mine, theirs := doc{"who": "engines"}, doc{"who": "other"}
	for name, definition := range map[string]string{
		"strict":        "TABLE strict (id text PRIMARY KEY, who text)",
		"strict_joined": "TABLE strict_joined (id text PRIMARY KEY, who text)",
		"loose_joined":  "COLLECTION loose_joined",
		"loose":         "COLLECTION loose",
		"kv":            "COLLECTION kv TYPE KEY_VALUE (id text PRIMARY KEY, who text)",
	} {
		admin.must(t, fmt.Sprintf(`CREATE %s; GRANT ALL ON %s TO engines; ALTER TABLE %[2]s ENABLE ROW LEVEL SECURITY;
			CREATE POLICY p ON %[2]s USING (who = current_user)`, definition, name))
		if strings.HasSuffix(name, "_joined") { // the gateway evaluates this policy
			admin.must(t, fmt.Sprintf(`ALTER POLICY p ON %s USING (EXISTS (SELECT FROM members m WHERE m.who::text = %[1]s.who))`, name))
		}
		admin.must(t, "INSERT INTO "+name+" (id, who) VALUES ('a', 'engines'), ('b', 'other')")
		var hidden, unknown doc
		etag, err := root.Get(ctx, name, "b", &hidden)
		if err != nil {
			t.Fatal(err)
		}
		// Each operation returns the same error for a hidden row as for a missing row.
		for what, do := range map[string]func(key string) error{
			"get":            func(key string) error { _, err := user.Get(ctx, name, key, &unknown); return err },
			"patch":          func(key string) error { return user.Patch(ctx, name, key, mine) },
			"put by ETag":    func(key string) error { return user.Put(ctx, name, key, mine, etag) },
			"delete":         func(key string) error { return user.Delete(ctx, name, key) },
			"delete by ETag": func(key string) error { return user.Delete(ctx, name, key, etag) },
		} {
			if got, want := do("b"), do("none"); got == nil || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s: %s: got %v, want %v", name, what, got, want)
			}
		}
		_, batch := user.Batch(ctx,
			client.Operation{Op: protocol.Put, Collection: name, Key: []string{"d"}, Document: `{"who": "engines"}`},
			client.Operation{Op: protocol.Put, Collection: name, Key: []string{"b"}, Document: `{"who": "engines"}`})
		for i, err := range []error{user.Put(ctx, name, "b", mine), user.Put(ctx, name, "a", theirs), user.Put(ctx, name, "c", theirs), user.Patch(ctx, name, "a", theirs), batch} {
			if doors.State(err) != "42501" {
				t.Errorf("%s: write %d: got %v, want 42501", name, i, err)
			}
		}
		if err := errors.Join(user.Put(ctx, name, "a", mine), user.Patch(ctx, name, "a", mine), user.Put(ctx, name, "c", mine), user.Delete(ctx, name, "a")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		const all = " WHERE id IN ('a', 'b', 'c', 'd') ORDER BY id"
		admin.wantRows(t, "[[b] [c]]", "SELECT id FROM "+name+all)
		for _, door := range doors.WithSQL() {
			shared(t).at(t, door, "engines").wantRows(t, "[[c]]", "SELECT id FROM "+name+all)
		}
		page, err := user.Do(ctx, client.Operation{Op: protocol.List, Collection: name})
		if name == "kv" && doors.State(err) != "0A000" || name != "kv" && (err != nil || strings.Contains(fmt.Sprint(page), "other")) {
			t.Errorf("%s: list: got %v, %v", name, page, err)
		}
	}
	shared(t).at(t, "pgwire", "engines").fails(t, "0A000", "COPY kv TO STDOUT")
}
