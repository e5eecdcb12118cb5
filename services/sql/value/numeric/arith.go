// Package numeric implements arithmetic on the numeric type, with the result scales that PostgreSQL
// 15 chooses. Package value defines the representation, the ordering and rounding to a typmod.
package numeric

import (
	"math"
	"math/big"
	"math/bits"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/internal/decimal"
)

// Result scales follow PostgreSQL 15's numeric.c.
const (
	minSigDigits    = 16   // minimum significant digits of a quotient
	maxDisplayScale = 1000 // maximum scale chosen for a result such as a quotient
	maxResultScale  = 2000 // maximum result scale of exp and ln
)

// alignSmall rescales two small-form numerics to the larger of their scales.
func alignSmall(a, b value.Value) (x, y int64, scale int, ok bool) {
	m, sa, smallA := value.NumericSmall(&a)
	n, sb, smallB := value.NumericSmall(&b)
	if !smallA || !smallB {
		return 0, 0, 0, false
	}
	x, y, scale, ok = m, n, max(sa, sb), true
	if sa < sb {
		x, ok = decimal.Rescale(x, sb-sa)
	} else if sb < sa {
		y, ok = decimal.Rescale(y, sa-sb)
	}
	return x, y, scale, ok
}

// alignBig rescales two finite numerics to the larger of their scales.
func alignBig(a, b value.Value) (x, y *big.Int, scale int) {
	x, y = value.NumericCoefficient(a), value.NumericCoefficient(b)
	sa, sb := value.NumericScale(a), value.NumericScale(b)
	if sa < sb {
		x.Mul(x, decimal.BigPow10(sb-sa))
	} else if sb < sa {
		y.Mul(y, decimal.BigPow10(sa-sb))
	}
	return x, y, max(sa, sb)
}

// infSign returns the sign of an infinity, or 0 for any other value.
func infSign(v value.Value) int {
	switch {
	case value.NumericIsInf(v, 1):
		return 1
	case value.NumericIsInf(v, -1):
		return -1
	}
	return 0
}

// Add returns a + b.
func Add(a, b value.Value) (value.Value, error) {
	if x, y, scale, ok := alignSmall(a, b); ok {
		if sum := x + y; (x^sum)&(y^sum) >= 0 {
			return value.NewNumeric(sum, scale), nil
		}
	}
	if !value.NumericIsFinite(a) || !value.NumericIsFinite(b) {
		ia, ib := infSign(a), infSign(b)
		if value.NumericIsNaN(a) || value.NumericIsNaN(b) || ia*ib < 0 {
			return value.NumericNaN(), nil
		}
		return value.NumericInf(ia + ib), nil
	}
	x, y, scale := alignBig(a, b)
	return value.NumericFromBig(x.Add(x, y), scale)
}

// Sub returns a - b.
func Sub(a, b value.Value) (value.Value, error) { return Add(a, value.NumericNeg(b)) }

// Mul returns a * b.
func Mul(a, b value.Value) (value.Value, error) {
	m, sa, smallA := value.NumericSmall(&a)
	n, sb, smallB := value.NumericSmall(&b)
	if smallA && smallB {
		hi, lo := bits.Mul64(decimal.Magnitude(m), decimal.Magnitude(n))
		if scale := sa + sb; hi == 0 && lo <= math.MaxInt64 && scale <= decimal.MaxScale {
			if m < 0 != (n < 0) {
				return value.NewNumeric(-int64(lo), scale), nil
			}
			return value.NewNumeric(int64(lo), scale), nil
		}
	}
	if !value.NumericIsFinite(a) || !value.NumericIsFinite(b) {
		s := value.NumericSign(a) * value.NumericSign(b)
		if value.NumericIsNaN(a) || value.NumericIsNaN(b) || s == 0 {
			return value.NumericNaN(), nil
		}
		return value.NumericInf(s), nil
	}
	x, scale := value.NumericCoefficient(a), value.NumericScale(a)+value.NumericScale(b)
	x.Mul(x, value.NumericCoefficient(b))
	if scale > decimal.MaxScale {
		x, scale = roundBig(x, scale, decimal.MaxScale), decimal.MaxScale
	}
	return value.NumericFromBig(x, scale)
}

// roundBig converts x from one scale to another, rounding half away from zero. It may modify x.
func roundBig(x *big.Int, from, to int) *big.Int {
	if to >= from {
		return x.Mul(x, decimal.BigPow10(to-from))
	}
	return decimal.QuoRound(x, decimal.BigPow10(from-to))
}

// weightOf returns the position and the value of v's first base-10000 digit. Both are 0 if v is
// zero.
func weightOf(v value.Value) (weight, digit int) {
	lead, exp := value.NumericLeadingDigits(v, decimal.BaseDigits)
	if lead == 0 {
		return 0, 0
	}
	weight = exp / decimal.BaseDigits
	if exp%decimal.BaseDigits < 0 {
		weight--
	}
	keep := exp - weight*decimal.BaseDigits + 1 // decimal digits in the first base-10000 digit
	return weight, int(lead / decimal.Pow10s[decimal.BaseDigits-keep])
}

// divScale chooses the scale of a quotient. It gives at least 16 significant digits and is no less
// than the scale of either operand.
func divScale(a, b value.Value) int {
	wa, da := weightOf(a)
	wb, db := weightOf(b)
	q := wa - wb
	if da <= db {
		q--
	}
	return displayScale(minSigDigits-q*decimal.BaseDigits, value.NumericScale(a), value.NumericScale(b))
}

func displayScale(scale int, shown ...int) int {
	for _, s := range shown {
		scale = max(scale, s)
	}
	return min(max(scale, 0), maxDisplayScale)
}

// divSpecial handles division where one side is not finite.
func divSpecial(a, b value.Value) (value.Value, error) {
	switch {
	case value.NumericIsNaN(a) || value.NumericIsNaN(b):
		return value.NumericNaN(), nil
	case value.NumericIsInf(a, 0) && value.NumericIsInf(b, 0):
		return value.NumericNaN(), nil
	case value.NumericIsInf(b, 0):
		return value.NumericFromInt64(0), nil
	case value.NumericSign(b) == 0:
		return value.Value{}, decimal.ErrDivisionByZero()
	}
	return value.NumericInf(value.NumericSign(a) * value.NumericSign(b)), nil
}

// Div returns a / b with the scale that PostgreSQL chooses.
func Div(a, b value.Value) (value.Value, error) {
	if !value.NumericIsFinite(a) || !value.NumericIsFinite(b) {
		return divSpecial(a, b)
	}
	if value.NumericSign(b) == 0 {
		return value.Value{}, decimal.ErrDivisionByZero()
	}
	return divRound(a, b, divScale(a, b))
}

// divRound returns a / b rounded to a scale.
func divRound(a, b value.Value, scale int) (value.Value, error) {
	// a/10^sa / (b/10^sb) * 10^scale = a * 10^shift / b
	shift := scale + value.NumericScale(b) - value.NumericScale(a)
	m, _, smallA := value.NumericSmall(&a)
	n, _, smallB := value.NumericSmall(&b)
	if smallA && smallB && shift >= 0 && shift < len(decimal.Pow10s) {
		hi, lo := bits.Mul64(decimal.Magnitude(m), decimal.Pow10s[shift])
		if d := decimal.Magnitude(n); hi < d {
			q, r := bits.Div64(hi, lo, d)
			if r >= d-r && q < math.MaxUint64 {
				q++
			}
			if q <= math.MaxInt64 {
				if m < 0 != (n < 0) {
					return value.NewNumeric(-int64(q), scale), nil
				}
				return value.NewNumeric(int64(q), scale), nil
			}
		}
	}
	x, y := value.NumericCoefficient(a), value.NumericCoefficient(b)
	if shift >= 0 {
		x.Mul(x, decimal.BigPow10(shift))
	} else {
		y.Mul(y, decimal.BigPow10(-shift))
	}
	return value.NumericFromBig(decimal.QuoRound(x, y), scale)
}

// DivTrunc implements div(a, b), the quotient truncated to an integer.
func DivTrunc(a, b value.Value) (value.Value, error) {
	if !value.NumericIsFinite(a) || !value.NumericIsFinite(b) {
		return divSpecial(a, b)
	}
	if value.NumericSign(b) == 0 {
		return value.Value{}, decimal.ErrDivisionByZero()
	}
	if x, y, _, ok := alignSmall(a, b); ok && (x != math.MinInt64 || y != -1) {
		return value.NewNumeric(x/y, 0), nil
	}
	x, y, _ := alignBig(a, b)
	return value.NumericFromBig(x.Quo(x, y), 0)
}

// Mod returns the remainder of div, with a's sign.
func Mod(a, b value.Value) (value.Value, error) {
	switch {
	case value.NumericIsNaN(a) || value.NumericIsNaN(b):
		return value.NumericNaN(), nil
	case value.NumericSign(b) == 0:
		return value.Value{}, decimal.ErrDivisionByZero()
	case value.NumericIsInf(a, 0):
		return value.NumericNaN(), nil
	case value.NumericIsInf(b, 0):
		return a, nil
	}
	if x, y, scale, ok := alignSmall(a, b); ok && y != -1 {
		return value.NewNumeric(x%y, scale), nil
	}
	x, y, scale := alignBig(a, b)
	return value.NumericFromBig(x.Rem(x, y), scale)
}

// Ceil returns the least integer not below v.
func Ceil(v value.Value) (value.Value, error) { return toInteger(v, 1) }

// Floor returns the greatest integer not above v.
func Floor(v value.Value) (value.Value, error) { return toInteger(v, -1) }

// toInteger rounds v to an integer: up if dir is 1, and down if dir is -1.
func toInteger(v value.Value, dir int) (value.Value, error) {
	t, err := value.NumericTrunc(v, 0)
	if err != nil || !value.NumericIsFinite(v) || value.CompareNumeric(t, v)*dir >= 0 {
		return t, err
	}
	return Add(t, value.NumericFromInt64(int64(dir)))
}

// GCD returns the greatest common divisor.
func GCD(a, b value.Value) (value.Value, error) {
	if !value.NumericIsFinite(a) || !value.NumericIsFinite(b) {
		return value.NumericNaN(), nil
	}
	x, y, scale := alignBig(a, b)
	return value.NumericFromBig(new(big.Int).GCD(nil, nil, x.Abs(x), y.Abs(y)), scale)
}

// LCM returns the least common multiple.
func LCM(a, b value.Value) (value.Value, error) {
	if !value.NumericIsFinite(a) || !value.NumericIsFinite(b) {
		return value.NumericNaN(), nil
	}
	x, y, scale := alignBig(a, b)
	if x.Sign() == 0 || y.Sign() == 0 {
		return value.NewNumeric(0, scale), nil
	}
	g := new(big.Int).GCD(nil, nil, x.Abs(x), y.Abs(y))
	return value.NumericFromBig(x.Mul(x.Quo(x, g), y), scale)
}

// Factorial returns n!.
func Factorial(n int64) (value.Value, error) {
	switch {
	case n < 0:
		return value.Value{}, dberr.New(dberr.NumericValueOutOfRange, "factorial of a negative number is undefined")
	case n > 32177: // the largest n whose factorial fits
		return value.Value{}, decimal.ErrOverflow()
	}
	return value.NumericFromBig(new(big.Int).MulRange(1, n), 0)
}

// WidthBucket is width_bucket(op, lo, hi, count).
func WidthBucket(op, lo, hi value.Value, count int32) (int32, error) {
	fail := func(what string) (int32, error) {
		return 0, dberr.New(dberr.InvalidArgumentForWidthBucket, "%s", what)
	}
	switch {
	case count <= 0:
		return fail("count must be greater than zero")
	case value.NumericIsNaN(op) || value.NumericIsNaN(lo) || value.NumericIsNaN(hi):
		return fail("operand, lower bound, and upper bound cannot be NaN")
	case !value.NumericIsFinite(lo) || !value.NumericIsFinite(hi):
		return fail("lower and upper bounds must be finite")
	}
	dir := value.CompareNumeric(hi, lo)
	if dir == 0 {
		return fail("lower bound cannot equal upper bound")
	}
	switch {
	case value.CompareNumeric(op, lo)*dir < 0:
		return 0, nil
	case value.CompareNumeric(op, hi)*dir >= 0:
		if count == math.MaxInt32 {
			return 0, dberr.New(dberr.NumericValueOutOfRange, "integer out of range")
		}
		return count + 1, nil
	}
	// floor((op - lo) * count / (hi - lo)) + 1, exact.
	x, l, s := alignBig(op, lo)
	x.Sub(x, l)
	y, l, t := alignBig(hi, lo)
	y.Sub(y, l)
	x.Mul(x, big.NewInt(int64(count)))
	if s < t {
		x.Mul(x, decimal.BigPow10(t-s))
	} else {
		y.Mul(y, decimal.BigPow10(s-t))
	}
	return int32(x.Quo(x, y).Int64()) + 1, nil
}
