package clients

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// TestPsql checks the output of psql's backslash commands. psql's queries depend on its version,
// and the expected output is for psql 15.
func TestPsql(t *testing.T) {
	length.Long(t)
	psql := peer.Find(t, "psql")
	if out, err := exec.Command(psql, "--version").Output(); err != nil || !strings.Contains(string(out), " 15.") {
		peer.Missing(t, "psql 15")
	}
	db := start(t)
	c := connect(t, db)
	for _, sql := range schema {
		if _, err := c.Exec(t.Context(), sql).ReadAll(); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	datadriven.RunTest(t, "testdata/psql", func(t *testing.T, d *datadriven.TestData) string {
		out, _ := exec.CommandContext(t.Context(), psql, "-X", "-d", db.DSN(), "-c", d.Input).CombinedOutput()
		// Trim trailing spaces, which editors would remove from the expected output.
		lines := strings.Split(strings.TrimRight(string(out), "\n"), "\n")
		for i := range lines {
			lines[i] = strings.TrimRight(lines[i], " ")
		}
		return strings.Join(lines, "\n") + "\n"
	})
}
