// Package peer finds and starts the external programs that tests compare NodeDB with: psql,
// PostgreSQL, pgbench and Redis. If a program is missing, the test is skipped with a one-line
// message, or fails when NODEDB_TEST_REQUIRE=all. The package also allocates ports for test
// servers.
package peer

import (
	"os"
	"os/exec"
	"path/filepath"
	"sort"
	"testing"
)

// Find returns the path of a program. It searches PATH and then Debian's PostgreSQL directories,
// newest version first.
func Find(t testing.TB, program string) string {
	t.Helper()
	if path, err := exec.LookPath(program); err == nil {
		return path
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/" + program)
	if err != nil {
		t.Fatal(err)
	}
	if len(found) == 0 {
		Missing(t, program)
	}
	sort.Strings(found)
	return found[len(found)-1]
}

// Missing skips the test because a program is missing, or fails it if NODEDB_TEST_REQUIRE=all.
func Missing(t testing.TB, what string) {
	t.Helper()
	if os.Getenv("NODEDB_TEST_REQUIRE") == "all" {
		t.Fatalf("%s is missing, and NODEDB_TEST_REQUIRE=all", what)
	}
	t.Skipf("%s is missing: skipped", what)
}
