package store

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

// table holds decoded rows. The caller appends rows from the oldest source to the newest and
// then calls normalize, which is the one place where a later write replaces an earlier one.
type table struct {
	series []SeriesID
	times  []int64
	// fields is ordered by column ID. Until normalize runs, a column may lack its trailing NULLs.
	fields    []Field
	columns   []codec.Column
	cellBytes int

	rows    []int32
	decoded codec.Column
	decoder codec.Decoder
}

// rowBytes returns the memory that one row of a table with so many fields takes, without its text.
func rowBytes(fields int) int { return 16 + 9*fields }

func (t *table) len() int { return len(t.times) }

func (t *table) bytes() int { return t.len()*rowBytes(len(t.fields)) + t.cellBytes }

func (t *table) point(row int) point { return point{t.series[row], t.times[row]} }

// search returns the first row of a normalized table that is not before p.
func (t *table) search(p point) int {
	return sort.Search(t.len(), func(row int) bool { return !t.point(row).less(p) })
}

// reset empties the table and gives it these fields.
func (t *table) reset(fields []Field) {
	t.series, t.times, t.cellBytes = t.series[:0], t.times[:0], 0
	t.fields, t.columns = append(t.fields[:0], fields...), codec.Resize(t.columns, len(fields))
	for i, f := range fields {
		t.columns[i].Reset(f.Class)
	}
}

// addFields adds the fields that the table does not have yet.
func (t *table) addFields(fields []Field) {
	for _, f := range fields {
		if at, found := findField(t.fields, f.Column); !found {
			t.fields, t.columns = slices.Insert(t.fields, at, f), slices.Insert(t.columns, at, codec.Column{Class: f.Class})
		}
	}
}

// appendValues supplies a field of the rows that were appended last, which are the given rows of src.
func (t *table) appendValues(field int, src *codec.Column, rows []int32) error {
	c := &t.columns[field]
	if c.Class != src.Class {
		return codec.ErrCorrupt
	}
	c.PadTo(t.len() - len(rows))
	c.Gather(src, rows)
	if c.Class == codec.Text {
		// The copies keep the table from holding on to the text of rows that it did not take.
		cells, previous := c.Cells[len(c.Cells)-len(rows):], ""
		for i, cell := range cells {
			if cell != previous {
				previous = strings.Clone(cell)
			}
			cells[i] = previous
			t.cellBytes += 8 + len(cell)
		}
	}
	return nil
}

// appendBatch appends the rows of a batch, after its header was read. It takes the series that
// wanted selects and the points that accept selects, unless one of the markers deletes them.
func (t *table) appendBatch(b *batchDecoder, wanted func(SeriesID) bool, accept func(point) bool, deleted markers) error {
	if err := b.readSeries(); err != nil {
		return err
	}
	const unwanted = -1
	found := false
	for i, id := range b.ids {
		if wanted(SeriesID(id)) {
			found = true
		} else {
			b.ids[i] = unwanted
		}
	}
	if !found {
		return nil
	}
	if err := b.readPoints(); err != nil {
		return err
	}
	t.rows = t.rows[:0]
	for row, time := range b.times {
		id := b.ids[b.seriesOf[row]]
		if p := (point{SeriesID(id), time}); id != unwanted && accept(p) && !deleted.mayDelete(p.series, time, time) {
			t.series, t.times, t.rows = append(t.series, p.series), append(t.times, time), append(t.rows, int32(row))
		}
	}
	for _, f := range b.fields {
		part, err := b.nextColumn()
		if at, found := findField(t.fields, f.Column); err == nil && found && len(t.rows) > 0 {
			if err = t.decoder.DecodeColumn(&t.decoded, part, f.Class, b.rows); err == nil {
				err = t.appendValues(at, &t.decoded, t.rows)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendChunk appends the rows in [first, last] of a block's chunk that the markers do not
// delete. The table must have the fields that the block was opened with.
func (t *table) appendChunk(b *block, chunk int, first, last int64, deleted markers) error {
	id := b.seriesOf(chunk)
	first, last = max(first, b.firsts[chunk]), min(last, b.lastOf(chunk))
	if first > last || deleted.deleteAllIn(id, first, last) {
		return nil
	}
	times, err := b.readTimes(chunk)
	if err != nil {
		return err
	}
	t.rows = t.rows[:0]
	check := deleted.mayDelete(id, first, last)
	for row, time := range times {
		if first <= time && time <= last && !(check && deleted.mayDelete(id, time, time)) {
			t.series, t.times, t.rows = append(t.series, id), append(t.times, time), append(t.rows, int32(row))
		}
	}
	for i, f := range b.wanted {
		c, err := b.readColumn(chunk, i)
		if err == nil {
			at, _ := findField(t.fields, f.Column)
			err = t.appendValues(at, c, t.rows)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendTable appends the rows [from, to) of a normalized table, whose fields t must have.
func (t *table) appendTable(src *table, from, to int) error {
	t.series, t.times = append(t.series, src.series[from:to]...), append(t.times, src.times[from:to]...)
	t.rows = appendRange(t.rows[:0], from, to)
	for i, f := range src.fields {
		at, _ := findField(t.fields, f.Column)
		if err := t.appendValues(at, &src.columns[i], t.rows); err != nil {
			return err
		}
	}
	return nil
}

// normalize sorts the rows by series and time and combines the rows of each point. Each field
// takes its last value that is not NULL.
func (t *table) normalize() {
	for i := range t.columns {
		t.columns[i].PadTo(t.len())
	}
	if t.isNormal() {
		return
	}
	order := t.sortRows()
	kept := t.pickRows(nil, order, &codec.Column{})
	for i := range t.columns {
		c, rows := &t.columns[i], kept
		if len(kept) < len(order) && len(c.Nulls) > 0 {
			t.rows = t.pickRows(t.rows[:0], order, c)
			rows = t.rows
		}
		t.decoded.Reset(c.Class)
		t.decoded.Gather(c, rows)
		*c, t.decoded = t.decoded, *c
	}
	t.series, t.times = codec.Gather(nil, t.series, kept), codec.Gather(nil, t.times, kept)
}

func (t *table) isNormal() bool {
	for row := 1; row < t.len(); row++ {
		if !t.point(row - 1).less(t.point(row)) {
			return false
		}
	}
	return true
}

// pickRows appends, for each point, the last of its rows in which c is not NULL, or else its first row.
func (t *table) pickRows(dst, order []int32, c *codec.Column) []int32 {
	dst = slices.Grow(dst, len(order))
	for i, row := range order {
		if i == 0 || t.point(int(order[i-1])) != t.point(int(row)) {
			dst = append(dst, row)
		} else if !c.IsNull(int(row)) {
			dst[len(dst)-1] = row
		}
	}
	return dst
}

// sortRows returns the rows in the order of their points. The rows of one point keep their order.
// It is a counting sort by series, because the rows of each series mostly arrive in time order.
func (t *table) sortRows() []int32 {
	var ids []SeriesID
	var next []int32 // by position in ids: first the number of rows, then the next free place in order
	positions, positionOf := make(map[SeriesID]int32), make([]int32, t.len())
	at := int32(0)
	for row, id := range t.series {
		if row == 0 || id != t.series[row-1] {
			var known bool
			if at, known = positions[id]; !known {
				at = int32(len(ids))
				positions[id], ids, next = at, append(ids, id), append(next, 0)
			}
		}
		positionOf[row] = at
		next[at]++
	}
	slices.Sort(ids)
	start := int32(0)
	for _, id := range ids {
		at := positions[id]
		start, next[at] = start+next[at], start
	}
	order := make([]int32, t.len())
	for row, at := range positionOf {
		order[next[at]] = int32(row)
		next[at]++
	}
	byTime := func(a, b int32) int {
		if t.times[a] != t.times[b] {
			return cmp.Compare(t.times[a], t.times[b])
		}
		return int(a - b)
	}
	start = 0
	for _, id := range ids {
		end := next[positions[id]]
		slices.SortFunc(order[start:end], byTime)
		start = end
	}
	return order
}

// truncate keeps the first n rows of a normalized table.
func (t *table) truncate(n int) {
	t.series, t.times, t.cellBytes = t.series[:n], t.times[:n], 0
	for i := range t.columns {
		c := &t.columns[i]
		if c.Class == codec.Text {
			clear(c.Cells[n:])
		}
		*c = c.Slice(0, n)
		for _, cell := range c.Cells {
			t.cellBytes += 8 + len(cell)
		}
	}
}
