package vector

import (
	"math"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/distance"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// CheckSameLength returns pgvector's error if two values of kind k, which is a kind of vector or Bit,
// have different lengths.
func CheckSameLength(k value.Kind, n, m int) error {
	switch {
	case n == m:
		return nil
	case k.IsVector():
		return dberr.New(dberr.DataException, "different %s dimensions %d and %d", k, n, m)
	}
	return dberr.New(dberr.DataException, "different bit lengths %d and %d", n, m)
}

func checkSameDims(a, b value.Value) error {
	return CheckSameLength(a.Kind(), value.VectorLen(a), value.VectorLen(b))
}

// distanceFunc wraps f as an SQL function of two vectors, which must have the same number of
// dimensions.
func distanceFunc(f func(a, b value.Value) float64) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		if err := checkSameDims(a, b); err != nil {
			return null, err
		}
		return fn.Float8(f(a, b)), nil
	}
}

func l2SquaredDistance(a, b value.Value) float64 {
	return distance.Sum(distance.SquaredDifference, a, b)
}

func l2Distance(a, b value.Value) float64           { return math.Sqrt(l2SquaredDistance(a, b)) }
func l1Distance(a, b value.Value) float64           { return distance.Sum(distance.AbsoluteDifference, a, b) }
func innerProduct(a, b value.Value) float64         { return distance.Sum(distance.Product, a, b) }
func negativeInnerProduct(a, b value.Value) float64 { return -innerProduct(a, b) }

// cosineDistance returns the cosine distance, which is NaN if either vector has zero magnitude.
func cosineDistance(a, b value.Value) float64 {
	s := innerProduct(a, b) / math.Sqrt(innerProduct(a, a)*innerProduct(b, b))
	return 1 - max(min(s, 1), -1)
}

// Norm returns the Euclidean length of a vector.
func Norm(a value.Value) float64 { return math.Sqrt(innerProduct(a, a)) }

// bitDistanceFunc returns the SQL function that applies f to the result of distance.CountBits.
func bitDistanceFunc(f func(different, either int) float64) fn.Try2 {
	return func(a, b value.Value) (value.Value, error) {
		if err := CheckSameLength(value.Bit, value.BitLen(a), value.BitLen(b)); err != nil {
			return null, err
		}
		return fn.Float8(f(distance.CountBits(value.BitBytes(a), value.BitBytes(b)))), nil
	}
}

func hamming(different, _ int) float64 { return float64(different) }
