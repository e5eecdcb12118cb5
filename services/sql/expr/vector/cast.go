package vector

import (
	"math"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// FromArray returns the cast from an array of numbers to a vector of kind k. toFloat4 casts each
// element.
func FromArray(k value.Kind, toFloat4 fn.F1) fn.F1 {
	return func(c *fn.Ctx, v value.Value) (value.Value, error) {
		if len(value.ArrayDims(v)) > 1 {
			return null, dberr.New(dberr.DataException, "array must be 1-D")
		}
		if err := value.CheckVectorLen(k, value.ArrayLen(v)); err != nil {
			return null, err
		}
		elems := value.ArrayElems(v, nil)
		xs := make([]float32, len(elems))
		for i, e := range elems {
			if e.IsNull() {
				return null, dberr.New(dberr.NullValueNotAllowed, "array must not contain nulls")
			}
			if e.Kind() == value.Float8 && float32(e.Float()) == 0 {
				xs[i] = float32(e.Float()) // The cast to real would report an underflow.
				continue
			}
			x, err := toFloat4(c, e)
			if err != nil {
				return null, err
			}
			xs[i] = float32(x.Float())
		}
		return convertElems(k, xs)
	}
}

// ToKind returns the cast from the other kind of vector to kind k.
func ToKind(k value.Kind) fn.F1 {
	return func(_ *fn.Ctx, v value.Value) (value.Value, error) {
		return convertElems(k, value.VectorFloats(v, make([]float32, 0, value.VectorLen(v))))
	}
}

func convertElems(k value.Kind, xs []float32) (value.Value, error) {
	for _, x := range xs {
		if rounded := value.RoundVectorElem(k, x); rounded != x && math.IsInf(float64(rounded), 0) {
			return null, value.ErrVectorElemRange(k, value.TextOf(value.NewFloat(value.Float4, float64(x)), nil))
		}
	}
	return value.CheckVector(value.NewVectorOf(k, xs))
}

// ToArray casts a vector to real[].
func ToArray(_ *fn.Ctx, v value.Value) (value.Value, error) {
	elems := make([]value.Value, value.VectorLen(v))
	for i := range elems {
		elems[i] = value.NewFloat(value.Float4, float64(value.VectorAt(v, i)))
	}
	return value.NewArray(value.Of(value.Float4), elems), nil
}
