package search

import (
	"context"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
)

// fillNotes inserts notes, step at a time, until the index memory is full. It returns the last ID.
func fillNotes(s session, after, step int) int {
	s.t.Helper()
	for ; after < 100_000; after += step {
		if _, failed := s.ask(insertNotes(after+1, after+step, 0)); failed != nil {
			if failed.Code != "53200" || !strings.Contains(failed.Hint, "--index-memory") {
				s.t.Fatal(failed)
			}
			return after
		}
	}
	s.t.Fatal("the index memory never fills up")
	return 0
}

func TestFullIndexMemoryRefusesOnlyNewValues(t *testing.T) {
	length.Long(t)
	cfg := embedded.Config{Dir: t.TempDir(), IndexMemory: 1 << 20}
	n := startWith(t, cfg)
	s := n.sql(t)
	createNotes(s, 300)
	s.want(insertNotes(301, 20_000, 0), "53200")
	s.do("BEGIN")
	fillNotes(s, 300, 200)
	s.do("ROLLBACK")
	last := fillNotes(s, 300, 100)
	s.want("SELECT min(state), max(state), max(node_bytes) BETWEEN 0.6 * max(node_limit) AND max(node_limit) FROM nodedb_index_memory", "ready|ready|t")
	s.want("CREATE INDEX ON notes USING hnsw (v vector_l1_ops)", "53200")
	s.do("UPDATE notes SET n = n + 1", "INSERT INTO notes VALUES (0, 0, NULL, NULL)", "DELETE FROM notes WHERE id = 0")
	wantAgreement(s)

	// With a lower limit, the process cannot keep all shadows. It scans until deletes have made room.
	if err := n.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	cfg.IndexMemory /= 2
	s = startWith(t, cfg).sql(t)
	awaitAnswer(s, "SELECT bool_or(state = 'failed') FROM nodedb_index_memory", "t")
	wantAgreement(s)
	s.want(insertNotes(last+1, last+1, 0), "53200")
	s.do("DELETE FROM notes WHERE id > 200")
	awaitShadows(s, 3, 200)
	await(t, "an insert to succeed", func() bool {
		_, failed := s.ask(insertNotes(201, 300, 0))
		return failed == nil
	})
	wantAgreement(s)
}
