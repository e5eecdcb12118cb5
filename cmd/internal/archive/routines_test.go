package archive

import (
	"testing"

	"nodedb.internal/services/testkit/length"
)

// Routines are restored with the objects that call them, although each side depends on the other.
func TestRoutines(t *testing.T) {
	length.Long(t)
	d := start(t)
	d.exec(
		`CREATE ROLE clerk`, `CREATE TYPE mood AS ENUM ('sad', 'ok')`,
		`CREATE FUNCTION fold(text) RETURNS text LANGUAGE sql IMMUTABLE RETURN lower($1)`,
		`CREATE FUNCTION usual(m mood DEFAULT 'ok') RETURNS mood LANGUAGE plpgsql AS 'BEGIN RETURN m; END'`,
		`CREATE FUNCTION valid(n int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN n > 0; END'`,
		`CREATE DOMAIN positive AS int CHECK (valid(VALUE))`,
		`CREATE TABLE t (id positive PRIMARY KEY CHECK (valid(id)), name text, m mood DEFAULT usual())`, `CREATE UNIQUE INDEX ON t (fold(name))`,
		`CREATE FUNCTION everything() RETURNS SETOF t LANGUAGE sql BEGIN ATOMIC SELECT id, name, m FROM t; END`,
		`CREATE FUNCTION joined(text, text) RETURNS text LANGUAGE sql STRICT RETURN $1 || fold($2)`,
		`CREATE AGGREGATE chain(text) (sfunc = joined, stype = text)`,
		`CREATE VIEW v AS SELECT chain(name ORDER BY id) FROM everything()`,
		`REVOKE ALL ON FUNCTION usual FROM PUBLIC`, `ALTER FUNCTION valid OWNER TO clerk`, `COMMENT ON FUNCTION fold IS 'noted'`,
		`INSERT INTO t VALUES (1, 'A'), (2, 'B')`,
	)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		`SELECT oid::regprocedure::text, proowner::regrole::text, proacl::text, obj_description(oid, 'pg_proc')
			FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1`,
		`INSERT INTO t VALUES (3, 'a'), (4, 'C') ON CONFLICT (fold(name)) DO NOTHING RETURNING id, m::text`, `TABLE v`,
		`SELECT count(*) FROM pg_depend WHERE refclassid = 'pg_proc'::regclass`,
	} {
		if got, want := to.rows(sql), d.rows(sql); got != want || got == "" {
			t.Errorf("%s: got\n%s\nwant\n%s", sql, got, want)
		}
	}
}
