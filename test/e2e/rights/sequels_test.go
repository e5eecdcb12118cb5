package rights

import "testing"

// TestSequels tests how one change affects the next, on a server where nothing else happens in
// between.
func TestSequels(t *testing.T) {
	t.Parallel()
	s := startOwnServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "CREATE USER ann PASSWORD 'sesame'; CREATE USER bob PASSWORD 'sesame'")
	ann, bob := s.at(t, "pgwire", "ann"), s.at(t, "pgwire", "bob")

	t.Run("database privileges follow a change of owner immediately", func(t *testing.T) {
		admin.must(t, "ALTER DATABASE nodedb OWNER TO ann")
		ann.must(t, "CREATE TABLE anns (a int)")
		admin.must(t, "GRANT pg_checkpoint TO bob")
		admin.must(t, "ALTER DATABASE nodedb OWNER TO bob")
		ann.fails(t, "42501", "CREATE TABLE late (a int)")
		bob.must(t, "CREATE TABLE bobs (a int)")
	})

	t.Run("the check leaves what is revoked on a function", func(t *testing.T) {
		admin.must(t, "REVOKE EXECUTE ON FUNCTION time_bucket(interval, date) FROM PUBLIC")
		if got := admin.must(t, "CHECK CATALOG"); got != "[]" {
			t.Errorf("the check finds %s", got)
		}
		ann.fails(t, "42501", "SELECT time_bucket(interval '1 day', current_date)")
	})

	t.Run("an owner is renamed to a name freed in the same transaction", func(t *testing.T) {
		admin.must(t, "CREATE ROLE app; CREATE ROLE app_new; CREATE TABLE apps (a int); ALTER TABLE apps OWNER TO app_new")
		admin.must(t, "DROP ROLE app; ALTER ROLE app_new RENAME TO app")
		if got := admin.must(t, "SELECT tableowner FROM pg_tables WHERE tablename = 'apps'"); got != "[[app]]" {
			t.Errorf("the owner is %s", got)
		}
	})

	t.Run("rows that foreign keys change are audited", func(t *testing.T) {
		admin.must(t, `CREATE TABLE p (a int PRIMARY KEY); CREATE TABLE c (a int PRIMARY KEY REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE);
			CREATE TABLE g (a int REFERENCES c ON DELETE SET NULL ON UPDATE CASCADE); CREATE ROLE keeps_g; ALTER TABLE g OWNER TO keeps_g`)
		admin.must(t, "INSERT INTO p VALUES (1), (2); INSERT INTO c TABLE p; INSERT INTO g TABLE p")
		admin.must(t, "AUDIT WRITES ON g")
		admin.must(t, "DELETE FROM p WHERE a = 1")
		admin.must(t, "AUDIT WRITES ON p")
		admin.must(t, "BEGIN; UPDATE p SET a = 3; ROLLBACK")
		admin.must(t, "DELETE FROM p")
		const by = "nodedb/nodedb "
		admin.wantAuditLog(t, by+"done: cascade to table public.g", by+"done: alter table public.p",
			by+"rolled back: update table public.p", by+"rolled back: cascade to table public.g",
			by+"done: delete table public.p", by+"done: cascade to table public.g")
	})
}
