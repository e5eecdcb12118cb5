package sqldiff

import (
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/seed"
)

// alteredState are the statements whose answers must be equal after every ALTER TABLE, failed or not.
var alteredState = []string{
	`SELECT column_name, data_type, character_maximum_length, is_nullable, identity_generation, is_generated,
		regexp_replace(column_default, '::[a-z ]+|''', '', 'g') -- The servers may show different casts of a constant.
		FROM information_schema.columns WHERE table_name = 'altered' ORDER BY ordinal_position`,
	`SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'altered'::regclass`,
	`SELECT indexdef FROM pg_indexes WHERE tablename = 'altered'`,
	// If a statement drops an identity and adds it again, NodeDB appends a number to the new sequence's name,
	// because the old sequence exists until the statement ends.
	`SELECT rtrim(sequencename, '123'), data_type::text, start_value, increment_by, max_value FROM pg_sequences`,
	`SELECT relname, relkind FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind <> 'S'`,
	`SELECT to_jsonb(t) - '` + drawnColumn + `' FROM altered t`,
	`SELECT count(DISTINCT to_jsonb(t) -> '` + drawnColumn + `') FROM altered t`,
}

// TestAlters runs random ALTER TABLE statements with several clauses on tables that have rows, and compares
// the outcome, the catalog and the rows with PostgreSQL's. Seeds are chosen as for TestGenerated.
func TestAlters(t *testing.T) {
	postgres, nodedb := servers(t)
	h := &alterHunt{t: t, pair: connectPair(t, postgres, nodedb)}
	first, count := subject{count: 150}.seeds(t)
	different := 0
	for i := first; i < first+count && different < maxDifferences; i++ {
		if found := h.trySeed(i); found != "" {
			different++
			t.Errorf("%s;\n%s%s", strings.Join(h.history[3:], ";\n"), found, seed.Repeat(t, i, "NODEDB_TEST_COUNT=1"))
		}
	}
	t.Logf("%d statements: %d succeeded, %d failed on existing rows, %d are not supported", h.statements, h.succeeded, h.failedOnRows, h.unsupported)
	if count >= 100 && (h.succeeded < h.statements/10 || h.failedOnRows < h.statements/10 || h.unsupported > h.statements/20) {
		t.Error("too many statements do not test anything")
	}
}

type alterHunt struct {
	t    *testing.T
	pair *Pair
	// history has the statements of the current seed that both servers have run.
	history []string

	statements, succeeded, failedOnRows, unsupported int
}

// trySeed creates a table, alters it a few times, and describes the first difference.
func (h *alterHunt) trySeed(i uint64) string {
	g := NewGenerator(i)
	h.history = nil
	h.runOnBoth(g.AlteredTable()...)
	for range 3 {
		inBlock := g.oneIn(4)
		if inBlock {
			h.runOnBoth("BEGIN")
		}
		found := h.alter("ALTER TABLE altered " + strings.Join(g.AlterClauses(h.columns()), ", "))
		if inBlock {
			h.runOnBoth(g.pick("COMMIT", "COMMIT", "ROLLBACK"))
		}
		for _, sql := range alteredState {
			if found == "" {
				found = h.compare(sql)
			}
		}
		if found != "" {
			return found
		}
	}
	return h.compareWrite(g.pick("INSERT INTO altered DEFAULT VALUES", "UPDATE altered SET a = DEFAULT", "DELETE FROM referenced"))
}

// compareWrite checks that the constraints and defaults which the catalog shows are also in force.
func (h *alterHunt) compareWrite(sql string) string {
	s := &Statement{SQL: sql}
	want, got := h.pair.Run(h.t.Context(), s, Simple)
	if got.Lost != nil || (want.Err == nil) != (got.Err == nil) || got.Err != nil && got.Err.Code == "XX000" {
		return describeDifference(s, Simple, Difference{Kinds: []string{"error"}}, want, got)
	}
	return ""
}

func (h *alterHunt) runOnBoth(statements ...string) {
	for _, sql := range statements {
		h.history = append(h.history, sql)
		if want, got := h.pair.Run(h.t.Context(), &Statement{SQL: sql}, Simple); want.Err != nil || got.Err != nil || got.Lost != nil {
			h.t.Fatalf("%s\npostgres: %v\nnodedb: %v", strings.Join(h.history, ";\n"), want, got)
		}
	}
}

func (h *alterHunt) columns() (names []string) {
	for _, f := range h.pair.Want.exec(h.t.Context(), "SELECT * FROM altered").Results[0].Fields {
		names = append(names, f.Name)
	}
	return names
}

// alter runs an ALTER TABLE on both servers, unless NodeDB does not support it.
func (h *alterHunt) alter(sql string) string {
	h.statements++
	h.history = append(h.history, sql)
	got := h.pair.Got.exec(h.t.Context(), sql)
	if got.Err != nil && got.Err.Code == "0A000" {
		h.unsupported++
		return ""
	}
	want := h.pair.Want.exec(h.t.Context(), sql)
	switch {
	case got.Lost != nil:
	case want.Err == nil && got.Err == nil:
		h.succeeded++
		return ""
	case want.Err != nil && got.Err != nil && got.Err.Code != "XX000":
		// If several clauses are wrong, the servers may report different ones.
		if slices.Contains([]string{"22", "23"}, got.Err.Code[:2]) {
			h.failedOnRows++
		}
		return ""
	}
	return describeDifference(&Statement{SQL: sql}, Simple, Difference{Kinds: []string{"error"}}, want, got)
}

func (h *alterHunt) compare(sql string) string {
	s := &Statement{SQL: sql}
	want, got := h.pair.Run(h.t.Context(), s, Simple)
	if want.Err != nil || got.Err != nil || got.Lost != nil || !sameRows(sortedRows(want.Results[0].Rows), sortedRows(got.Results[0].Rows)) {
		return describeDifference(s, Simple, Difference{Kinds: []string{"rows"}}, want, got)
	}
	return ""
}
