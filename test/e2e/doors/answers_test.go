package doors

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

// dialect returns the example statements of the SQL reference, block by block.
func dialect(t *testing.T) (blocks [][]string) {
	var page []byte
	for _, name := range []string{"sql.md", "compatibility.md"} {
		text, err := os.ReadFile("../../../docs/reference/" + name)
		if err != nil {
			t.Fatal(err)
		}
		page = append(page, text...)
	}
	comment, statement := regexp.MustCompile(`(?m) *-- (=>|error) .*$`), regexp.MustCompile(`(?s).*?;\n`)
	for _, block := range regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks = append(blocks, statement.FindAllString(comment.ReplaceAllString(block[1], ""), -1))
	}
	if n := len(slices.Concat(blocks...)); n < 50 {
		t.Fatalf("the page has %d statements: the test looks in the wrong place", n)
	}
	return blocks
}

// outcome runs a statement and returns its result or error in a comparable form.
func (c *conn) outcome(t *testing.T, text string, params ...any) string {
	a, err := c.query(bounded(t), text, params...)
	if err != nil {
		if sqlStateOf(err) == "" {
			t.Fatalf("%s: %v", text, err)
		}
		return err.Error()
	}
	var rows []string
	for _, row := range a.Rows {
		rows = append(rows, fmt.Sprintf("%q", row))
	}
	if strings.HasPrefix(strings.TrimSpace(text), "EXPLAIN") {
		rows = nil // plans contain timings and depend on when statistics were collected
	}
	if !strings.Contains(text, "ORDER BY") {
		slices.Sort(rows)
	}
	return fmt.Sprint(a.Columns, rows, a.Tag)
}

// ofSession matches statements that create or use session state.
var ofSession = regexp.MustCompile(`(?m)^(BEGIN|SET|PREPARE|DECLARE|LISTEN|CREATE TEMP)|currval|lastval|advisory`)

// Each protocol has its own database, and all receive the same statements. HTTP has one session per
// request, so the examples that need session state go through WebSocket instead.
func TestSameAnswers(t *testing.T) {
	length.Long(t)
	t.Parallel()
	var own, lasting []*conn
	for _, d := range sqlListeners {
		s := start(t, setup{})
		c := s.connect(t, d)
		if own = append(own, c); !d.keepsSession {
			c = s.connect(t, sqlListeners[len(sqlListeners)-1])
		}
		lasting = append(lasting, c)
	}
	compare := func(conns []*conn, text string, params ...any) {
		want := conns[0].outcome(t, text, params...)
		for i, c := range conns[1:] {
			if got := c.outcome(t, text, params...); got != want {
				t.Errorf("%s %v\n%s: %s\n%s: %s", text, params, sqlListeners[i+1].name, got, sqlListeners[0].name, want)
			}
		}
	}
	for _, block := range dialect(t) {
		conns := own
		if slices.ContainsFunc(block, ofSession.MatchString) {
			conns = lasting
		}
		for _, text := range block {
			compare(conns, text)
		}
	}
	for _, text := range []string{";", "SELECT 'ü'; SELEC", "SELECT 'ü'; SELECT nosuch", "SELECT $1", "SELECT 1 AS a, NULL AS a WHERE false"} {
		compare(own, text)
	}
	compare(own, "CREATE TYPE door_side AS ENUM ('in', 'out')")
	for typ, params := range map[string][]any{
		"int": {1, "2", nil, "x", 1 << 40}, "int8": {math.MaxInt64}, "numeric": {"1.50", 0.25}, "float8": {"NaN", 1.5},
		"bool": {true, "no"}, "text": {"", "<'ü\"\\>", 1}, "bytea": {`\x00ff`}, "int[]": {"{1,NULL}"},
		"timestamptz": {"2020-02-03 04:05:06+07", "never"}, "regclass": {"pg_class"},
		"door_side": {"in", "up"}, "door_side[]": {"{out}"},
	} {
		for _, p := range params {
			compare(own, "SELECT $1::"+typ, p)
		}
	}
}
