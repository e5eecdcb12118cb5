package number

import (
	"math"
	"math/bits"
	mrand "math/rand/v2"
	"sort"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

// floatFn wraps a float function that cannot fail.
func floatFn(f func(float64) float64) fn.Pure1 {
	return func(a value.Value) value.Value { return fn.Float8(f(a.Float())) }
}

func errInputRange() error {
	return dberr.New(dberr.NumericValueOutOfRange, "input is out of range")
}

// trigFn wraps a function that rejects infinite arguments.
func trigFn(f func(float64) float64) fn.Try1 {
	return func(a value.Value) (value.Value, error) {
		if math.IsInf(a.Float(), 0) {
			return null, errInputRange()
		}
		r := f(a.Float())
		if math.IsInf(r, 0) {
			return value.NewFloat(value.Float8, r), nil
		}
		return fn.Float8(r), nil
	}
}

// arcFn wraps a function whose domain is [-1, 1].
func arcFn(f func(float64) float64) fn.Try1 {
	return func(a value.Value) (value.Value, error) {
		if x := a.Float(); x < -1 || x > 1 {
			return null, errInputRange()
		}
		return fn.Float8(f(a.Float())), nil
	}
}

func cot(x float64) float64 { return 1 / math.Tan(x) }

func acosh(a value.Value) (value.Value, error) {
	if a.Float() < 1 {
		return null, errInputRange()
	}
	return fn.Float8(math.Acosh(a.Float())), nil
}

func atanh(a value.Value) (value.Value, error) {
	if x := a.Float(); x < -1 || x > 1 {
		return null, errInputRange()
	}
	return fn.Float8(math.Atanh(a.Float())), nil
}

func atan2(a, b value.Value) value.Value { return fn.Float8(math.Atan2(a.Float(), b.Float())) }
func atan2d(a, b value.Value) value.Value {
	return fn.Float8(math.Atan2(a.Float(), b.Float()) * 180 / math.Pi)
}

// sind and the other degree-based functions return exact results at the multiples of 30 and 45
// degrees where such results are representable.

func sind(x float64) float64 {
	x = math.Mod(x, 360)
	sign := 1.0
	if x < 0 {
		x, sign = -x, -1
	}
	if x > 180 {
		x, sign = 360-x, -sign
	}
	if x > 90 {
		x = 180 - x
	}
	return sign * sinQuadrant(x)
}

// sinQuadrant returns the sine of an angle between 0 and 90 degrees.
func sinQuadrant(x float64) float64 {
	switch x {
	case 0:
		return 0
	case 30:
		return 0.5
	case 90:
		return 1
	}
	if !(x > 30) { // also true for NaN
		return math.Sin(x*math.Pi/180) / math.Sin(30*math.Pi/180) / 2
	}
	return cosQuadrant(90 - x)
}

func cosQuadrant(x float64) float64 {
	switch x {
	case 0:
		return 1
	case 60:
		return 0.5
	case 90:
		return 0
	}
	if !(x > 60) {
		return 1 - (1-math.Cos(x*math.Pi/180))/(1-math.Cos(60*math.Pi/180))/2
	}
	return sinQuadrant(90 - x)
}

func cosd(x float64) float64 {
	x = math.Abs(math.Mod(x, 360))
	sign := 1.0
	if x > 180 {
		x = 360 - x
	}
	if x > 90 {
		x, sign = 180-x, -1
	}
	return sign * cosQuadrant(x)
}

func tand(x float64) float64 {
	x = math.Mod(x, 360)
	sign := 1.0
	if x < 0 {
		x, sign = -x, -1
	}
	if x > 180 {
		x, sign = 360-x, -sign
	}
	if x > 90 {
		x, sign = 180-x, -sign
	}
	if x == 45 {
		return sign
	}
	r := sign * (sinQuadrant(x) / cosQuadrant(x))
	if r == 0 {
		return 0
	}
	return r
}

func cotd(x float64) float64 {
	t := tand(x)
	if r := math.Mod(x, 360); r == 180 || r == 0 && math.Signbit(r) {
		return math.Inf(-1)
	}
	if math.IsInf(t, 0) {
		return 0
	}
	return 1 / t
}

func asind(x float64) float64 {
	switch x {
	case 0.5:
		return 30
	case -0.5:
		return -30
	case 1:
		return 90
	case -1:
		return -90
	}
	return math.Asin(x) * 180 / math.Pi
}

func acosd(x float64) float64 {
	switch x {
	case 0.5:
		return 60
	case -0.5:
		return 120
	case 0:
		return 90
	}
	return math.Acos(x) * 180 / math.Pi
}

func atand(x float64) float64 {
	switch x {
	case 1:
		return 45
	case -1:
		return -45
	}
	return math.Atan(x) * 180 / math.Pi
}

func piFloat(*fn.Ctx) (value.Value, error) { return fn.Float8(math.Pi), nil }

func degrees(a value.Value) (value.Value, error) {
	return Float(value.Float8, a.Float()/(math.Pi/180), a.Float(), 0)
}

func radians(a value.Value) value.Value { return fn.Float8(a.Float() * (math.Pi / 180)) }

func roundNumeric(a value.Value) (value.Value, error) { return value.NumericRound(a, 0) }
func truncNumeric(a value.Value) (value.Value, error) { return value.NumericTrunc(a, 0) }

// roundNumericTo needs no range check, because NumericRound clamps the scale. The same holds for
// truncNumericTo.
func roundNumericTo(a, n value.Value) (value.Value, error) {
	return value.NumericRound(a, int(n.Int()))
}

func truncNumericTo(a, n value.Value) (value.Value, error) {
	return value.NumericTrunc(a, int(n.Int()))
}

func signFloat(a value.Value) value.Value {
	switch x := a.Float(); {
	case x > 0:
		return fn.Float8(1)
	case x < 0:
		return fn.Float8(-1)
	}
	return fn.Float8(0) // also for NaN
}

func signNumeric(a value.Value) value.Value {
	if value.NumericIsNaN(a) {
		return a
	}
	return value.NumericFromInt64(int64(value.NumericSign(a)))
}

func sqrtFloat(a value.Value) (value.Value, error) {
	if a.Float() < 0 {
		return null, dberr.New(dberr.InvalidArgumentForPower, "cannot take square root of a negative number")
	}
	return fn.Float8(math.Sqrt(a.Float())), nil
}

func expFloat(a value.Value) (value.Value, error) {
	x := a.Float()
	r := math.Exp(x)
	if math.IsInf(r, 0) && !math.IsInf(x, 0) {
		return null, fn.ErrFloatOverflow()
	}
	if r == 0 && !math.IsInf(x, 0) {
		return null, fn.ErrFloatUnderflow()
	}
	return fn.Float8(r), nil
}

func lnFloat(f func(float64) float64) fn.Try1 {
	return func(a value.Value) (value.Value, error) {
		switch x := a.Float(); {
		case x == 0:
			return null, dberr.New(dberr.InvalidArgumentForLogarithm, "cannot take logarithm of zero")
		case x < 0:
			return null, dberr.New(dberr.InvalidArgumentForLogarithm, "cannot take logarithm of a negative number")
		}
		return fn.Float8(f(a.Float())), nil
	}
}

func powFloat(a, b value.Value) (value.Value, error) {
	x, y := a.Float(), b.Float()
	switch {
	case x == 0 && y < 0:
		return null, dberr.New(dberr.InvalidArgumentForPower, "zero raised to a negative power is undefined")
	case x < 0 && math.Floor(y) != y && !math.IsNaN(y):
		return null, dberr.New(dberr.InvalidArgumentForPower, "a negative number raised to a non-integer power yields a complex result")
	}
	r := math.Pow(x, y)
	if math.IsInf(r, 0) && !math.IsInf(x, 0) && !math.IsInf(y, 0) {
		return null, fn.ErrFloatOverflow()
	}
	if r == 0 && x != 0 && !math.IsInf(x, 0) && !math.IsInf(y, 0) {
		return null, fn.ErrFloatUnderflow()
	}
	return fn.Float8(r), nil
}

func magnitude(n int64) uint64 {
	if n < 0 {
		return -uint64(n)
	}
	return uint64(n)
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

func gcdInt(a, b value.Value) (value.Value, error) {
	g := gcd(magnitude(a.Int()), magnitude(b.Int()))
	if g > math.MaxInt64 {
		return null, fn.OutOfRange(a.Kind())
	}
	return fn.Int(a.Kind(), int64(g))
}

func lcmInt(a, b value.Value) (value.Value, error) {
	x, y := magnitude(a.Int()), magnitude(b.Int())
	if x == 0 || y == 0 {
		return value.NewInt(a.Kind(), 0), nil
	}
	hi, lo := bits.Mul64(x/gcd(x, y), y)
	if hi != 0 || lo > math.MaxInt64 {
		return null, fn.OutOfRange(a.Kind())
	}
	return fn.Int(a.Kind(), int64(lo))
}

func factorial(a value.Value) (value.Value, error) { return numeric.Factorial(a.Int()) }

func numericScale(_ *fn.Ctx, a value.Value) (value.Value, error) {
	if value.NumericIsNaN(a) || value.NumericIsInf(a, 0) {
		return null, nil
	}
	return fn.Int4(value.NumericScale(a)), nil
}

func numericMinScale(_ *fn.Ctx, a value.Value) (value.Value, error) {
	if value.NumericIsNaN(a) || value.NumericIsInf(a, 0) {
		return null, nil
	}
	return fn.Int4(value.NumericMinScale(a)), nil
}

func random(c *fn.Ctx) (value.Value, error) {
	if c.Random != nil {
		return fn.Float8(c.Random.Float64()), nil
	}
	return fn.Float8(mrand.Float64()), nil
}

// setSeed makes the random numbers of the Ctx repeatable.
func setSeed(c *fn.Ctx, a value.Value) (value.Value, error) {
	if x := a.Float(); x < -1 || x > 1 || math.IsNaN(x) {
		return null, dberr.New(dberr.InvalidParameterValue, "setseed parameter %s is out of allowed range [-1,1]", c.Text(a))
	}
	c.Random = mrand.New(mrand.NewPCG(math.Float64bits(a.Float()), 0))
	return value.NewInt(value.Void, 0), nil
}

func errBucketCount() error {
	return dberr.New(dberr.InvalidArgumentForWidthBucket, "count must be greater than zero")
}

func widthBucketFloat(_ *fn.Ctx, a []value.Value) (value.Value, error) {
	op, lo, hi, n := a[0].Float(), a[1].Float(), a[2].Float(), a[3].Int()
	switch {
	case n <= 0:
		return null, errBucketCount()
	case math.IsNaN(op) || math.IsNaN(lo) || math.IsNaN(hi):
		return null, dberr.New(dberr.InvalidArgumentForWidthBucket, "operand, lower bound, and upper bound cannot be NaN")
	case math.IsInf(lo, 0) || math.IsInf(hi, 0):
		return null, dberr.New(dberr.InvalidArgumentForWidthBucket, "lower and upper bounds must be finite")
	case lo == hi:
		return null, dberr.New(dberr.InvalidArgumentForWidthBucket, "lower bound cannot equal upper bound")
	}
	bucket := func(x, lo, hi float64) (value.Value, error) {
		switch {
		case x < lo:
			return fn.Int4(0), nil
		case x >= hi:
			return fn.Int(value.Int4, n+1)
		}
		r := float64(n) * (x - lo) / (hi - lo)
		if math.IsInf(r, 0) || math.IsNaN(r) {
			// Halving the operands keeps the differences finite.
			r = float64(n) * ((x/2 - lo/2) / (hi/2 - lo/2))
		}
		return fn.Int(value.Int4, int64(r)+1)
	}
	if lo < hi {
		return bucket(op, lo, hi)
	}
	return bucket(-op, -lo, -hi)
}

func widthBucketNumeric(_ *fn.Ctx, a []value.Value) (value.Value, error) {
	if a[3].Int() <= 0 {
		return null, errBucketCount()
	}
	n, err := numeric.WidthBucket(a[0], a[1], a[2], int32(a[3].Int()))
	return fn.Int4(int(n)), err
}

func widthBucketArray(a, thresholds value.Value) (value.Value, error) {
	elems := value.ArrayElems(thresholds, nil)
	for _, e := range elems {
		if e.IsNull() {
			return null, dberr.New(dberr.NullValueNotAllowed, "thresholds array must not contain NULLs")
		}
	}
	if len(value.ArrayDims(thresholds)) > 1 {
		return null, dberr.New(dberr.ArraySubscriptError, "thresholds must be one-dimensional array")
	}
	order := compare.Order(a.Type())
	return fn.Int4(sort.Search(len(elems), func(i int) bool { return order(elems[i], a) > 0 })), nil
}

func int4Inc(a value.Value) (value.Value, error) {
	return addInt(a.Kind())(a, value.NewInt(a.Kind(), 1))
}

// largerOrSmaller returns a function that selects the greater of two values, or the lesser if want is -1.
func largerOrSmaller(want int) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		if compare.Order(a.Type())(a, b)*want >= 0 {
			return a, nil
		}
		return b, nil
	}
}
