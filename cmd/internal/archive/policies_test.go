package archive

import "testing"

// Policies are restored although tables and roles get different IDs, even if they refer to each
// other's tables.
func TestPolicies(t *testing.T) {
	d := start(t)
	d.exec(
		`CREATE ROLE ann`, `CREATE TABLE t (gone int, id int)`, `CREATE TABLE u (id int)`, `GRANT SELECT ON t, u TO ann`,
		`CREATE POLICY p ON t TO ann USING (id IN (TABLE u))`, `CREATE POLICY q ON u AS RESTRICTIVE FOR UPDATE USING (id IN (SELECT id FROM t))`,
		`COMMENT ON POLICY p ON t IS 'listed'`, `ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY, DROP gone`,
		`TRUNCATE u`, `INSERT INTO t VALUES (1), (2)`, `INSERT INTO u VALUES (2)`,
		`CREATE VIEW anns AS TABLE t`, `ALTER VIEW anns OWNER TO ann`,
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
		`SELECT p::text FROM pg_policies p ORDER BY 1`, `SELECT obj_description(oid, 'pg_policy') FROM pg_policy WHERE polname = 'p'`,
		`SELECT relrowsecurity, relforcerowsecurity FROM pg_class WHERE relname = 't'`, `SELECT sum(id) FROM t`, `SELECT sum(id) FROM anns`,
	} {
		if got, want := to.rows(sql), d.rows(sql); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", sql, got, want)
		}
	}
}
