package rights

import (
	"strings"
	"testing"

	"nodedb.internal/services/schema/catalog"
)

func TestRecoveryCheck(t *testing.T) {
	t.Parallel()
	s := startOwnServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "CREATE USER ada PASSWORD '"+password+"'; CREATE TABLE t (a int); CREATE TABLE open (a int); GRANT SELECT ON open TO ada")
	admin.must(t, "ALTER TABLE open ENABLE ROW LEVEL SECURITY; CREATE API KEY ci ROLE ada; DENY KEY ci")
	ada := s.at(t, "pgwire", "ada")
	finds := func(want ...string) {
		t.Helper()
		got := admin.must(t, "CHECK CATALOG")
		for _, w := range want {
			if !strings.Contains(got, w) {
				t.Errorf("the check finds %s, and not %q", got, w)
			}
		}
		if got := admin.must(t, "CHECK CATALOG"); got != "[]" {
			t.Errorf("the next check finds %s", got)
		}
		ada.must(t, "TABLE open")
		ada.fails(t, "42501", "TABLE t")
	}
	finds()

	// Corrupt the process's copy of the catalog by adding one grant and removing another.
	sound := s.env.Catalog().Current()
	forged := catalog.ACLs.Put(&catalog.ACL{Object: sound.Lookup("public", "t").Object(), Grants: []catalog.Grant{{Privileges: catalog.SelectPrivilege}}})
	lost := catalog.ACLs.Drop(sound.Lookup("public", "open").Object().Key())
	drifted := catalog.Edit(sound).Put(forged).Put(lost).Snapshot(sound.Version)
	rs := s.env.Registries()
	s.env.Catalog().Replace(drifted)
	rs.Permissions.ClearAndInstallFrom(drifted)
	ada.must(t, "TABLE t")
	finds("record "+forged.Place()+" the leader does not have it repaired", "record "+lost.Place()+" it was missing repaired", "registry permissions")
	admin.must(t, "CREATE TABLE later (a int)") // catalog updates still arrive

	// Simulate registries that have lost their entries.
	bare := catalog.Edit(nil).PutUser(sound.User("nodedb")).Snapshot(1)
	finds() // this also brings the registries up to date
	for _, install := range []func(*catalog.Snapshot){
		rs.Permissions.ClearAndInstallFrom, rs.Policies.ClearAndInstallFrom, rs.Keys.ClearAndInstallFrom, rs.Denied.ClearAndInstallFrom,
		rs.Credentials.ClearAndInstallFrom,
	} {
		install(bare)
	}
	finds("registry permissions", "registry policies", "registry API keys: ci", "registry deny list", "registry credentials: ada")
	if got := admin.must(t, "SHOW QUARANTINE"); got != "[]" {
		t.Errorf("the quarantine has %s", got)
	}
}

// While the registry lacks the mark of a parent table, its cascade fails instead of skipping the child's
// trigger. The recovery check restores the mark.
func TestTheTriggerRegistryIsRepaired(t *testing.T) {
	t.Parallel()
	s := startOwnServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, `CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE);
		INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1); CREATE TABLE log (id int);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO log VALUES (OLD.id); RETURN NULL; END';
		CREATE TRIGGER note AFTER DELETE ON child FOR EACH ROW EXECUTE FUNCTION note()`)
	admin.must(t, "CHECK CATALOG") // this brings the registries up to date
	s.env.Registries().Triggers.ClearAndInstallFrom(catalog.Edit(nil).Snapshot(1))
	admin.fails(t, "40001", "BEGIN; INSERT INTO log VALUES (0); DELETE FROM parent") // After a write, the statement is not retried.
	admin.must(t, "ROLLBACK")
	if got := admin.must(t, "CHECK CATALOG"); strings.Count(got, "registry triggers") != 2 {
		t.Errorf("the check finds %s, want the entries of both tables", got)
	}
	if got := admin.must(t, "DELETE FROM parent; TABLE log"); got != "[[1]]" {
		t.Errorf("the trigger has logged %s", got)
	}
}
