package stats

import (
	"encoding/binary"
	"errors"
	"math"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Summary holds the statistics of a table's rows in one shard.
type Summary struct {
	Rows float64

	bytes    float64
	seen     uint64 // number of sampled rows
	columns  []columnSummary
	prefixes []prefixSummary
}

type columnSummary struct {
	id     uint32
	nulls  float64 // rows
	sketch sketch
	points []point
}

type prefixSummary struct {
	prefix
	sketch sketch
}

// Whole reports whether the sample included every row.
func (s *Summary) Whole() bool { return float64(s.seen) == s.Rows }

const format = 1

// Append appends the wire encoding of the Summary.
func (s *Summary) Append(dst []byte) []byte {
	dst = appendWeight(appendWeight(append(dst, format), s.Rows), s.bytes)
	dst = appendCount(appendCount(dst, s.seen), len(s.columns))
	for _, c := range s.columns {
		dst = c.sketch.append(appendWeight(appendCount(dst, c.id), c.nulls))
		dst = appendCount(dst, len(c.points))
		for _, p := range c.points {
			dst = appendCount(appendWeight(value.AppendValue(dst, p.v), p.rows), p.hits)
		}
	}
	dst = appendCount(dst, len(s.prefixes))
	for _, p := range s.prefixes {
		dst = p.sketch.append(appendCount(appendCount(dst, p.index), p.parts))
	}
	return dst
}

func (s sketch) append(dst []byte) []byte {
	dst = appendCount(dst, len(s))
	for _, m := range s {
		dst = appendCount(binary.BigEndian.AppendUint32(dst, m.hash), m.stretches)
	}
	return dst
}

func appendCount[N int | ~uint32 | uint64](dst []byte, n N) []byte {
	return binary.AppendUvarint(dst, uint64(n))
}

func appendWeight(dst []byte, f float64) []byte {
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(f))
}

// Decode decodes the output of Append. The Summary does not refer to b.
func Decode(b []byte) (*Summary, error) {
	r := &reader{bytereader.New(b)}
	r.require(r.Byte() == format)
	s := &Summary{Rows: r.readWeight(), bytes: r.readWeight(), seen: r.UpTo(math.MaxInt64)}
	for range r.UpTo(maxColumns) {
		c := columnSummary{id: uint32(r.UpTo(math.MaxUint32)), nulls: r.readWeight(), sketch: r.readSketch()}
		for range r.UpTo(maxPoints) {
			c.points = append(c.points, point{r.readValue(), r.readWeight(), uint32(r.UpTo(math.MaxUint32))})
		}
		s.columns = append(s.columns, c)
	}
	for range r.UpTo(maxPrefixes) {
		p := prefix{catalog.ID(r.UpTo(math.MaxUint32)), int(r.UpTo(maxPrefixes))}
		s.prefixes = append(s.prefixes, prefixSummary{p, r.readSketch()})
	}
	if r.End() != nil {
		return nil, dberr.New(dberr.ProtocolViolation, "statistics have an unknown format")
	}
	return s, nil
}

var errFormat = errors.New("unknown format")

// reader decodes a Summary.
type reader struct{ bytereader.Reader }

func (r *reader) require(ok bool) {
	if !ok {
		r.Fail(errFormat)
	}
}

func (r *reader) readWeight() float64 {
	f := math.Float64frombits(r.Uint64())
	r.require(f == 0 || f > 1e-30 && f < 1e30)
	return f
}

func (r *reader) readValue() value.Value {
	v, rest, err := value.DecodeValue(r.Rest())
	r.require(err == nil && !v.IsNull())
	r.Resume(rest)
	return v
}

func (r *reader) readSketch() sketch {
	s := make(sketch, r.UpTo(sketchSize))
	for i := range s {
		s[i] = mark{hash: r.Uint32(), stretches: uint32(r.UpTo(math.MaxUint32))}
	}
	return s
}
