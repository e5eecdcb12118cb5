package textstats

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/sql/fulltext/bm25"
)

// table answers requests for statistics. Each word occurs in as many texts as it has bytes.
type table struct {
	t     *testing.T
	cache Cache
	texts int64
}

// request gets the statistics of some words, and returns what the cache had to count.
func (x *table) request(words string, share bool) (counted string) {
	q, want := &bm25.Query{}, []int64{x.texts, 10 * x.texts}
	for w := range strings.FieldsSeq(words) {
		q.Clauses, want = append(q.Clauses, bm25.Clause{Words: []bm25.Word{{Text: w}}}), append(want, int64(len(w)))
	}
	got, err := x.cache.Counts(Source{Index: 1}, q, func(q *bm25.Query, scope bm25.Scope) ([]int64, error) {
		counts := make([]int64, bm25.ClauseCounters)
		if scope == bm25.AllTexts {
			counts, counted = slices.Clone(want[:bm25.ClauseCounters]), "texts"
		}
		for _, c := range q.Clauses {
			counts, counted = append(counts, int64(len(c.Words[0].Text))), counted+" "+c.Words[0].Text
		}
		return counts, nil
	}, share)
	if err != nil || !slices.Equal(got, want) {
		x.t.Fatalf("%.50s: got %v, %v, want %v", words, got, err, want)
	}
	return strings.TrimSpace(counted)
}

func TestOnlyMissingStatisticsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &table{t: t}
		for i, step := range []struct {
			texts       int64
			wait        time.Duration
			private     bool
			words, want string
		}{
			{texts: minTexts - 1, words: "a", want: "texts a"},
			{texts: minTexts, private: true, words: "a", want: "texts a"},
			{texts: minTexts, words: "a bb", want: "texts a bb"},
			{texts: minTexts, words: "bb a"},
			{texts: minTexts, private: true, words: "ccc a", want: "ccc"},
			{texts: minTexts, wait: lifetime, words: "a ccc", want: "ccc"},
			{texts: minTexts, words: "ccc"},
			{texts: 2 * minTexts, wait: time.Second, words: "ccc", want: "texts ccc"},
			{texts: 2 * minTexts, words: "a", want: "a"},
		} {
			time.Sleep(step.wait)
			x.texts = step.texts
			if got := x.request(step.words, !step.private); got != step.want {
				t.Errorf("step %d counted %q, want %q", i, got, step.want)
			}
		}
	})
}

func TestCacheIsBounded(t *testing.T) {
	x, long := &table{t: t, texts: minTexts}, strings.Repeat("x", maxBytes/10)
	for i := range 12 {
		x.request(fmt.Sprint(long, i), true)
	}
	if n := len(x.cache.sources[Source{Index: 1}].clauses); n > 10 {
		t.Errorf("the cache has %d words, each with a tenth of its limit", n)
	}
}
