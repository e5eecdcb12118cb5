package rights

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
)

// A role that may only reference a table must not get its column defaults evaluated with the
// privileges of the role that deletes from that table.
func TestActionsRunAsTheChildsOwner(t *testing.T) {
	admin := shared(t).admin(t)
	admin.must(t, `CREATE ROLE act_child; CREATE ROLE act_user; CREATE SCHEMA act; SET search_path = act;
		GRANT ALL ON SCHEMA act TO act_child, act_user; CREATE SEQUENCE theirs;
		CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent SELECT generate_series(0, 9);
		GRANT REFERENCES ON parent TO act_child; GRANT ALL ON parent TO act_user`)
	admin.must(t, `SET ROLE act_child; CREATE SEQUENCE own;
		CREATE TABLE c1 (p int DEFAULT setval('theirs', 500) * 0 REFERENCES parent ON DELETE SET DEFAULT);
		CREATE TABLE c2 (p int DEFAULT length(set_config('role', 'act_user', false)) * 0 REFERENCES parent ON DELETE SET DEFAULT);
		CREATE TABLE c3 (p int DEFAULT length(current_user) REFERENCES parent ON DELETE SET DEFAULT);
		CREATE TABLE c4 (p int DEFAULT nextval('own') * 0 REFERENCES parent ON UPDATE SET DEFAULT);
		CREATE TABLE c5 (p int REFERENCES parent ON DELETE SET NULL CHECK (p IS NOT NULL OR current_user = 'act_child'));
		CREATE MATERIALIZED VIEW m AS SELECT set_config('session_authorization', 'act_user', false) WITH NO DATA`)
	admin.must(t, `INSERT INTO c1 VALUES (1); INSERT INTO c2 VALUES (2); INSERT INTO c3 VALUES (3); INSERT INTO c4 VALUES (4);
		INSERT INTO c5 VALUES (5); RESET ROLE`)
	admin.fails(t, "42501", `DELETE FROM parent WHERE id = 1`)
	admin.fails(t, "42501", `DELETE FROM parent WHERE id = 2`)
	admin.fails(t, "42501", `REFRESH MATERIALIZED VIEW m`)
	admin.must(t, `DELETE FROM parent WHERE id = 3`)
	admin.wantRows(t, admin.must(t, `SELECT length('act_child'), true`), `SELECT p, current_user = session_user FROM c3`)
	admin.must(t, `SET ROLE act_user; UPDATE parent SET id = 44 WHERE id = 4; DELETE FROM parent WHERE id = 5`)
}

// A CHECK constraint can read session state, although shards have no sessions.
func TestChecksSeeTheSession(t *testing.T) {
	admin := shared(t).admin(t)
	admin.must(t, `CREATE SCHEMA chk; SET search_path = chk; SET app.tenant = 1;
		CREATE TABLE t (id int PRIMARY KEY, tenant int CHECK (tenant = current_setting('app.tenant')::int), who name CHECK (who = current_user))`)
	admin.must(t, `INSERT INTO t VALUES (1, 1, current_user); SET app.tenant = 2`)
	admin.must(t, `UPDATE t SET tenant = 2`)
	admin.fails(t, "23514", `UPDATE t SET tenant = 1`)
	admin.fails(t, "23514", `UPDATE t SET who = 'other' WHERE id = 1`)
	admin.must(t, `INSERT INTO t VALUES (1, 2) ON CONFLICT (id) DO UPDATE SET tenant = 2`)
	admin.fails(t, "23514", `INSERT INTO t VALUES (1, 2) ON CONFLICT (id) DO UPDATE SET tenant = 3`)
}

// A schema definition cannot bypass the EXECUTE privilege.
func TestDefinitionsNeedTheirFunctions(t *testing.T) {
	admin := shared(t).admin(t)
	admin.must(t, `CREATE ROLE def_ann; CREATE SCHEMA def AUTHORIZATION def_ann; SET search_path = def;
		REVOKE EXECUTE ON FUNCTION initcap(text), pg_total_relation_size(regclass) FROM PUBLIC`)
	admin.must(t, `SET ROLE def_ann; CREATE TABLE t (id int PRIMARY KEY, a text); CREATE DOMAIN d AS text CHECK (initcap(VALUE) <> '')`)
	admin.must(t, `INSERT INTO t VALUES (1, 'a')`)
	for _, text := range []string{
		`ALTER TABLE t ADD b bigint DEFAULT pg_total_relation_size('t')`,
		`ALTER TABLE t ADD b text GENERATED ALWAYS AS (initcap(a)) STORED`,
		`ALTER TABLE t ALTER a TYPE text USING initcap(a)`,
		`ALTER TABLE t ADD CHECK (initcap(a) <> '')`,
		`CREATE INDEX ON t (initcap(a))`,
		`CREATE INDEX ON t (id) WHERE initcap(a) <> ''`,
		`SELECT a::d FROM t`,
	} {
		admin.fails(t, "42501", text)
	}
	admin.must(t, `ALTER TABLE t ALTER a SET DEFAULT pg_total_relation_size('t')::text`) // it is evaluated with the inserting role's privileges
	admin.must(t, `RESET ROLE; GRANT EXECUTE ON FUNCTION initcap(text), pg_total_relation_size(regclass) TO PUBLIC`)
}

func TestTemporarySequencesAreTheirSessions(t *testing.T) {
	s := shared(t)
	one, other := s.admin(t), s.admin(t)
	one.must(t, `CREATE TEMP SEQUENCE seq_mine; SELECT nextval('seq_mine')`)
	const of = ` FROM pg_class WHERE relname = 'seq_mine'`
	other.fails(t, "0A000", `SELECT nextval(oid)`+of)
	other.fails(t, "0A000", `SELECT setval(oid, 5)`+of)
	other.wantRows(t, other.must(t, `SELECT true`), `SELECT pg_sequence_last_value(oid) IS NULL`+of)
	one.wantRows(t, one.must(t, `SELECT 2`), `SELECT nextval(oid)`+of)
}

// A failing COMMIT ends SET LOCAL ROLE, but its error must still hide what that role may not read.
func TestDeferredErrorsHideWhatTheBlocksRoleMayNotRead(t *testing.T) {
	s := shared(t)
	s.admin(t).must(t, `CREATE ROLE late_ann; CREATE SCHEMA late; GRANT USAGE ON SCHEMA late TO late_ann;
		CREATE TABLE late.t (id int PRIMARY KEY, a int, b text, UNIQUE (a, b) DEFERRABLE INITIALLY DEFERRED);
		INSERT INTO late.t VALUES (1, 1, 'hush'), (2, 2, 'hush'); GRANT UPDATE (a) ON late.t TO late_ann`)
	c, err := pgconn.Connect(bounded(t), "postgres://"+embedded.User+":"+password+"@"+s.addr("pgwire")+"/nodedb?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(bounded(t))
	for text, want := range map[string]string{
		`UPDATE late.t SET a = 1`:                                         "Key (a, b)=(1, hush) already exists.",
		`SET LOCAL ROLE late_ann; UPDATE late.t SET a = 1`:                "",
		`BEGIN; SET LOCAL ROLE late_ann; UPDATE late.t SET a = 1; COMMIT`: "",
	} {
		_, err := c.Exec(bounded(t), text).ReadAll()
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "23505" || e.Detail != want {
			t.Errorf("%s: got %#v, want the detail %q", text, err, want)
		}
	}
}
