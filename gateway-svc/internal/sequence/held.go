package sequence

import (
	"time"

	"nodedb.internal/services/sql/sequence"
)

const (
	minRange = 32     // smallest allocation, unless CACHE is set
	maxRange = 65_536 // largest size that allocations grow to
	// minRangeLifetime is the minimum time that a range should last. If a range is used up sooner, the next
	// one is twice as large.
	minRangeLifetime = 100 * time.Millisecond
)

// held is a gateway's cached state for one sequence.
type held struct {
	now, ahead Range     // ahead takes over when now is exhausted
	epoch      uint64    // newest known epoch, to which both ranges belong
	sent       time.Time // send time of the last request that confirmed the epoch
	size       int64     // size of the last range
	drawn      time.Time // when the last range was requested
	draw       *draw     // allocation in flight, or nil
}

// takeValues removes up to n values from the front.
func (h *held) takeValues(n int64) Range {
	if h.now.Count == 0 && h.ahead.Count > 0 {
		h.now, h.ahead = h.ahead, Range{}
	}
	return h.now.Cut(n)
}

// advanceEpoch discards the cached values if epoch is newer than theirs.
func (h *held) advanceEpoch(epoch uint64) {
	if epoch > h.epoch {
		h.epoch, h.now, h.ahead = epoch, Range{}, Range{}
	}
}

// nextRangeSize returns how many values to allocate, based on recent demand. A crash loses them, so a range
// grows to at most a thousandth of the sequence's values.
func (h *held) nextRangeSize(q *Sequence) int64 {
	least := int64(minRange)
	if q.Cache > 1 {
		least = q.Cache
	}
	all := (uint64(q.Max) - uint64(q.Min)) / uint64(max(q.Increment, -q.Increment))
	most := max(least, int64(min(maxRange, all/1000)))
	now := time.Now()
	switch lasted := now.Sub(h.drawn); {
	case lasted < minRangeLifetime:
		h.size = max(least, 2*min(h.size, most/2))
	case lasted > sequence.Lease:
		h.size = least
	}
	h.drawn = now
	return h.size
}

// unusedValues returns the values that can be given back, if there are any. At least one value of h.now has
// been used, because a range moves to the front only when it is needed.
func (h *held) unusedValues() (r Unused, ok bool) {
	last := h.now.First - h.now.Step
	switch {
	case h.ahead.Count == 0:
		return Unused{Stamp: h.now.Stamp, Last: last, Called: true}, h.now.Count > 0
	case h.now.Step != 0 && h.now.Stamp+1 == h.ahead.Stamp: // No other gateway allocated between the two ranges.
		return Unused{Stamp: h.ahead.Stamp, Last: last, Called: true}, true
	}
	return Unused{Stamp: h.ahead.Stamp, Last: h.ahead.First}, true
}
