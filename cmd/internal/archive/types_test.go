package archive

import "testing"

// Rows and keys contain the OIDs of their types, so a restore must preserve those OIDs.
func TestTypes(t *testing.T) {
	d := start(t)
	d.exec(
		`CREATE SCHEMA s`, `CREATE TYPE pair AS (n int)`, `CREATE TYPE s.mood AS ENUM ('sad', 'happy')`,
		`ALTER TYPE s.mood ADD VALUE 'ok' AFTER 'sad'`, `CREATE DOMAIN good AS s.mood DEFAULT 'ok' CHECK (VALUE > 'sad')`,
		`ALTER TYPE pair ADD ATTRIBUTE g good`, `CREATE TABLE t (m s.mood PRIMARY KEY, g good, p pair[] UNIQUE)`,
		`INSERT INTO t VALUES ('happy', 'ok', '{"(1,ok)"}'), ('ok', NULL, NULL)`,
	)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	to.exec(`CREATE TYPE pair AS ENUM ()`)
	if err := to.restore(store, m.Name()); codeOf(err) != "42710" {
		t.Fatalf("over another type of the name: %v", err)
	}
	to.exec(`DROP TYPE pair`)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		`CREATE TYPE later AS ENUM ('a')`, `ALTER TYPE s.mood RENAME VALUE 'ok' TO 'fine'`, `INSERT INTO t VALUES ('sad')`,
		`SELECT t::text FROM t ORDER BY m`, `SELECT p::text FROM t WHERE m = 'happy'`, `SELECT count(DISTINCT oid) FROM pg_enum`,
		`SELECT pg_get_constraintdef(oid) FROM pg_constraint ORDER BY 1`,
	} {
		if got, want := to.rows(sql), d.rows(sql); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", sql, got, want)
		}
	}
}
