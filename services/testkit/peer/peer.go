// Package peer finds the programs that tests compare with: psql, PostgreSQL,
// pgbench, Redis. A test whose peer is missing skips with one line that says so; under
// NODEDB_TEST_REQUIRE=all it fails. It also gives servers of tests their ports.
package peer

import (
	"os"
	"os/exec"
	"path/filepath"
	"sort"
	"testing"
)

// Find returns the path of a program: from PATH, or from Debian's directories of
// PostgreSQL, newest first.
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

// Missing skips the test, or fails it where peers are required.
func Missing(t testing.TB, what string) {
	t.Helper()
	if os.Getenv("NODEDB_TEST_REQUIRE") == "all" {
		t.Fatalf("%s is missing, and NODEDB_TEST_REQUIRE=all", what)
	}
	t.Skipf("%s is missing: skipped", what)
}
