package value

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
	"nodedb.internal/services/sql/value/internal/decimal"
)

// ParseNumeric parses a numeric as PostgreSQL does. It accepts digits with an optional decimal
// point and exponent, NaN and Infinity, and ignores surrounding blanks. The text determines the
// scale of the result.
func ParseNumeric(s string) (Value, error) {
	t := strings.Trim(s, ascii.Blanks)
	if v, ok := specialNumeric(t); ok {
		return v, nil
	}
	neg := false
	if t != "" && (t[0] == '-' || t[0] == '+') {
		neg, t = t[0] == '-', t[1:]
	}
	mant, exp, ok := splitExponent(t)
	if !ok {
		return Value{}, errSyntax("numeric", s)
	}
	point := strings.IndexByte(mant, '.')
	frac := 0
	digits := mant
	if point >= 0 {
		frac = len(mant) - point - 1
		digits = mant[:point] + mant[point+1:]
	}
	if digits == "" || !ascii.AllDigits(digits) {
		return Value{}, errSyntax("numeric", s)
	}
	scale := frac - exp
	if digits = strings.TrimLeft(digits, "0"); digits == "" {
		scale = max(scale, 0)
		if scale > decimal.MaxScale {
			return Value{}, decimal.ErrOverflow()
		}
		return NewNumeric(0, scale), nil
	}
	if scale > decimal.MaxScale || len(digits)-scale > decimal.MaxWhole {
		return Value{}, decimal.ErrOverflow()
	}
	if scale < 0 {
		digits += strings.Repeat("0", -scale)
		scale = 0
	}
	if len(digits) <= 18 {
		n, _ := strconv.ParseInt(digits, 10, 64)
		if neg {
			n = -n
		}
		return NewNumeric(n, scale), nil
	}
	coef, _ := new(big.Int).SetString(digits, 10)
	if neg {
		coef.Neg(coef)
	}
	return NumericFromBig(coef, scale)
}

func errSyntax(typ, s string) error {
	return dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type %s: \"%s\"", typ, s)
}

// splitExponent splits an exponent such as e+12 off the end of a number.
func splitExponent(s string) (mant string, exp int, ok bool) {
	i := strings.IndexAny(s, "eE")
	if i < 0 {
		return s, 0, true
	}
	e, err := strconv.Atoi(s[i+1:])
	if err != nil || s[i+1:] == "" || e >= math.MaxInt32/2 || e <= -math.MaxInt32/2 {
		return "", 0, false
	}
	return s[:i], e, true
}

func specialNumeric(s string) (Value, bool) {
	if len(s) < 3 || len(s) > 9 || s[len(s)-1] < 'A' {
		return Value{}, false
	}
	switch strings.ToLower(s) {
	case "nan":
		return NumericNaN(), true
	case "infinity", "+infinity", "inf", "+inf":
		return NumericInf(1), true
	case "-infinity", "-inf":
		return NumericInf(-1), true
	}
	return Value{}, false
}

// appendNumeric appends the text form.
func appendNumeric(dst []byte, v Value) []byte {
	var buf [20]byte
	var digits []byte
	neg := false
	switch {
	case v.s == "":
		neg = v.n < 0
		digits = strconv.AppendUint(buf[:0], decimal.Magnitude(v.n), 10)
	case v.s == numNaN:
		return append(dst, "NaN"...)
	case v.s == numInf:
		return append(dst, "Infinity"...)
	case v.s == numNegInf:
		return append(dst, "-Infinity"...)
	default:
		c := bigOf(v.s)
		neg = c.Sign() < 0
		digits = c.Abs(c).Append(nil, 10)
	}
	if neg {
		dst = append(dst, '-')
	}
	scale := NumericScale(v)
	if scale == 0 {
		return append(dst, digits...)
	}
	whole := len(digits) - scale
	if whole > 0 {
		dst = append(append(dst, digits[:whole]...), '.')
		return append(dst, digits[whole:]...)
	}
	dst = append(dst, "0."...)
	for ; whole < 0; whole++ {
		dst = append(dst, '0')
	}
	return append(dst, digits...)
}

// NumericFromFloat converts a float as PostgreSQL's cast does, keeping 15 significant digits of a
// Float8 and 6 of a Float4.
func NumericFromFloat(k Kind, f float64) (Value, error) {
	switch {
	case math.IsNaN(f):
		return NumericNaN(), nil
	case math.IsInf(f, 0):
		return NumericInf(int(math.Copysign(1, f))), nil
	}
	digits := 15
	if k == Float4 {
		digits = 6
	}
	return ParseNumeric(strconv.FormatFloat(f, 'g', digits, 64))
}

// NumericScientific formats a finite v in scientific notation with places digits after the decimal
// point. As in PostgreSQL, the exponent is chosen before rounding, so 9.99 becomes 10.0e+00.
func NumericScientific(v Value, places int) (string, error) {
	coef, exp := NumericCoefficient(v), 0
	if coef.Sign() != 0 {
		size := decimal.Digits(coef)
		exp = size - 1 - NumericScale(v)
		if by := places - (size - 1); by >= 0 {
			coef = new(big.Int).Mul(coef, decimal.BigPow10(by))
		} else {
			coef = decimal.QuoRound(new(big.Int).Set(coef), decimal.BigPow10(-by))
		}
	}
	sig, err := NumericFromBig(coef, places)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%se%+03d", appendNumeric(nil, sig), exp), nil
}

// NumericToFloat converts v to the nearest float. If v is outside the range of float8, it returns
// an infinity, which a cast reports as an error.
func NumericToFloat(v Value) float64 {
	switch v.s {
	case "":
		// Both parts are exact here, so the quotient is rounded once.
		if decimal.Magnitude(v.n) <= 1<<53 && v.scale <= 22 {
			return float64(v.n) / math.Pow10(int(v.scale))
		}
	case numNaN:
		return math.NaN()
	case numInf:
		return math.Inf(1)
	case numNegInf:
		return math.Inf(-1)
	}
	var buf [64]byte
	f, _ := strconv.ParseFloat(string(appendNumeric(buf[:0], v)), 64)
	return f
}

// NumericToInt64 converts v to an integer, rounding half away from zero. what is "bigint",
// "integer" or "smallint", and determines the range and the error message.
func NumericToInt64(v Value, what string) (int64, error) {
	if !NumericIsFinite(v) {
		word := "infinity"
		if NumericIsNaN(v) {
			word = "NaN"
		}
		return 0, dberr.New(dberr.FeatureNotSupported, "cannot convert %s to %s", word, what)
	}
	r, err := NumericRound(v, 0)
	if err != nil {
		return 0, err
	}
	n := r.n
	if r.s != "" || what == "integer" && int64(int32(n)) != n || what == "smallint" && int64(int16(n)) != n {
		return 0, dberr.New(dberr.NumericValueOutOfRange, "%s out of range", what)
	}
	return n, nil
}
