package archive

import (
	"strings"
	"testing"
)

func TestRolesAndGrantsAreRestored(t *testing.T) {
	d := start(t)
	d.exec(
		`CREATE TABLE first (a int)`, `DROP TABLE first`, // so that IDs differ
		`CREATE ROLE staff`, `CREATE USER ada CREATEROLE`, `GRANT staff, pg_monitor TO ada WITH ADMIN OPTION`,
		`CREATE SCHEMA a AUTHORIZATION ada CREATE TABLE t (id serial, x int) GRANT SELECT, UPDATE (x) ON t TO staff WITH GRANT OPTION`,
		`TRUNCATE a.t`, `GRANT USAGE ON a.t_id_seq TO PUBLIC`, `GRANT CREATE ON SCHEMA a, public TO staff`,
		`CREATE TYPE e AS ENUM ()`, `REVOKE ALL ON TYPE e FROM PUBLIC`, `REVOKE ALL ON FUNCTION pi() FROM PUBLIC`,
		`GRANT CREATE ON DATABASE nodedb TO staff`, `ALTER DATABASE nodedb OWNER TO ada`,
		`ALTER DEFAULT PRIVILEGES FOR ROLE ada IN SCHEMA a GRANT DELETE ON TABLES TO staff`,
	)
	if _, err := d.connect().Exec(t.Context(), `CREATE TEMP TABLE mine (a int); GRANT ALL ON mine TO ada`); err != nil {
		t.Fatal(err)
	}
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	const later = `CREATE TABLE a.later ()`
	d.exec(`SET ROLE ada; ` + later + `; RESET ROLE`)
	to.exec(`SET ROLE ada; ` + later + `; RESET ROLE`)
	got, want := to.rows(`SHOW GRANTS`), d.rows(`SHOW GRANTS`)
	if got != want || !strings.Contains(want, "pg_monitor") || !strings.Contains(want, "later") {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
