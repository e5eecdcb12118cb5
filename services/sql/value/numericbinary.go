package value

import (
	"encoding/binary"
	"math/big"

	"nodedb.internal/services/sql/value/internal/decimal"
)

// PostgreSQL's binary numeric: digits in base 10000, big endian:
//
//	count(2) weight(2) sign(2) scale(2), count * digit(2)
//
// The first digit counts 10000^weight.
const (
	numericBase = 10000

	binPos    = 0x0000
	binNeg    = 0x4000
	binNaN    = 0xc000
	binInf    = 0xd000
	binNegInf = 0xf000

	binInfScale = 0x20 // what PostgreSQL sends as an infinity's scale
)

func appendNumericBinary(dst []byte, v Value) []byte {
	be := binary.BigEndian
	header := func(count, weight int, sign uint16, scale int) {
		dst = be.AppendUint16(dst, uint16(count))
		dst = be.AppendUint16(dst, uint16(weight))
		dst = be.AppendUint16(dst, sign)
		dst = be.AppendUint16(dst, uint16(scale))
	}
	switch v.s {
	case numNaN:
		header(0, 0, binNaN, 0)
		return dst
	case numInf:
		header(0, 0, binInf, binInfScale)
		return dst
	case numNegInf:
		header(0, 0, binNegInf, binInfScale)
		return dst
	}
	sign := uint16(binPos)
	if NumericSign(v) < 0 {
		sign = binNeg
	}
	scale := NumericScale(v)
	var buf [16]uint16
	digits := buf[:0] // least significant first
	fracDigits := (scale + decimal.BaseDigits - 1) / decimal.BaseDigits
	pad := fracDigits*decimal.BaseDigits - scale // pads the scale to whole base-10000 digits
	if m := decimal.Magnitude(v.n); v.s == "" {
		// Only the lowest digit is padded, because padding all of m could overflow.
		unit := decimal.Pow10s[decimal.BaseDigits-pad]
		digits = append(digits, uint16(m%unit*decimal.Pow10s[pad]))
		for m /= unit; m > 0; m /= numericBase {
			digits = append(digits, uint16(m%numericBase))
		}
	} else {
		c := NumericCoefficient(v)
		text := c.Mul(c.Abs(c), decimal.BigPow10(pad)).Append(nil, 10)
		for end := len(text); end > 0; end -= decimal.BaseDigits {
			d := uint16(0)
			for _, t := range text[max(end-decimal.BaseDigits, 0):end] {
				d = d*10 + uint16(t-'0')
			}
			digits = append(digits, d)
		}
	}
	weight := len(digits) - fracDigits - 1
	for len(digits) > 0 && digits[0] == 0 {
		digits = digits[1:]
	}
	if len(digits) == 0 {
		weight = 0
	}
	header(len(digits), weight, sign, scale)
	for i := len(digits) - 1; i >= 0; i-- {
		dst = be.AppendUint16(dst, digits[i])
	}
	return dst
}

func (r *binaryReader) readNumeric() (Value, error) {
	count, weight, sign, scale := r.readInt16(), r.readInt16(), r.Uint16(), r.readInt16()
	if r.isTruncated() {
		return Value{}, nil
	}
	if count < 0 || count > r.Len()/2 {
		return Value{}, errShortBinary()
	}
	if scale < 0 || scale > decimal.MaxScale {
		return Value{}, errBinary("invalid scale in external \"numeric\" value")
	}
	switch sign {
	case binNaN:
		return NumericNaN(), nil
	case binInf:
		return NumericInf(1), nil
	case binNegInf:
		return NumericInf(-1), nil
	case binPos, binNeg:
	default:
		return Value{}, errBinary("invalid sign in external \"numeric\" value")
	}
	text := make([]byte, 0, count*decimal.BaseDigits)
	for range count {
		d := r.Uint16()
		if d >= numericBase {
			return Value{}, errBinary("invalid digit in external \"numeric\" value")
		}
		text = append(text, '0'+byte(d/1000), '0'+byte(d/100%10), '0'+byte(d/10%10), '0'+byte(d%10))
	}
	c := new(big.Int)
	if count > 0 {
		c.SetString(string(text), 10)
	}
	if sign == binNeg {
		c.Neg(c)
	}
	// c * 10000^(weight+1-count), cut to the scale that is shown.
	shift := (weight+1-count)*decimal.BaseDigits + scale
	if shift >= 0 {
		c.Mul(c, decimal.BigPow10(shift))
	} else {
		c.Quo(c, decimal.BigPow10(-shift))
	}
	return NumericFromBig(c, scale)
}
