package value

import (
	"math"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
	"nodedb.internal/services/sql/value/internal/decimal"
)

// parseInt parses an integer that must fit in the given number of bits.
func parseInt(k Kind, s string, bits int) (Value, error) {
	n, err := strconv.ParseInt(s, 10, bits)
	if err == nil && !strings.Contains(s, "_") {
		return Value{kind: k, n: n}, nil
	}
	t := strings.Trim(s, ascii.Blanks)
	digits := strings.TrimLeft(t, "+-")
	if digits == "" || len(t)-len(digits) > 1 || !ascii.AllDigits(digits) {
		return Value{}, errSyntax(kinds[k].sql, s)
	}
	if n, err = strconv.ParseInt(t, 10, bits); err != nil {
		return Value{}, dberr.New(dberr.NumericValueOutOfRange,
			"value \"%s\" is out of range for type %s", s, kinds[k].sql)
	}
	return Value{kind: k, n: n}, nil
}

// parseOID parses an unsigned 32-bit number. As in PostgreSQL, a negative 32-bit number is
// reinterpreted as unsigned.
func parseOID(k Kind, s string) (Value, error) {
	t := strings.Trim(s, ascii.Blanks)
	digits := strings.TrimLeft(t, "+-")
	if digits == "" || len(t)-len(digits) > 1 || !ascii.AllDigits(digits) {
		return Value{}, errSyntax(kinds[k].sql, s)
	}
	n, err := strconv.ParseInt(t, 10, 64)
	if err != nil || n > math.MaxUint32 || n < math.MinInt32 {
		return Value{}, dberr.New(dberr.NumericValueOutOfRange,
			"value \"%s\" is out of range for type %s", s, kinds[k].sql)
	}
	return Value{kind: k, n: int64(uint32(n))}, nil
}

func parseFloat(k Kind, s string) (Value, error) {
	bits := 64
	if k == Float4 {
		bits = 32
	}
	t := strings.Trim(s, ascii.Blanks)
	f, err := strconv.ParseFloat(t, bits)
	if ne, ok := err.(*strconv.NumError); ok && ne.Err == strconv.ErrSyntax || strings.ContainsAny(t, "_") {
		return Value{}, errSyntax(kinds[k].sql, s)
	}
	if err != nil || f == 0 && strings.ContainsAny(mantissa(t), "123456789") {
		return Value{}, dberr.New(dberr.NumericValueOutOfRange, "\"%s\" is out of range for type %s", t, kinds[k].sql)
	}
	return NewFloat(k, f), nil
}

func mantissa(s string) string {
	if i := strings.IndexAny(s, "eEpP"); i >= 0 {
		return s[:i]
	}
	return s
}

// appendFloat formats a float as PostgreSQL does. If extra is positive, it prints the shortest form
// that round-trips, with an exponent from 15 digits up (6 for a float4). Otherwise it rounds to
// 15+extra digits (6+extra for a float4).
func appendFloat(dst []byte, k Kind, f float64, extra int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	}
	bits, digits := 64, 15
	if k == Float4 {
		bits, digits = 32, 6
	}
	if extra <= 0 {
		return decimal.AppendRounded(dst, f, max(digits+extra, 1))
	}
	at := len(dst)
	dst = strconv.AppendFloat(dst, f, 'e', -1, bits)
	if exp := decimal.ExponentOf(dst[at:]); exp >= -4 && exp < digits {
		dst = strconv.AppendFloat(dst[:at], f, 'f', -1, bits)
	}
	return dst
}

// parseIntVector parses an int2vector or oidvector, which is a list of integers separated by
// blanks.
func parseIntVector(k, elem Kind, s string) (Value, error) {
	words := strings.Fields(s)
	for i, w := range words {
		v, err := Parse(Of(elem), w, nil)
		if err != nil {
			return Value{}, err
		}
		words[i] = strconv.FormatInt(v.n, 10)
	}
	return Value{kind: k, s: strings.Join(words, " ")}, nil
}

// IntVector returns the numbers of an Int2Vector or OIDVector.
func IntVector(v Value) []int64 {
	var ns []int64
	for _, w := range strings.Fields(v.s) {
		n, _ := strconv.ParseInt(w, 10, 64)
		ns = append(ns, n)
	}
	return ns
}

// NewIntVector returns an Int2Vector or OIDVector.
func NewIntVector(k Kind, ns []int64) Value {
	var b []byte
	for i, n := range ns {
		if i > 0 {
			b = append(b, ' ')
		}
		b = strconv.AppendInt(b, n, 10)
	}
	return Value{kind: k, s: string(b)}
}
