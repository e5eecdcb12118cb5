package value

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// A Vector is stored as a sequence of big-endian float32 values.

// MaxVectorDims is the maximum number of dimensions of a vector, as in pgvector.
const MaxVectorDims = 16000

// NewVector returns a Vector.
func NewVector(xs []float32) Value {
	b := make([]byte, 0, 4*len(xs))
	for _, x := range xs {
		b = binary.BigEndian.AppendUint32(b, math.Float32bits(x))
	}
	return Value{kind: Vector, s: aliasString(b)}
}

// VectorLen returns the number of dimensions.
func VectorLen(v Value) int { return len(v.s) / 4 }

// VectorAt returns dimension i, counted from 0.
func VectorAt(v Value, i int) float32 { return float32frombits(beUint32(v.s[4*i:])) }

// VectorFloats appends the dimensions to dst.
func VectorFloats(v Value, dst []float32) []float32 {
	for i := range VectorLen(v) {
		dst = append(dst, VectorAt(v, i))
	}
	return dst
}

func float32frombits(u uint32) float32 { return math.Float32frombits(u) }

// float32bits converts the integer field of a Float4 value to the bits of a float32.
func float32bits(n int64) uint32 {
	return math.Float32bits(float32(math.Float64frombits(uint64(n))))
}

func parseVector(s string) (Value, error) {
	t := strings.Trim(s, ascii.Blanks)
	if !strings.HasPrefix(t, "[") || !strings.HasSuffix(t, "]") || len(t) < 2 {
		return Value{}, errSyntax("vector", s)
	}
	t = strings.Trim(t[1:len(t)-1], ascii.Blanks)
	if t == "" {
		return Value{}, dberr.New(dberr.DataException, "vector must have at least 1 dimension")
	}
	n := strings.Count(t, ",") + 1
	if n > MaxVectorDims {
		return Value{}, errVectorDims()
	}
	xs := make([]float32, 0, n)
	for word := range strings.SplitSeq(t, ",") {
		word = strings.Trim(word, ascii.Blanks)
		f, err := strconv.ParseFloat(word, 32)
		if ne, ok := err.(*strconv.NumError); ok && ne.Err == strconv.ErrSyntax {
			return Value{}, errSyntax("vector", s)
		} else if ok {
			return Value{}, dberr.New(dberr.NumericValueOutOfRange, "\"%s\" is out of range for type vector", word)
		}
		xs = append(xs, float32(f))
	}
	return CheckVector(NewVector(xs))
}

func errVectorDims() error {
	return dberr.New(dberr.ProgramLimitExceeded, "vector cannot have more than %d dimensions", MaxVectorDims)
}

// CheckVector rejects vectors that are empty, too long or not finite.
func CheckVector(v Value) (Value, error) {
	switch n := VectorLen(v); {
	case n == 0:
		return Value{}, dberr.New(dberr.DataException, "vector must have at least 1 dimension")
	case n > MaxVectorDims:
		return Value{}, errVectorDims()
	}
	for i := range VectorLen(v) {
		switch f := float64(VectorAt(v, i)); {
		case math.IsNaN(f):
			return Value{}, dberr.New(dberr.DataException, "NaN not allowed in vector")
		case math.IsInf(f, 0):
			return Value{}, dberr.New(dberr.DataException, "infinite value not allowed in vector")
		}
	}
	return v, nil
}

func appendVector(dst []byte, v Value) []byte {
	dst = append(dst, '[')
	for i := range VectorLen(v) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendFloat(dst, Float4, float64(VectorAt(v, i)), 1)
	}
	return append(dst, ']')
}
