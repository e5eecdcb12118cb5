package search

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// The table notes has an index of each kind that uses a shadow. Every note has three of 40 words.
const (
	notesTable = `CREATE EXTENSION IF NOT EXISTS vector; CREATE TABLE notes (id int PRIMARY KEY, n int, body text, v vector(4))`
	// noteValues computes a body and a vector from the pseudo-random numbers a and b.
	noteValues = `'w' || a % 40 || ' w' || a / 40 % 40 || repeat(' w' || b % 40, (1 + b / 40 % 3)::int),
		ARRAY[a % 1021, a / 1021 % 1024, b % 1021, b / 1021 % 1024]::int[]::vector`
)

var notesIndexes = []string{
	`CREATE INDEX notes_near ON notes USING hnsw (v vector_l2_ops)`,
	`CREATE INDEX notes_score ON notes USING search (body) WITH (config = 'simple')`,
	`CREATE INDEX notes_words ON notes USING gin (to_tsvector('simple', body))`,
}

// insertNotes returns a statement that inserts the notes first to last, or gives them the values
// that belong to their IDs plus shift.
func insertNotes(first, last, shift int) string {
	return fmt.Sprintf(`INSERT INTO notes SELECT id, id %% 1000, %s FROM (SELECT id, a, a * a %% 2147483587 AS b
		FROM (SELECT id, h * h %% 2147483629 AS a FROM (SELECT id, (id + %d) * 2654435761 %% 2147483647 AS h FROM generate_series(%d, %d) id) h) a) b
		ON CONFLICT (id) DO UPDATE SET body = excluded.body, v = excluded.v`, noteValues, shift, first, last)
}

// createNotes creates the table notes with the given number of rows, and then its indexes.
func createNotes(s session, rows int) {
	s.t.Helper()
	s.do(notesTable, insertNotes(1, rows, 0))
	s.do(notesIndexes...)
}

// probe is a search together with a query that must give the same answer without an index.
type probe struct {
	index         string
	search, exact string
	approximate   bool
}

// randomProbe returns a search of the rows that pass filter, in the index with the given position in notesIndexes.
func randomProbe(r *rand.Rand, index int, filter string) probe {
	a, b := r.IntN(40), r.IntN(40)
	from := "SELECT id FROM notes WHERE " + filter
	switch index % len(notesIndexes) {
	case 0:
		by := fmt.Sprintf("v <-> '[%d,%d,%d,%d]'", r.IntN(1024), r.IntN(1024), r.IntN(1024), r.IntN(1024))
		return probe{"notes_near", from + " ORDER BY " + by + " LIMIT 10", from + " ORDER BY (" + by + ") + 0 LIMIT 10", true}
	case 1:
		by := fmt.Sprintf("search(body, 'w%d w%d')", a, b)
		return probe{"notes_score", from + " ORDER BY " + by + " DESC, id LIMIT 10", from + " ORDER BY " + by + " + 0 DESC, id LIMIT 10", false}
	}
	match := fmt.Sprintf("to_tsvector('simple', body) @@ 'w%d | w%d & w%d'::tsquery", a, b, r.IntN(40))
	return probe{"notes_words", from + " AND " + match + " ORDER BY id + 0", from + " AND (" + match + ")::int = 1 ORDER BY id + 0", false}
}

// statement runs both queries at one timestamp.
func (p probe) statement() string { return "SELECT ARRAY(" + p.search + "), ARRAY(" + p.exact + ")" }

// agreement collects the answers to probes. It is safe for concurrent use.
type agreement struct {
	mu            sync.Mutex
	probes        int
	wanted, found int // rows of approximate searches
	wrong         []string
}

// record compares the two halves of the answer to a probe's statement.
func (a *agreement) record(p probe, answer string) {
	search, exact, _ := strings.Cut(answer, "|")
	ids := func(array string) []string {
		return strings.FieldsFunc(array, func(c rune) bool { return c < '0' || c > '9' })
	}
	got, want := ids(search), ids(exact)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.probes++
	agrees := slices.Equal(got, want)
	if p.approximate {
		agrees = len(got) == len(want) && len(slices.Compact(slices.Sorted(slices.Values(got)))) == len(got)
		a.wanted += len(want)
		a.found += len(slices.DeleteFunc(want, func(id string) bool { return !slices.Contains(got, id) }))
	}
	if !agrees {
		a.wrong = append(a.wrong, fmt.Sprintf("%s\ngot  %.500s\nwant %.500s", p.search, search, exact))
	}
}

// probeAll runs rounds probes of each index in s.
func (a *agreement) probeAll(s session, r *rand.Rand, rounds int, filter string) {
	s.t.Helper()
	for i := range rounds * len(notesIndexes) {
		p := randomProbe(r, i, filter)
		a.record(p, s.do(p.statement()))
	}
}

// faults returns what is wrong with the answers so far.
func (a *agreement) faults() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	faults := a.wrong[:min(len(a.wrong), 3):min(len(a.wrong), 3)]
	if a.found*100 < a.wanted*95 {
		faults = append(faults, fmt.Sprintf("vector searches found %d of the %d nearest rows", a.found, a.wanted))
	}
	return faults
}

func (a *agreement) check(t *testing.T) {
	t.Helper()
	for _, fault := range a.faults() {
		t.Error(fault)
	}
}

// wantAgreement checks that all indexes of notes are used, and that they agree with scans.
func wantAgreement(s session) {
	s.t.Helper()
	r := rand.New(rand.NewPCG(1, 1))
	for i := range notesIndexes {
		p := randomProbe(r, i, "true")
		s.wantIndex(p.search, p.index)
	}
	var a agreement
	a.probeAll(s, r, 3, "true")
	a.check(s.t)
}

// workload changes the table notes and probes its indexes from several connections.
type workload struct {
	agreement
	t       *testing.T
	dsn     string
	rows    int
	faulty  bool // processes fail, so statements may
	commits atomic.Int64
	stop    func()
}

func startWorkload(t *testing.T, dsn string, seed uint64, rows int, faulty bool) *workload {
	w := &workload{t: t, dsn: dsn, rows: rows, faulty: faulty}
	var stopped atomic.Bool
	var wg sync.WaitGroup
	for i := range uint64(3) {
		wg.Go(func() {
			c := &workloadClient{workload: w, r: rand.New(rand.NewPCG(seed, i))}
			defer c.disconnect()
			for !stopped.Load() && !t.Failed() {
				if i == 0 {
					c.read()
				} else {
					c.write()
				}
			}
		})
	}
	w.stop = func() {
		stopped.Store(true)
		wg.Wait()
	}
	t.Cleanup(w.stop)
	return w
}

// advance waits until the workload has run n more probes and has committed at least once more.
func (w *workload) advance(n int) {
	w.t.Helper()
	probes := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.probes
	}
	goal, commits := probes()+n, w.commits.Load()
	await(w.t, "the workload to advance", func() bool { return probes() >= goal && w.commits.Load() > commits })
}

// await waits until done returns true.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeout); !done(); time.Sleep(5 * time.Millisecond) {
		if t.Failed() || time.Now().After(deadline) {
			t.Fatalf("gave up waiting for %s", what)
		}
	}
}

// workloadClient is one connection of a workload.
type workloadClient struct {
	*workload
	r    *rand.Rand
	conn *pgconn.PgConn
}

func (c *workloadClient) disconnect() {
	if c.conn != nil {
		c.conn.Close(context.Background())
		c.conn = nil
	}
}

// run runs a statement and reports whether it has succeeded. After a failure it ends the transaction.
func (c *workloadClient) run(text string) (answer string, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var err error
	if c.conn == nil {
		if c.conn, err = pgconn.Connect(ctx, c.dsn); err != nil {
			c.t.Error(err)
			return "", false
		}
	}
	result := &pgconn.Result{}
	if results, err := c.conn.Exec(ctx, text).ReadAll(); err != nil {
		result.Err = err
	} else {
		result = results[len(results)-1]
	}
	answer, failed := formatResult(result)
	if failed == nil {
		return answer, true
	}
	if class := answer[:2]; class != "40" && (!c.faulty || class != "08" && class != "57") {
		c.t.Errorf("%.200s: %v", text, failed)
	}
	c.disconnect()
	return "", false
}

func (c *workloadClient) probe() bool {
	p := randomProbe(c.r, c.r.IntN(3), []string{"true", "true", "n % 10 = 3", "id < 100"}[c.r.IntN(4)])
	answer, ok := c.run(p.statement())
	if ok {
		c.record(p, answer)
	}
	return ok
}

// read probes the indexes, often at a snapshot that the writers have left behind.
func (c *workloadClient) read() {
	if !c.probe() {
		return
	}
	if _, ok := c.run("BEGIN ISOLATION LEVEL REPEATABLE READ"); ok && c.probe() && c.probe() && c.probe() {
		c.run("COMMIT")
	}
}

func (c *workloadClient) randomChange() string {
	first := 1 + c.r.IntN(c.rows)
	last := first + []int{0, 0, 5, 50}[c.r.IntN(4)]
	where := fmt.Sprintf(" WHERE id BETWEEN %d AND %d", first, last)
	switch c.r.IntN(8) {
	case 0:
		return "DELETE FROM notes" + where
	case 1:
		return "UPDATE notes SET n = n + 1" + where
	case 2:
		return "UPDATE notes SET body = NULL, v = NULL" + where + " AND id % 4 = 0"
	case 3: // Two sets of values alternate, so that rows get back values that they have had.
		return insertNotes(first, last, c.r.IntN(2))
	}
	return insertNotes(first, last, c.r.IntN(100_000))
}

// write runs a statement or a transaction, which probes its own writes.
func (c *workloadClient) write() {
	steps := []string{c.randomChange()}
	if c.r.IntN(2) == 0 {
		steps = []string{
			"BEGIN", c.randomChange(), "probe", "SAVEPOINT s", c.randomChange(), "probe",
			[]string{"ROLLBACK TO s", "RELEASE s"}[c.r.IntN(2)], "probe", []string{"ROLLBACK", "COMMIT", "COMMIT"}[c.r.IntN(3)],
		}
	}
	for _, step := range steps {
		ok := false
		if step == "probe" {
			ok = c.probe()
		} else {
			_, ok = c.run(step)
		}
		if !ok {
			return
		}
	}
	c.commits.Add(1)
}
