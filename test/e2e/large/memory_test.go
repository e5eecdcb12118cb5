package large

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
)

// Queries share a memory limit. A query that cannot get enough fails with out_of_memory (53200),
// and succeeds once the other queries have ended, however they end.
func TestQueriesShareMemory(t *testing.T) {
	db := start(t, embedded.Config{QueryMemory: 12 << 20})
	ctx := t.Context()
	a, b := connect(t, db), connect(t, db)
	exec := func(c *pgx.Conn, text string, want string) {
		t.Helper()
		_, err := c.Exec(ctx, text)
		var e *pgconn.PgError
		if errors.As(err, &e) && e.Code == want || err == nil && want == "" {
			return
		}
		t.Fatalf("%s: got %v, want %q", text, err, want)
	}
	const sorted = "SELECT g, repeat('x', 1000) AS s FROM generate_series(1, 6000) g ORDER BY s, g"
	exec(a, "BEGIN", "")
	exec(a, "DECLARE c CURSOR FOR "+sorted, "")
	exec(a, "FETCH 1 FROM c", "")
	exec(b, "SELECT 1 ORDER BY 1", "")
	for range 3 {
		exec(b, sorted, "53200")
	}
	exec(a, "CLOSE c", "")
	for range 3 {
		exec(b, sorted, "")
	}
	exec(a, "DECLARE c CURSOR FOR "+sorted, "")
	exec(a, "FETCH 1 FROM c", "")
	exec(b, sorted, "53200")
	// If a cursor fails in the background, the client's next FETCH reports the cause.
	exec(b, "BEGIN", "")
	exec(b, "DECLARE d CURSOR FOR "+sorted, "")
	exec(b, "FETCH 1 FROM d", "53200")
	exec(b, "FETCH 1 FROM d", "25P02")
	exec(b, "ROLLBACK", "")
	exec(a, "ROLLBACK", "")
	for range 3 {
		exec(b, sorted, "")
	}
}
