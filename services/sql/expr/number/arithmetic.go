package number

import (
	"math"
	"math/bits"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

func identity(a value.Value) value.Value { return a }

// addInt and related functions compute in 64 bits and check that the result fits in kind k. The
// operands may be narrower.
func addInt(k value.Kind) fn.Try2 {
	if k == value.Int8 {
		return func(a, b value.Value) (value.Value, error) {
			x, y := a.Int(), b.Int()
			s := x + y
			if (s > x) != (y > 0) {
				return null, fn.OutOfRange(k)
			}
			return value.NewInt(k, s), nil
		}
	}
	return func(a, b value.Value) (value.Value, error) { return fn.Int(k, a.Int()+b.Int()) }
}

func subInt(k value.Kind) fn.Try2 {
	if k == value.Int8 {
		return func(a, b value.Value) (value.Value, error) {
			x, y := a.Int(), b.Int()
			d := x - y
			if (d < x) != (y > 0) {
				return null, fn.OutOfRange(k)
			}
			return value.NewInt(k, d), nil
		}
	}
	return func(a, b value.Value) (value.Value, error) { return fn.Int(k, a.Int()-b.Int()) }
}

// mulInt64 multiplies; ok is false on overflow.
func mulInt64(x, y int64) (p int64, ok bool) {
	hi, lo := bits.Mul64(uint64(x), uint64(y))
	// h is the high word of the signed product.
	h := int64(hi)
	if x < 0 {
		h -= y
	}
	if y < 0 {
		h -= x
	}
	p = int64(lo)
	return p, h == p>>63
}

func mulInt(k value.Kind) fn.Try2 {
	if k == value.Int8 {
		return func(a, b value.Value) (value.Value, error) {
			p, ok := mulInt64(a.Int(), b.Int())
			if !ok {
				return null, fn.OutOfRange(k)
			}
			return value.NewInt(k, p), nil
		}
	}
	return func(a, b value.Value) (value.Value, error) { return fn.Int(k, a.Int()*b.Int()) }
}

func divInt(k value.Kind) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		x, y := a.Int(), b.Int()
		switch y {
		case 0:
			return null, fn.ErrDivisionByZero()
		case -1: // the minimum integer cannot be negated
			if x == math.MinInt64 {
				return null, fn.OutOfRange(k)
			}
			return fn.Int(k, -x)
		}
		return fn.Int(k, x/y)
	}
}

func modInt(a, b value.Value) (value.Value, error) {
	switch b.Int() {
	case 0:
		return null, fn.ErrDivisionByZero()
	case -1:
		return value.NewInt(a.Kind(), 0), nil
	}
	return value.NewInt(a.Kind(), a.Int()%b.Int()), nil
}

func andInt(a, b value.Value) value.Value { return value.NewInt(a.Kind(), a.Int()&b.Int()) }
func orInt(a, b value.Value) value.Value  { return value.NewInt(a.Kind(), a.Int()|b.Int()) }
func xorInt(a, b value.Value) value.Value { return value.NewInt(a.Kind(), a.Int()^b.Int()) }
func notInt(a value.Value) value.Value    { return value.NewInt(a.Kind(), ^a.Int()) }

// shlInt returns the left shift for integer kind k. The shift count is taken modulo the type's
// width (32 bits for int2), and overflow is not an error.
func shlInt(k value.Kind) fn.Pure2 {
	return func(a, b value.Value) value.Value {
		n := uint(b.Int())
		switch k {
		case value.Int2:
			return value.NewInt(k, int64(int16(int32(a.Int())<<(n&31))))
		case value.Int4:
			return value.NewInt(k, int64(int32(a.Int())<<(n&31)))
		}
		return value.NewInt(k, a.Int()<<(n&63))
	}
}

func shrInt(k value.Kind) fn.Pure2 {
	return func(a, b value.Value) value.Value {
		n := uint(b.Int())
		if k == value.Int8 {
			return value.NewInt(k, a.Int()>>(n&63))
		}
		return value.NewInt(k, int64(int32(a.Int())>>(n&31)))
	}
}

func negInt(k value.Kind) fn.Try1 {
	return func(a value.Value) (value.Value, error) {
		if a.Int() == math.MinInt64 {
			return null, fn.OutOfRange(k)
		}
		return fn.Int(k, -a.Int())
	}
}

func absInt(k value.Kind) fn.Try1 {
	neg := negInt(k)
	return func(a value.Value) (value.Value, error) {
		if a.Int() < 0 {
			return neg(a)
		}
		return a, nil
	}
}

// Float returns r, the result of an operation on a and b, as kind k. It reports an overflow if r is
// infinite although both operands are finite.
func Float(k value.Kind, r, a, b float64) (value.Value, error) {
	if k == value.Float4 {
		r = float64(float32(r))
	}
	if math.IsInf(r, 0) && !math.IsInf(a, 0) && !math.IsInf(b, 0) {
		return null, fn.ErrFloatOverflow()
	}
	return value.NewFloat(k, r), nil
}

func addFloat(k value.Kind) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		x, y := a.Float(), b.Float()
		return Float(k, x+y, x, y)
	}
}

func subFloat(k value.Kind) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		x, y := a.Float(), b.Float()
		return Float(k, x-y, x, y)
	}
}

func mulFloat(k value.Kind) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		x, y := a.Float(), b.Float()
		v, err := Float(k, x*y, x, y)
		if err == nil && v.Float() == 0 && x != 0 && y != 0 {
			return null, fn.ErrFloatUnderflow()
		}
		return v, err
	}
}

func divFloat(k value.Kind) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		x, y := a.Float(), b.Float()
		if y == 0 && !math.IsNaN(x) {
			return null, fn.ErrDivisionByZero()
		}
		v, err := Float(k, x/y, x, y)
		if err == nil && v.Float() == 0 && x != 0 && !math.IsInf(y, 0) {
			return null, fn.ErrFloatUnderflow()
		}
		return v, err
	}
}

func negFloat(a value.Value) value.Value { return value.NewFloat(a.Kind(), -a.Float()) }
func absFloat(a value.Value) value.Value { return value.NewFloat(a.Kind(), math.Abs(a.Float())) }

func numericInc(a value.Value) (value.Value, error) {
	return numeric.Add(a, value.NumericFromInt64(1))
}
