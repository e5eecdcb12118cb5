package rights

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/test/e2e/doors"
)

// Plans are cached, but privileges are checked on every execution.
func TestPlansObeyRevoke(t *testing.T) {
	s := shared(t)
	admin := s.admin(t)
	admin.must(t, "CREATE USER newcomer PASSWORD '"+password+"'; CREATE TABLE older (id int PRIMARY KEY)")
	admin.must(t, "CREATE SCHEMA shut; CREATE TABLE shut.t (id int); GRANT SELECT ON shut.t TO newcomer")
	for _, door := range doors.WithSQL() {
		const qualified = "SELECT FROM shut.t WHERE id = $1"
		const text = "SELECT id FROM older WHERE id = $1"
		c := s.at(t, door, "newcomer")
		c.fails(t, "42501", text, 1)
		admin.must(t, "GRANT SELECT ON older TO newcomer; GRANT USAGE ON SCHEMA shut TO newcomer")
		c.must(t, text, 1)
		c.must(t, qualified, 1)
		admin.must(t, "REVOKE SELECT ON older FROM newcomer; REVOKE USAGE ON SCHEMA shut FROM newcomer")
		c.fails(t, "42501", text, 1)
		c.fails(t, "42501", qualified, 1)
	}
}

func TestDetailsHideValues(t *testing.T) {
	s := shared(t)
	s.admin(t).must(t, `CREATE USER half PASSWORD '`+password+`'; CREATE SCHEMA half; GRANT USAGE ON SCHEMA half TO half; SET search_path = half;
		CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL CHECK (n < 9), hid text UNIQUE DEFAULT 'a, b', j jsonb DEFAULT '{"k": 1}' CHECK (NOT j ? 'no'));
		CREATE TABLE child (p int REFERENCES t);
		CREATE COLLECTION docs;
		CREATE VIEW v AS SELECT id, n FROM t WHERE n < 5 WITH CHECK OPTION;
		INSERT INTO t VALUES (1, 1); INSERT INTO child VALUES (1); INSERT INTO docs {id: 'a', pin: 1};
		GRANT SELECT (id), INSERT, UPDATE ON t TO half; GRANT INSERT ON child TO half; GRANT UPDATE ON v TO half;
		GRANT SELECT (id), UPDATE (doc) ON docs TO half`)
	c, err := pgconn.Connect(bounded(t), "postgres://half:"+password+"@"+s.addr("pgwire")+"/nodedb?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(bounded(t))
	for text, want := range map[string]string{
		"UPDATE t SET n = 9":                  "23514 Failing row contains (id, n) = (1, 9).",
		"UPDATE t SET n = NULL WHERE id = 1":  "23502 Failing row contains (id, n) = (1, null).",
		"UPDATE t SET j['no'] = '1'":          "23514 Failing row contains (id) = (1).",
		"INSERT INTO t (id, n) VALUES (2, 9)": "23514 Failing row contains (id, n) = (2, 9).",
		"INSERT INTO t (id, n, hid) VALUES (1, 1, '') ON CONFLICT (id) DO UPDATE SET n = 9": "23514 Failing row contains (id, n) = (1, 9).",
		"UPDATE v SET n = 7":                  "44000 Failing row contains (id, n) = (1, 7).",
		"INSERT INTO t (id, n) VALUES (2, 2)": "23505 ",
		"INSERT INTO t VALUES (1, 1, '')":     "23505 Key (id)=(1) already exists.",
		"INSERT INTO child VALUES (5)":        `23503 Key is not present in table "t".`,
		"UPDATE t SET id = 5":                 `23503 Key (id)=(1) is still referenced from table "child".`,
		"SELECT pin FROM docs":                "42501 ",
		"UPDATE docs SET other = pin":         "42501 ",
		"UPDATE docs SET pin = 2":             "",
		"UPSERT INTO docs {id: 'a'}":          "42501 ",
	} {
		got := ""
		_, err := c.Exec(bounded(t), text).ReadAll()
		if e, ok := errors.AsType[*pgconn.PgError](err); ok {
			got = e.Code + " " + e.Detail
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestWhoMayInterrupt(t *testing.T) {
	s := shared(t)
	admin := s.admin(t)
	for _, user := range []string{"worker", "foreman IN ROLE worker", "watchman IN ROLE pg_signal_backend", "passer"} {
		admin.must(t, "CREATE USER "+user+" PASSWORD '"+password+"'")
	}
	cancel := func(c session) string {
		pid := c.must(t, "SELECT pg_backend_pid()")
		return "SELECT pg_cancel_backend(" + pid[2:len(pid)-2] + ")"
	}
	worker := cancel(s.at(t, "pgwire", "worker"))
	for user, state := range map[string]string{"foreman": "", "watchman": "", "passer": "42501"} {
		c := s.at(t, "pgwire", user)
		c.fails(t, state, worker)
		c.fails(t, "42501", cancel(admin))
	}
}

// A materialized view's query runs with its owner's privileges, not with those of the role that
// refreshes it.
func TestRefreshIsTheOwners(t *testing.T) {
	admin := shared(t).admin(t)
	admin.must(t, `CREATE ROLE fresher; CREATE SCHEMA fresher AUTHORIZATION fresher; CREATE SEQUENCE public.not_his; SET ROLE fresher;
		CREATE MATERIALIZED VIEW draws AS SELECT setval('not_his', 5) WITH NO DATA;
		CREATE MATERIALIZED VIEW sets AS SELECT set_config('search_path', 'fresher', false), current_user::text AS who WITH NO DATA; RESET ROLE`)
	admin.fails(t, "42501", "REFRESH MATERIALIZED VIEW fresher.draws")
	admin.must(t, "REFRESH MATERIALIZED VIEW fresher.sets")
	if got := admin.must(t, "SELECT who, current_setting('search_path') FROM fresher.sets"); got != `[[fresher "$user", public]]` {
		t.Errorf("got %s", got)
	}
}
