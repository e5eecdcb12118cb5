// Package distance has the loops that compare vectors: exact sums for the SQL functions, and
// comparisons of one record with many for vector indexes.
//
// Each loop has a portable version, and an AVX2 version for amd64 processors that support it. Both
// add the same numbers in the same order and never fuse a multiplication with an addition, so all
// replicas compute identical results. The functions are safe for concurrent use.
package distance

// lanes is the number of partial sums that a loop keeps. Dimension i is added to sum i % lanes.
const lanes = 8

// Measure is the term that a loop adds up for each pair of elements x and y.
type Measure uint8

const (
	Product            Measure = iota // x * y
	SquaredDifference                 // (x - y) * (x - y)
	AbsoluteDifference                // |x - y|
)

// term computes the measure. The conversions keep the compiler from fusing operations.
func term[F float32 | float64](m Measure, x, y F) F {
	switch d := x - y; {
	case m == Product:
		return F(x * y)
	case m == SquaredDifference:
		return F(d * d)
	default:
		return max(d, -d)
	}
}

// addLanes adds up partial sums in the order in which the assembly does.
func addLanes[F float32 | float64](s *[lanes]F) F {
	return ((s[0] + s[4]) + (s[1] + s[5])) + ((s[2] + s[6]) + (s[3] + s[7]))
}
