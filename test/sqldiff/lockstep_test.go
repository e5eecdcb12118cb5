package sqldiff

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// corpusSHA256 identifies the file whose statements testdata/lockstep/explained.txt refers to.
const corpusSHA256 = "42e143adfb6b35867ab7b9f22aac5815b3f7b971e28517476163829c75255d78"

// TestLockstep runs the statements of PostgreSQL's regression suite on both servers, and fails
// for every panic and every difference that testdata/lockstep/explained.txt does not explain.
func TestLockstep(t *testing.T) {
	corpus := readCorpus(t)
	text, err := os.ReadFile("testdata/lockstep/explained.txt")
	if err != nil {
		t.Fatal(err)
	}
	explanations, err := ParseExplanations(string(text))
	if err != nil {
		t.Fatalf("explained.txt: %v", err)
	}
	postgres, nodedb := servers(t)
	r := &corpusRun{t: t, Lockstep: Lockstep{Pair: connectPair(t, postgres, nodedb), Explanations: explanations}}
	r.createSharedTables()
	for i, sql := range corpus {
		r.run(i, sql)
	}
	for _, f := range r.Findings {
		t.Errorf("%s: %s", f.Kind, f.Description)
	}
	for _, unused := range explanations.Unused() {
		t.Errorf("explained.txt: %s", unused)
	}
	t.Logf("%d statements, %d skipped: %v", len(corpus), r.skipped, r.Counts)
	// A server that refused everything as unsupported would show no difference.
	if r.Counts.Equal < 7000 {
		t.Errorf("only %d statements succeed with equal answers, want at least 7000", r.Counts.Equal)
	}
}

// readCorpus reads pg-regress.json, a JSON array of statements, from the folder that
// NODEDB_TEST_DATA names, or else from ../shared/data next to the repository.
func readCorpus(t *testing.T) []string {
	folder := os.Getenv("NODEDB_TEST_DATA")
	if folder == "" {
		folder = filepath.Join("..", "..", "..", "shared", "data")
	}
	b, err := os.ReadFile(filepath.Join(folder, "pg-regress.json"))
	if errors.Is(err, fs.ErrNotExist) {
		t.Skip("pg-regress.json is missing (NODEDB_TEST_DATA names its folder): skipped")
	}
	if err != nil {
		t.Fatal(err)
	}
	if sum := fmt.Sprintf("%x", sha256.Sum256(b)); sum != corpusSHA256 {
		t.Fatalf("pg-regress.json has SHA-256 %s, but explained.txt refers to the statements of %s", sum, corpusSHA256)
	}
	var corpus []string
	if err := json.Unmarshal(b, &corpus); err != nil {
		t.Fatal(err)
	}
	return corpus
}

// corpusRun compensates for the gaps in the corpus, which has only about half of the suite's
// statements and no file boundaries. Many RESET, COMMIT and DROP TABLE statements are missing, so
// most later statements would otherwise fail on both servers and test nothing.
type corpusRun struct {
	Lockstep
	t            *testing.T
	sharedTables []string
	resetAt      int // the index at which both sessions are reset next
	skipped      int
}

// The sessions are reset this many statements after the last SET, or after the last reset.
const (
	resetAfterSet = 40
	resetInterval = 100
)

var (
	leadingComments = regexp.MustCompile(`^(?:\s+|--[^\n]*|/\*(?s:.*?)\*/)*`)
	setsParameter   = regexp.MustCompile(`(?i)^SET\s`)
	createsTable    = regexp.MustCompile(`(?i)^CREATE (?:TEMP |TEMPORARY )?TABLE (\w+)`)
	skipStatement   = regexp.MustCompile(`(?i)` + strings.Join([]string{
		// The corpus has this word in place of a psql variable.
		`psql_var`,
		// The two servers read their clocks at different moments.
		`'(now|today|tomorrow|yesterday)\b`,
		// These wait, end the session, or reach outside the server.
		`pg_sleep|pg_terminate_backend|(FROM|TO) '/|\bPROGRAM\b|SUBSCRIPTION|lo_(im|ex)port|ALTER SYSTEM`,
		// These only steer PostgreSQL's planner and storage, some of them into very slow plans.
		`^SET\s+(LOCAL\s+)?(enable_|\w*work_mem|\w*parallel|\w+_cost\b|jit|hash_mem|geqo|\w+_collapse_limit|default_tablespace)`,
	}, "|"))
)

func (r *corpusRun) createSharedTables() {
	statements, err := ReadScript("testdata/lockstep/tables.sql")
	if err != nil {
		r.t.Fatal(err)
	}
	for _, s := range statements {
		r.mustRunOnBoth(s.SQL)
		if m := createsTable.FindStringSubmatch(s.SQL); m != nil {
			r.sharedTables = append(r.sharedTables, m[1])
		}
	}
}

func (r *corpusRun) run(index int, sql string) {
	ctx := r.t.Context()
	if index >= r.resetAt {
		r.Pair.Rollback(ctx)
		for _, reset := range []string{"RESET SESSION AUTHORIZATION", "RESET ROLE", "RESET ALL", "CLOSE ALL"} {
			r.mustRunOnBoth(reset)
		}
		r.resetAt = index + resetInterval
	}
	sql = sql[len(leadingComments.FindString(sql)):]
	if skipStatement.MatchString(sql) {
		r.skipped++
		return
	}
	if setsParameter.MatchString(sql) {
		r.resetAt = index + resetAfterSet
	}
	got := r.Step(ctx, index, sql)

	// The suite reuses table names. Replace the old table, so that the next statements find the new one.
	m := createsTable.FindStringSubmatch(sql)
	if m == nil || got.Err == nil || got.Err.Code != "42P07" || slices.Contains(r.sharedTables, strings.ToLower(m[1])) {
		return
	}
	if r.Step(ctx, index, "DROP TABLE "+m[1]+" CASCADE").Err == nil {
		r.Step(ctx, index, sql)
	}
}

func (r *corpusRun) mustRunOnBoth(sql string) {
	for _, c := range []*Client{r.Pair.Want, r.Pair.Got} {
		if o := c.exec(r.t.Context(), sql); o.Err != nil || o.Lost != nil {
			r.t.Fatalf("%s: %v", sql, o)
		}
	}
}

// TestLockstepFindsPlantedDifferences uses a second NodeDB as the reference, and gives the two
// servers different data.
func TestLockstepFindsPlantedDifferences(t *testing.T) {
	ctx := t.Context()
	p := connectPair(t, startNodeDB(t), startNodeDB(t))
	p.Want.exec(ctx, "CREATE TABLE t (a int, b int CHECK (b > 0), c int8); INSERT INTO t VALUES (1, 1, 1), (2, 2, 1)")
	p.Got.exec(ctx, "CREATE TABLE t (a int CHECK (a > 0), b int, c int4); INSERT INTO t VALUES (2, 1, 1), (1, 2, 1)")
	explanations, err := ParseExplanations("A reason.\n\taccepted: 6\n\tmetadata: 1\n\trows: 0?\n")
	if err != nil {
		t.Fatal(err)
	}
	l := &Lockstep{Pair: p, Explanations: explanations}
	steps := []struct {
		sql  string
		want FindingKind
	}{
		0: {"SELECT a FROM t", ""},
		1: {"SELECT a FROM t WHERE b = 1", OtherRows}, // the explanation is for another kind
		2: {"SELECT a FROM t ORDER BY b", OtherRows},
		3: {"SELECT c FROM t", OtherMetadata},
		4: {"INSERT INTO t VALUES (-1, 1)", Refused},
		5: {"SELECT count(*) FROM t", ""}, // the reference did not keep the row
		6: {"INSERT INTO t VALUES (1, -1)", ""},
		7: {"SELECT count(*) FROM t", ""}, // NodeDB did not keep the row
		8: {"INSERT INTO t VALUES (1, -1)", Accepted},
	}
	for i, step := range steps {
		l.Findings = nil
		l.Step(ctx, i, step.sql)
		var got FindingKind
		if len(l.Findings) > 0 {
			got = l.Findings[0].Kind
		}
		if got != step.want {
			t.Errorf("%s: got finding %q, want %q", step.sql, got, step.want)
		}
	}
	if unused := explanations.Unused(); len(unused) != 1 || !strings.Contains(unused[0], "statement 1 ") {
		t.Errorf("got unused explanations %q, want that of statement 1", unused)
	}

	// An internal error is a finding even if the reference fails too, and it cannot be explained.
	l.Findings = nil
	l.classifyOutcome(&Statement{}, &Outcome{Err: &Message{Code: "42601"}}, &Outcome{Err: &Message{Code: internalError}})
	if len(l.Findings) != 1 || l.Findings[0].Kind != Panicked {
		t.Errorf("got %v for an internal error, want a panic finding", l.Findings)
	}
	if _, err := ParseExplanations("A reason.\n\tpanic: 1\n"); err == nil {
		t.Error("an explanation for a panic was accepted")
	}
}
