package dumps

import (
	"net/url"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/peer"
)

// lookAtRights lists roles and privileges with psql.
const lookAtRights = `
\du+
\drds
\dn+
\dp shop.*
\ddp
\dt shop.*
\dv shop.*
\dm shop.*
\ds shop.*
\dT+ shop.*
\dD+ shop.*
\dp pg_catalog.pg_a*
SELECT proacl FROM pg_proc WHERE proname = 'pg_sleep';
`

// copyRoles copies roles between servers. The initial superuser exists on both and keeps its
// password.
func copyRoles(t *testing.T, from, to string) {
	t.Helper()
	dump, warnings := run(t, "", "pg_dumpall", from, "--globals-only", "--database", "nodedb")
	same(t, warnings, "")
	var script strings.Builder
	for line := range strings.Lines(dump) {
		if !strings.HasPrefix(line, "CREATE ROLE nodedb;") && !strings.HasPrefix(line, "ALTER ROLE nodedb ") {
			script.WriteString(line)
		}
	}
	psql(t, to, script.String())
}

// Privileges survive a copy from PostgreSQL through two NodeDBs to another PostgreSQL.
func TestRights(t *testing.T) {
	theirs, ours := peer.StartPostgres(t, "fsync=off").DSN(), nodedb(t)
	psql(t, theirs, file(t, "rights.sql"))
	psql(t, ours, file(t, "rights.sql"))
	want := psql(t, theirs, lookAtRights)
	same(t, psql(t, ours, lookAtRights), want)

	if _, said := run(t, "", "psql", ours, "-Xc", "ALTER ROLE ada PASSWORD 'md5"+strings.Repeat("0f", 16)+"'", "-c", "SELECT"); !strings.Contains(said, "MD5 hashes") {
		t.Errorf("a hash was taken for a password: psql said %q", said)
	}

	const verifier = "SELECT rolpassword FROM pg_authid WHERE rolname = 'ada';"
	want += psql(t, theirs, verifier)
	from := theirs
	for i, to := range []string{nodedb(t), nodedb(t), peer.StartPostgres(t, "fsync=off").DSN()} {
		copyRoles(t, from, to)
		same(t, copyDatabase(t, from, to, []string{plain, custom}[i%2]), "")
		same(t, psql(t, to, lookAtRights+verifier), want)

		ada, err := url.Parse(to)
		if err != nil {
			t.Fatal(err)
		}
		ada.User = url.UserPassword("ada", "sesame")
		same(t, psql(t, ada.String(), "SELECT price, has_column_privilege('items', 'cost', 'select') FROM offers"), "3|f\n")
		from = to
	}
}
