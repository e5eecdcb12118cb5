package routines

import (
	"strings"
	"testing"
)

func TestCalls(t *testing.T) {
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, string){
		"volatility": volatility, "inlining": inlining, "partial index": partialIndex, "replacement": replacement,
		"hidden rows": hiddenRows, "execute privilege": executePrivilege, "owner of all objects": ownerOfAllObjects,
		"altered types": alteredTypes,
	} {
		t.Run(name, func(t *testing.T) { test(t, dsn) })
	}
}

// wantInPlan checks that a statement's plan contains one text and lacks another.
func (c *client) wantInPlan(sql, present, absent string) {
	c.t.Helper()
	if plan := c.ask("EXPLAIN " + sql); !strings.Contains(plan, present) || strings.Contains(plan, absent) {
		c.t.Errorf("%s: got the plan %s, want %q and no %q", sql, plan, present, absent)
	}
}

// A volatile function runs once for each row, and a stable one never runs in a branch that is not taken.
func volatility(t *testing.T, dsn string) {
	c := connectToSchema(t, dsn)
	c.do(`CREATE TABLE t AS SELECT generate_series(1, 3) AS id;
		CREATE FUNCTION noisy() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'called'; RETURN 1; END $$;
		CREATE FUNCTION steady() RETURNS int LANGUAGE plpgsql STABLE AS $$ BEGIN RAISE NOTICE 'called'; RETURN 1; END $$;
		CREATE FUNCTION doubled(n int) RETURNS int LANGUAGE sql RETURN n + n`)
	for sql, want := range map[string]int{
		"SELECT noisy() FROM t":                                       3,
		"SELECT noisy(), noisy() FROM t":                              6,
		"SELECT FROM t WHERE noisy() = 1":                             3,
		"SELECT FROM t WHERE id = noisy()":                            3,
		"SELECT doubled(noisy()) FROM t":                              3,
		"SELECT n, n FROM (SELECT noisy() AS n FROM t) s WHERE n = 1": 3,
		"SELECT noisy() FROM t LIMIT 1":                               1,
		"UPDATE t SET id = id * noisy()":                              3,
		"SELECT noisy() FROM t WHERE false":                           0,
		"SELECT CASE WHEN id > 3 THEN steady() END FROM t":            0,
		"SELECT coalesce(id, steady()) FROM t":                        0,
		"SELECT FROM t WHERE CASE WHEN id > 3 THEN steady() = 1 END":  0,
		"EXPLAIN SELECT noisy()":                                      0,
	} {
		c.notices = nil
		if c.do(sql); len(c.notices) != want {
			t.Errorf("%s: got %d calls, want %d", sql, len(c.notices), want)
		}
	}
}

// A function that is one expression costs nothing at run time, so conditions with it can use indexes.
func inlining(t *testing.T, dsn string) {
	c := connectToSchema(t, dsn)
	c.do(`CREATE TABLE t (id int PRIMARY KEY, name text);
		CREATE INDEX by_name ON t (lower(name));
		CREATE FUNCTION fold(text) RETURNS text LANGUAGE sql IMMUTABLE RETURN lower($1);
		CREATE FUNCTION opaque(s text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN s := lower(s); RETURN s; END';
		INSERT INTO t VALUES (1, 'Ada'), (2, 'Bob')`)
	c.wantInPlan("SELECT id FROM t WHERE fold(name) = 'ada'", "by_name", "fold")
	c.wantInPlan("SELECT id FROM t WHERE opaque(name) = 'ada'", "opaque", "by_name")
	c.want("SELECT id FROM t WHERE fold(name) = opaque('ADA') AND opaque(name) = 'ada'", "1")
	c.want("CREATE INDEX ON t (opaque(name))", "0A000")
}

// The job queue River keeps jobs unique with a partial index whose condition calls a function.
func partialIndex(t *testing.T, dsn string) {
	c := connectToSchema(t, dsn)
	c.do(`CREATE TYPE state AS ENUM ('available', 'completed');
		CREATE TABLE jobs (id serial PRIMARY KEY, key bytea, states bit(8), state state NOT NULL DEFAULT 'available');
		CREATE FUNCTION in_mask(mask bit(8), state state) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
			SELECT CASE state WHEN 'available' THEN get_bit(mask, 7) WHEN 'completed' THEN get_bit(mask, 5) ELSE 0 END = 1;
		$$;
		CREATE UNIQUE INDEX ON jobs (key) WHERE key IS NOT NULL AND states IS NOT NULL AND in_mask(states, state)`)
	const insert = `INSERT INTO jobs (key, states) VALUES ('k', '00000001')
		ON CONFLICT (key) WHERE key IS NOT NULL AND states IS NOT NULL AND in_mask(states, state) DO UPDATE SET key = excluded.key RETURNING id`
	c.want(insert, "1")
	c.want(insert, "1")
	c.do("UPDATE jobs SET state = 'completed'")
	c.want(insert, "3")
	c.want("UPDATE jobs SET state = 'available'", "23505")
	c.want("DROP FUNCTION in_mask", "2BP01")
}

// Another session's prepared statement follows changes to the functions that it calls.
func replacement(t *testing.T, dsn string) {
	c, other := connectToSchema(t, dsn), connectToSchema(t, dsn)
	c.do("CREATE FUNCTION f(bigint) RETURNS text LANGUAGE sql RETURN 'first'")
	other.want("PREPARE p AS SELECT f(1); EXECUTE p", "first")
	c.do("CREATE OR REPLACE FUNCTION f(bigint) RETURNS text LANGUAGE sql RETURN 'second'")
	other.want("EXECUTE p", "second")
	c.want("BEGIN; CREATE FUNCTION f(int) RETURNS text LANGUAGE sql RETURN 'closer'; SELECT f(1)", "closer")
	other.want("EXECUTE p", "second")
	c.do("COMMIT")
	other.want("EXECUTE p", "closer")
	c.do("DROP FUNCTION f(int), f(bigint)")
	other.want("EXECUTE p", "42883")
}

// A function in a condition is never called with a row that a policy or a barrier view hides.
func hiddenRows(t *testing.T, dsn string) {
	c := connectToSchema(t, dsn)
	c.do(`CREATE ROLE reader;
		CREATE TABLE t (id int PRIMARY KEY, v text);
		INSERT INTO t VALUES (1, 'open'), (2, 'secret');
		CREATE FUNCTION shown(v text) RETURNS bool LANGUAGE plpgsql STABLE COST 10000 AS $$ BEGIN v := upper(v); RETURN v = 'OPEN'; END $$;
		CREATE VIEW barrier WITH (security_barrier) AS SELECT * FROM t WHERE shown(v);
		ALTER TABLE t ENABLE ROW LEVEL SECURITY;
		CREATE POLICY p ON t USING (shown(v));
		GRANT ALL ON t, barrier TO reader;
		SET ROLE reader;
		CREATE FUNCTION tell(v text) RETURNS bool LANGUAGE plpgsql IMMUTABLE COST 0.001 AS $$ BEGIN RAISE NOTICE '%', v; RETURN true; END $$;
		CREATE FUNCTION fail(v text) RETURNS bool LANGUAGE sql IMMUTABLE RETURN 1 / (length(v) - 6) <> 7`)
	for _, sql := range []string{
		"SELECT FROM t WHERE ?", "SELECT FROM barrier WHERE ?", "SELECT FROM t WHERE id IN (1, 2) AND ?", "UPDATE t SET id = id WHERE ?",
		"UPDATE barrier SET id = id WHERE ?", "DELETE FROM t WHERE NOT ?", "SELECT FROM generate_series(1, 2) g JOIN t ON id = g AND ?",
	} {
		c.notices = nil
		c.do(strings.Replace(sql, "?", "fail(v)", 1))
		if c.do(strings.Replace(sql, "?", "tell(v)", 1)); strings.Join(c.notices, " ") != "open" {
			t.Errorf("%s: the function saw %q, want only the open row", sql, c.notices)
		}
	}
}

// A call requires EXECUTE even if it is inlined or its plan is cached.
func executePrivilege(t *testing.T, dsn string) {
	c, caller := connectToSchema(t, dsn), connectToSchema(t, dsn)
	c.do(`CREATE ROLE caller; CREATE ROLE author; SET ROLE author;
		CREATE FUNCTION f() RETURNS int LANGUAGE sql IMMUTABLE RETURN 1;
		CREATE VIEW v AS SELECT f();
		CREATE TABLE t (n int DEFAULT f());
		GRANT ALL ON v, t TO caller`)
	caller.do("SET ROLE caller; PREPARE p AS SELECT f()")
	calls := []string{"EXECUTE p", "SELECT f()", "SELECT * FROM f()", "TABLE v", "INSERT INTO t DEFAULT VALUES RETURNING n"}
	for _, step := range [][2]string{
		{"SELECT", "1"}, {"REVOKE ALL ON FUNCTION f FROM PUBLIC", "42501"}, {"GRANT EXECUTE ON FUNCTION f TO caller", "1"},
	} {
		c.do(step[0])
		for _, sql := range calls {
			caller.want(sql, step[1])
		}
	}
	c.do("ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC; CREATE FUNCTION g() RETURNS int LANGUAGE sql RETURN 2")
	caller.want("SELECT g()", "42501")
	c.want("SELECT g()", "2")
	c.want("RESET ROLE; DROP ROLE caller", "2BP01")
}

// A role that owns all objects still cannot change code that runs with another role's privileges.
func ownerOfAllObjects(t *testing.T, dsn string) {
	c := connectToSchema(t, dsn)
	c.do(`CREATE ROLE migrator IN ROLE pg_own_all_objects;
		CREATE FUNCTION f() RETURNS int LANGUAGE sql SECURITY DEFINER RETURN 1;
		SET ROLE migrator`)
	c.want("CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE sql SECURITY DEFINER RETURN 2", "42501")
	c.want("ALTER FUNCTION f SET search_path = pg_temp", "42501")
	c.want("CREATE FUNCTION g() RETURNS int LANGUAGE sql SECURITY DEFINER RETURN 2; SELECT g()", "2")
	c.want("ALTER FUNCTION g OWNER TO nodedb", "42501")
}

// Variables follow the changes that a routine makes to their types.
func alteredTypes(t *testing.T, dsn string) {
	c := connectToSchema(t, dsn)
	c.do(`CREATE TYPE c AS (a int, b text, n int); CREATE TABLE t (a int, b text, n int);
		CREATE FUNCTION widen() RETURNS c LANGUAGE plpgsql AS $$
			DECLARE v c := (5, 'x', 7); BEGIN ALTER TYPE c ALTER ATTRIBUTE a TYPE float8; RETURN v; END $$;
		CREATE FUNCTION widen_all() RETURNS c[] LANGUAGE plpgsql AS $$
			DECLARE v c := (5, 'x', 7); BEGIN ALTER TYPE c ALTER ATTRIBUTE a TYPE float8; RETURN ARRAY[v]; END $$`)
	const widen = "ALTER TYPE c ALTER ATTRIBUTE a TYPE float8;"
	for _, tc := range []struct{ change, show, want string }{
		{widen, "(SELECT (v).a + 1), v.a / 2, (list[1]).a + 1, (r.inside).a + 1", "(6,2.5,6,6)"},
		{widen + "v := (1.5, 'y', 8);", "v.a + 1, v", `(2.5,"(1.5,y,8)")`},
		{"ALTER TYPE c DROP ATTRIBUTE a;", "(v).b, v.n, list", `(x,7,"{""(x,7)""}")`},
		{"ALTER TYPE c ADD ATTRIBUTE z int; v.z := 9;", "v, (list[1]).z", `("(5,x,7,9)",)`},
		{"ALTER TYPE c RENAME ATTRIBUTE n TO m;", "v.m, (v).m", "(7,7)"},
		{"ALTER TABLE t DROP COLUMN b;", "w.n, (w).n", "(7,7)"},
		{"BEGIN " + widen + " v.a := v.a + 1; RAISE division_by_zero; EXCEPTION WHEN OTHERS THEN END;", "v.a / 4, (v).a / 4", "(1,1)"},
		{"FOR r IN SELECT v AS inside FROM generate_series(1, 2) LOOP " + widen + " END LOOP;", "(r.inside).a + 1, 0", "(6,0)"},
		{"ALTER TYPE c ALTER ATTRIBUTE b TYPE int;", "v, 0", "22P02"},
		{"", "(widen()).a + 1, 0", "42804"},
		{"", "((widen_all())[1]).a + 1, 0", "42804"},
	} {
		c.notices = nil
		_, err := c.query(`BEGIN; DO $$ DECLARE v c := (5, 'x', 7); list c[] := ARRAY[v]; w t := (5, 'x', 7); r record;
			BEGIN SELECT v AS inside INTO r; ` + tc.change + ` RAISE NOTICE '%', ROW(` + tc.show + `); END $$`)
		got := strings.Join(c.notices, " ")
		if err != nil {
			got = code(err)
		}
		if c.do("ROLLBACK"); got != tc.want {
			t.Errorf("%s %s: got %s (%v), want %s", tc.change, tc.show, got, err, tc.want)
		}
	}
}
