package bits

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// The bit string functions convert to text and work on the digits. This is simple, and fast enough
// because bit strings are rare and short.

// maxBits is the maximum length of a bit string type.
const maxBits = 83886080

func digitsOf(v value.Value) string { return value.TextOf(v, nil) }

func bitString(kind value.Kind, digits string) value.Value {
	v, _ := value.Parse(value.Of(kind), digits, nil) // digits are 0 and 1
	return v
}

// eachBit returns a function that combines two bit strings of equal length bit by bit.
func eachBit(name string, op func(a, b byte) byte) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		x, y := []byte(digitsOf(a)), digitsOf(b)
		if len(x) != len(y) {
			return null, dberr.New(dberr.StringDataLengthMismatch, "cannot %s bit strings of different sizes", name)
		}
		for i := range x {
			x[i] = '0' | op(x[i], y[i])&1
		}
		return bitString(value.Bit, string(x)), nil
	}
}

var (
	andBits = eachBit("AND", func(a, b byte) byte { return a & b })
	orBits  = eachBit("OR", func(a, b byte) byte { return a | b })
	xorBits = eachBit("XOR", func(a, b byte) byte { return a ^ b })
)

func notBits(a value.Value) value.Value {
	x := []byte(digitsOf(a))
	for i := range x {
		x[i] ^= 1
	}
	return bitString(value.Bit, string(x))
}

// shiftBits shifts left if dir is 1 and right if dir is -1. The length is unchanged.
func shiftBits(dir int64) fn.Pure2 {
	return func(a, n value.Value) value.Value {
		x, by := digitsOf(a), dir*n.Int()
		zeros := strings.Repeat("0", int(min(max(by, -by), int64(len(x)))))
		if by >= 0 {
			return bitString(value.Bit, x[len(zeros):]+zeros)
		}
		return bitString(value.Bit, zeros+x[:len(x)-len(zeros)])
	}
}

func concatBits(a, b value.Value) (value.Value, error) {
	if value.BitLen(a)+value.BitLen(b) > fn.MaxString {
		return null, fn.ErrTooLong()
	}
	return bitString(value.Varbit, digitsOf(a)+digitsOf(b)), nil
}

// onDigits adapts a text function to bit strings.
func onDigits(f fn.FN) fn.FN {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		texts := make([]value.Value, len(args))
		for i, a := range args {
			if texts[i] = a; a.Kind() == value.Bit {
				texts[i] = value.NewText(digitsOf(a))
			}
		}
		v, err := f(c, texts)
		if err != nil || v.Kind() != value.Text {
			return v, err
		}
		return bitString(value.Bit, v.Str()), nil
	}
}

func bitLen(a value.Value) value.Value    { return fn.Int4(value.BitLen(a)) }
func bitOctets(a value.Value) value.Value { return fn.Int4((value.BitLen(a) + 7) / 8) }
func onesOf(a value.Value) value.Value {
	return value.NewInt(value.Int8, int64(strings.Count(digitsOf(a), "1")))
}

func bitPosition(a, sub value.Value) value.Value {
	if value.BitLen(a) == 0 {
		return fn.Int4(0)
	}
	return fn.Int4(strings.Index(digitsOf(a), digitsOf(sub)) + 1)
}

func bitOf(a, n value.Value) (value.Value, error) {
	if i := n.Int(); i < 0 || i >= int64(value.BitLen(a)) {
		return null, dberr.New(dberr.ArraySubscriptError, "bit index %d out of valid range (0..%d)", i, value.BitLen(a)-1)
	}
	if value.BitAt(a, int(n.Int())) {
		return fn.Int4(1), nil
	}
	return fn.Int4(0), nil
}

func withBit(a, n, to value.Value) (value.Value, error) {
	if _, err := bitOf(a, n); err != nil {
		return null, err
	}
	if to.Int()&^1 != 0 {
		return null, dberr.New(dberr.InvalidParameterValue, "new bit must be 0 or 1")
	}
	x := []byte(digitsOf(a))
	x[n.Int()] = '0' | byte(to.Int())
	return bitString(value.Bit, string(x)), nil
}

// FromInt returns the lowest n bits of an integer, sign-extended if n exceeds its width.
func FromInt(a, n value.Value) (value.Value, error) {
	if n.Int() > maxBits {
		return null, dberr.New(dberr.ProgramLimitExceeded, "bit string length %d exceeds the maximum allowed (%d)", n.Int(), maxBits)
	}
	x := make([]byte, max(n.Int(), 1))
	for i := range x {
		x[len(x)-1-i] = '0' | byte(a.Int()>>min(i, 63))&1
	}
	return bitString(value.Bit, string(x)), nil
}

// ToInt returns the cast from a bit string to an integer of size bits.
func ToInt(kind value.Kind, size int) fn.F1 {
	return func(_ *fn.Ctx, a value.Value) (value.Value, error) {
		n := value.BitLen(a)
		if n > size {
			return null, fn.OutOfRange(kind)
		}
		u := uint64(0)
		for i := range n {
			u <<= 1
			if value.BitAt(a, i) {
				u |= 1
			}
		}
		if kind == value.Int4 {
			return value.NewInt(kind, int64(int32(u))), nil
		}
		return value.NewInt(kind, int64(u)), nil
	}
}

// foldBits is bit_and, bit_or or bit_xor of bit strings.
type foldBits struct {
	v  value.Value
	op fn.Try2
}

func newFoldBits(g fn.Aggregation) fn.Aggregate {
	return &foldBits{op: map[string]fn.Try2{"bit_and": andBits, "bit_or": orBits, "bit_xor": xorBits}[g.Name]}
}

func (a *foldBits) Add(_ *fn.Ctx, args []value.Value) (err error) {
	switch {
	case args[0].IsNull():
	case a.v.IsNull():
		a.v = args[0]
	default:
		a.v, err = a.op(a.v, args[0])
	}
	return err
}
func (a *foldBits) PartialTypes() []value.Type                    { return fn.Types(value.Bit) }
func (a *foldBits) AppendPartial(dst []value.Value) []value.Value { return append(dst, a.v) }
func (a *foldBits) Merge(p []value.Value) error                   { return a.Add(nil, p) }
func (a *foldBits) Final(*fn.Ctx) (value.Value, error)            { return a.v, nil }
func (a *foldBits) Size() int                                     { return 56 + value.BitLen(a.v)/8 }
