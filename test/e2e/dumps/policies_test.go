package dumps

import (
	"strings"
	"testing"

	"nodedb.internal/services/testkit/peer"
)

// Policies keep their meaning after a dump. They apply to a predefined role, which every server
// has.
func TestPolicies(t *testing.T) {
	const look = `
		SELECT tablename, policyname, permissive, roles, cmd, qual IS NULL, with_check IS NULL FROM pg_policies ORDER BY 1, 2;
		SELECT obj_description(oid, 'pg_policy') FROM pg_policy ORDER BY polname;
		\d plain
		SET ROLE pg_read_all_data;
		SET app.state = 'fresh';
		SELECT 'seen', id FROM bills ORDER BY id;
	`
	theirs, ours := peer.StartPostgres(t, "fsync=off").DSN(), nodedb(t)
	psql(t, ours, `
		CREATE TYPE state AS ENUM ('new', 'paid');
		CREATE TABLE orders (id int, "State" state);
		CREATE TABLE plain (ok bool);
		CREATE VIEW wanted AS VALUES (2), (4);
		INSERT INTO orders VALUES (1, 'new'), (2, 'paid'), (3, 'paid'), (4, 'new');
		ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
		ALTER TABLE plain ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
		CREATE POLICY a ON orders USING ("State"::text = current_setting('app.state')) WITH CHECK ("State" = 'new');
		CREATE POLICY b ON orders FOR SELECT TO pg_read_all_data USING (EXISTS (SELECT FROM wanted WHERE column1 = id));
		CREATE POLICY c ON orders AS RESTRICTIVE USING (id < 4);
		CREATE POLICY d ON plain FOR UPDATE USING (ok);
		COMMENT ON POLICY c ON orders IS 'the first three';
		ALTER TABLE orders RENAME TO bills;
		ALTER TYPE state RENAME VALUE 'new' TO 'fresh';
	`)
	same(t, copyDatabase(t, ours, theirs, plain), "")
	want := psql(t, theirs, look)
	if !strings.Contains(want, "seen|1\nseen|2\n") || strings.Count(want, "seen") != 2 {
		t.Fatalf("PostgreSQL has\n%s", want)
	}
	same(t, psql(t, ours, look), want)
	back := nodedb(t)
	copyDatabase(t, theirs, back, custom)
	same(t, psql(t, back, look), want)
}
