package stats

import (
	"cmp"
	"slices"

	"nodedb.internal/services/sql/value"
)

const (
	maxCommon = 32
	maxBounds = 64
	maxPoints = maxCommon + maxBounds + 3 // with the least, the greatest, and one that rounding adds

	// sureHits is how often a sample must have a value for its share to be believed.
	sureHits = 8
)

// point is a value that stands for rows.
type point struct {
	v    value.Value
	rows float64
	// hits is how often samples had it; then all the rows have it. 0: it is a bound, and
	// they lie around it.
	hits uint32
}

// condense sorts points and makes at most maxPoints of them: the most common values, as far as
// they have so many hits, and bounds that stand for equal numbers of the other rows.
func condense(points []point, hits uint32) []point {
	points = fold(points)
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

// fold sorts points, and makes one of those with equal values.
func fold(points []point) []point {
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
