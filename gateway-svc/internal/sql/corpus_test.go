package sql

import (
	"os"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/corpus"
)

// Every statement that was captured from a real client must parse.
func TestClientStatements(t *testing.T) {
	clients := map[string][]string{}
	corpus.Read(t, "pg-clients.json", &clients)
	for client, statements := range clients {
		for _, s := range statements {
			if _, err := Parse(s); err != nil {
				t.Errorf("%s: %v\n%s", client, err, s)
			}
		}
	}
}

// Most statements of PostgreSQL's regression suite must parse. The suite also contains statements
// that are errors in PostgreSQL.
func TestRegressionStatements(t *testing.T) {
	var statements []string
	corpus.Read(t, "pg-regress.json", &statements)
	accepted := 0
	var refused strings.Builder
	for _, s := range statements {
		if _, err := Parse(s); err == nil {
			accepted++
		} else {
			refused.WriteString(err.Error() + "\t" + s + "\x00")
		}
	}
	if out := os.Getenv("NODEDB_TEST_REFUSED"); out != "" {
		os.WriteFile(out, []byte(refused.String()), 0o600)
	}
	share := float64(accepted) / float64(len(statements))
	t.Logf("%d of %d statements parse: %.2f%%", accepted, len(statements), 100*share)
	if share < 0.98 {
		t.Errorf("%.2f%% of the statements parse, want 98%%", 100*share)
	}
}
