package postings

import (
	"context"
	"slices"
	"strings"

	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/fulltext/bm25"
)

// isWord reports whether a clause is a single lexeme, which has a list of its own.
func isWord(c *bm25.Clause) bool { return c.Form == bm25.Phrase && len(c.Words) == 1 }

// clauseEntries returns the rows that have a clause, with the counts that bm25.Text.Count gives.
func (r *reading) clauseEntries(f *field, c *bm25.Clause) []entry {
	var lists []*list
	switch first := c.Words[0].Text; {
	case isWord(c):
		lists = []*list{f.listOf(first)}
	case c.Form == bm25.Phrase:
		return r.phraseEntries(f, c.Words)
	case c.Form == bm25.Prefix:
		lists = f.withPrefix(first)
		if stem := c.Words[len(c.Words)-1].Text; !strings.HasPrefix(stem, first) {
			lists = append(lists, f.listOf(stem))
		}
	default:
		for _, part := range [...][]*list{f.sorted, f.recent} {
			for _, l := range part {
				if r.proceed() && c.Expands(l.term) {
					lists = append(lists, l)
				}
			}
		}
	}
	return r.unite(lists, true)
}

// manyPositions is the number of positions above which a phrase checks for cancellation after each word.
const manyPositions = 256

// phraseEntries finds the rows that have all words, and then compares their positions.
func (r *reading) phraseEntries(f *field, words []bm25.Word) []entry {
	lists := make([]*list, len(words))
	for i, w := range words {
		lists[i] = f.listOf(w.Text)
	}
	rows := r.inAtLeast(len(lists), slices.Clone(lists))
	cursors := openCursors(lists)
	defer closeCursors(cursors)
	var starts, positions []uint32
	found := rows[:0]
	for _, e := range rows {
		if !r.proceed() {
			break
		}
		cursors[0].seek(e.row)
		starts = cursors[0].appendPositions(starts[:0])
		for i := 1; i < len(words) && len(starts) > 0; i++ {
			cursors[i].seek(e.row)
			if positions = cursors[i].appendPositions(positions[:0]); len(positions) > manyPositions {
				if r.err = r.ctx.Err(); r.err != nil {
					return nil
				}
			}
			starts = slices.DeleteFunc(starts, func(start uint32) bool {
				_, ok := slices.BinarySearch(positions, start+words[i].Offset)
				return !ok
			})
		}
		if len(starts) > 0 {
			found = append(found, entry{e.row, uint32(len(starts))})
		}
	}
	return found
}

// Count adds the statistics of the accepted rows to counts, as bm25.Text.AddCounts does for one text.
func (x *Index) Count(ctx context.Context, counts []int64, field int, q *bm25.Query, scope bm25.Scope, accept func(kind.RowNumber) bool) error {
	return x.read(ctx, func(r *reading) {
		f := &x.fields[field]
		var matching rowSet
		if scope == bm25.MatchingTexts {
			matching = make(rowSet, x.rows/64+1)
		}
		for i := range q.Clauses {
			for _, e := range r.clauseEntries(f, &q.Clauses[i]) {
				if !accept(kind.RowNumber(e.row)) {
					continue
				}
				if counts[bm25.ClauseCounters+i]++; matching != nil {
					matching[e.row>>6] |= 1 << (e.row & 63)
				}
			}
		}
		if scope == bm25.NoTexts {
			return
		}
		for row, length := range f.lengths {
			if matching.has(uint32(row)) || scope == bm25.AllTexts && length > 0 && accept(kind.RowNumber(row)) {
				counts[bm25.TextsCounter]++
				counts[bm25.LexemesCounter] += int64(length)
			}
		}
	})
}
