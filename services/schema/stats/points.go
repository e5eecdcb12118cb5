package stats

import (
	"cmp"
	"slices"

	"nodedb.internal/services/sql/value"
)

const (
	maxCommon = 32
	maxBounds = 64
	maxPoints = maxCommon + maxBounds + 3 // plus the minimum, the maximum, and one from rounding

	// sureHits is how often a value must occur in a sample for its share to be trusted.
	sureHits = 8
)

// point is a value that represents a number of rows.
type point struct {
	v    value.Value
	rows float64
	// hits is how often the value occurred in samples, in which case all of the rows have this
	// value. If it is 0, the point is a histogram bound and the rows have nearby values.
	hits uint32
}

// condensePoints sorts points and reduces them to at most maxPoints: the most common values that have at
// least the given hits, and histogram bounds that each represent the same number of other rows.
func condensePoints(points []point, hits uint32) []point {
	points = mergeEqualPoints(points)
	var common []*point
	for i := range points {
		if p := &points[i]; p.hits >= hits {
			common = append(common, p)
		} else {
			p.hits = 0
		}
	}
	slices.SortStableFunc(common, func(a, b *point) int { return cmp.Compare(b.rows, a.rows) })
	for _, p := range common[min(len(common), maxCommon):] {
		p.hits = 0
	}
	if len(points) <= maxPoints {
		return slices.Clone(points)
	}
	var each, owed float64
	for _, p := range points {
		if p.hits == 0 {
			each += p.rows / maxBounds
		}
	}
	var out []point
	for i, p := range points {
		if p.hits == 0 {
			for owed, p.rows = owed+p.rows, 0; each > 0 && owed > each/2; owed -= each {
				p.rows += each
			}
		}
		if p.rows > 0 || i == 0 || i == len(points)-1 {
			out = append(out, p)
		}
	}
	return out
}

// mergeEqualPoints sorts points and merges those with equal values.
func mergeEqualPoints(points []point) []point {
	slices.SortFunc(points, func(a, b point) int { return value.Compare(a.v, b.v) })
	out := points[:0]
	for _, p := range points {
		if n := len(out) - 1; n >= 0 && value.Equal(out[n].v, p.v) {
			out[n].rows += p.rows
			out[n].hits += p.hits
		} else {
			out = append(out, p)
		}
	}
	return out
}
