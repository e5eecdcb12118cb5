package store

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync"

	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

// Field names a column other than the time and the tags.
type Field struct {
	Column uint32
	Class  codec.Class
}

func appendFields(dst []byte, fields []Field) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(fields)))
	for _, f := range fields {
		dst = append(binary.AppendUvarint(dst, uint64(f.Column)), byte(f.Class))
	}
	return dst
}

func readFields(dst []Field, d *codec.Decoder) []Field {
	previous := uint64(directoryColumn)
	for range d.Count(len(d.Rest())) {
		column, class := d.Uvarint(), codec.Class(d.Byte())
		if !d.Require(column > previous && column <= math.MaxUint32 && class.Valid()) {
			break
		}
		dst, previous = append(dst, Field{uint32(column), class}), column
	}
	return dst
}

// findField returns the position of a column in a list that is ordered by column ID, or where it belongs.
func findField(fields []Field, column uint32) (int, bool) {
	return slices.BinarySearchFunc(fields, column, func(f Field, column uint32) int { return int(int64(f.Column) - int64(column)) })
}

// EncodedBatch is the stored form of the rows of one write that fall into one slice.
type EncodedBatch struct {
	Slice   uint32
	Rows    int
	Payload []byte
}

// EncodeBatches encodes b in ascending order of slice. ids has the ID of each of b.Series.
func (l Layout) EncodeBatches(b *series.Batch, ids []SeriesID) []EncodedBatch {
	if b.Len() == 0 {
		return nil
	}
	e := batchEncoders.Get().(*batchEncoder)
	defer batchEncoders.Put(e)
	if slice := l.SliceOf(slices.Min(b.Times)); slice == l.SliceOf(slices.Max(b.Times)) {
		e.rows = appendRange(e.rows[:0], 0, b.Len())
		return []EncodedBatch{{slice, b.Len(), e.encode(b, ids, e.rows)}}
	}
	rowsOf := make(map[uint32][]int32)
	for row, time := range b.Times {
		slice := l.SliceOf(time)
		rowsOf[slice] = append(rowsOf[slice], int32(row))
	}
	batches := make([]EncodedBatch, 0, len(rowsOf))
	for _, slice := range slices.Sorted(maps.Keys(rowsOf)) {
		batches = append(batches, EncodedBatch{slice, len(rowsOf[slice]), e.encode(b, ids, rowsOf[slice])})
	}
	return batches
}

// appendRange appends the numbers in [from, to).
func appendRange(dst []int32, from, to int) []int32 {
	for row := from; row < to; row++ {
		dst = append(dst, int32(row))
	}
	return dst
}

type batchEncoder struct {
	codec.Encoder
	rows                 []int32
	positions            []int64 // by position in Batch.Series: the stored position plus 1; all 0 between calls
	ids, seriesOf, times []int64
	fields               []Field
	column               codec.Column
	body, part           []byte
}

var batchEncoders = sync.Pool{New: func() any { return new(batchEncoder) }}

func (e *batchEncoder) encode(b *series.Batch, ids []SeriesID, rows []int32) []byte {
	e.positions, e.ids, e.seriesOf = codec.Resize(e.positions, len(ids)), e.ids[:0], e.seriesOf[:0]
	for _, row := range rows {
		at := b.SeriesOf[row]
		if e.positions[at] == 0 {
			e.ids = append(e.ids, int64(ids[at]))
			e.positions[at] = int64(len(e.ids))
		}
		e.seriesOf = append(e.seriesOf, e.positions[at]-1)
	}
	for _, row := range rows {
		e.positions[b.SeriesOf[row]] = 0
	}
	e.times, e.fields = codec.Gather(e.times[:0], b.Times, rows), e.fields[:0]
	e.body = e.AppendInts(e.AppendInts(e.AppendInts(e.body[:0], e.ids), e.seriesOf), e.times)
	for i, id := range b.Columns {
		e.column.Load(&b.Fields[i], rows)
		if e.part = e.AppendColumn(e.part[:0], &e.column, false); len(e.part) > 0 {
			e.fields = append(e.fields, Field{id, e.column.Class})
			e.body = append(binary.AppendUvarint(e.body, uint64(len(e.part))), e.part...)
		}
	}
	e.column.Reset(codec.Int)
	head := binary.AppendUvarint(append(e.part[:0], formatVersion), uint64(len(rows)))
	head = binary.AppendUvarint(head, uint64(len(e.ids)))
	head = binary.AppendVarint(binary.AppendVarint(head, slices.Min(e.times)), slices.Max(e.times))
	e.part = appendFields(head, e.fields)
	return slices.Concat(e.part, e.body)
}

// batchDecoder reads a stored batch in steps, so that a reader can stop as soon as it knows
// that it needs none of the rows.
type batchDecoder struct {
	d                codec.Decoder
	rows, series     int
	minTime, maxTime int64
	fields           []Field

	ids, seriesOf, times []int64
}

func (b *batchDecoder) readHeader(payload []byte) error {
	d := &b.d
	d.Reset(payload)
	d.Require(d.Byte() == formatVersion)
	b.rows = d.Count(value.MaxBatchRows)
	b.series = d.Count(b.rows)
	b.minTime, b.maxTime = d.Varint(), d.Varint()
	b.fields = readFields(b.fields[:0], d)
	d.Require(b.minTime >= series.MinTime && b.maxTime <= series.MaxTime)
	return d.Err()
}

func (b *batchDecoder) readSeries() error {
	b.ids = codec.Resize(b.ids, b.series)
	b.d.Ints(b.ids)
	return b.d.Err()
}

func (b *batchDecoder) readPoints() error {
	b.seriesOf, b.times = codec.Resize(b.seriesOf, b.rows), codec.Resize(b.times, b.rows)
	b.d.Ints(b.seriesOf)
	b.d.Ints(b.times)
	for row, time := range b.times {
		if uint64(b.seriesOf[row]) >= uint64(b.series) || time < b.minTime || time > b.maxTime {
			return codec.ErrCorrupt
		}
	}
	return b.d.Err()
}

// nextColumn returns the encoded column of the next field.
func (b *batchDecoder) nextColumn() ([]byte, error) {
	part := b.d.Bytes(b.d.Count(len(b.d.Rest())))
	return part, b.d.Err()
}
