package postings

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/fulltext/bm25"
)

// Rank returns a search for the texts of a field with the best scores.
func (x *Index) Rank(field int, q *bm25.Query) kind.Search {
	return &ranking{index: x, field: field, query: q, derived: make([]*list, len(q.Clauses))}
}

// ranking finds the best rows with block-max MaxScore (Turtle and Flood, 1995; Ding and Suel, 2011).
//
// It walks through the rows in windows, in which every clause stays within one block. The summaries
// of those blocks bound the score of each clause. Once the search has enough rows, a new row must beat
// the worst of them. The clauses with the lowest bounds cannot do that together, so only the other
// clauses propose rows. If there are none, the window is skipped without decoding anything.
type ranking struct {
	index   *Index
	field   int
	query   *bm25.Query
	derived []*list // the lists of phrases, prefixes and fuzzy words, which are computed once
}

// scorer reads the list of one clause.
type scorer struct {
	*cursor
	clause *bm25.Clause
	size   int // the length of the list

	block      *block // the block that blockBound belongs to
	blockBound float64
	bound      float64 // the highest score of the clause in this window
	below      float64 // the sum of the bounds of the scorers before this one in byBound
	score      float64 // the score of the clause for the current row
}

// topRows is the state of one call of Find.
type topRows struct {
	query    *bm25.Query
	lengths  rowLengths
	wanted   kind.Wanted
	scorers  []*scorer // in the order of the clauses
	byBound  []*scorer // the same, by ascending bound
	excluded []*scorer
	rarest   []*scorer // the required clause with the fewest rows, if there is one

	hits      []kind.Hit // a heap with the worst hit first, once it is full
	threshold float64    // the score that a row must exceed
}

// slack enlarges the bounds by more than the rounding errors from adding them in another order.
const slack = 1 + 1e-9

func (*ranking) Ranking() kind.Ranking { return kind.Exact }

func (s *ranking) Find(ctx context.Context, dst []kind.Hit, w kind.Wanted) ([]kind.Hit, error) {
	if w.Limit <= 0 {
		return dst, nil
	}
	t := topRows{query: s.query, wanted: w, hits: dst[len(dst):]}
	err := s.index.read(ctx, func(r *reading) {
		scorers := s.openScorers(r, &t)
		for from := uint32(0); from != noRow && r.proceed(); {
			from = t.searchWindow(from)
		}
		for i := range scorers {
			scorers[i].close()
		}
	})
	if err != nil {
		return dst, err
	}
	slices.SortFunc(t.hits, func(a, b kind.Hit) int { return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(a.Row, b.Row)) })
	return append(dst, t.hits...), nil
}

func (s *ranking) openScorers(r *reading, t *topRows) []scorer {
	f := &r.fields[s.field]
	all := make([]scorer, len(s.query.Clauses))
	for i := range all {
		c := &s.query.Clauses[i]
		l := s.derived[i]
		if isWord(c) {
			l = f.listOf(c.Words[0].Text)
		} else if l == nil {
			if l = newList(r.clauseEntries(f, c), f.lengths); r.err == nil {
				s.derived[i] = l
			}
		}
		all[i] = scorer{cursor: openCursor(l), clause: c, size: l.count}
		if c.Presence == bm25.Excluded {
			t.excluded = append(t.excluded, &all[i])
			continue
		}
		if t.scorers = append(t.scorers, &all[i]); c.Presence == bm25.Required && (t.rarest == nil || l.count < t.rarest[0].size) {
			t.rarest = []*scorer{&all[i]}
		}
	}
	t.lengths, t.byBound = f.lengths, slices.Clone(t.scorers)
	return all
}

// searchWindow examines the window that starts at from, and returns the start of the next, or noRow.
func (t *topRows) searchWindow(from uint32) (next uint32) {
	if t.rarest != nil {
		if from = t.rarest[0].seek(from).row; from == noRow {
			return noRow
		}
	}
	last := uint32(noRow)
	for _, s := range t.scorers {
		if b := s.seekBlock(from); b != nil {
			last = min(last, b.last)
		} else if s.clause.Presence == bm25.Required {
			return noRow
		}
	}
	if last == noRow {
		return noRow
	}
	t.setBounds(last)
	for proposers := t.byBound; ; from++ {
		for len(proposers) > 0 && proposers[0].below+proposers[0].bound <= t.threshold {
			proposers = proposers[1:]
		}
		if len(proposers) == 0 {
			break
		}
		switch {
		case t.rarest != nil:
			from = t.nextPromising(t.rarest[0], from, last)
		case len(proposers) == 1:
			from = t.nextPromising(proposers[0], from, last)
		default:
			from = firstRow(proposers, from)
		}
		if from > last {
			break
		}
		t.examine(from)
	}
	return last + 1
}

// nextPromising returns the next row of s that can be among the best, or a row after last. Every such row
// must be in s. Most rows have a clause once, and are ruled out by their length alone.
func (t *topRows) nextPromising(s *scorer, from, last uint32) uint32 {
	if s.seek(from).row > last {
		return noRow
	}
	top := t.byBound[len(t.byBound)-1]
	others := (top.below+top.bound)*slack - s.bound
	tooLong, entries := t.query.LengthLimit(s.clause.Weight*slack, t.threshold-others), s.entries
	for i, e := range entries {
		if e.row > last || e.count > 1 || t.lengths[e.row] < tooLong {
			s.entries = entries[i:]
			return e.row
		}
	}
	return noRow
}

func firstRow(scorers []*scorer, from uint32) uint32 {
	row := uint32(noRow)
	for _, s := range scorers {
		row = min(row, s.seek(from).row)
	}
	return row
}

// setBounds prepares byBound for the window that ends at last.
func (t *topRows) setBounds(last uint32) {
	for _, s := range t.scorers {
		if s.bound = 0; len(s.blocks) == 0 || s.blocks[0].first > last {
			continue
		}
		if b := &s.blocks[0]; b != s.block {
			s.block, s.blockBound = b, b.bestScore(t.query, s.clause.Weight)*slack
		}
		s.bound = s.blockBound
	}
	slices.SortFunc(t.byBound, func(a, b *scorer) int { return cmp.Compare(a.bound, b.bound) })
	sum := 0.0
	for _, s := range t.byBound {
		s.below, sum = sum, sum+s.bound
	}
}

// bestScore returns a score that no entry of the block exceeds.
func (b *block) bestScore(q *bm25.Query, weight float64) (best float64) {
	for i, count := range [...]uint32{1, 2, 3, b.maxCount} {
		if length := b.minLength[i]; length > 0 {
			best = max(best, bm25.ClauseScore(weight, count, q.LengthPenalty(uint32(length))))
		}
	}
	return best
}

// examine scores a row, starting with the clauses that can contribute most, and keeps it if it is
// among the best.
func (t *topRows) examine(row uint32) {
	penalty, sum := t.query.LengthPenalty(t.lengths.of(row)), 0.0
	for i := len(t.byBound) - 1; i >= 0; i-- {
		s := t.byBound[i]
		if s.score = 0; s.bound > 0 {
			if e := s.seek(row); e.row == row {
				s.score = bm25.ClauseScore(s.clause.Weight, e.count, penalty)
			}
		}
		if sum += s.score; sum*slack+s.below <= t.threshold || s.score == 0 && s.clause.Presence == bm25.Required {
			return
		}
	}
	score := 0.0
	for _, s := range t.scorers {
		score += s.score
	}
	if score > t.threshold && t.wanted.Accept(kind.RowNumber(row)) && firstRow(t.excluded, row) != row {
		t.keep(kind.Hit{Row: kind.RowNumber(row), Rank: -score})
	}
}

func (t *topRows) keep(h kind.Hit) {
	if len(t.hits) == t.wanted.Limit {
		t.hits[0] = h
		t.siftDown(0)
	} else if t.hits = append(t.hits, h); len(t.hits) < t.wanted.Limit {
		return
	} else {
		for i := len(t.hits)/2 - 1; i >= 0; i-- {
			t.siftDown(i)
		}
	}
	t.threshold = -t.hits[0].Rank
}

func (t *topRows) siftDown(i int) {
	for h := t.hits; ; {
		worst := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h); child++ {
			if h[child].Rank > h[worst].Rank {
				worst = child
			}
		}
		if worst == i {
			return
		}
		h[i], h[worst], i = h[worst], h[i], worst
	}
}
