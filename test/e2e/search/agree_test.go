package search

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/gin"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// spillEarly makes transactions of more than a few rows spill, as large ones do.
func spillEarly(t *testing.T) { t.Setenv("NODEDB_TEST_WRITE_OUT_AT", "1KiB") }

func TestSearchesAgreeWithScansBesideWriters(t *testing.T) {
	spillEarly(t)
	n, rows := start(t), length.Of(300, 1500, 5000)
	s := n.sql(t)
	createNotes(s, rows)
	w := startWorkload(t, n.DSN(), seed.Of(t, 1), rows, false)
	w.advance(length.Of(100, 300, 20_000))
	s.do("REINDEX TABLE notes")
	w.advance(length.Of(30, 100, 20_000))
	w.stop()
	w.check(t)
	if searches, scans := indexCounter(t, n, "searches"), indexCounter(t, n, "scans"); searches < 100 || scans > searches/10 {
		t.Errorf("the shadows have served %d searches, and %d others have scanned", searches, scans)
	}
	wantAgreement(s)
	awaitReplicas(s, 1)
}

// indexCounter returns the value of the metric nodedb_index_NAME_total.
func indexCounter(t *testing.T, n node, name string) (count int) {
	t.Helper()
	response, err := http.Get("http://" + n.MetricsAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if fields := strings.Fields(lines.Text()); len(fields) == 2 && strings.HasPrefix(fields[0], "nodedb_index_"+name+"_total") {
			value, err := strconv.ParseFloat(fields[1], 64)
			if err != nil {
				t.Fatal(err)
			}
			return int(value)
		}
	}
	t.Fatalf("there is no counter of %s", name)
	return 0
}

// replaceGIN makes the databases that the test starts afterwards use k for GIN indexes.
func replaceGIN(t *testing.T, k kind.Kind) {
	at := slices.Index(index.Kinds, kind.Kind(gin.Kind{}))
	index.Kinds[at] = k
	t.Cleanup(func() { index.Kinds[at] = gin.Kind{} })
}

// lossyKind is a GIN index whose shadow lacks the rows with the word w7.
type lossyKind struct{ gin.Kind }

func (lossyKind) CheckRow(_ *catalog.Index, parts []value.Value) (bool, error) {
	return !parts[0].IsNull() && !strings.Contains(parts[0].Str(), "w7"), nil
}

func TestProbesFindAShadowThatLosesRows(t *testing.T) {
	replaceGIN(t, lossyKind{})
	s := start(t).sql(t)
	createNotes(s, 300)
	var a agreement
	a.probeAll(s, rand.New(rand.NewPCG(1, 1)), 5, "true")
	if faults := a.faults(); len(faults) == 0 || !strings.Contains(faults[0], "@@") {
		t.Errorf("the probes report %q, want missing matches", faults)
	}
}

// fragileKind is a GIN index whose shadow panics at a row with the word boom.
type fragileKind struct{ gin.Kind }

type fragileShadow struct{ kind.Shadow }

func (k fragileKind) NewShadow(x *catalog.Index) (kind.Shadow, error) {
	s, err := k.Kind.NewShadow(x)
	return fragileShadow{s}, err
}

func (s fragileShadow) Add(parts []value.Value) kind.RowNumber {
	if strings.Contains(parts[0].Str(), "boom") {
		panic("a planted fault")
	}
	return s.Shadow.Add(parts)
}

func TestSearchesScanAfterAShadowPanics(t *testing.T) {
	replaceGIN(t, fragileKind{})
	s := start(t).sql(t)
	createNotes(s, 300)
	s.do("INSERT INTO notes VALUES (0, 0, 'boom')")
	awaitAnswer(s, "SELECT index_name FROM nodedb_index_memory WHERE state = 'failed'", "notes_words")
	s.do(insertNotes(250, 350, 7))
	wantAgreement(s)
	s.want("SELECT id FROM notes WHERE to_tsvector('simple', body) @@ 'boom'", "0")
	s.want("REINDEX INDEX notes_words", "XX000")
}

func TestOnlyItsOwnTransactionFindsAWrite(t *testing.T) {
	n := start(t)
	s, other := n.sql(t), n.sql(t)
	createNotes(s, 300)
	const found = `SELECT ARRAY(SELECT id FROM notes ORDER BY v <-> '[9999,0,0,0]' LIMIT 1) = '{0}',
		ARRAY(SELECT id FROM notes WHERE search(body, 'new') > 0), ARRAY(SELECT id FROM notes WHERE to_tsvector('simple', body) @@ 'new')`
	const yes, no = "t|{0}|{0}", "f|{}|{}"
	s.do("BEGIN", "INSERT INTO notes VALUES (0, 0, 'new', '[9999,0,0,0]')")
	s.want(found, yes)
	other.want("BEGIN ISOLATION LEVEL REPEATABLE READ; "+found, no)
	s.do("COMMIT")
	other.want(found, no)
	other.want("COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ; "+found, yes)
	s.want("BEGIN; DELETE FROM notes WHERE id = 0; "+found, no)
	s.want("COMMIT; "+found, no)
	other.want(found, yes)
}

func TestSerializableSearchConflictsWithANewMatch(t *testing.T) {
	n := start(t)
	s, other := n.sql(t), n.sql(t)
	createNotes(s, 300)
	for word, outcome := range map[string]string{"unrelated": "COMMIT", "wanted": "40001"} {
		s.do("BEGIN ISOLATION LEVEL SERIALIZABLE", "SELECT id FROM notes WHERE to_tsvector('simple', body) @@ 'wanted'")
		other.do(fmt.Sprintf("INSERT INTO notes VALUES (%d, 0, '%s')", -len(word), word))
		s.do("UPDATE notes SET n = n + 1 WHERE id = 1")
		s.want("COMMIT", outcome)
	}
}

func TestFilteredSearchesReturnAllRowsThatTheyCan(t *testing.T) {
	s := start(t).sql(t)
	createNotes(s, length.Of(1500, 5000, 50_000))
	s.do("CREATE INDEX ON notes (n)", "UPDATE notes SET body = NULL, v = NULL WHERE id = 5", "ANALYZE notes")
	var a agreement
	for _, filter := range []string{"n % 10 = 0", "n % 100 = 0", "n + 0 = 5", "n < 300", "id > 1000", "n + 0 < 0"} {
		a.probeAll(s, rand.New(rand.NewPCG(1, 1)), length.Of(2, 4, 50), filter)
	}
	a.check(t)
	// The gateway evaluates a volatile condition, so the search streams its rows.
	const streamed = "SELECT id FROM notes WHERE id % 100 + random() < 1 ORDER BY "
	s.want("SELECT ARRAY("+streamed+"v <-> '[1,2,3,4]' LIMIT 5)", s.do("SELECT ARRAY("+streamed+"(v <-> '[1,2,3,4]') + 0 LIMIT 5)"))
}
