package vector

import (
	"math"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

func equalLength(a, b value.Value) error {
	if n, m := value.VectorLen(a), value.VectorLen(b); n != m {
		return dberr.New(dberr.DataException, "different vector dimensions %d and %d", n, m)
	}
	return nil
}

// vectorSum adds up f over the dimensions of two vectors.
func vectorSum(a, b value.Value, f func(x, y float64) float64) float64 {
	sum := 0.0
	for i := range value.VectorLen(a) {
		sum += f(float64(value.VectorAt(a, i)), float64(value.VectorAt(b, i)))
	}
	return sum
}

func dot(x, y float64) float64 { return x * y }

// distanceFunc wraps f as an SQL function of two vectors, which must have the same number of
// dimensions.
func distanceFunc(f func(a, b value.Value) float64) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		if err := equalLength(a, b); err != nil {
			return null, err
		}
		return fn.Float8(f(a, b)), nil
	}
}

func l2Distance(a, b value.Value) float64 {
	return math.Sqrt(vectorSum(a, b, func(x, y float64) float64 { return (x - y) * (x - y) }))
}

func l1Distance(a, b value.Value) float64 {
	return vectorSum(a, b, func(x, y float64) float64 { return math.Abs(x - y) })
}

func innerProduct(a, b value.Value) float64         { return vectorSum(a, b, dot) }
func negativeInnerProduct(a, b value.Value) float64 { return -vectorSum(a, b, dot) }

// cosineDistance returns the cosine distance, which is NaN if either vector has zero magnitude.
func cosineDistance(a, b value.Value) float64 {
	s := vectorSum(a, b, dot) / math.Sqrt(vectorSum(a, a, dot)*vectorSum(b, b, dot))
	return 1 - max(min(s, 1), -1)
}

func vectorNorm(a value.Value) value.Value { return fn.Float8(math.Sqrt(vectorSum(a, a, dot))) }
func vectorDims(a value.Value) value.Value { return fn.Int4(value.VectorLen(a)) }

func newVector(xs []float32) (value.Value, error) {
	for _, x := range xs {
		if math.IsInf(float64(x), 0) {
			return null, dberr.New(dberr.NumericValueOutOfRange, "value out of range: overflow")
		}
	}
	return value.NewVector(xs), nil
}

// eachDim combines two vectors dimension by dimension.
func eachDim(f func(x, y float32) float32) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		if err := equalLength(a, b); err != nil {
			return null, err
		}
		xs := make([]float32, value.VectorLen(a))
		for i := range xs {
			xs[i] = f(value.VectorAt(a, i), value.VectorAt(b, i))
		}
		return newVector(xs)
	}
}

func l2Normalize(a value.Value) (value.Value, error) {
	norm := math.Sqrt(vectorSum(a, a, dot))
	xs := value.VectorFloats(a, nil)
	for i := range xs {
		if norm > 0 {
			xs[i] = float32(float64(xs[i]) / norm)
		}
	}
	return newVector(xs)
}

// vectorAvg averages vectors, or adds them up if sum is set.
type vectorAvg struct {
	sum   bool
	n     float64
	total []float64
}

func newVectorAgg(g fn.Aggregation) fn.Aggregate { return &vectorAvg{sum: g.Name == "sum"} }

func (a *vectorAvg) Add(_ *fn.Ctx, args []value.Value) error {
	v := args[0]
	if v.IsNull() {
		return nil
	}
	if a.total == nil {
		a.total = make([]float64, value.VectorLen(v))
	}
	if len(a.total) != value.VectorLen(v) {
		return dberr.New(dberr.DataException, "expected %d dimensions, not %d", len(a.total), value.VectorLen(v))
	}
	a.n++
	for i := range a.total {
		a.total[i] += float64(value.VectorAt(v, i))
	}
	return nil
}

func (a *vectorAvg) PartialTypes() []value.Type {
	return []value.Type{value.Of(value.Float8), value.ArrayOf(value.Float8)}
}

func (a *vectorAvg) AppendPartial(dst []value.Value) []value.Value {
	elems := make([]value.Value, len(a.total))
	for i, x := range a.total {
		elems[i] = fn.Float8(x)
	}
	return append(dst, fn.Float8(a.n), value.NewArray(value.Of(value.Float8), elems))
}

func (a *vectorAvg) Merge(p []value.Value) error {
	if p[0].Float() == 0 {
		return nil
	}
	n := value.ArrayLen(p[1])
	if a.total == nil {
		a.total = make([]float64, n)
	}
	if len(a.total) != n {
		return dberr.New(dberr.DataException, "expected %d dimensions, not %d", len(a.total), n)
	}
	a.n += p[0].Float()
	for i := range a.total {
		a.total[i] += value.ArrayElem(p[1], i).Float()
	}
	return nil
}

func (a *vectorAvg) Final(*fn.Ctx) (value.Value, error) {
	if a.n == 0 {
		return null, nil
	}
	xs := make([]float32, len(a.total))
	for i, x := range a.total {
		if !a.sum {
			x /= a.n
		}
		xs[i] = float32(x)
	}
	return newVector(xs)
}

func (a *vectorAvg) Size() int { return 48 + 8*cap(a.total) }

// FromArray returns the cast from an array of numbers to a vector. toFloat4 casts each element.
func FromArray(toFloat4 fn.F1) fn.F1 {
	return func(c *fn.Ctx, v value.Value) (value.Value, error) {
		if len(value.ArrayDims(v)) > 1 {
			return null, dberr.New(dberr.DataException, "array must be 1-D")
		}
		elems := value.ArrayElems(v, nil)
		if len(elems) == 0 {
			return null, dberr.New(dberr.DataException, "vector must have at least 1 dimension")
		}
		if len(elems) > value.MaxVectorDims {
			return null, dberr.New(dberr.ProgramLimitExceeded, "vector cannot have more than %d dimensions", value.MaxVectorDims)
		}
		xs := make([]float32, len(elems))
		for i, e := range elems {
			if e.IsNull() {
				return null, dberr.New(dberr.NullValueNotAllowed, "array must not contain nulls")
			}
			x, err := toFloat4(c, e)
			if err != nil {
				return null, err
			}
			if xs[i] = float32(x.Float()); math.IsNaN(x.Float()) || math.IsInf(x.Float(), 0) {
				return null, dberr.New(dberr.DataException, "NaN and infinity are not allowed in vector")
			}
		}
		return value.NewVector(xs), nil
	}
}

// ToArray casts a vector to real[].
func ToArray(_ *fn.Ctx, v value.Value) (value.Value, error) {
	elems := make([]value.Value, value.VectorLen(v))
	for i := range elems {
		elems[i] = value.NewFloat(value.Float4, float64(value.VectorAt(v, i)))
	}
	return value.NewArray(value.Of(value.Float4), elems), nil
}
