package rights

import "testing"

// These operations need a privilege on the database. They are not in the differential tests,
// because the database has a different name on the PostgreSQL side.
func TestCreatingInTheDatabase(t *testing.T) {
	s := shared(t)
	admin := s.admin(t)
	admin.must(t, `CREATE USER db_ann PASSWORD 'sesame'; CREATE USER db_bob PASSWORD 'sesame'`)
	ann, bob := s.at(t, "pgwire", "db_ann"), s.at(t, "pgwire", "db_bob")
	ann.fails(t, "42501", `CREATE SCHEMA db_a`)
	ann.fails(t, "42501", `COMMENT ON DATABASE nodedb IS 'mine'`)
	admin.must(t, `GRANT CREATE ON DATABASE nodedb TO db_ann, db_bob`)
	ann.fails(t, "42501", `CREATE SCHEMA db_a AUTHORIZATION db_bob`)
	ann.fails(t, "42501", `CREATE EXTENSION pg_stat_statements`)
	ann.must(t, `CREATE SCHEMA db_old CREATE TABLE t (a int) CREATE INDEX i ON t (a); ALTER SCHEMA db_old RENAME TO db_a`)
	bob.fails(t, "42501", `DROP INDEX IF EXISTS db_a.none`)

	// An extension belongs to its creator, and dropping it also removes its uses from other roles'
	// tables.
	ann.must(t, `CREATE EXTENSION "uuid-ossp" SCHEMA db_a; GRANT USAGE ON SCHEMA db_a TO db_bob`)
	bob.must(t, `CREATE SCHEMA db_b; CREATE TABLE db_b.t (id uuid DEFAULT db_a.uuid_generate_v4(), a int);
		CREATE VIEW db_b.v AS SELECT db_a.uuid_nil()`)
	bob.fails(t, "42501", `DROP EXTENSION "uuid-ossp" CASCADE`)
	bob.fails(t, "42501", `COMMENT ON EXTENSION "uuid-ossp" IS 'mine'`)
	ann.must(t, `DROP SCHEMA db_a CASCADE`)
	if got := bob.must(t, `INSERT INTO db_b.t (a) VALUES (1) RETURNING id IS NULL AND to_regclass('db_b.v') IS NULL`); got != bob.must(t, `SELECT true`) {
		t.Errorf("the default or the view is still there: %s", got)
	}

	// An ON COMMIT action runs whichever role the session has by then.
	admin.must(t, `BEGIN; CREATE TEMP TABLE db_gone (a int) ON COMMIT DROP; SET ROLE db_ann; COMMIT`)
	admin.fails(t, "42P01", `SELECT * FROM db_gone`)
	admin.must(t, `RESET ROLE`)
	admin.fails(t, "42501", `BEGIN; REVOKE TEMPORARY ON DATABASE nodedb FROM PUBLIC; SET LOCAL ROLE db_ann; CREATE TEMP TABLE db_no (a int)`)
	admin.must(t, `ROLLBACK`)
}
