package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"
)

// glossFixture holds WordNet's 117,659 definitions in NodeDB and in PostgreSQL.
type glossFixture struct {
	fixture
	*pair
	glosses   []string
	buildTime [2]time.Duration // of NodeDB's search index and of PostgreSQL's GIN index
}

// PostgreSQL ranks a stored tsvector, which is its fastest way. NodeDB can run that query too.
const (
	bm25SQL   = "SELECT id FROM glosses WHERE search(body, $1) > 0 ORDER BY search(body, $1) DESC LIMIT 10"
	tsRankSQL = "SELECT id FROM glosses WHERE words @@ to_tsquery('english', $1) ORDER BY ts_rank(words, to_tsquery('english', $1)) DESC LIMIT 10"
	topTexts  = 10
	// textQueries is the number of different queries in a benchmark.
	textQueries = 300
)

// wordQuery describes queries of several words in the syntax of search and in that of to_tsquery.
type wordQuery struct {
	words           int
	sign, separator string
}

func init() {
	f := &glossFixture{}
	f.start = f.open
	benchmark := func(name string, atLeast float64, start func(string) (Run, error)) Benchmark {
		return Benchmark{Name: name, Unit: "op/s", Reference: pgName, AtLeast: atLeast, With: &f.fixture, Start: start}
	}
	register(
		Benchmark{Name: "text/build", Unit: "s", Reference: pgName, With: &f.fixture, Start: func(string) (Run, error) {
			return Run{Round: func() (float64, float64, error) { return f.buildTime[0].Seconds(), f.buildTime[1].Seconds(), nil }}, nil
		}},
		benchmark("text/one-word", 3, f.rankRun(bm25SQL, wordQuery{words: 1})),
		benchmark("text/all-of-two-words", 1.5, f.rankRun(bm25SQL, wordQuery{2, "+", " & "})),
		benchmark("text/any-of-three-words", 5, f.rankRun(bm25SQL, wordQuery{3, "", " | "})),
		benchmark("text/ts-rank-one-word", 0, f.rankRun(tsRankSQL, wordQuery{words: 1})),
	)
}

// readGlosses returns the definitions in Debian's package wordnet-base.
func readGlosses() (all []string, err error) {
	for _, class := range []string{"noun", "verb", "adj", "adv"} {
		data, err := os.ReadFile("/usr/share/wordnet/data." + class)
		if os.IsNotExist(err) {
			return nil, skipped("WordNet is not installed (Debian package wordnet-base)")
		} else if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(data)) {
			if _, gloss, ok := strings.Cut(line, " | "); ok {
				all = append(all, strings.TrimSpace(gloss))
			}
		}
	}
	return all, nil
}

// startWithGlosses starts both databases and fills a table that has the columns id and body.
func (f *glossFixture) startWithGlosses(o *owner, create ...string) (err error) {
	if f.glosses, err = readGlosses(); err != nil {
		return err
	}
	if f.pair, err = startPair(o.dir); err != nil {
		return err
	}
	o.Cleanup(f.stop)
	var rows strings.Builder
	for id, gloss := range f.glosses {
		fmt.Fprintf(&rows, "%d\t%s\n", id, strings.ReplaceAll(gloss, `\`, `\\`))
	}
	for _, s := range []*server{f.ours, f.reference} {
		if err := s.runPsql(create...); err != nil {
			return err
		}
		conn, err := s.connect()
		if err != nil {
			return err
		}
		_, err = conn.CopyFrom(context.Background(), strings.NewReader(rows.String()), "COPY glosses (id, body) FROM STDIN")
		if conn.Close(context.Background()); err != nil {
			return err
		}
	}
	return nil
}

func (f *glossFixture) open(o *owner) error {
	const create = "CREATE TABLE glosses (id int PRIMARY KEY, body text, words tsvector GENERATED ALWAYS AS (to_tsvector('english', body)) STORED)"
	if err := f.startWithGlosses(o, create); err != nil {
		return err
	}
	// Both timed indexes analyze the texts.
	for i, index := range []string{"search (body)", "gin (to_tsvector('english', body))"} {
		s, began := [...]*server{f.ours, f.reference}[i], time.Now()
		if err := s.runPsql("CREATE INDEX ON glosses USING " + index); err != nil {
			return err
		}
		f.buildTime[i] = time.Since(began)
		if err := s.runPsql("CREATE INDEX ON glosses USING gin (words)", "VACUUM ANALYZE glosses"); err != nil {
			return err
		}
	}
	return nil
}

// randomWords returns n different words of a random gloss, so that frequent words are also frequent
// in queries. It returns nil if the gloss has too few.
func (f *glossFixture) randomWords(r *rand.Rand, n int) (words []string) {
	all := strings.FieldsFunc(strings.ToLower(f.glosses[r.IntN(len(f.glosses))]), func(c rune) bool { return c < 'a' || c > 'z' })
	seen := map[string]bool{}
	for _, i := range r.Perm(len(all)) {
		if w := all[i]; len(w) > 3 && !seen[w] {
			if words, seen[w] = append(words, w), true; len(words) == n {
				return words
			}
		}
	}
	return nil
}

// chooseQueries returns the same queries in both syntaxes. They have no stop words and enough matches.
func (f *glossFixture) chooseQueries(q wordQuery) (searches, tsqueries [][]byte, err error) {
	ctx := context.Background()
	conn, err := f.reference.connect()
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close(ctx)
	usable := fmt.Sprintf("SELECT FROM glosses, to_tsquery('english', $1) q WHERE words @@ q AND numnode(q) = %d LIMIT %d", 2*q.words-1, topTexts)
	for r := rand.New(rand.NewPCG(1, 1)); len(searches) < textQueries; {
		words := f.randomWords(r, q.words)
		tsquery := []byte(strings.Join(words, q.separator))
		tag, err := conn.ExecParams(ctx, usable, [][]byte{tsquery}, nil, nil, nil).Close()
		if err != nil {
			return nil, nil, err
		}
		if tag.RowsAffected() == topTexts {
			searches, tsqueries = append(searches, []byte(q.sign+strings.Join(words, " "+q.sign))), append(tsqueries, tsquery)
		}
	}
	return searches, tsqueries, nil
}

// rankRun compares a query for the best texts with PostgreSQL's.
func (f *glossFixture) rankRun(query string, q wordQuery) func(string) (Run, error) {
	return func(string) (Run, error) {
		searches, tsqueries, err := f.chooseQueries(q)
		if err != nil {
			return Run{}, err
		}
		if query == tsRankSQL {
			searches = tsqueries
		}
		return f.compareQueries([2]string{query, tsRankSQL}, [2][][]byte{searches, tsqueries}, topTexts)
	}
}

// compareQueries compares the rates of a query on NodeDB and one on PostgreSQL (see queryLoad).
func (p *pair) compareQueries(queries [2]string, params [2][][]byte, rows int) (Run, error) {
	ours, closeOurs, err := queryLoad(p.ours, queries[0], params[0], rows)
	if err != nil {
		return Run{}, err
	}
	theirs, closeTheirs, err := queryLoad(p.reference, queries[1], params[1], rows)
	if err != nil {
		closeOurs()
		return Run{}, err
	}
	run, err := compareStores(gets, searchClients, &ours, &theirs)("")
	run.Stop = func() { closeOurs(); closeTheirs() }
	return run, err
}
