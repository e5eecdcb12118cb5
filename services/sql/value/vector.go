package value

import (
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// A Vector is stored as a sequence of big-endian float32 values, and a HalfVec as a sequence of
// big-endian 16-bit floats. The functions in this file accept both.

// MaxVectorDims is the maximum number of dimensions of a vector, as in pgvector.
const MaxVectorDims = 16000

// IsVector reports whether the kind is Vector or HalfVec.
func (k Kind) IsVector() bool { return k == Vector || k == HalfVec }

// vectorWidth returns the bytes per dimension.
func vectorWidth(k Kind) int {
	if k == HalfVec {
		return 2
	}
	return 4
}

// NewVector returns a Vector.
func NewVector(xs []float32) Value { return NewVectorOf(Vector, xs) }

// NewVectorOf returns a Vector, or a HalfVec with rounded elements.
func NewVectorOf(k Kind, xs []float32) Value {
	b := make([]byte, 0, vectorWidth(k)*len(xs))
	for _, x := range xs {
		b = appendVectorElem(b, k, x)
	}
	return Value{kind: k, s: aliasString(b)}
}

func appendVectorElem(b []byte, k Kind, x float32) []byte {
	if k == HalfVec {
		return binary.BigEndian.AppendUint16(b, halfBits(x))
	}
	return binary.BigEndian.AppendUint32(b, math.Float32bits(x))
}

// RoundVectorElem returns x as a vector of kind k stores it. That is infinite if x is too large.
func RoundVectorElem(k Kind, x float32) float32 {
	if k == HalfVec {
		return halfFromBits(halfBits(x))
	}
	return x
}

// VectorLen returns the number of dimensions.
func VectorLen(v Value) int {
	if v.kind == HalfVec {
		return len(v.s) / 2
	}
	return len(v.s) / 4
}

// VectorAt returns dimension i, counted from 0.
func VectorAt(v Value, i int) float32 {
	if v.kind == HalfVec {
		return halfFromBits(uint16(v.s[2*i])<<8 | uint16(v.s[2*i+1]))
	}
	return float32frombits(beUint32(v.s[4*i:]))
}

// VectorFloats appends the dimensions to dst.
func VectorFloats(v Value, dst []float32) []float32 {
	if v.kind == HalfVec {
		for i := range VectorLen(v) {
			dst = append(dst, VectorAt(v, i))
		}
		return dst
	}
	for s := v.s; len(s) >= 4; s = s[4:] {
		dst = append(dst, math.Float32frombits(beUint32(s)))
	}
	return dst
}

// VectorSlice returns the dimensions from start up to end, counted from 0.
func VectorSlice(v Value, start, end int) Value {
	v.s = v.s[start*vectorWidth(v.kind) : end*vectorWidth(v.kind)]
	return v
}

func float32frombits(u uint32) float32 { return math.Float32frombits(u) }

// float32bits converts the integer field of a Float4 value to the bits of a float32.
func float32bits(n int64) uint32 {
	return math.Float32bits(float32(math.Float64frombits(uint64(n))))
}

func parseVector(k Kind, s string) (Value, error) {
	t := strings.Trim(s, ascii.Blanks)
	if !strings.HasPrefix(t, "[") || !strings.HasSuffix(t, "]") || len(t) < 2 {
		return Value{}, errSyntax(k.String(), s)
	}
	t = strings.Trim(t[1:len(t)-1], ascii.Blanks)
	n := strings.Count(t, ",") + min(1, len(t))
	if err := CheckVectorLen(k, n); err != nil {
		return Value{}, err
	}
	b := make([]byte, 0, vectorWidth(k)*n)
	for word := range strings.SplitSeq(t, ",") {
		word = strings.Trim(word, ascii.Blanks)
		f, err := strconv.ParseFloat(word, 32)
		if errors.Is(err, strconv.ErrSyntax) {
			return Value{}, errSyntax(k.String(), s)
		}
		if err != nil || !math.IsInf(f, 0) && math.IsInf(float64(RoundVectorElem(k, float32(f))), 0) {
			return Value{}, ErrVectorElemRange(k, word)
		}
		b = appendVectorElem(b, k, float32(f))
	}
	return CheckVector(Value{kind: k, s: aliasString(b)})
}

// ErrVectorElemRange is the error for a number that is too large for a vector of kind k.
func ErrVectorElemRange(k Kind, number string) error {
	return dberr.New(dberr.NumericValueOutOfRange, "\"%s\" is out of range for type %s", number, k)
}

// CheckVectorLen rejects a number of dimensions that no vector can have.
func CheckVectorLen(k Kind, n int) error {
	switch {
	case n < 1:
		return dberr.New(dberr.DataException, "%s must have at least 1 dimension", k)
	case n > MaxVectorDims:
		return dberr.New(dberr.ProgramLimitExceeded, "%s cannot have more than %d dimensions", k, MaxVectorDims)
	}
	return nil
}

// CheckVector rejects vectors that are empty, too long or not finite.
func CheckVector(v Value) (Value, error) {
	if err := CheckVectorLen(v.kind, VectorLen(v)); err != nil {
		return Value{}, err
	}
	for i, width := 0, vectorWidth(v.kind); i < len(v.s); i += width {
		if v.s[i]&0x7c != 0x7c { // In both formats, the exponent of NaN and infinity has these bits.
			continue
		}
		switch f := float64(VectorAt(v, i/width)); {
		case math.IsNaN(f):
			return Value{}, dberr.New(dberr.DataException, "NaN not allowed in %s", v.kind)
		case math.IsInf(f, 0):
			return Value{}, dberr.New(dberr.DataException, "infinite value not allowed in %s", v.kind)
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

// readVector reads pgvector's binary form: the number of dimensions, two zero bytes and the elements.
func (r *binaryReader) readVector(k Kind) (Value, error) {
	n, unused := int(r.Uint16()), r.Uint16()
	v := Value{kind: k, s: string(r.Take(vectorWidth(k) * n))}
	switch {
	case r.isTruncated():
		return v, nil
	case unused != 0:
		return Value{}, dberr.New(dberr.DataException, "expected unused to be 0, not %d", unused)
	}
	return CheckVector(v)
}
