package value

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"

	"nodedb.internal/services/sql/value/internal/decimal"
)

// A Numeric is coefficient * 10^-scale, NaN or an infinity. Scale is the number
// of digits shown after the point, PostgreSQL's dscale: 1.0 and 1.00 are equal
// but print differently.
//
// Small form: coefficient in n, scale in scale, s empty. Packed form, in s:
//
//	'+' | '-'  scale(2, big endian) magnitude(big endian, no leading zero byte)
//	'N'        NaN
//	'I' | 'i'  Infinity, -Infinity
//
// A finite value is packed only if its coefficient does not fit the small form,
// so that each value with its scale has one form.
const (
	numPos    = '+'
	numNeg    = '-'
	numNaN    = "N"
	numInf    = "I"
	numNegInf = "i"
)

// NumericNaN returns NaN.
func NumericNaN() Value { return Value{kind: Numeric, s: numNaN} }

// NumericInf returns Infinity, or -Infinity for a negative sign.
func NumericInf(sign int) Value {
	if sign < 0 {
		return Value{kind: Numeric, s: numNegInf}
	}
	return Value{kind: Numeric, s: numInf}
}

// NumericFromInt64 returns n with scale 0.
func NumericFromInt64(n int64) Value { return Value{kind: Numeric, n: n} }

// NumericSmall returns the parts of v if it has the small form. It takes a pointer because copying
// a Value costs as much as adding two.
func NumericSmall(v *Value) (coef int64, scale int, ok bool) { return v.n, int(v.scale), v.s == "" }

// NewNumeric returns coef * 10^-scale. The caller has checked the range of scale.
func NewNumeric(coef int64, scale int) Value {
	return Value{kind: Numeric, n: coef, scale: uint16(scale)}
}

// NumericFromBig returns coef * 10^-scale, where scale is 0 or more. It fails
// when the number is outside numeric's range. It keeps no reference to coef.
func NumericFromBig(coef *big.Int, scale int) (Value, error) {
	if coef.IsInt64() && scale >= 0 && scale <= decimal.MaxScale {
		return NewNumeric(coef.Int64(), scale), nil
	}
	if scale < 0 || scale > decimal.MaxScale || coef.BitLen() > 8*decimal.MaxMagnitude ||
		decimal.Digits(coef)-scale > decimal.MaxWhole {
		return Value{}, decimal.ErrOverflow()
	}
	return packNumeric(coef, scale), nil
}

// packNumeric returns the small or the packed form, whichever fits. It does not check the range.
func packNumeric(coef *big.Int, scale int) Value {
	if coef.IsInt64() {
		return NewNumeric(coef.Int64(), scale)
	}
	b := make([]byte, 3+(coef.BitLen()+7)/8)
	b[0] = numPos
	if coef.Sign() < 0 {
		b[0] = numNeg
	}
	binary.BigEndian.PutUint16(b[1:], uint16(scale))
	coef.FillBytes(b[3:])
	return Value{kind: Numeric, s: aliasString(b)}
}

// checkNumeric validates an untrusted packed form.
func checkNumeric(s string) bool {
	switch {
	case s == numNaN || s == numInf || s == numNegInf:
		return true
	case len(s) < 3+8 || len(s) > 3+decimal.MaxMagnitude || s[0] != numPos && s[0] != numNeg:
		return false
	case int(s[1])<<8|int(s[2]) > decimal.MaxScale || s[3] == 0:
		return false
	case len(s) == 3+8 && s[3] < 0x80: // it fits the small form
		return false
	case s == "-\x00\x00\x80\x00\x00\x00\x00\x00\x00\x00":
		return false
	}
	return len(s) < 3+decimal.MaxMagnitude-1000 || decimal.Digits(bigOf(s)) <= decimal.MaxWhole+decimal.MaxScale
}

// NumericIsNaN reports whether v is NaN.
func NumericIsNaN(v Value) bool { return v.s == numNaN }

// NumericIsInf reports whether v is an infinity with the given sign. A sign of 0 matches both.
func NumericIsInf(v Value, sign int) bool {
	return v.s == numInf && sign >= 0 || v.s == numNegInf && sign <= 0
}

// NumericIsFinite reports whether v is neither NaN nor infinite.
func NumericIsFinite(v Value) bool { return len(v.s) != 1 }

// NumericSign returns -1, 0 or 1; NaN counts as 1.
func NumericSign(v Value) int {
	switch {
	case v.s == "":
		return decimal.Sign(v.n)
	case v.s[0] == numNeg || v.s == numNegInf:
		return -1
	}
	return 1
}

// NumericScale returns the number of digits displayed after the decimal point, or 0 if v is not
// finite.
func NumericScale(v Value) int {
	switch {
	case v.s == "":
		return int(v.scale)
	case len(v.s) < 3:
		return 0
	}
	return int(v.s[1])<<8 | int(v.s[2])
}

// NumericCoefficient returns the coefficient of a finite v, so that v equals the coefficient times
// 10^-scale. The caller may modify the result.
func NumericCoefficient(v Value) *big.Int {
	if v.s == "" {
		return big.NewInt(v.n)
	}
	return bigOf(v.s)
}

// bigOf returns the coefficient of a finite packed form.
func bigOf(s string) *big.Int {
	x := new(big.Int).SetBytes([]byte(s[3:]))
	if s[0] == numNeg {
		x.Neg(x)
	}
	return x
}

// CompareNumeric is PostgreSQL's order: -Infinity, numbers, Infinity, NaN.
func CompareNumeric(a, b Value) int {
	if a.s == "" && b.s == "" {
		if a.scale == b.scale {
			return compareInt(a.n, b.n)
		}
		if c, ok := compareSmall(a, b); ok {
			return c
		}
	}
	ra, rb := numericRank(a), numericRank(b)
	if ra != rb {
		return compareInt(int64(ra), int64(rb))
	}
	if ra == 0 || !NumericIsFinite(a) {
		return 0
	}
	ca, cb := NumericCoefficient(a), NumericCoefficient(b)
	sa, sb := NumericScale(a), NumericScale(b)
	// If the numbers differ in magnitude, the position of the first digit decides. This avoids
	// computing the huge power of ten that aligning them would require.
	if ea, eb := decimal.Digits(ca)-sa, decimal.Digits(cb)-sb; ea != eb {
		return compareInt(int64(ea), int64(eb)) * ra
	}
	if sa < sb {
		ca.Mul(ca, decimal.BigPow10(sb-sa))
	} else if sb < sa {
		cb.Mul(cb, decimal.BigPow10(sa-sb))
	}
	return ca.Cmp(cb)
}

// compareSmall compares two small-form numerics with different scales, using 128-bit arithmetic. ok
// is false if 128 bits are not enough.
func compareSmall(a, b Value) (c int, ok bool) {
	if sa, sb := decimal.Sign(a.n), decimal.Sign(b.n); sa != sb || sa == 0 {
		return compareInt(int64(sa), int64(sb)), true
	}
	flip := decimal.Sign(a.n)
	if a.scale > b.scale {
		a, b, flip = b, a, -flip
	}
	d := int(b.scale - a.scale)
	if d >= len(decimal.Pow10s) {
		return 0, false
	}
	hi, lo := bits.Mul64(decimal.Magnitude(a.n), decimal.Pow10s[d])
	m := decimal.Magnitude(b.n)
	switch {
	case hi > 0 || lo > m:
		return flip, true
	case lo < m:
		return -flip, true
	}
	return 0, true
}

// numericRank returns the sign of a finite number. For the infinities and NaN it returns ranks that
// sort them below or above all finite numbers.
func numericRank(v Value) int {
	switch v.s {
	case numNaN:
		return 3
	case numInf:
		return 2
	case numNegInf:
		return -2
	}
	return NumericSign(v)
}

// NumericNeg returns -v.
func NumericNeg(v Value) Value {
	switch v.s {
	case "":
		if v.n == math.MinInt64 {
			return packNumeric(new(big.Int).Neg(big.NewInt(v.n)), int(v.scale))
		}
		v.n = -v.n
		return v
	case numNaN:
		return v
	case numInf:
		return NumericInf(-1)
	case numNegInf:
		return NumericInf(1)
	}
	c := bigOf(v.s)
	return packNumeric(c.Neg(c), NumericScale(v))
}

// NumericAbs returns |v|.
func NumericAbs(v Value) Value {
	if NumericSign(v) < 0 {
		return NumericNeg(v)
	}
	return v
}
