package command

import (
	"bytes"
	"math"
	"math/big"
	"strconv"

	"nodedb.internal/services/redis/keyspace"
)

func incrby(c *Call) {
	if by, ok := c.parseIntArg(2); ok {
		c.increment(by)
	}
}

func decrby(c *Call) {
	if by, ok := c.parseIntArg(2); ok && by == math.MinInt64 {
		c.Error("ERR decrement would overflow")
	} else if ok {
		c.increment(-by)
	}
}

func (c *Call) increment(by int64) {
	key := c.Args[1]
	o := c.DB.Get(key)
	b, ok := c.stringOf(o)
	if !ok {
		return
	}
	n, ok := parseInt(b)
	if !ok && o != nil {
		c.Error(errNotInteger)
		return
	}
	if n, ok = c.addChecked(n, by); ok {
		var digits [20]byte
		c.replaceString(key, o, strconv.AppendInt(digits[:0], n, 10))
		c.DB.Notify(keyspace.StringEvents, "incrby", key)
		c.Int(n)
	}
}

func (c *Call) addChecked(a, b int64) (sum int64, ok bool) {
	if ok = a+b < a == (b < 0); !ok {
		c.Error("ERR increment or decrement would overflow")
	}
	return a + b, ok
}

func incrbyfloat(c *Call) {
	key := c.Args[1]
	o := c.DB.Get(key)
	b, ok := c.stringOf(o)
	if !ok {
		return
	}
	if o == nil {
		b = []byte("0")
	}
	if n, by := parseLongDouble(b), parseLongDouble(c.Args[2]); n == nil || by == nil {
		c.Error(errNotFloat)
	} else if text, ok := c.longSum(n, by); ok {
		c.replaceString(key, o, text)
		c.DB.Notify(keyspace.StringEvents, "incrbyfloat", key)
		c.Bulk(text)
	}
}

// Redis adds floating-point numbers as C long doubles. These constants describe that type on x86,
// with exponents as in big.Float.MantExp.
const (
	longMantissa    = 64
	longMaxExponent = 16384
	longMinExponent = -16444
	longMaxText     = 5<<10 - 1
	longDecimals    = 17
)

// parseLongDouble is like parseFloat for a long double. It returns nil for invalid input.
func parseLongDouble(b []byte) *big.Float {
	digits, negative := bytes.CutPrefix(b, []byte("-"))
	if !negative {
		digits = bytes.TrimPrefix(digits, []byte("+"))
	}
	if Is(digits, "inf") || Is(digits, "infinity") {
		return new(big.Float).SetInf(negative)
	}
	base, foreign := 10, "pP"
	if len(digits) > 2 && Is(digits[:2], "0x") {
		base, foreign, digits = 16, "", digits[2:]
	}
	if len(digits) == 0 || len(b) > longMaxText || digits[0] == '-' || digits[0] == '+' || bytes.ContainsAny(digits, foreign) {
		return nil
	}
	f, _, err := big.ParseFloat(string(digits), base, longMantissa, big.ToNearestEven)
	if err != nil || f.IsInf() || f.MantExp(nil) > longMaxExponent || f.MantExp(nil) < longMinExponent {
		return nil
	}
	if rest := bytes.TrimLeft(digits, "0."); f.Sign() == 0 && len(rest) > 0 && rest[0] <= '9' { // underflows even a big.Float
		return nil
	}
	if negative {
		f.Neg(f)
	}
	return f
}

// longSum returns the sum of a and b, formatted without an exponent.
func (c *Call) longSum(a, b *big.Float) (text []byte, ok bool) {
	if a.IsInf() || b.IsInf() || a.Add(a, b).MantExp(nil) > longMaxExponent {
		c.Error("ERR increment would produce NaN or Infinity")
		return nil, false
	}
	text = bytes.TrimSuffix(bytes.TrimRight(a.Append(nil, 'f', longDecimals), "0"), []byte("."))
	if string(text) == "-0" {
		text = text[1:]
	}
	return text, true
}
