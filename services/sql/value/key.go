package value

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"

	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/decimal"
)

// A key part begins with a marker: where NULL sorts first, keyNull0 for NULL;
// where it sorts last, keyNull1; keyValue before a value. The value follows,
// all its bytes inverted if the part is descending:
//
//	integers   elemWidth bytes, big endian, the sign bit flipped where signed
//	floats     8 bytes; -0 as 0, NaN above all
//	numeric    class(1); of a number then exponent(3) and the significant digits
//	           by two, each pair + 1, and a 0; inverted if negative
//	strings    0x00 as 0x00 0xff, at the end 0x00 0x01; char(n) without its
//	           trailing blanks
//	uuid       16 bytes
//	timetz     instant(8) zone(4)
//	interval   days(8) and microseconds(8) of what PostgreSQL compares
//	array      key parts of the elements, 0x00, ndim(1), lengths, lower bounds
//	record     per field 0x01, kind, element kind, key part; then 0x00
//	jsonb      root rank(1), nodes with rank, containers with count(4)
//	vector     per dimension 0x01, float; then 0x00
//
// Values that compare equal have equal keys; KeyExact tells for which types the
// exact value can be recovered.
const (
	keyNull0 = 0x00
	keyValue = 0x01
	keyNull1 = 0x02

	keyEscape = 0xff // after 0x00: a zero byte of the string
	keyEnd    = 0x01 // after 0x00: the end of the string
)

// AppendKey appends the order-preserving, self-delimiting encoding of v, which may be NULL. v must
// have the representation of its column. For types that are not Orderable, the order of the
// encodings is meaningless.
func AppendKey(dst []byte, v Value, desc, nullsFirst bool) []byte {
	if v.kind == Null {
		if nullsFirst {
			return append(dst, keyNull0)
		}
		return append(dst, keyNull1)
	}
	dst = append(dst, keyValue)
	at := len(dst)
	dst = appendKeyBody(dst, v)
	if desc {
		invertBytes(dst[at:])
	}
	return dst
}

func invertBytes(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// PrefixEnd returns the smallest key greater than all keys with prefix p, or nil if there is none.
func PrefixEnd(p []byte) []byte {
	for i := len(p) - 1; i >= 0; i-- {
		if p[i] != 0xff {
			end := append([]byte(nil), p[:i+1]...)
			end[i]++
			return end
		}
	}
	return nil
}

// KeyExact reports whether DecodeKey returns exactly the value passed to AppendKey. For other types
// it returns an equal value that may differ in form: a numeric loses trailing zeros, a char(n)
// loses trailing blanks unless the type has a length, -0 becomes 0, and an interval is normalized
// to days and microseconds.
func KeyExact(t Type) bool {
	switch t.Kind {
	case Float4, Float8, Numeric, Interval, JSONB, Record, Vector, HalfVec:
		return false
	case Bpchar:
		return t.Mod > 0
	case Array:
		return KeyExact(Of(t.Elem))
	}
	return true
}

func appendKeyBody(dst []byte, v Value) []byte {
	switch v.kind {
	case Float4, Float8:
		return binary.BigEndian.AppendUint64(dst, orderedFloat(v.Float()))
	case Numeric:
		return appendNumericKey(dst, v)
	case Bpchar:
		return appendKeyString(dst, trimBlanks(v.s))
	case UUID:
		return append(dst, v.s...)
	case TimeTZ:
		usec, west := TimeTZParts(v)
		dst = appendOrdered64(dst, usec+int64(west)*calendar.UsecPerSec)
		return appendOrdered32(dst, west)
	case Interval:
		days, usec := intervalSpan(v)
		return appendOrdered64(appendOrdered64(dst, days), usec)
	case Array:
		return appendArrayKey(dst, v)
	case Record:
		return appendRecordKey(dst, v)
	case JSONB:
		n := JSONRoot(v)
		return appendNodeKey(append(dst, byte(rootRank(n))), n)
	case Vector, HalfVec:
		for i := range VectorLen(v) {
			dst = binary.BigEndian.AppendUint64(append(dst, keyValue), orderedFloat(float64(VectorAt(v, i))))
		}
		return append(dst, 0)
	case Bit, Varbit:
		return append(appendKeyString(dst, v.s[4:]), v.s[:4]...)
	}
	if v.kind.IsFixed() {
		return appendKeyInt(dst, v.kind, v.n)
	}
	return appendKeyString(dst, v.s)
}

// unsignedKey reports whether a fixed kind is unsigned.
func unsignedKey(k Kind) bool {
	return elemWidth(k) == 1 || elemWidth(k) == 4 && k != Int4 && k != Date
}

func appendKeyInt(dst []byte, k Kind, n int64) []byte {
	switch elemWidth(k) {
	case 1:
		return append(dst, byte(n))
	case 2:
		return binary.BigEndian.AppendUint16(dst, uint16(n)^1<<15)
	case 4:
		if unsignedKey(k) {
			return binary.BigEndian.AppendUint32(dst, uint32(n))
		}
		return appendOrdered32(dst, int32(n))
	}
	return appendOrdered64(dst, n)
}

func appendOrdered32(dst []byte, n int32) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(n)^1<<31)
}

func appendOrdered64(dst []byte, n int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(n)^1<<63)
}

// orderedFloat maps floats to integers of the same order.
func orderedFloat(f float64) uint64 {
	switch {
	case f == 0:
		return 1 << 63
	case math.IsNaN(f):
		return math.MaxUint64
	}
	u := math.Float64bits(f)
	if u>>63 != 0 {
		return ^u
	}
	return u | 1<<63
}

func floatOrdered(u uint64) float64 {
	switch {
	case u == math.MaxUint64:
		return math.NaN()
	case u>>63 != 0:
		return math.Float64frombits(u &^ (1 << 63))
	}
	return math.Float64frombits(^u)
}

func appendKeyString(dst []byte, s string) []byte {
	for {
		i := strings.IndexByte(s, 0)
		if i < 0 {
			return append(append(dst, s...), 0, keyEnd)
		}
		dst = append(append(dst, s[:i]...), 0, keyEscape)
		s = s[i+1:]
	}
}

// These constants encode the class of a numeric value in a key.
const (
	keyNumNegInf = 1 + iota
	keyNumNeg
	keyNumZero
	keyNumPos
	keyNumInf
	keyNumNaN

	// keyExpBias is added to an exponent so that it is stored as a positive 3-byte number.
	keyExpBias = 1 << 22
)

// appendNumericKey writes v as 0.d1d2d3... * 10^exponent without trailing zeros.
func appendNumericKey(dst []byte, v Value) []byte {
	switch v.s {
	case numNaN:
		return append(dst, keyNumNaN)
	case numInf:
		return append(dst, keyNumInf)
	case numNegInf:
		return append(dst, keyNumNegInf)
	}
	var buf [20]byte
	var digits []byte
	neg := false
	if v.s == "" {
		if v.n == 0 {
			return append(dst, keyNumZero)
		}
		neg = v.n < 0
		digits = strconv.AppendUint(buf[:0], decimal.Magnitude(v.n), 10)
	} else {
		c := bigOf(v.s)
		neg = c.Sign() < 0
		digits = c.Abs(c).Append(nil, 10)
	}
	exp := len(digits) - NumericScale(v) + keyExpBias
	for digits[len(digits)-1] == '0' {
		digits = digits[:len(digits)-1]
	}
	class := byte(keyNumPos)
	if neg {
		class = keyNumNeg
	}
	dst = append(dst, class)
	at := len(dst)
	dst = append(dst, byte(exp>>16), byte(exp>>8), byte(exp))
	for i := 0; i < len(digits); i += 2 {
		pair := (digits[i] - '0') * 10
		if i+1 < len(digits) {
			pair += digits[i+1] - '0'
		}
		dst = append(dst, pair+1)
	}
	dst = append(dst, 0)
	if neg {
		invertBytes(dst[at:])
	}
	return dst
}

func appendArrayKey(dst []byte, v Value) []byte {
	a := viewArray(v)
	for i := range a.n {
		dst = AppendKey(dst, a.at(i), false, false)
	}
	dst = append(dst, 0)
	dst = append(dst, byte(a.ndim))
	for d := range a.ndim {
		dst = appendOrdered32(dst, a.dim(d).Len)
	}
	for d := range a.ndim {
		dst = appendOrdered32(dst, a.dim(d).Lower)
	}
	return dst
}

func appendRecordKey(dst []byte, v Value) []byte {
	for r := readRecord(v); r.next(); {
		dst = append(dst, keyValue, byte(r.typ.Kind), byte(r.typ.Elem))
		dst = AppendKey(dst, r.val, false, false)
	}
	return append(dst, 0)
}

func appendNodeKey(dst []byte, n Node) []byte {
	k := n.Kind()
	dst = append(dst, byte(k))
	switch k {
	case NodeString:
		return appendKeyString(dst, n.Str())
	case NodeNumber:
		return appendNumericKey(dst, n.Number())
	case NodeBool:
		return append(dst, n.b[0])
	case NodeArray:
		dst = binary.BigEndian.AppendUint32(dst, uint32(n.Len()))
		for i := range n.Len() {
			dst = appendNodeKey(dst, n.Elem(i))
		}
	case NodeObject:
		dst = binary.BigEndian.AppendUint32(dst, uint32(n.Len()))
		for i := range n.Len() {
			dst = appendNodeKey(appendKeyString(dst, n.Key(i)), n.Val(i))
		}
	}
	return dst
}
