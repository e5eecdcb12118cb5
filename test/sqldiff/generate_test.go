package sqldiff

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// TestGenerated runs random queries on both servers. NODEDB_TEST_SEED sets the first seed, and
// NODEDB_TEST_COUNT the number of queries per subject. Each query has its own seed, which is
// reported on failure.
func TestGenerated(t *testing.T) {
	postgres, nodedb := servers(t)
	p, err := Connect(t.Context(), postgres, nodedb)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for _, s := range GeneratedTables() {
		if want, got := p.Run(t.Context(), s, Simple); want.Err != nil || got.Err != nil {
			t.Fatal(describeDifference(s, Simple, Compare(s, want, got), want, got))
		}
	}
	library, err := ReadLibrary(t.Context(), p.Want)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []subject{
		{"queries", 1500, (*Generator).Query},
		{"library", 1500, library.Call},
		{"formatting", 500, (*Generator).Formatting},
		{"dates", 500, (*Generator).Dates},
		{"matching", 500, (*Generator).Matching},
		{"windows", 200, (*Generator).Windows},
		{"outer", 100, (*Generator).OuterAggregates},
		{"rows", 200, (*Generator).Rows},
	} {
		t.Run(s.name, func(t *testing.T) { s.findDifferences(t, p) })
	}
}

// A subject is a kind of random query.
type subject struct {
	name  string
	count int // the number of queries in CI
	query func(*Generator) *Node
}

func (sub subject) seeds(t *testing.T) (first, count uint64) {
	first, set := seed.Given(t)
	if !set {
		first = 1
	}
	return first, uint64(length.Setting(t, "NODEDB_TEST_COUNT", length.Of(max(sub.count/3, 100), sub.count, sub.count*100)))
}

// maxDifferences is the number of differences after which a subject stops.
const maxDifferences = 10

func (sub subject) findDifferences(t *testing.T, p *Pair) {
	first, count := sub.seeds(t)
	var r Report
	refused := 0
	for i := first; i < first+count && r.Different < maxDifferences; i++ {
		q := sub.query(NewGenerator(i))
		mode := Mode(i % numModes)
		run := func(sql string) (s *Statement, d Difference, want, got *Outcome) {
			s = &Statement{File: sub.name, Line: int(i), SQL: sql}
			want, got = p.Run(t.Context(), s, mode)
			return s, generatedDifference(s, want, got), want, got
		}
		_, found, want, _ := run(q.String())
		r.Compared++
		if want.Err != nil {
			refused++
		}
		if found.Equal() {
			r.Equal++
			continue
		}
		q = Minimise(q, func(sql string) bool {
			_, d, _, _ := run(sql)
			return slices.Equal(d.Kinds, found.Kinds)
		}, 300)
		if listed.MatchString(q.String()) && !slices.Contains(found.Kinds, "connection") {
			r.Excused++
			continue
		}
		r.Different++
		s, _, want, got := run(q.String())
		t.Errorf("%s\n%s", describeDifference(s, mode, found, want, got), seed.Repeat(t, i, "NODEDB_TEST_COUNT=1"))
	}
	t.Logf("%v; PostgreSQL refuses %d", r, refused)
	if r.Compared >= 100 && refused > r.Compared/2 {
		t.Error("most queries are rejected, so they do not test anything")
	}
}

// generatedDifference compares the answers to a random query. If both servers reject it, the errors
// may differ, because the order of evaluation is unspecified.
func generatedDifference(s *Statement, want, got *Outcome) Difference {
	d := Compare(s, want, got)
	// PostgreSQL reports the typmod of whatever expression remains after constant folding.
	d.Kinds = slices.DeleteFunc(d.Kinds, func(k string) bool { return k == "typmods" })
	if want.Err != nil && got.Err != nil {
		return Difference{}
	}
	// It is also unspecified whether a NULL argument skips the evaluation of the other arguments,
	// and so their errors.
	if s.File == "library" && (isNull(got) && badData(want) || isNull(want) && badData(got)) {
		return Difference{}
	}
	return d
}

// isNull reports whether the answer is a single NULL.
func isNull(o *Outcome) bool {
	return len(o.Results) == 1 && len(o.Results[0].Rows) == 1 && o.Results[0].Rows[0][0] == nil
}

// badData reports whether the error is caused by argument values, as opposed to a missing function.
func badData(o *Outcome) bool {
	return o.Err != nil && (strings.HasPrefix(o.Err.Code, "22") || o.Err.Code == unsupported && o.Err.Position == 0)
}

// listed matches the known differences in docs/reference/compatibility.md that the generators can
// still produce.
var listed = regexp.MustCompile("(?s)" + strings.Join([]string{
	`(jsonb_set|jsonb_insert|#-).*NULL\}`, `"json".*-1\}`, `"right".*-2147483648`, `trim_array.*NULL`,
	`regexp_.*::text|~.*::text`, `\d{8}.*'9+V`, `\d{7}.*::"float4"`, `'-?0+'::"float.*Infinity`, `\(- 'NaN'::"float`,
	`sind\('-0`, `width_bucket.*1e20`, `exp\('0*5\d{3}\b`, `date_part\('epoch'.*"timetz"`, `timezone\(\(.* \* `,
}, "|"))
