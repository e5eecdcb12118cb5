package shadow

import (
	"iter"
	"math"
	"sync/atomic"

	"nodedb.internal/services/schema/index/kind"
)

// forever is the end of a row that has not been replaced or deleted.
const forever = math.MaxUint64

// noRow ends a chain of rows.
const noRow = kind.RowNumber(math.MaxUint32)

// lifetime holds what a search reads for each candidate. A read at timestamp T sees the row if
// begin <= T < end. The end of an unused number is 0.
type lifetime struct {
	begin, end atomic.Uint64
	vshard     uint16
}

// row describes consecutive versions of a table row that have the same indexed values.
type row struct {
	key   string         // the primary key
	hash  uint64         // of the indexed values
	last  uint64         // the timestamp of the newest of the versions
	older kind.RowNumber // the next row with this key, in descending order of their ends
	pass  uint32         // the number of passes that had begun when the row was last compared with the store
	used  bool
}

const pageRows = 256

// page holds consecutive numbers. The lifetimes are kept apart, so that they share cache lines.
type page struct {
	lifetimes [pageRows]lifetime
	rows      [pageRows]row
	used      int
}

// RowOverhead is the approximate memory that a row needs in addition to its primary key and to
// kind.Shadowed.RowMemory.
const RowOverhead = 24 + 48 + 48 // a lifetime, a row and a map entry

// rowTable maps the numbers of a shadow to rows. Only the worker changes it. Searches read the
// lifetimes at any time, and the key of a number only if they see its row. That is safe because the
// worker sets the end last, and frees a number only when no running search sees it.
type rowTable struct {
	pages    atomic.Pointer[[]atomic.Pointer[page]] // replaced when it grows
	newest   map[string]kind.RowNumber
	count    atomic.Int64 // numbers in use
	dead     atomic.Int64 // those that have an end
	keyBytes int64
}

func newRowTable() *rowTable {
	t := &rowTable{newest: map[string]kind.RowNumber{}}
	t.pages.Store(new([]atomic.Pointer[page]))
	return t
}

// pageOf returns the page of a number, or nil if none of its numbers is in use.
func (t *rowTable) pageOf(n kind.RowNumber) *page {
	if pages := *t.pages.Load(); int(n/pageRows) < len(pages) {
		return pages[n/pageRows].Load()
	}
	return nil
}

func (t *rowTable) setPage(n kind.RowNumber, p *page) {
	pages, at := *t.pages.Load(), int(n/pageRows)
	if at >= len(pages) {
		grown := make([]atomic.Pointer[page], at+at/2+1)
		for i := range pages {
			grown[i].Store(pages[i].Load())
		}
		pages = grown
		t.pages.Store(&grown)
	}
	pages[at].Store(p)
}

func (t *rowTable) row(n kind.RowNumber) *row           { return &t.pageOf(n).rows[n%pageRows] }
func (t *rowTable) lifetime(n kind.RowNumber) *lifetime { return &t.pageOf(n).lifetimes[n%pageRows] }

// first returns the row of a key that ends last, or noRow.
func (t *rowTable) first(key string) kind.RowNumber {
	if n, ok := t.newest[key]; ok {
		return n
	}
	return noRow
}

// add starts to use a number. No read sees its row until setEnd is called.
func (t *rowTable) add(n kind.RowNumber, r row, vshard uint16, begin uint64) {
	p := t.pageOf(n)
	if p == nil {
		p = new(page)
		t.setPage(n, p)
	}
	r.used = true
	p.rows[n%pageRows], p.used = r, p.used+1
	l := &p.lifetimes[n%pageRows]
	l.vshard = vshard
	l.begin.Store(begin)
	t.keyBytes += int64(len(r.key))
	t.count.Add(1)
	t.dead.Add(1)
}

func (t *rowTable) setEnd(n kind.RowNumber, end uint64) {
	switch was := t.lifetime(n).end.Swap(end); {
	case was == forever && end != forever:
		t.dead.Add(1)
	case was != forever && end == forever:
		t.dead.Add(-1)
	}
}

// free stops using a number whose row has ended. The caller has unlinked it.
func (t *rowTable) free(n kind.RowNumber) {
	p := t.pageOf(n)
	t.keyBytes -= int64(len(p.rows[n%pageRows].key))
	p.lifetimes[n%pageRows].end.Store(0)
	p.rows[n%pageRows], p.used = row{}, p.used-1
	t.count.Add(-1)
	t.dead.Add(-1)
}

// dropEmptyPages releases the pages whose numbers are all free.
func (t *rowTable) dropEmptyPages() {
	pages := *t.pages.Load()
	for i := range pages {
		if p := pages[i].Load(); p != nil && p.used == 0 {
			pages[i].Store(nil)
		}
	}
}

// all yields the numbers in use, in ascending order. The caller may free numbers meanwhile.
func (t *rowTable) all() iter.Seq[kind.RowNumber] {
	return func(yield func(kind.RowNumber) bool) {
		pages := *t.pages.Load()
		for i := range pages {
			p := pages[i].Load()
			for j := 0; p != nil && j < pageRows; j++ {
				if p.rows[j].used && !yield(kind.RowNumber(i*pageRows+j)) {
					return
				}
			}
		}
	}
}

func (t *rowTable) memory() int64 { return t.count.Load()*RowOverhead + t.keyBytes }

// isSparse reports whether so few of the numbers are in use that the shadow should be rebuilt. This
// happens to a kind that never reuses numbers, and it keeps them from overflowing.
func (t *rowTable) isSparse() bool {
	span := int64(len(*t.pages.Load())) * pageRows
	return span > 16*t.count.Load()+1<<24
}
