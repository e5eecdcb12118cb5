package sequence

import (
	"time"

	"nodedb.internal/services/sql/sequence"
)

const (
	leastRange = 32     // values that a gateway draws at once, where CACHE does not say more
	mostRange  = 65_536 // and what that grows to
	// shortest is how long a range should last: the next is twice as long after one
	// that did not.
	shortest = 100 * time.Millisecond
)

// held is what a gateway holds of one sequence.
type held struct {
	now, ahead Range     // ahead is used when now is empty
	epoch      uint64    // the newest known, that of both ranges
	sent       time.Time // when the last request was sent whose answer was of this epoch
	size       int64     // of the last range
	drawn      time.Time // when that was asked for
	draw       *draw     // under way; nil if none
}

// cut takes up to n values off the front.
func (h *held) cut(n int64) Range {
	if h.now.Count == 0 && h.ahead.Count > 0 {
		h.now, h.ahead = h.ahead, Range{}
	}
	return h.now.Cut(n)
}

// learn throws away what is of an older epoch.
func (h *held) learn(epoch uint64) {
	if epoch > h.epoch {
		h.epoch, h.now, h.ahead = epoch, Range{}, Range{}
	}
}

// grow returns how many values to draw now: as many as last a while. A crash loses them,
// so that they are no more than a thousandth of all that a sequence has.
func (h *held) grow(q *Sequence) int64 {
	least := int64(leastRange)
	if q.Cache > 1 {
		least = q.Cache
	}
	all := (uint64(q.Max) - uint64(q.Min)) / uint64(max(q.Increment, -q.Increment))
	most := max(least, int64(min(mostRange, all/1000)))
	now := time.Now()
	switch lasted := now.Sub(h.drawn); {
	case lasted < shortest:
		h.size = max(least, 2*min(h.size, most/2))
	case lasted > sequence.Lease:
		h.size = least
	}
	h.drawn = now
	return h.size
}

// rest is what can be given back, if anything can. The range now was used, or else it
// had not come to the front.
func (h *held) rest() (r Rest, ok bool) {
	last := h.now.First - h.now.Step
	switch {
	case h.ahead.Count == 0:
		return Rest{Stamp: h.now.Stamp, Last: last, Called: true}, h.now.Count > 0
	case h.now.Step != 0 && h.now.Stamp+1 == h.ahead.Stamp: // nobody drew between the two
		return Rest{Stamp: h.ahead.Stamp, Last: last, Called: true}, true
	}
	return Rest{Stamp: h.ahead.Stamp, Last: h.ahead.First}, true
}
