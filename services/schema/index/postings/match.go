package postings

import (
	"context"
	"slices"
	"sort"

	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/fulltext/bm25"
)

// Condition selects rows by their terms. If Need is positive, at least that many of the conditions
// in Of must hold. Otherwise the row's Field must have Clause, if that is set, or else Term.
type Condition struct {
	Need int
	Of   []*Condition

	Field  int
	Clause *bm25.Clause
	Term   string
	Prefix bool // any term that begins with Term will do
}

// AllOf returns the conjunction of conditions. Here and in AnyOf, nil is the condition that every row
// satisfies.
func AllOf(of ...*Condition) *Condition {
	if of = slices.DeleteFunc(of, func(c *Condition) bool { return c == nil }); len(of) == 0 {
		return nil
	}
	return AtLeast(len(of), of)
}

// AnyOf returns the disjunction of conditions. Without conditions, no row satisfies it.
func AnyOf(of ...*Condition) *Condition {
	if slices.Contains(of, nil) {
		return nil
	}
	return AtLeast(1, of)
}

// AtLeast returns the condition that need of the given conditions hold.
func AtLeast(need int, of []*Condition) *Condition {
	switch {
	case need <= 0:
		return nil
	case need == 1 && len(of) == 1:
		return of[0]
	}
	return &Condition{Need: need, Of: of}
}

// Translate converts the conditions of a search, with leaf for each operator.
func Translate(c *kind.Condition, leaf func(*kind.Condition) (*Condition, error)) (_ *Condition, err error) {
	if c.Of == nil {
		return leaf(c)
	}
	of := make([]*Condition, len(c.Of))
	for i := range c.Of {
		if of[i], err = Translate(&c.Of[i], leaf); err != nil {
			return nil, err
		}
	}
	if c.Any {
		return AnyOf(of...), nil
	}
	return AllOf(of...), nil
}

// Match returns an unranked search for the rows that satisfy c. It returns nil if c is nil.
func (x *Index) Match(c *Condition) kind.Search {
	if c == nil {
		return nil
	}
	return &matching{index: x, condition: c}
}

// matching computes all rows of a condition at the first call of Find. That takes a few nanoseconds
// for each row, which is little compared with reading it.
type matching struct {
	index     *Index
	condition *Condition // nil once rows is set
	rows      []entry
}

func (*matching) Ranking() kind.Ranking { return kind.Unranked }

func (m *matching) Find(ctx context.Context, dst []kind.Hit, w kind.Wanted) ([]kind.Hit, error) {
	if m.condition != nil {
		if err := m.index.read(ctx, func(r *reading) { m.rows = r.rowsOf(m.condition) }); err != nil {
			return dst, err
		}
		m.condition = nil
	}
	rest := m.rows[sort.Search(len(m.rows), func(i int) bool { return m.rows[i].row >= uint32(w.From) }):]
	for n := 0; n < w.Limit && len(rest) > 0; rest = rest[1:] {
		if row := kind.RowNumber(rest[0].row); w.Accept(row) {
			dst, n = append(dst, kind.Hit{Row: row}), n+1
		}
	}
	return dst, nil
}

// reading is one use of an index under its read lock. After a cancellation, its methods return
// incomplete results.
type reading struct {
	*Index
	ctx   context.Context
	steps int
	err   error
}

// read calls f under the read lock, and returns an error if f was canceled.
func (x *Index) read(ctx context.Context, f func(*reading)) error {
	x.mu.RLock()
	defer x.mu.RUnlock()
	r := reading{Index: x, ctx: ctx}
	f(&r)
	return r.err
}

// proceed counts a step of a long loop and reports whether the loop may continue.
func (r *reading) proceed() bool {
	if r.steps++; r.steps%1024 == 0 && r.err == nil {
		r.err = r.ctx.Err()
	}
	return r.err == nil
}

// rowsOf returns the rows that satisfy a condition. Their counts have no meaning.
func (r *reading) rowsOf(c *Condition) []entry {
	f := &r.fields[c.Field]
	switch {
	case c.Need > 0:
		lists := make([]*list, len(c.Of))
		for i, sub := range c.Of {
			if sub.Need == 0 && sub.Clause == nil && !sub.Prefix {
				lists[i] = r.fields[sub.Field].listOf(sub.Term)
			} else {
				lists[i] = newList(r.rowsOf(sub), nil)
			}
		}
		return r.inAtLeast(c.Need, lists)
	case c.Clause != nil:
		return r.clauseEntries(f, c.Clause)
	case c.Prefix:
		return r.unite(f.withPrefix(c.Term), false)
	}
	return r.unite([]*list{f.listOf(c.Term)}, false)
}

func newList(entries []entry, lengths rowLengths) *list {
	l := &list{}
	for _, e := range entries {
		l.append(e, lengths.of(e.row), nil)
	}
	return l
}

// inAtLeast returns the rows that are in at least need of the lists. Such a row is in one of the
// shortest len(lists)-need+1, so the longer lists are only probed.
func (r *reading) inAtLeast(need int, lists []*list) []entry {
	if need > len(lists) {
		return nil
	}
	slices.SortFunc(lists, func(a, b *list) int { return a.count - b.count })
	short := len(lists) - need + 1
	rows := r.unite(lists[:short], false)
	for i, l := range lists[short:] {
		c, kept := openCursor(l), rows[:0]
		for _, e := range rows {
			if int(e.count) < need && r.proceed() && c.seek(e.row).row == e.row {
				e.count++
			}
			if int(e.count) > i+1 { // It can reach need with the remaining lists.
				kept = append(kept, e)
			}
		}
		c.close()
		rows = kept
	}
	return rows
}

// unite returns the rows of all lists. The count of a row is the sum of its counts if sum is set,
// and otherwise the number of lists that have it.
func (r *reading) unite(lists []*list, sum bool) []entry {
	total := 0
	for _, l := range lists {
		total += l.count
	}
	if len(lists) > 1 && total > int(r.rows/16) {
		return r.uniteInArray(lists, sum, total)
	}
	all := make([]entry, 0, total)
	r.eachBlock(lists, sum, func(entries []entry) { all = append(all, entries...) })
	if len(lists) <= 1 {
		return all
	}
	slices.SortFunc(all, func(a, b entry) int { return int(a.row) - int(b.row) })
	united := all[:0]
	for _, e := range all {
		if n := len(united); n > 0 && united[n-1].row == e.row {
			united[n-1].count += e.count
		} else {
			united = append(united, e)
		}
	}
	return united
}

// uniteInArray is unite for so many entries that a counter for every row is faster than sorting.
func (r *reading) uniteInArray(lists []*list, sum bool, total int) []entry {
	counts := make([]uint32, r.rows)
	r.eachBlock(lists, sum, func(entries []entry) {
		for _, e := range entries {
			counts[e.row] += e.count
		}
	})
	united := make([]entry, 0, min(total, len(counts)))
	for row, n := range counts {
		if n > 0 {
			united = append(united, entry{uint32(row), n})
		}
	}
	return united
}

// eachBlock calls f with the entries of every block. Unless counted is set, their counts are 1.
func (r *reading) eachBlock(lists []*list, counted bool, f func([]entry)) {
	c := openCursor(noList)
	defer c.close()
	for _, l := range lists {
		for i := 0; i < len(l.blocks) && r.proceed(); i++ {
			entries := l.blocks[i].decode(c.room[:])
			if !counted && l.blocks[i].maxCount > 1 {
				for j := range entries {
					entries[j].count = 1
				}
			}
			f(entries)
		}
	}
}
