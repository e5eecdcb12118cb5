package postings

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/fulltext/bm25"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// corpus is an index together with its texts, from which tests compute the expected results.
type corpus struct {
	t      testing.TB
	r      *rand.Rand
	config *fulltext.Config
	index  *Index
	texts  map[kind.RowNumber]*bm25.Text
}

func newCorpus(t testing.TB, seed uint64) *corpus {
	config, err := fulltext.ConfigNamed("simple")
	if err != nil {
		t.Fatal(err)
	}
	return &corpus{t, rand.New(rand.NewPCG(seed, 0)), config, New(1), map[kind.RowNumber]*bm25.Text{}}
}

// word returns one of 512 words, of which the first few are in most texts.
func (c *corpus) word() string {
	n := c.r.IntN(1 << c.r.IntN(10))
	return string([]byte{'a' + byte(n>>6), 'a' + byte(n>>3&7), 'a' + byte(n&7)})
}

func (c *corpus) add(n int) {
	for range n {
		words := make([]string, c.r.IntN(1+c.r.IntN(30)))
		for i := range words {
			words[i] = c.word()
		}
		var kept bm25.Text
		kept.Analyze(c.config, strings.Join(words, " "))
		row := c.index.AddTexts([]bm25.Text{{Tokens: slices.Clone(kept.Tokens)}})
		if c.texts[row] != nil {
			c.t.Fatalf("row %d is in use", row)
		}
		c.texts[row] = &kept
	}
}

func (c *corpus) remove(share float64) {
	var rows []kind.RowNumber
	for row := range kind.RowNumber(c.index.rows) {
		if c.texts[row] != nil && c.r.Float64() < share {
			rows = append(rows, row)
			delete(c.texts, row)
		}
	}
	c.index.Remove(rows)
}

func (c *corpus) reload() {
	var file bytes.Buffer
	if err := c.index.Save(&file); err != nil {
		c.t.Fatal(err)
	}
	if _, err := Load(bytes.NewReader(file.Bytes()[:c.r.IntN(file.Len())]), 1); err == nil {
		c.t.Error("a truncated file was loaded")
	}
	file.WriteString("rest")
	loaded, err := Load(&file, 1)
	if err != nil || file.String() != "rest" || loaded.Memory() != c.index.Memory() {
		c.t.Fatalf("Load: %v, leaving %d bytes", err, file.Len())
	}
	c.index = loaded
}

func (c *corpus) query() (string, *bm25.Query) {
	var text string
	for range 1 + c.r.IntN(5) {
		text += [...]string{"+", "-", "", "", "", "", "", ""}[c.r.IntN(8)]
		switch c.r.IntN(10) {
		case 0:
			text += fmt.Sprintf(`"%s %s" `, c.word(), c.word())
		case 1:
			text += c.word()[:1+c.r.IntN(3)] + "* "
		case 2:
			text += c.word() + "~ "
		default:
			text += c.word() + " "
		}
	}
	q, err := bm25.Parse(c.config, text)
	if err != nil {
		c.t.Fatal(err)
	}
	return text, q
}

func visible(row kind.RowNumber) bool { return row%7 != 3 }

// checkQuery compares the statistics and the best rows of a random query with those of the texts.
func (c *corpus) checkQuery() {
	ctx := c.t.Context()
	text, q := c.query()
	scope := bm25.Scope(c.r.IntN(3))
	got, want := make([]int64, bm25.ClauseCounters+len(q.Clauses)), make([]int64, bm25.ClauseCounters+len(q.Clauses))
	for row, t := range c.texts {
		if visible(row) {
			t.AddCounts(want, q, scope)
		}
	}
	if err := c.index.Count(ctx, got, 0, q, scope, visible); err != nil || !slices.Equal(got, want) {
		c.t.Fatalf("counts of %q in scope %d: got %v, %v, want %v", text, scope, got, err, want)
	}
	q.SetWeights(want)
	ranks := map[kind.RowNumber]float64{}
	var best []float64
	for row, t := range c.texts {
		if score, _ := t.Score(ctx, q); score > 0 && visible(row) {
			ranks[row], best = -score, append(best, -score)
		}
	}
	slices.Sort(best)
	search := c.index.Rank(0, q)
	for _, limit := range []int{1, 10, 1 << 30} {
		hits, err := search.Find(ctx, nil, kind.Wanted{Limit: limit, Accept: visible})
		if err != nil || len(hits) != min(limit, len(best)) {
			c.t.Fatalf("best %d of %q: got %d of %d rows, %v", limit, text, len(hits), len(best), err)
		}
		for i, h := range hits {
			if h.Rank != best[i] || h.Rank != ranks[h.Row] {
				c.t.Fatalf("best %d of %q: hit %d has rank %v, want %v; its text has %v", limit, text, i, h.Rank, best[i], ranks[h.Row])
			}
		}
	}
}

// condition returns a random condition and the same condition as a function of a text.
func (c *corpus) condition(depth int) (*Condition, func(*bm25.Text) bool) {
	if depth == 0 || c.r.IntN(3) == 0 {
		term := c.word()[:3-c.r.IntN(5)/4]
		return &Condition{Term: term, Prefix: len(term) < 3}, func(t *bm25.Text) bool {
			return slices.ContainsFunc(t.Tokens, func(k bm25.Token) bool { return strings.HasPrefix(k.Lexeme, term) })
		}
	}
	of := make([]*Condition, c.r.IntN(6))
	tests, need := make([]func(*bm25.Text) bool, len(of)), 1+c.r.IntN(len(of)+1)
	for i := range of {
		of[i], tests[i] = c.condition(depth - 1)
	}
	return AtLeast(need, of), func(t *bm25.Text) bool {
		return len(slices.DeleteFunc(slices.Clone(tests), func(f func(*bm25.Text) bool) bool { return !f(t) })) >= need
	}
}

func (c *corpus) checkCondition() {
	condition, holds := c.condition(2)
	var want, got []kind.Hit
	for row := range kind.RowNumber(c.index.rows) {
		if t := c.texts[row]; t != nil && visible(row) && holds(t) {
			want = append(want, kind.Hit{Row: row})
		}
	}
	search, w := c.index.Match(condition), kind.Wanted{Limit: 100, Accept: visible}
	for n := 0; n == len(got); n += w.Limit {
		var err error
		if n > 0 {
			w.From = got[n-1].Row + 1
		}
		if got, err = search.Find(c.t.Context(), got, w); err != nil {
			c.t.Fatal(err)
		}
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("a condition matches %d rows, want %d", len(got), len(want))
	}
}

// Removals merge blocks, and the reused numbers then split them again.
func TestSearchesAgreeWithTheTexts(t *testing.T) {
	for s := range seed.Each(t, seed.First(length.Of(1, 4, 200))...) {
		c := newCorpus(t, s)
		for _, step := range []func(){
			func() { c.add(1500) },
			func() { c.index.Maintain(); c.remove(0.7) },
			func() { c.add(1200) },
			c.reload,
			func() { c.remove(0.02); c.add(100) },
		} {
			step()
			for range 25 {
				c.checkQuery()
				c.checkCondition()
			}
		}
	}
}

func TestMemoryFollowsTheRows(t *testing.T) {
	c := newCorpus(t, 1)
	c.add(1000)
	first := c.index.Memory()
	for range 20 {
		c.remove(0.5)
		c.add(1000 - len(c.texts))
	}
	if now := c.index.Memory(); c.index.rows != 1000 || now > first*5/4 {
		t.Errorf("after replacing the rows, there are %d numbers and %d bytes; at first there were 1000 and %d", c.index.rows, now, first)
	}
	c.remove(1)
	if now := c.index.Memory(); now != 4*1000 || len(c.index.fields[0].lists) != 0 {
		t.Errorf("an empty index has %d bytes and %d lists, want only the lengths", now, len(c.index.fields[0].lists))
	}
}

func TestSearchesRunWhileRowsChange(t *testing.T) {
	c := newCorpus(t, 1)
	c.add(500)
	ctx, stop := context.WithCancel(t.Context())
	var searching sync.WaitGroup
	searching.Go(func() {
		for reader := newCorpus(t, 2); ctx.Err() == nil; {
			_, q := reader.query()
			q.SetWeights(make([]int64, bm25.ClauseCounters+len(q.Clauses)))
			hits, _ := c.index.Rank(0, q).Find(ctx, nil, kind.Wanted{Limit: 1000, Accept: visible})
			seen := map[kind.RowNumber]bool{}
			for _, h := range hits {
				seen[h.Row] = true
			}
			if len(seen) != len(hits) {
				t.Errorf("%d hits have %d different rows", len(hits), len(seen))
			}
		}
	})
	for range 20 {
		c.remove(0.3)
		c.add(150)
		c.index.Maintain()
	}
	stop()
	searching.Wait()
}

func TestSearchCanBeCanceled(t *testing.T) {
	c := newCorpus(t, 1)
	c.add(3000)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	q, _ := bm25.Parse(c.config, `"aaa aab" aac~ aad~`)
	if _, err := c.index.Rank(0, q).Find(ctx, nil, kind.Wanted{Limit: 10, Accept: visible}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func TestPhraseInOneLongTextCanBeCanceled(t *testing.T) {
	c := newCorpus(t, 1)
	var text bm25.Text
	text.Analyze(c.config, strings.Repeat("a ", 2*manyPositions))
	c.index.AddTexts([]bm25.Text{text})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	q, _ := bm25.Parse(c.config, `"a a a"`)
	if err := c.index.Count(ctx, make([]int64, bm25.ClauseCounters+1), 0, q, bm25.AllTexts, visible); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func BenchmarkRank(b *testing.B) {
	c := newCorpus(b, 1)
	c.add(100_000)
	for _, text := range []string{"aaa", "daa", "+aab +baa", "aaa aba daa", `"aaa aab"`, "da*"} {
		q, _ := bm25.Parse(c.config, text)
		counts := make([]int64, bm25.ClauseCounters+len(q.Clauses))
		if err := c.index.Count(b.Context(), counts, 0, q, bm25.AllTexts, visible); err != nil {
			b.Fatal(err)
		}
		q.SetWeights(counts)
		b.Run(text, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := c.index.Rank(0, q).Find(b.Context(), nil, kind.Wanted{Limit: 10, Accept: visible}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
