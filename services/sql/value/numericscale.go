package value

import (
	"math/big"

	"nodedb.internal/services/sql/value/internal/decimal"
)

// NumericRound rounds half away from zero to the given scale, which becomes the result's scale. A
// negative scale rounds to the left of the decimal point.
func NumericRound(v Value, scale int) (Value, error) { return toScale(v, scale, true) }

// NumericTrunc is like NumericRound, but rounds toward zero.
func NumericTrunc(v Value, scale int) (Value, error) { return toScale(v, scale, false) }

func toScale(v Value, scale int, round bool) (Value, error) {
	if !NumericIsFinite(v) {
		return v, nil
	}
	scale = min(max(scale, -decimal.MaxWhole-1), decimal.MaxScale)
	have := NumericScale(v)
	if scale == have {
		return v, nil
	}
	if v.s == "" && scale >= 0 {
		if scale > have {
			if n, ok := decimal.Rescale(v.n, scale-have); ok {
				return NewNumeric(n, scale), nil
			}
		} else if d := have - scale; d < 19 {
			p := int64(decimal.Pow10s[d])
			q, r := v.n/p, v.n%p
			if round && decimal.Magnitude(r) >= uint64(p)-decimal.Magnitude(r) {
				q += int64(decimal.Sign(v.n))
			}
			return NewNumeric(q, scale), nil
		}
	}
	x := NumericCoefficient(v)
	switch {
	case scale > have:
		x.Mul(x, decimal.BigPow10(scale-have))
	case round:
		x = decimal.QuoRound(x, decimal.BigPow10(have-scale))
	default:
		x.Quo(x, decimal.BigPow10(have-scale))
	}
	if scale < 0 {
		x.Mul(x, decimal.BigPow10(-scale))
		scale = 0
	}
	return NumericFromBig(x, scale)
}

// NumericMinScale returns the smallest scale that represents v exactly.
func NumericMinScale(v Value) int {
	if !NumericIsFinite(v) {
		return 0
	}
	return NumericScale(NumericTrimScale(v))
}

// NumericTrimScale drops trailing zeros after the point.
func NumericTrimScale(v Value) Value {
	if !NumericIsFinite(v) || NumericScale(v) == 0 {
		return v
	}
	if v.s == "" {
		for v.scale > 0 && v.n%10 == 0 {
			v.n /= 10
			v.scale--
		}
		return v
	}
	c, scale := bigOf(v.s), NumericScale(v)
	ten, r, q := big.NewInt(10), new(big.Int), new(big.Int)
	for scale > 0 {
		if q.QuoRem(c, ten, r); r.Sign() != 0 {
			break
		}
		c, q = q, c
		scale--
	}
	return packNumeric(c, scale)
}

// NumericLeadingDigits returns the first n (at most 18) decimal digits of |v|, filled
// with zeros, and the decimal exponent of the first: |v| = d.ddd * 10^exp.
func NumericLeadingDigits(v Value, n int) (lead uint64, exp int) {
	var have int
	if v.s == "" {
		lead = decimal.Magnitude(v.n)
		have = decimal.Digits64(lead)
		exp = have - 1 - int(v.scale)
		if have > n {
			return lead / decimal.Pow10s[have-n], exp
		}
		return lead * decimal.Pow10s[n-have], exp
	}
	c := bigOf(v.s)
	have = decimal.Digits(c)
	exp = have - 1 - NumericScale(v)
	c.Abs(c)
	if have > n {
		c.Quo(c, decimal.BigPow10(have-n))
		return c.Uint64(), exp
	}
	return c.Uint64() * decimal.Pow10s[n-have], exp
}
