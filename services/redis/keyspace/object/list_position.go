package object

import "math"

// A list starts in the middle of the position space and grows by listGap at either end. A queue
// reaches the last position after 2^47 pushes, and is then moved back. An element inserted between
// two others takes the midpoint. If no position is free, neighbours are spread out, with wider gaps
// for larger groups, so that an insertion moves O(log n) elements on average (Bender et al., Two
// Simplified Algorithms for Maintaining Order in a List, 2002).
const (
	listGap = 1 << 16
	// All positions are strictly between these two.
	noPosition, pastPositions uint64 = 0, math.MaxUint64
)

func isPosition(p uint64) bool { return p != noPosition && p != pastPositions }

// positionBefore returns a free position for an element that is inserted before index i.
func (l *List) positionBefore(i int) uint64 {
	for reach, wanted := 0, 1.0; ; reach, wanted = max(1, 2*reach), min(wanted*1.4+1, listGap/2) {
		from, to := max(i-reach, 0), min(i+reach, l.length)
		below, above := l.positionBounds(from, to)
		gap := (above - below) / uint64(to-from+2)
		if gap < uint64(wanted) {
			continue
		}
		// Do not use up the free positions at an end, because later pushes need them.
		if from == 0 || to == l.length {
			gap = min(gap, listGap)
		}
		if span := gap * uint64(to-from+2); from == 0 && to == l.length {
			below = (pastPositions - span) / 2
		} else if from == 0 {
			below = above - span
		}
		if from < to {
			l.spreadPositions(from, to, i, below, gap)
		}
		return below + gap*uint64(i-from+1)
	}
}

// positionBounds returns the positions just outside the index range [from, to).
func (l *List) positionBounds(from, to int) (below, above uint64) {
	below, above = noPosition, pastPositions
	if from > 0 {
		below = l.entryAt(from - 1).position
	}
	if to < l.length {
		above = l.entryAt(to).position
	}
	return below, above
}

// spreadPositions gives the elements in [from, to) evenly spaced positions after position, leaving one free
// before index hole.
func (l *List) spreadPositions(from, to, hole int, position, gap uint64) {
	// Delete all old names first, because one of them may be the new name of a neighbour.
	for i, e := range l.walk(from, Left) {
		if i == to {
			break
		}
		l.journalDelete(e.position)
	}
	var value []byte
	for i, e := range l.walk(from, Left) {
		if i == to {
			break
		}
		if position += gap; i == hole {
			position += gap
		}
		if e.position = position; l.journal != nil {
			value = append(value[:0], e.value...)
			l.journalSet(position, value)
		}
	}
}
