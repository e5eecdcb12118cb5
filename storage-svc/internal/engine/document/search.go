package document

import (
	"context"
	"io"
	"maps"
	"math"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shadow"
)

// searcher reads rows through the shadow of an index. The shadow only decides which rows are read.
// They are then filtered, sorted and projected like those of any read, so the results are exact.
//
// A search reads up to three kinds of rows, and none of them twice: the unindexed rows (see
// shadow.View), the hits of the shadow, and the rest of the rows that the operation's Else finds.
type searcher struct {
	*reader
	index *index.Index
	op    *plan.Search // for a plan.SearchCounts, it has the same index and terms
	count bool         // the operation is a plan.SearchCounts

	view   *shadow.View // nil if the search scans
	search kind.Search

	unindexed []string   // the keys that remain to be read
	hits      []kind.Hit // all hits so far; for an unranked search, those of the last round
	taken     int        // the hits that were read
	exhausted bool       // the shadow has no further hits
	ranking
}

var _ engine.Searcher = (*searcher)(nil)

// rowSource returns the next row to examine, which may be deleted. It is valid until the next call.
type rowSource func(ctx context.Context) (prefix []byte, v mvcc.Version, ok bool, err error)

// asSearcher returns r as a searcher if its operation needs one, and otherwise unchanged.
func (r *reader) asSearcher(op plan.Op) (engine.Reader, error) {
	var s *searcher
	switch op := op.(type) {
	case *plan.Search:
		s = &searcher{reader: r, op: op}
	case *plan.SearchCounts:
		s = &searcher{reader: r, op: &plan.Search{Index: op.Index, Terms: op.Terms}, count: true}
	default:
		return r, nil
	}
	if err := r.table.inUse(s.op.Index); err != nil {
		return nil, err
	}
	s.index = r.table.index(s.op.Index)
	parts := len(s.index.Desc.Parts)
	if s.index.Shadowed() == nil || r.src.Sorted != 0 || s.op.Ranked && (len(r.src.OrderBy) == 0 || r.src.Aggregate != nil) ||
		slices.ContainsFunc(s.op.Terms, func(t plan.SearchTerm) bool { return t.Part < 0 || t.Part >= parts }) {
		return nil, dberr.New(dberr.Internal, "the search does not fit index %q", s.index.Desc.Name)
	}
	if s.op.Ranked {
		return s, s.reuseScores()
	}
	return s, nil
}

// Index implements engine.Searcher.
func (s *searcher) Index() catalog.ID { return s.op.Index }

// UseShadow implements engine.Searcher.
func (s *searcher) UseShadow(v *shadow.View) { s.view = v }

// Open implements engine.Reader. It examines any number of rows, because to repeat a search for each
// shard would cost more. The gateway limits the size of the result.
func (s *searcher) Open(shards []engine.Shard, _ int, budget *exec.Budget) (_ exec.Operator, err error) {
	s.shards, s.batch = shards, firstBatch
	if s.view != nil {
		s.unindexed = slices.Sorted(maps.Keys(s.view.Unindexed))
		s.search, err = s.view.Shadow.Prepare(s.op.Terms)
	} else { // A scan must reject the same arguments.
		_, s.search, err = s.newEmptyShadow()
	}
	switch {
	case err != nil:
		return nil, err
	case s.count:
		return s.openCounts(), nil
	case s.view == nil, s.search == nil, s.op.Ranked && !s.op.OnlyHits && s.search.Ranking() == kind.Unranked:
		return s.reader.Open(shards, 0, budget)
	case !s.op.Ranked || s.search.Ranking() == kind.Unranked:
		s.source = s.afterUnindexed(s.nextMatch)
	case s.src.Limit > 0:
		s.source = s.afterUnindexed(s.nextBest)
	default:
		return s.openStream(budget)
	}
	return s.buildPipeline(budget)
}

// newEmptyShadow returns a shadow without rows, and the search prepared for it.
func (s *searcher) newEmptyShadow() (kind.Shadow, kind.Search, error) {
	empty, err := s.index.Shadowed().NewShadow(s.index.Desc)
	if err != nil {
		return nil, nil, err
	}
	search, err := empty.Prepare(s.op.Terms)
	return empty, search, err
}

func (s *searcher) readRow(key string, shard int) (prefix []byte, v mvcc.Version, ok bool, err error) {
	s.key = append(mvcc.AppendHeader(s.key[:0], s.shards[shard].ID, s.table.desc.ID, 0), key...)
	v, err = s.shards[shard].View.Get(s.key)
	return s.key, v, true, err
}

func (s *searcher) nextUnindexed(context.Context) (prefix []byte, v mvcc.Version, ok bool, err error) {
	if len(s.unindexed) == 0 {
		return nil, v, false, nil
	}
	key := s.unindexed[0]
	s.unindexed = s.unindexed[1:]
	return s.readRow(key, s.view.Unindexed[key])
}

// afterUnindexed returns a source that yields the unindexed rows, and then those of next.
func (s *searcher) afterUnindexed(next rowSource) rowSource {
	return func(ctx context.Context) ([]byte, mvcc.Version, bool, error) {
		if len(s.unindexed) > 0 {
			return s.nextUnindexed(ctx)
		}
		return next(ctx)
	}
}

// nextHit returns the row of the next hit that the shadow has already returned.
func (s *searcher) nextHit(context.Context) (prefix []byte, v mvcc.Version, ok bool, err error) {
	if s.taken == len(s.hits) {
		return nil, v, false, nil
	}
	if s.score != nil && s.search.Ranking() == kind.Exact {
		*s.score = value.NewFloat(value.Float8, -s.hits[s.taken].Rank)
	}
	s.taken++
	return s.readRow(s.view.Row(s.hits[s.taken-1].Row))
}

// findMore asks the shadow for up to limit further hits. All earlier hits must have been read.
func (s *searcher) findMore(ctx context.Context, limit int) (err error) {
	w := kind.Wanted{Limit: limit, Accept: s.view.Accept}
	switch {
	case len(s.hits) == 0:
	case s.search.Ranking() == kind.Unranked:
		w.From, s.hits, s.taken = s.hits[len(s.hits)-1].Row+1, s.hits[:0], 0
	default:
		seen := make(map[kind.RowNumber]struct{}, len(s.hits))
		for _, h := range s.hits {
			seen[h.Row] = struct{}{}
		}
		w.Accept = func(n kind.RowNumber) bool {
			_, again := seen[n]
			return !again && s.view.Accept(n)
		}
	}
	s.hits, err = s.search.Find(ctx, s.hits, w)
	s.exhausted = len(s.hits)-s.taken < limit
	return err
}

// A search fetches its hits from the index in rounds. These constants size the rounds.
const (
	// firstRound is the size of the first round if the read may stop early.
	firstRound = 64
	// largestRound limits the rounds of an unranked search. A ranked search has no such limit,
	// because it starts over in each round and small rounds would repeat its work.
	largestRound = 1 << 14
	allHits      = math.MaxInt32
)

// nextMatch returns the rows of all hits.
func (s *searcher) nextMatch(ctx context.Context) (prefix []byte, v mvcc.Version, ok bool, err error) {
	if s.taken == len(s.hits) && !s.exhausted {
		limit := allHits
		if s.limit.most > 0 {
			limit = max(firstRound, 8*len(s.hits))
		}
		if s.search.Ranking() == kind.Unranked {
			limit = min(limit, largestRound)
		}
		if err := s.findMore(ctx, limit); err != nil {
			return nil, v, false, err
		}
	}
	return s.nextHit(ctx)
}

// ranking holds the state of a ranked search.
type ranking struct {
	// passedBefore is the number of unindexed rows that have passed the filter. They do not count toward
	// the limit, because their rank is unknown.
	passedBefore int64
	rest         rowSource // set once the search has turned to the rest of the rows
	restIsTied   bool      // any of the rest is as good as any other
	// Once as many rows as the limit have passed, hasEnough is set and worstNeeded bounds their ranks.
	hasEnough   bool
	worstNeeded float64
}

// minRerank is the least number of extra rows that an approximate search reads.
const minRerank = 8

// nextBest returns rows until they include the best Source.Limit rows that pass the filter.
//
// It reads the hits in the order of their rank, and asks for more as long as too few have passed. It
// turns to the rest of the rows when the shadow has no more hits, or when a scan has become cheaper.
func (s *searcher) nextBest(ctx context.Context) (prefix []byte, v mvcc.Version, ok bool, err error) {
	if len(s.hits) == 0 && s.rest == nil {
		s.passedBefore = s.limit.met
	}
	exact, k := s.search.Ranking() == kind.Exact, int(min(s.src.Limit, allHits/4))
	passed, needed := int(s.limit.met-s.passedBefore), k
	if !exact {
		needed += max(k, minRerank)
	}
	// Further sort keys decide among the rows that tie with the last one needed.
	needsTies := exact && len(s.src.OrderBy) > 1
	for s.rest == nil {
		switch {
		case passed >= needed && (!needsTies || s.taken < len(s.hits) && s.hits[s.taken].Rank != s.hits[s.taken-1].Rank):
			return nil, v, false, nil
		case !exact && passed >= k && s.hasOnlyWorseHits():
			return nil, v, false, nil
		case s.taken < len(s.hits):
			return s.nextHit(ctx)
		case s.exhausted && (passed >= k || exact && s.op.OnlyHits):
			return nil, v, false, nil
		case s.exhausted:
			s.restIsTied, err = exact && !needsTies, s.turnToRest()
		case s.taken == 0 && needsTies:
			err = s.beginRound(ctx, needed+needed/2+minRerank, needed)
		case s.taken == 0:
			err = s.beginRound(ctx, needed, needed)
		default:
			// So many more hits are needed if the filter goes on to keep the same share of them.
			expected := int(min(float64(s.taken)*float64(max(0, needed-passed))/float64(max(1, passed)), allHits))
			err = s.beginRound(ctx, min(max(expected+expected/4, s.taken), 8*s.taken), expected)
		}
		if err != nil {
			return nil, v, false, err
		}
	}
	if s.restIsTied && passed >= k {
		return nil, v, false, nil
	}
	return s.rest(ctx)
}

// hasOnlyWorseHits reports whether the unread hits of an approximate search are too far behind to
// displace any of the rows that have reached the limit. It is false if there are no unread hits.
func (s *searcher) hasOnlyWorseHits() bool {
	if !s.hasEnough {
		s.hasEnough, s.worstNeeded = true, math.Inf(-1)
		for _, h := range s.hits[:s.taken] {
			s.worstNeeded = max(s.worstNeeded, h.Rank+h.Error)
		}
	}
	return s.taken < len(s.hits) && !slices.ContainsFunc(s.hits[s.taken:], func(h kind.Hit) bool { return h.Rank-h.Error <= s.worstNeeded })
}

// A hit costs about as much as scanning rowsPerHit rows, or as reading entriesPerHit rows through an index.
// A search that expects to read at most fewHits does not consider a full scan.
const (
	rowsPerHit    = 10
	entriesPerHit = 4
	fewHits       = 1000
)

// beginRound finds up to limit more hits, or turns to the rest of the rows if that is cheaper than
// the expected number of further hits.
func (s *searcher) beginRound(ctx context.Context, limit, expected int) error {
	// An exact rank is expensive to compute from a row, so a full scan never pays for it.
	if s.search.Ranking() == kind.Approximate && int64(s.taken+expected) > max(fewHits, s.view.Rows/rowsPerHit) {
		return s.turnToRest()
	}
	if e := &s.op.Else; s.taken > 0 && (e.Index != 0 || len(e.Spans)+len(e.Span.Lower)+len(e.Span.Upper) > 0) {
		n, err := engine.CountEntries(ctx, s.table.desc.ID, s.shards, entriesPerHit*limit)
		if err != nil {
			return err
		}
		if n < entriesPerHit*limit {
			return s.turnToRest()
		}
	}
	return s.findMore(ctx, limit)
}

// turnToRest sets s.rest to a source of the rows that the search has not read yet.
func (s *searcher) turnToRest() (err error) {
	if s.walk, err = engine.NewWalker(s.table.desc.ID, s.shards...); err != nil {
		return err
	}
	read := make(map[string]int, len(s.hits)+len(s.view.Unindexed))
	maps.Copy(read, s.view.Unindexed)
	for _, h := range s.hits {
		key, shard := s.view.Row(h.Row)
		read[key] = shard
	}
	s.rest = func(ctx context.Context) (prefix []byte, v mvcc.Version, ok bool, err error) {
		for {
			if prefix, v, ok, err = s.walk.Next(ctx); !ok {
				return nil, v, false, err
			}
			if _, again := read[string(mvcc.UserKey(prefix))]; !again {
				return prefix, v, true, nil
			}
		}
	}
	return nil
}

// openStream returns all rows of a ranked search. It sorts the hits of each round, and finally the
// rest of the rows, and merges the unindexed rows into that sequence.
func (s *searcher) openStream(budget *exec.Budget) (exec.Operator, error) {
	keys, err := exec.CompileKeys(s.src.OrderBy)
	if err != nil {
		return nil, err
	}
	// The sorts share the reader. That is safe because each reads all its input in one go.
	sorted := func(source rowSource) exec.Operator {
		begun := false
		return &exec.Sort{Keys: keys, C: s.ctx, Memory: budget, Input: exec.SourceFunc(func(ctx context.Context, b *value.Batch) error {
			if !begun {
				s.source, s.err, begun = source, nil, true
			}
			return s.fillBatch(ctx, b)
		})}
	}
	var round exec.Operator = exec.Empty{}
	var rows exec.Operator = exec.SourceFunc(func(ctx context.Context, b *value.Batch) error {
		for {
			err := round.Next(ctx, b)
			switch limit := max(firstRound, s.taken); {
			case err != io.EOF, s.rest != nil, s.exhausted && s.op.OnlyHits && s.search.Ranking() == kind.Exact:
				return err
			case s.exhausted:
				err = s.turnToRest()
			default:
				err = s.beginRound(ctx, limit, limit)
			}
			if err != nil {
				return err
			}
			if round = sorted(s.nextHit); s.rest != nil {
				round = sorted(s.rest)
			}
		}
	})
	if len(s.unindexed) > 0 {
		rows = &exec.Merge{Inputs: []exec.Operator{sorted(s.nextUnindexed), rows}, Keys: keys, C: s.ctx}
	}
	return s.project(rows)
}
