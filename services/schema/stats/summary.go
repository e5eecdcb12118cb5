package stats

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Summary is the figures of a table's rows in one shard.
type Summary struct {
	Rows float64

	bytes    float64
	seen     uint64 // rows that were looked at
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

// Whole reports whether every row was looked at.
func (s *Summary) Whole() bool { return float64(s.seen) == s.Rows }

const format = 1

// Append appends the form in which a Summary travels.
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

// Decode reads what Append wrote. The Summary has memory of its own.
func Decode(b []byte) (*Summary, error) {
	r := &reader{b: b}
	r.need(r.take(1)[0] == format)
	s := &Summary{Rows: r.weight(), bytes: r.weight(), seen: r.count(math.MaxInt64)}
	for range r.count(maxColumns) {
		c := columnSummary{id: uint32(r.count(math.MaxUint32)), nulls: r.weight(), sketch: r.sketch()}
		for range r.count(maxPoints) {
			c.points = append(c.points, point{r.value(), r.weight(), uint32(r.count(math.MaxUint32))})
		}
		s.columns = append(s.columns, c)
	}
	for range r.count(maxPrefixes) {
		p := prefix{catalog.ID(r.count(math.MaxUint32)), int(r.count(maxPrefixes))}
		s.prefixes = append(s.prefixes, prefixSummary{p, r.sketch()})
	}
	if r.bad || len(r.b) > 0 {
		return nil, dberr.New(dberr.ProtocolViolation, "statistics have an unknown form")
	}
	return s, nil
}

// reader yields zeros from the first fault on.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) need(ok bool) bool {
	r.bad = r.bad || !ok
	return !r.bad
}

func (r *reader) take(n int) (b []byte) {
	if !r.need(len(r.b) >= n) {
		return make([]byte, n)
	}
	b, r.b = r.b[:n], r.b[n:]
	return b
}

func (r *reader) count(most uint64) uint64 {
	n, size := binary.Uvarint(r.b)
	if !r.need(size > 0 && n <= most) {
		return 0
	}
	r.b = r.b[size:]
	return n
}

func (r *reader) weight() float64 {
	f := math.Float64frombits(binary.BigEndian.Uint64(r.take(8)))
	r.need(f == 0 || f > 1e-30 && f < 1e30)
	return f
}

func (r *reader) value() value.Value {
	v, rest, err := value.DecodeValue(r.b)
	if r.need(err == nil && !v.IsNull()) {
		r.b = rest
	}
	return v
}

func (r *reader) sketch() sketch {
	s := make(sketch, r.count(sketchSize))
	for i := range s {
		s[i] = mark{hash: binary.BigEndian.Uint32(r.take(4)), stretches: uint32(r.count(math.MaxUint32))}
	}
	return s
}
