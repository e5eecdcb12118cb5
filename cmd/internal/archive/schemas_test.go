package archive

import "testing"

func TestSchemasWithoutWhatIsTemporary(t *testing.T) {
	d := start(t)
	d.exec(
		`CREATE USER ada`, `CREATE SCHEMA a AUTHORIZATION ada`, `CREATE SCHEMA empty`, `COMMENT ON SCHEMA a IS 'hers'`,
		`CREATE EXTENSION "uuid-ossp" SCHEMA a`, `CREATE TABLE a.t (id serial PRIMARY KEY, u uuid DEFAULT a.uuid_nil())`,
		`CREATE TABLE t (id int REFERENCES a.t)`, `INSERT INTO a.t DEFAULT VALUES`, `INSERT INTO t VALUES (1)`,
		`ALTER SCHEMA public RENAME TO b`,
	)
	if _, err := d.connect().Exec(t.Context(), `CREATE TEMP TABLE mine (id serial); INSERT INTO mine DEFAULT VALUES`); err != nil {
		t.Fatal(err)
	}
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	if len(m.Tables) != 2 || len(m.Sequences) != 1 {
		t.Errorf("the backup has %d tables and %d sequences, want 2 and 1", len(m.Tables), len(m.Sequences))
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	for _, q := range []string{
		`SELECT nspname, pg_get_userbyid(nspowner), obj_description(oid, 'pg_namespace') FROM pg_namespace WHERE nspname !~ '^pg_' ORDER BY 1`,
		`SELECT id, u = a.uuid_nil() FROM a.t JOIN b.t USING (id)`,
		`SELECT pg_get_constraintdef(oid) FROM pg_constraint ORDER BY 1`,
		`INSERT INTO a.t DEFAULT VALUES RETURNING id, u::text`,
	} {
		if got, want := to.rows(q), d.rows(q); got != want {
			t.Errorf("%s: got %s, want %s", q, got, want)
		}
	}
}
