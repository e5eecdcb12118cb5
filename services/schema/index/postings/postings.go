// Package postings implements in-memory posting lists, from which index kinds build their shadows
// (see kind.Shadow). For each term, a list holds the rows that have it, in compressed blocks.
//
// An index holds either items, which rows merely have, or texts, for which it also keeps counts,
// positions and lengths. Match finds the rows that satisfy a Condition, and Rank finds the texts with
// the best BM25 scores. The numbers of removed rows are reused, so memory follows the number of rows
// and not the number of updates.
//
// One goroutine may change or save an index while any number of others search it.
package postings

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/fulltext/bm25"
)

// Index holds the posting lists of one or more fields.
type Index struct {
	// mu guards fields, their lists and rows. The writing goroutine reads them without it.
	mu     sync.RWMutex
	fields []field
	rows   uint32 // all row numbers are below this

	free      []uint32 // the numbers to reuse, in descending order
	bytes     atomic.Int64
	positions []byte
}

// field is the dictionary of one indexed column.
type field struct {
	lists map[string]*list
	// sorted and recent together hold the same lists. Only the first is in the order of the terms.
	sorted, recent []*list
	lengths        rowLengths
}

// New returns an empty index.
func New(fields int) *Index {
	x := &Index{fields: make([]field, fields)}
	for i := range x.fields {
		x.fields[i].lists = map[string]*list{}
	}
	return x
}

// AddItems adds a row with the given items, which must be distinct, to the first field.
func (x *Index) AddItems(items *kind.Items) kind.RowNumber {
	x.mu.Lock()
	defer x.mu.Unlock()
	f, row, grown := &x.fields[0], x.allocateRow(), 0
	for i := range items.Len() {
		l := f.lists[string(items.At(i))]
		if l == nil {
			l = x.addList(f, string(items.At(i)))
		}
		grown += l.add(entry{row, 1}, nil, nil)
	}
	x.bytes.Add(int64(grown))
	return kind.RowNumber(row)
}

// AddTexts adds a row with one text for each field. It reorders their tokens.
func (x *Index) AddTexts(texts []bm25.Text) kind.RowNumber {
	for i := range texts {
		slices.SortFunc(texts[i].Tokens, func(a, b bm25.Token) int {
			if a.Lexeme != b.Lexeme {
				return strings.Compare(a.Lexeme, b.Lexeme)
			}
			return cmp.Compare(a.Position, b.Position)
		})
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	row, grown := x.allocateRow(), 0
	for i := range texts {
		f, tokens := &x.fields[i], texts[i].Tokens
		if int(row) == len(f.lengths) {
			f.lengths, grown = append(f.lengths, 0), grown+4
		}
		f.lengths[row] = uint32(len(tokens))
		for len(tokens) > 0 {
			n, term := 1, tokens[0].Lexeme
			for n < len(tokens) && tokens[n].Lexeme == term {
				n++
			}
			l := f.lists[term]
			if l == nil {
				l = x.addList(f, strings.Clone(term))
			}
			grown += l.add(entry{row, uint32(n)}, x.encodePositions(tokens[:n]), f.lengths)
			tokens = tokens[n:]
		}
	}
	x.bytes.Add(int64(grown))
	return kind.RowNumber(row)
}

// encodePositions returns the positions of tokens as a block stores them, valid until the next call.
func (x *Index) encodePositions(tokens []bm25.Token) []byte {
	p, previous := x.positions[:0], uint32(0)
	for _, t := range tokens {
		p, previous = binary.AppendUvarint(p, uint64(t.Position-previous)), t.Position
	}
	var header [binary.MaxVarintLen64]byte
	x.positions = slices.Insert(p, 0, binary.AppendUvarint(header[:0], uint64(len(p)))...)
	return x.positions
}

func (x *Index) allocateRow() (row uint32) {
	if n := len(x.free); n > 0 {
		row, x.free = x.free[n-1], x.free[:n-1]
		return row
	}
	x.rows++
	return x.rows - 1
}

func (x *Index) addList(f *field, term string) *list {
	l := &list{term: term}
	f.lists[term], f.recent = l, append(f.recent, l)
	x.bytes.Add(int64(listBytes + len(term)))
	return l
}

// Remove implements kind.Shadow. It holds the lock only to replace one list at a time.
func (x *Index) Remove(rows []kind.RowNumber) {
	omit := make(rowSet, x.rows/64+1)
	for _, row := range rows {
		omit[row>>6] |= 1 << (row & 63)
		x.free = append(x.free, uint32(row))
	}
	slices.SortFunc(x.free, func(a, b uint32) int { return cmp.Compare(b, a) })
	for i := range x.fields {
		f := &x.fields[i]
		sorted, recent := x.removeFromLists(f, f.sorted, omit), x.removeFromLists(f, f.recent, omit)
		x.mu.Lock()
		f.sorted, f.recent = sorted, recent
		for j := 0; f.lengths != nil && j < len(rows); j++ {
			f.lengths[rows[j]] = 0
		}
		x.mu.Unlock()
	}
}

// removeFromLists removes rows from lists, and returns the lists that still have a row.
func (x *Index) removeFromLists(f *field, lists []*list, omit rowSet) []*list {
	kept := make([]*list, 0, len(lists))
	for _, l := range lists {
		if rest, changed := l.without(omit, f.lengths); changed {
			x.bytes.Add(int64(blocksSize(rest.blocks) - blocksSize(l.blocks)))
			x.mu.Lock()
			if l.blocks, l.count = rest.blocks, rest.count; l.count == 0 {
				delete(f.lists, l.term)
				x.bytes.Add(-int64(listBytes + len(l.term)))
			}
			x.mu.Unlock()
		}
		if l.count > 0 {
			kept = append(kept, l)
		}
	}
	return kept
}

// Maintain implements kind.Shadow. It merges new terms into the sorted dictionary once they are a
// fixed share of it, so that the total work stays linear.
func (x *Index) Maintain() (more bool) {
	for i := range x.fields {
		f := &x.fields[i]
		if len(f.recent) < max(256, len(f.sorted)/32) {
			continue
		}
		old, added := f.sorted, slices.Clone(f.recent)
		slices.SortFunc(added, func(a, b *list) int { return strings.Compare(a.term, b.term) })
		merged := make([]*list, 0, len(old)+len(added))
		for _, l := range added {
			n := firstAtLeast(old, l.term)
			merged, old = append(append(merged, old[:n]...), l), old[n:]
		}
		merged = append(merged, old...)
		x.mu.Lock()
		f.sorted, f.recent = merged, nil
		x.mu.Unlock()
	}
	return false
}

func firstAtLeast(sorted []*list, term string) int {
	return sort.Search(len(sorted), func(i int) bool { return sorted[i].term >= term })
}

// Memory implements kind.Shadow.
func (x *Index) Memory() int64 { return x.bytes.Load() }

// Backlog implements kind.Shadow. Rows never wait, because they go directly into the lists.
func (x *Index) Backlog() int { return 0 }

// noList is the list of the terms that no row has.
var noList = &list{}

func (f *field) listOf(term string) *list { return cmp.Or(f.lists[term], noList) }

// withPrefix returns the lists whose terms begin with prefix.
func (f *field) withPrefix(prefix string) []*list {
	rest := f.sorted[firstAtLeast(f.sorted, prefix):]
	n := sort.Search(len(rest), func(i int) bool { return !strings.HasPrefix(rest[i].term, prefix) })
	found := rest[:n:n]
	for _, l := range f.recent {
		if strings.HasPrefix(l.term, prefix) {
			found = append(found, l)
		}
	}
	return slices.Clip(found)
}
