package distance

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// Block is the number of bytes that the loops over records compare in one step. The elements of a
// record are padded with zeros to a multiple of it.
const Block = 32

// Int8Trailer is the number of bytes that follow the elements of an int8 record: its scale and its
// bias, as little-endian float32 values.
const Int8Trailer = 8

// chunkBytes is the approximate size of the pieces in which a Table allocates memory.
const chunkBytes = 256 << 10

// Table is a list of records of one size. It grows in chunks, so records never move. Any number of
// goroutines can read it while none calls Grow.
type Table struct {
	chunks [][]byte
	size   int  // bytes per record
	shift  uint // a chunk has 1 << shift records
	len    int
}

// NewTable returns an empty table for records of size bytes.
func NewTable(size int) *Table {
	return &Table{size: size, shift: uint(bits.Len(uint(chunkBytes/size)|1) - 1)}
}

// RecordSize returns the number of bytes of each record.
func (t *Table) RecordSize() int { return t.size }

// Grow appends a record of zeros.
func (t *Table) Grow() {
	if t.len>>t.shift == len(t.chunks) {
		t.chunks = append(t.chunks, make([]byte, t.size<<t.shift))
	}
	t.len++
}

// Record returns the bytes of a record, which the caller can change.
func (t *Table) Record(row uint32) []byte {
	start := int(row&(1<<t.shift-1)) * t.size
	return t.chunks[row>>t.shift][start : start+t.size]
}

// checkArguments panics if the assembly would read or write outside of its arguments.
func (t *Table) checkArguments(query []byte, elementBytes int, rows []uint32, out []float32) {
	var last uint32
	for _, row := range rows {
		last = max(last, row)
	}
	if int(last) >= t.len || len(query) != t.size || len(out) < len(rows) || elementBytes <= 0 || elementBytes%Block != 0 {
		panic("distance: the arguments do not fit the table")
	}
}

// CompareInt8 compares query with the given records, and stores the results in out. All records
// consist of elements from -127 to 127 and an Int8Trailer. The result for two records is the sum of
// their biases, less the product of their scales and of the dot product of their elements.
func (t *Table) CompareInt8(query []byte, rows []uint32, out []float32) {
	if len(rows) == 0 {
		return
	}
	t.checkArguments(query, t.size-Int8Trailer, rows, out)
	if accelerated {
		compareInt8(t, &query[0], rows, &out[0])
		return
	}
	for i, row := range rows {
		out[i] = comparePortableInt8(query, t.Record(row))
	}
}

func comparePortableInt8(a, b []byte) float32 {
	n := len(a) - Int8Trailer
	var dot int32
	for i, x := range a[:n] {
		dot += int32(int8(x)) * int32(int8(b[i]))
	}
	scale := float32(Float32At(a[n:]) * Float32At(b[n:]))
	return (Float32At(a[n+4:]) + Float32At(b[n+4:])) - float32(scale*float32(dot))
}

// CompareFloat32 adds up the measure of query and each of the given records in single precision,
// and stores the sums in out. All records consist of little-endian float32 values.
func (t *Table) CompareFloat32(m Measure, query []byte, rows []uint32, out []float32) {
	if len(rows) == 0 {
		return
	}
	t.checkArguments(query, t.size, rows, out)
	if accelerated {
		compareFloat32(m, t, &query[0], rows, &out[0])
		return
	}
	for i, row := range rows {
		out[i] = comparePortableFloat32(m, query, t.Record(row))
	}
}

func comparePortableFloat32(m Measure, a, b []byte) float32 {
	var sums [lanes]float32
	for i := range len(a) / 4 {
		sums[i%lanes] += term(m, Float32At(a[4*i:]), Float32At(b[4*i:]))
	}
	return addLanes(&sums)
}

// Float32At reads the little-endian float32 at the start of b.
func Float32At(b []byte) float32 { return math.Float32frombits(binary.LittleEndian.Uint32(b)) }

// PutFloat32 writes a little-endian float32 to the start of b.
func PutFloat32(b []byte, x float32) { binary.LittleEndian.PutUint32(b, math.Float32bits(x)) }
