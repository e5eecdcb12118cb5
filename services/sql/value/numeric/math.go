package numeric

import (
	"math"
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/internal/decimal"
)

// Roots, exponentials and logarithms are computed with guardDigits more digits than the scale that
// PostgreSQL 15 chooses, and then rounded to that scale.

const guardDigits = 12

func errPower(what string) error { return dberr.New(dberr.InvalidArgumentForPower, "%s", what) }

// Sqrt returns the square root.
func Sqrt(v value.Value) (value.Value, error) {
	switch {
	case value.NumericIsNaN(v) || value.NumericIsInf(v, 1):
		return v, nil
	case value.NumericSign(v) < 0:
		return value.Value{}, errPower("cannot take square root of a negative number")
	}
	w, _ := weightOf(v)
	return SqrtTo(v, displayScale(minSigDigits-(w*decimal.BaseDigits/2+1), value.NumericScale(v)))
}

// SqrtTo returns the square root of a finite v that is not negative, rounded to a scale.
func SqrtTo(v value.Value, scale int) (value.Value, error) {
	// sqrt(c / 10^s) * 10^scale = sqrt(c * 10^(2*scale-s)). Two more digits are added for rounding.
	c, shift := value.NumericCoefficient(v), 2*(scale+1)-value.NumericScale(v)
	if shift >= 0 {
		c.Mul(c, decimal.BigPow10(shift))
	} else {
		c.Quo(c, decimal.BigPow10(-shift))
	}
	return value.NumericFromBig(roundBig(c.Sqrt(c), scale+1, scale), scale)
}

// Exp returns e to the power of v.
func Exp(v value.Value) (value.Value, error) {
	switch {
	case value.NumericIsNaN(v) || value.NumericIsInf(v, 1):
		return v, nil
	case value.NumericIsInf(v, -1):
		return value.NumericFromInt64(0), nil
	}
	f := value.NumericToFloat(v)
	weight := min(max(f*math.Log10E, -maxResultScale), maxResultScale)
	scale := displayScale(minSigDigits-int(weight), value.NumericScale(v))
	if math.Abs(f) >= maxResultScale*3 {
		if f > 0 {
			return value.Value{}, decimal.ErrOverflow()
		}
		return value.NewNumeric(0, scale), nil
	}
	x, err := expDecimal(toDecimal(v), precisionFor(f*math.Log10E, scale))
	if err != nil {
		return value.Value{}, err
	}
	return fromDecimal(x, scale)
}

// Ln returns the natural logarithm.
func Ln(v value.Value) (value.Value, error) {
	if err := checkLog(v); err != nil {
		return value.Value{}, err
	}
	if !value.NumericIsFinite(v) {
		return v, nil
	}
	w := lnWeight(v)
	scale := displayScale(minSigDigits-w, value.NumericScale(v))
	x, err := lnDecimal(v, precisionFor(float64(w), scale))
	if err != nil {
		return value.Value{}, err
	}
	return fromDecimal(x, scale)
}

// Log10 returns the logarithm to base 10.
func Log10(v value.Value) (value.Value, error) { return Log(value.NumericFromInt64(10), v) }

// Log returns the logarithm of v to a base.
func Log(base, v value.Value) (value.Value, error) {
	if value.NumericIsNaN(base) || value.NumericIsNaN(v) {
		return value.NumericNaN(), nil
	}
	if value.NumericIsInf(v, -1) { // a negative infinity is reported before a zero base
		return value.Value{}, checkLog(v)
	}
	if err := checkLog(base); err != nil {
		return value.Value{}, err
	}
	if err := checkLog(v); err != nil {
		return value.Value{}, err
	}
	switch {
	case value.NumericIsInf(base, 1) && value.NumericIsInf(v, 1):
		return value.NumericNaN(), nil
	case value.NumericIsInf(base, 1):
		return value.NumericFromInt64(0), nil
	case value.NumericIsInf(v, 1):
		return v, nil
	}
	wb, wv := lnWeight(base), lnWeight(v)
	scale := displayScale(minSigDigits-(wv-wb), value.NumericScale(base), value.NumericScale(v))
	prec := precisionFor(float64(wv-wb), scale) + uint32(max(wb, -wb))
	lb, err := lnDecimal(base, prec)
	if err != nil {
		return value.Value{}, err
	}
	if lb.IsZero() {
		return value.Value{}, decimal.ErrDivisionByZero()
	}
	lv, err := lnDecimal(v, prec)
	if err != nil {
		return value.Value{}, err
	}
	q := new(apd.Decimal)
	if _, err := decimalContext(prec).Quo(q, lv, lb); err != nil {
		return value.Value{}, decimal.ErrOverflow()
	}
	return fromDecimal(q, scale)
}

func checkLog(v value.Value) error {
	switch {
	case value.NumericIsNaN(v):
	case value.NumericSign(v) < 0:
		return dberr.New(dberr.InvalidArgumentForLogarithm, "cannot take logarithm of a negative number")
	case value.NumericSign(v) == 0:
		return dberr.New(dberr.InvalidArgumentForLogarithm, "cannot take logarithm of zero")
	}
	return nil
}

// Pow returns base to the power of exp.
func Pow(base, exp value.Value) (value.Value, error) {
	if value.NumericIsNaN(base) || value.NumericIsNaN(exp) {
		one := value.NumericFromInt64(1)
		if !value.NumericIsNaN(exp) && value.NumericSign(exp) == 0 || !value.NumericIsNaN(base) && value.CompareNumeric(base, one) == 0 {
			return one, nil
		}
		return value.NumericNaN(), nil
	}
	integral := value.NumericIsInf(exp, 0) || value.NumericMinScale(exp) == 0
	switch sb, se := value.NumericSign(base), value.NumericSign(exp); {
	case sb == 0 && se < 0:
		return value.Value{}, errPower("zero raised to a negative power is undefined")
	case sb < 0 && !integral:
		return value.Value{}, errPower("a negative number raised to a non-integer power yields a complex result")
	}
	if !value.NumericIsFinite(base) || !value.NumericIsFinite(exp) {
		return powInfinite(base, exp), nil
	}
	if integral {
		if n, err := value.NumericToInt64(exp, "integer"); err == nil {
			return powInteger(base, n)
		}
	}
	return powReal(base, exp)
}

// powInfinite handles an infinite base or exponent.
func powInfinite(base, exp value.Value) value.Value {
	one, zero := value.NumericFromInt64(1), value.NumericFromInt64(0)
	sb, se := value.NumericSign(base), value.NumericSign(exp)
	switch {
	case value.CompareNumeric(base, one) == 0 || se == 0:
		return one
	case sb == 0:
		return zero
	case value.NumericIsInf(exp, 0):
		above := true
		if value.NumericIsFinite(base) {
			c := value.CompareNumeric(value.NumericAbs(base), one)
			if c == 0 { // base is -1
				return one
			}
			above = c > 0
		}
		if above == (se > 0) {
			return value.NumericInf(1)
		}
		return zero
	case se < 0:
		return zero
	case sb < 0 && isOdd(exp):
		return value.NumericInf(-1)
	}
	return value.NumericInf(1)
}

// isOdd reports whether the integer v is odd.
func isOdd(v value.Value) bool {
	c := value.NumericCoefficient(value.NumericTrimScale(v))
	return c.Bit(0) == 1
}

// powInteger exponentiates by squaring, keeping only as many digits as the result needs.
func powInteger(base value.Value, n int64) (value.Value, error) {
	weight := 0.0
	zero := value.NumericSign(base) == 0
	if !zero {
		lead, e := value.NumericLeadingDigits(base, 16)
		weight = float64(n) * (math.Log10(float64(lead)) + float64(e-15))
	}
	// The scale does not depend on the result's size here.
	scale := displayScale(minSigDigits, value.NumericScale(base))
	switch {
	case weight > (math.MaxInt16+1)*decimal.BaseDigits:
		return value.Value{}, decimal.ErrOverflow()
	case weight+1 < float64(-scale):
		return value.NewNumeric(0, scale), nil
	}
	switch {
	case n == 0:
		return value.NumericRound(value.NumericFromInt64(1), scale)
	case n == 1:
		return value.NumericRound(base, scale)
	case zero:
		return value.NewNumeric(0, scale), nil
	}
	e := n
	if e < 0 {
		e = -e
	}
	keep := int(precisionFor(math.Abs(weight), scale)) + decimal.Digits64(uint64(e))
	x, xs := value.NumericCoefficient(value.NumericTrimScale(base)), value.NumericScale(value.NumericTrimScale(base))
	r, rs := big.NewInt(1), 0
	for {
		if e&1 != 0 {
			r, rs = cutDigits(r.Mul(r, x), rs+xs, keep)
		}
		if e >>= 1; e == 0 {
			break
		}
		x, xs = cutDigits(x.Mul(x, x), 2*xs, keep)
	}
	// The result is r * 10^-rs, where rs may be negative.
	if n < 0 {
		num := big.NewInt(1)
		if shift := scale + rs; shift >= 0 {
			num = decimal.BigPow10(shift)
		} else {
			r.Mul(r, decimal.BigPow10(-shift))
		}
		return value.NumericFromBig(decimal.QuoRound(num, r), scale)
	}
	return value.NumericFromBig(roundBig(r, rs, scale), scale)
}

// cutDigits drops digits of x beyond keep.
func cutDigits(x *big.Int, scale, keep int) (*big.Int, int) {
	if float64(x.BitLen())*math.Log10(2) <= float64(keep+1) {
		return x, scale
	}
	if d := decimal.Digits(x) - keep; d > 0 {
		return x.Quo(x, decimal.BigPow10(d)), scale - d
	}
	return x, scale
}

// powReal is exp(exp * ln(base)).
func powReal(base, exp value.Value) (value.Value, error) {
	if value.NumericSign(base) == 0 {
		return value.NewNumeric(0, minSigDigits), nil
	}
	neg := false
	if value.NumericSign(base) < 0 { // exp is a very large integer here
		neg, base = isOdd(exp), value.NumericAbs(base)
	}
	w := lnWeight(base)
	rough, err := lnDecimal(base, uint32(max(w, -w))+2*guardDigits)
	if err != nil {
		return value.Value{}, err
	}
	// Round to the same number of digits as PostgreSQL, because the result scale depends on it.
	low := max(8-w, 0)
	ln1, err := fromDecimal(rough, low)
	if err != nil {
		return value.Value{}, err
	}
	prod, err := Mul(ln1, exp)
	if err != nil {
		return value.Value{}, err
	}
	if prod, err = value.NumericRound(prod, low); err != nil {
		return value.Value{}, err
	}
	f := value.NumericToFloat(prod)
	if math.Abs(f) > maxResultScale*3.01 {
		if f > 0 {
			return value.Value{}, decimal.ErrOverflow()
		}
		return value.NewNumeric(0, maxDisplayScale), nil
	}
	weight := f * 0.434294481903252 // PostgreSQL's log10(e)
	scale := displayScale(minSigDigits-int(weight), value.NumericScale(base), value.NumericScale(exp))
	prec := precisionFor(weight, scale)
	// The logarithm needs extra precision for the digits before the exponent's decimal point.
	inner := prec + 8 + uint32(max(w, -w))
	ln, err := lnDecimal(base, inner)
	if err != nil {
		return value.Value{}, err
	}
	e := toDecimal(exp)
	if _, err := decimalContext(inner).Mul(ln, ln, e); err != nil {
		return value.Value{}, decimal.ErrOverflow()
	}
	x, err := expDecimal(ln, prec)
	if err != nil {
		return value.Value{}, err
	}
	if neg {
		x.Negative = !x.Negative
	}
	return fromDecimal(x, scale)
}

// lnWeight estimates the decimal position of the first digit of ln(v). It uses the same estimate as
// PostgreSQL, because the estimate determines the result scale.
func lnWeight(v value.Value) int {
	if value.NumericSign(v) <= 0 {
		return 0
	}
	if value.CompareNumeric(v, value.NewNumeric(9, 1)) >= 0 && value.CompareNumeric(v, value.NewNumeric(11, 1)) <= 0 {
		// ln(1+x) is about x.
		x, err := Sub(v, value.NumericFromInt64(1))
		if err != nil || value.NumericSign(x) == 0 {
			return 0
		}
		_, exp := value.NumericLeadingDigits(x, 1)
		return exp
	}
	// The estimate uses the first two base-10000 digits.
	w, d := weightOf(v)
	dw := w * decimal.BaseDigits
	if lead, exp := value.NumericLeadingDigits(v, 8); significantDigits(v) > exp-dw+1 {
		keep := exp - dw + 1 + decimal.BaseDigits
		d = int(lead / decimal.Pow10s[8-keep])
		dw -= decimal.BaseDigits
	}
	ln := math.Log(float64(d)) + float64(dw)*math.Ln10
	return int(math.Log10(math.Abs(ln)))
}

// significantDigits returns the number of significant digits in a finite v, not counting trailing
// zeros.
func significantDigits(v value.Value) int {
	c := value.NumericCoefficient(v)
	s := c.Abs(c).Append(nil, 10)
	for len(s) > 1 && s[len(s)-1] == '0' {
		s = s[:len(s)-1]
	}
	return len(s)
}

// precisionFor returns the number of significant digits, including guard digits, needed for a
// result with the given decimal weight and scale.
func precisionFor(weight float64, scale int) uint32 {
	return uint32(max(int(weight)+scale, 0) + guardDigits)
}

func decimalContext(precision uint32) *apd.Context {
	return &apd.Context{Precision: precision, MaxExponent: apd.MaxExponent, MinExponent: apd.MinExponent,
		Rounding: apd.RoundHalfUp}
}

func toDecimal(v value.Value) *apd.Decimal {
	d := new(apd.Decimal)
	c := value.NumericCoefficient(v)
	d.Negative = c.Sign() < 0
	d.Coeff.SetMathBigInt(c.Abs(c))
	d.Exponent = int32(-value.NumericScale(v))
	return d
}

// fromDecimal rounds d to a scale.
func fromDecimal(d *apd.Decimal, scale int) (value.Value, error) {
	c := d.Coeff.MathBigInt()
	if d.Negative {
		c.Neg(c)
	}
	return value.NumericFromBig(roundBig(c, int(-d.Exponent), scale), scale)
}
