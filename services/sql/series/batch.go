package series

import (
	"encoding/binary"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Batch is a set of rows of one collection, stored by column. If it has several rows for one
// point, the later row wins.
type Batch struct {
	// Series lists the series of the rows. A series is listed once, however many rows it has.
	Series []Tags
	// SeriesOf has the position in Series for each row, and Times has the row's time.
	SeriesOf []int32
	Times    []int64
	// Columns are the column IDs of Fields, in ascending order. A field that is not
	// listed is NULL in all rows.
	Columns []uint32
	// Fields has one value for each row. Its vectors have the types of their columns.
	Fields []value.Vec
}

// Len returns the number of rows.
func (b *Batch) Len() int { return len(b.Times) }

// Bytes returns the approximate size of the batch in memory.
func (b *Batch) Bytes() int {
	n := 12 * b.Len()
	for _, tags := range b.Series {
		n += 16 + len(tags)
	}
	for i := range b.Fields {
		n += b.Fields[i].Bytes()
	}
	return n
}

// SelectSeries returns a new batch with the rows of the series at the given positions. The
// rows keep their order.
func (b *Batch) SelectSeries(positions []int) *Batch {
	wanted := make([]bool, len(b.Series))
	for _, at := range positions {
		wanted[at] = true
	}
	rows := make([]int32, 0, b.Len()*len(positions)/max(1, len(b.Series)))
	for row, at := range b.SeriesOf {
		if wanted[at] {
			rows = append(rows, int32(row))
		}
	}
	return b.SelectRows(rows)
}

// SelectRows returns a new batch with the given rows, and with only the series that they use.
func (b *Batch) SelectRows(rows []int32) *Batch {
	out := &Batch{
		SeriesOf: make([]int32, len(rows)), Times: make([]int64, len(rows)),
		Columns: b.Columns, Fields: make([]value.Vec, len(b.Fields)),
	}
	moved := make([]int32, len(b.Series)) // new position plus 1; 0 until the series is used
	for i, row := range rows {
		at := b.SeriesOf[row]
		if moved[at] == 0 {
			out.Series = append(out.Series, b.Series[at])
			moved[at] = int32(len(out.Series))
		}
		out.SeriesOf[i], out.Times[i] = moved[at]-1, b.Times[row]
	}
	for i := range b.Fields {
		out.Fields[i] = value.NewVec(b.Fields[i].Type, len(rows))
		out.Fields[i].Gather(&b.Fields[i], rows)
	}
	return out
}

// Append appends the wire form of the batch, which shards do not store:
//
//	uvarint(series) {uvarint(len tags) tags}...
//	uvarint(fields) {uvarint(column)}...
//	the fields, as value.AppendBatch writes them
//	for each row: series(4) time(8), little-endian
func (b *Batch) Append(dst []byte) []byte {
	dst = slices.Grow(dst, b.Bytes()+16*len(b.Fields)+32)
	dst = appendStrings(dst, b.Series)
	dst = binary.AppendUvarint(dst, uint64(len(b.Columns)))
	for _, column := range b.Columns {
		dst = binary.AppendUvarint(dst, uint64(column))
	}
	dst = value.AppendBatch(dst, &value.Batch{Cols: b.Fields, N: b.Len()})
	for row, time := range b.Times {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(b.SeriesOf[row]))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(time))
	}
	return dst
}

const rowBytes = 4 + 8

var errMalformed = dberr.New(dberr.ProtocolViolation, "malformed batch of time-series rows")

// DecodeBatch decodes the output of Append, and checks the invariants of Batch. The result does
// not refer to p.
func DecodeBatch(p []byte) (*Batch, error) {
	b := &Batch{}
	var ok bool
	if b.Series, p, ok = cutStrings[Tags](p); !ok || slices.ContainsFunc(b.Series, func(t Tags) bool { return !t.Valid() }) {
		return nil, errMalformed
	}
	columns, p, ok := cutCount(p)
	for ; ok && columns > 0; columns-- {
		column, width := binary.Uvarint(p)
		if ok = width > 0 && column>>32 == 0 && (b.Columns == nil || uint32(column) > b.Columns[len(b.Columns)-1]); ok {
			b.Columns, p = append(b.Columns, uint32(column)), p[width:]
		}
	}
	if !ok {
		return nil, errMalformed
	}
	fields, p, err := value.DecodeBatch(p)
	if err != nil {
		return nil, err
	}
	if len(fields.Cols) != len(b.Columns) || len(p) != fields.N*rowBytes {
		return nil, errMalformed
	}
	b.Fields, b.SeriesOf, b.Times = fields.Cols, make([]int32, fields.N), make([]int64, fields.N)
	for row := range b.Times {
		at, time := binary.LittleEndian.Uint32(p), int64(binary.LittleEndian.Uint64(p[4:]))
		if uint64(at) >= uint64(len(b.Series)) || time < MinTime || time > MaxTime {
			return nil, errMalformed
		}
		b.SeriesOf[row], b.Times[row], p = int32(at), time, p[rowBytes:]
	}
	return b, nil
}

func appendStrings[S ~string](dst []byte, list []S) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, s := range list {
		dst = append(binary.AppendUvarint(dst, uint64(len(s))), s...)
	}
	return dst
}

// cutStrings splits off what appendStrings wrote. The strings share one allocation, so a
// caller that keeps one of them for long should clone it.
func cutStrings[S ~string](p []byte) (list []S, rest []byte, ok bool) {
	count, p, ok := cutCount(p)
	rest = p
	for i := 0; ok && i < count; i++ {
		var n int
		n, rest, ok = cutCount(rest)
		rest = rest[n:]
	}
	if !ok || count == 0 {
		return nil, rest, ok
	}
	text, list := S(p[:len(p)-len(rest)]), make([]S, count)
	for i, at := 0, 0; i < count; i++ {
		n, width := binary.Uvarint(p[at:])
		at += width + int(n)
		list[i] = text[at-int(n) : at]
	}
	return list, rest, true
}

// cutCount splits off a count of items that take at least one byte each.
func cutCount(p []byte) (int, []byte, bool) {
	n, width := binary.Uvarint(p)
	if width <= 0 || n > uint64(len(p)-width) {
		return 0, nil, false
	}
	return int(n), p[width:], true
}
