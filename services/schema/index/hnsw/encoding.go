package hnsw

import (
	"math"
	"slices"

	"nodedb.internal/services/sql/distance"
	"nodedb.internal/services/sql/expr/vector"
	"nodedb.internal/services/sql/value"
)

// encoding converts vectors to records, and holds and compares the records of a graph.
//
// The record of a bit string is its bytes. The record of a vector has a float32 per dimension, or is
// quantized. For cosine distance, a vector is first scaled to length 1, which makes Euclidean
// distance give the same order.
//
// A quantized record describes r, the difference between the vector and a fixed center. It has one
// int8 per dimension, a scale by which to multiply these, and a bias. Subtracting the center matters
// because embeddings often share a large common part, which would otherwise use up the 8 bits. Two
// records are compared as bias(a) + bias(b) - r(a)·r(b). With a bias of |r|²/2, that is half the
// squared Euclidean distance. With a bias of -center·r, it is the negated inner product plus a
// constant.
type encoding struct {
	metric  metric
	dims    int
	center  []float32 // nil if the records are not quantized
	records *distance.Table
}

// maxElement bounds the elements of records, so that no distance overflows a float32.
const maxElement = 1e16

func newEncoding(c *config, center []float32) *encoding {
	return &encoding{metric: c.metric, dims: c.dims, center: center, records: distance.NewTable(c.recordSize(center != nil))}
}

func (c *config) recordSize(quantized bool) int {
	padded := func(n int) int { return (n + distance.Block - 1) / distance.Block * distance.Block }
	switch {
	case c.kind == value.Bit:
		return (c.dims + 7) / 8
	case quantized:
		return padded(c.dims) + distance.Int8Trailer
	}
	return padded(4 * c.dims)
}

// encode writes the record of v to dst, whose padding must be zero. It returns floats, a buffer
// that the caller can pass again.
func (e *encoding) encode(dst []byte, v value.Value, floats []float32) []float32 {
	if !v.Kind().IsVector() {
		copy(dst, value.BitBytes(v))
		return floats
	}
	floats = value.VectorFloats(v, floats[:0])
	factor := 1.0
	if e.metric == cosine {
		factor = 1 / vector.Norm(v)
	}
	for i, x := range floats {
		if x = float32(float64(x) * factor); x > maxElement {
			x = maxElement
		} else if !(x >= -maxElement) {
			x = -maxElement
		}
		floats[i] = x
	}
	if e.center != nil {
		e.quantize(dst, floats)
		return floats
	}
	for i, x := range floats {
		distance.PutFloat32(dst[4*i:], x)
	}
	return floats
}

// quantize writes the quantized record of xs to dst. It overwrites xs.
func (e *encoding) quantize(dst []byte, xs []float32) {
	var largest uint32 // The bits of non-negative floats have the same order as their values.
	for i := range xs {
		xs[i] -= e.center[i]
		largest = max(largest, math.Float32bits(xs[i])&math.MaxInt32)
	}
	scale := float64(math.Float32frombits(largest)) / math.MaxInt8
	factor, squares, alongCenter := 1/max(scale, 0x1p-200), 0, 0.0
	for i, x := range xs {
		n := int(math.RoundToEven(float64(x) * factor))
		dst[i], squares = byte(n), squares+n*n
		alongCenter += float64(x) * float64(e.center[i])
	}
	bias := scale * scale * float64(squares) / 2
	if e.metric == innerProduct {
		bias = -alongCenter
	}
	trailer := dst[len(dst)-distance.Int8Trailer:]
	distance.PutFloat32(trailer, float32(scale))
	distance.PutFloat32(trailer[4:], float32(bias))
}

// compare stores in out how far the record query is from each of rows. The numbers are not
// distances, but have the same order.
func (e *encoding) compare(query []byte, rows []uint32, out []float32) {
	switch {
	case e.center != nil:
		e.records.CompareInt8(query, rows, out)
	case e.metric == euclidean || e.metric == cosine:
		e.records.CompareFloat32(distance.SquaredDifference, query, rows, out)
	case e.metric == taxicab:
		e.records.CompareFloat32(distance.AbsoluteDifference, query, rows, out)
	case e.metric == innerProduct:
		e.records.CompareFloat32(distance.Product, query, rows, out)
		for i := range rows {
			out[i] = -out[i]
		}
	default:
		for i, row := range rows {
			different, either := distance.CountBits(query, e.records.Record(row))
			if out[i] = float32(different); e.metric == jaccard {
				out[i] = float32(distance.Jaccard(different, either))
			}
		}
	}
}

// errorOf estimates by how much far, the result of compare for a row, can differ from the result for
// the original vectors.
func (e *encoding) errorOf(query []byte, row uint32, far float64) float64 {
	const rounding = 1e-5 // generous for sums of float32 values
	switch {
	case e.metric == innerProduct: // The error depends on lengths that records do not have.
		return math.Inf(1)
	case e.center == nil && e.metric == cosine:
		return rounding * (far + 0.1)
	case e.center == nil:
		return rounding * far
	}
	// Rounding adds uniform noise to each element, whose variance is scale²/12. That lengthens the
	// difference of two records, and changes far by its product with this difference.
	var variance, lengths float64
	for _, record := range [...][]byte{query, e.records.Record(row)} {
		trailer := record[len(record)-distance.Int8Trailer:]
		scale := float64(distance.Float32At(trailer))
		variance, lengths = variance+scale*scale/12, lengths+float64(distance.Float32At(trailer[4:]))
	}
	const deviations = 3
	return deviations*math.Sqrt(2*max(far, 0)*variance) + float64(e.dims)*variance/2 + rounding*lengths
}

// centerSamples is the number of records from which the center is computed.
const centerSamples = 127

// quantized returns a quantized copy of the first n records of e. The center is the median of each
// dimension in a sample, so that a few extreme vectors do not move it.
func (e *encoding) quantized(c *config, n int) *encoding {
	center, sample := make([]float32, e.dims), make([]float32, centerSamples)
	for d := range center {
		for i := range sample {
			sample[i] = distance.Float32At(e.records.Record(uint32(i * n / centerSamples))[4*d:])
		}
		slices.Sort(sample)
		center[d] = sample[centerSamples/2]
	}
	q, xs := newEncoding(c, center), make([]float32, e.dims)
	for row := range uint32(n) {
		record := e.records.Record(row)
		for d := range xs {
			xs[d] = distance.Float32At(record[4*d:])
		}
		q.records.Grow()
		q.quantize(q.records.Record(row), xs)
	}
	return q
}
