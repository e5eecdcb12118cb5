package vector

import (
	"cmp"
	"math"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

func vectorNorm(a value.Value) value.Value { return fn.Float8(Norm(a)) }
func vectorDims(a value.Value) value.Value { return fn.Int4(value.VectorLen(a)) }

func compareVectors(a, b value.Value) value.Value {
	return fn.Int4(cmp.Compare(value.Compare(a, b), 0))
}

// newVector returns the result of a computation, or an error if an element is too large for kind k.
func newVector(k value.Kind, xs []float32) (value.Value, error) {
	for _, x := range xs {
		if math.IsInf(float64(value.RoundVectorElem(k, x)), 0) {
			return null, fn.ErrFloatOverflow()
		}
	}
	return value.NewVectorOf(k, xs), nil
}

func add(x, y float32) float32      { return x + y }
func subtract(x, y float32) float32 { return x - y }
func multiply(x, y float32) float32 { return x * y }

// eachDim combines two vectors dimension by dimension.
func eachDim(f func(x, y float32) float32) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		if err := checkSameDims(a, b); err != nil {
			return null, err
		}
		xs := make([]float32, value.VectorLen(a))
		for i := range xs {
			xs[i] = f(value.VectorAt(a, i), value.VectorAt(b, i))
		}
		return newVector(a.Kind(), xs)
	}
}

func multiplyVectors(a, b value.Value) (value.Value, error) {
	product, err := eachDim(multiply)(a, b)
	for i := range value.VectorLen(product) {
		if value.VectorAt(product, i) == 0 && value.VectorAt(a, i) != 0 && value.VectorAt(b, i) != 0 {
			return null, fn.ErrFloatUnderflow()
		}
	}
	return product, err
}

// l2Normalize scales a vector to length 1. It leaves a vector of zeros as it is.
func l2Normalize(a value.Value) (value.Value, error) {
	norm := Norm(a)
	if norm == 0 {
		return a, nil
	}
	xs := value.VectorFloats(a, make([]float32, 0, value.VectorLen(a)))
	for i := range xs {
		xs[i] = float32(float64(xs[i]) / norm)
	}
	return newVector(a.Kind(), xs)
}

func concatenate(a, b value.Value) (value.Value, error) {
	if err := value.CheckVectorLen(a.Kind(), value.VectorLen(a)+value.VectorLen(b)); err != nil {
		return null, err
	}
	return value.NewString(a.Kind(), a.Str()+b.Str()), nil
}

// subvector returns count dimensions from start on, counted from 1. Like substring, it ignores the
// positions outside the vector.
func subvector(a, start, count value.Value) (value.Value, error) {
	from, to := max(start.Int()-1, 0), min(start.Int()-1+count.Int(), int64(value.VectorLen(a)))
	if err := value.CheckVectorLen(a.Kind(), int(max(to-from, 0))); err != nil {
		return null, err
	}
	return value.VectorSlice(a, int(from), int(to)), nil
}

// binaryQuantize returns a bit string with a 1 for each positive element.
func binaryQuantize(a value.Value) value.Value {
	return value.NewBits(value.VectorLen(a), func(i int) bool { return value.VectorAt(a, i) > 0 })
}

func sendBinary(a value.Value) (value.Value, error) {
	b, err := value.AppendBinary(nil, a)
	return value.NewString(value.Bytea, string(b)), err
}
