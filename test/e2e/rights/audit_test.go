package rights

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
)

// startOwnServer returns a server that is not shared with other tests.
func startOwnServer(t *testing.T, dir string) *server {
	t.Helper()
	s := &server{services: embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password, Shards: 2}), dir: dir}
	var err error
	if s.Process, err = process.Start(process.Options{DataDir: dir, Budget: waitTimeout}, append(s.services.All, s)...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop(context.Background()) })
	if err := s.Ready(bounded(t)); err != nil {
		t.Fatal(err)
	}
	return s
}

// wantAuditLog checks that the audit log ends with these entries, written as "user/session_user outcome:
// actions".
func (c session) wantAuditLog(t *testing.T, want ...string) {
	t.Helper()
	rows, err := c.Query(bounded(t), fmt.Sprint("SHOW AUDIT LOG LIMIT ", len(want)))
	var got []string
	for _, r := range rows {
		got = append(got, fmt.Sprintf("%s/%s %s: %s", r[2], r[3], r[5], r[6]))
		if !strings.HasPrefix(fmt.Sprint(r[4]), "127.0.0.1:") || r[7] == "" {
			t.Errorf("an entry lacks address or statement: %v", r)
		}
	}
	if g, w := strings.Join(got, "\n"), strings.Join(want, "\n"); g != w || err != nil {
		t.Errorf("got %v\n%s\nwant\n%s", err, g, w)
	}
}

func TestAuditLog(t *testing.T) {
	t.Parallel()
	s := startOwnServer(t, t.TempDir())
	admin := s.admin(t)
	for _, sql := range []string{
		"CREATE USER ada PASSWORD '" + password + "'", "CREATE ROLE staff", "GRANT staff TO ada", "GRANT CREATE ON SCHEMA public TO staff",
	} {
		admin.must(t, sql)
	}
	key := admin.must(t, "CREATE API KEY ci ROLE ada")
	admin.must(t, "DENY KEY ci")
	admin.wantAuditLog(t, "nodedb/nodedb done: create role ada", "nodedb/nodedb done: create role staff", "nodedb/nodedb done: create membership of ada in staff",
		"nodedb/nodedb done: alter privileges on schema public", "nodedb/nodedb done: create api_key ci", "nodedb/nodedb done: create denial key ci")

	ada := s.at(t, "pgwire", "ada")
	ada.must(t, "SET ROLE staff")
	ada.must(t, "CREATE TABLE t (a int PRIMARY KEY, b int)")
	ada.must(t, "INSERT INTO t VALUES (1, 1), (2, 1)")
	ada.fails(t, "23505", "CREATE UNIQUE INDEX ON t (b)")
	ada.must(t, "CREATE INDEX ON t (b)")
	ada.must(t, "BEGIN; DROP TABLE t; ROLLBACK")
	ada.must(t, "BEGIN; CREATE VIEW v AS TABLE t; SAVEPOINT s; GRANT SELECT ON t TO PUBLIC; ROLLBACK TO s")
	story := []string{
		"staff/ada done: create table public.t", "staff/ada rolled back: alter table public.t", "staff/ada done: alter table public.t",
		"staff/ada rolled back: drop table public.t", "staff/ada open: create view public.v", "staff/ada rolled back: alter privileges on table public.t",
	}
	admin.wantAuditLog(t, story...)
	ada.must(t, "COMMIT")
	story[4] = "staff/ada done: create view public.v"
	admin.wantAuditLog(t, story...)
	for _, sql := range []string{"SHOW AUDIT LOG", "SHOW AUDIT CHAIN", "AUDIT NONE ON t", "AUDIT KEEP 100", "CHECK CATALOG", "SHOW QUARANTINE"} {
		ada.fails(t, "42501", sql)
	}
	admin.fails(t, "22023", "AUDIT KEEP 1")

	admin.must(t, "AUDIT WRITES ON t")
	ada.must(t, "TRUNCATE t")
	ada.must(t, "SELECT * FROM t")
	ada.must(t, "INSERT INTO v VALUES (1, 424242)")
	ada.fails(t, "23505", "INSERT INTO t VALUES (1)")
	ada.must(t, "BEGIN; UPDATE t SET b = 0; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; COMMIT")
	ada.must(t, "BEGIN; DELETE FROM t; ROLLBACK")
	admin.must(t, "AUDIT ALL")
	ada.must(t, "SELECT 1; SELECT * FROM t")
	story = []string{
		"staff/ada rolled back: insert table public.t", "staff/ada done: update table public.t", "staff/ada rolled back: delete table public.t",
		"staff/ada rolled back: delete table public.t", `nodedb/nodedb done: alter setting audit_data to "all"`, "staff/ada read: select table public.t",
	}
	admin.wantAuditLog(t, story...)

	chain := admin.must(t, "SHOW AUDIT CHAIN")
	_, secret, _ := strings.Cut(key, "ndb_ci_")
	for _, s := range []string{password, secret[:20], "SCRAM", "1, 424242"} {
		if strings.Contains(chain, s) {
			t.Errorf("the log has %q", s)
		}
	}
	if n := strings.Count(chain, `"reads":true`); n != 1 {
		t.Errorf("%d reads are logged", n)
	}
	s.Stop(bounded(t))
	if again := startOwnServer(t, s.dir).admin(t).must(t, "SHOW AUDIT CHAIN"); again != chain {
		t.Error("after a restart the log is another one")
	}
}
