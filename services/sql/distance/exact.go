package distance

import "nodedb.internal/services/sql/value"

// Sum adds up the measure over the dimensions of two vectors, in double precision. Both must be of
// the same kind and length.
func Sum(m Measure, a, b value.Value) float64 {
	var sums [lanes]float64
	done := 0
	if n := min(value.VectorLen(a), value.VectorLen(b)); accelerated && n >= lanes && a.Kind() == b.Kind() {
		done = n - n%lanes
		sumBlocks(m, a, b, n/lanes, &sums)
	}
	return sumFrom(m, a, b, done, &sums)
}

// sumFrom adds the dimensions from start on to the partial sums, and returns their total.
func sumFrom(m Measure, a, b value.Value, start int, sums *[lanes]float64) float64 {
	for i, n := start, value.VectorLen(a); i < n; i++ {
		sums[i%lanes] += term(m, float64(value.VectorAt(a, i)), float64(value.VectorAt(b, i)))
	}
	return addLanes(sums)
}
