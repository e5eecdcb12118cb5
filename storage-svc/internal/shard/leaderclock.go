package shard

import (
	"context"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/tso"
)

// leaderClock is the time that stateful engines see, and by which keys expire. The leader sets it
// at the start of a leader epoch. It then follows the monotonic clock, so it never goes back within
// an epoch. It is safe for concurrent use.
//
// Keys must not expire early, so the clock is set to the earlier of the wall clock and the oracle's
// time. The oracle alone is not enough, because it is several seconds ahead after a restart.
type leaderClock struct {
	base atomic.Int64 // the clock's value at processStart, in ns since 1970
	// ahead is how far the wall clock was ahead of this clock when it was set.
	ahead atomic.Int64
}

var processStart = time.Now()

// clockSlack is how far the oracle's time may lag behind the wall clock before the difference
// counts.
const clockSlack = time.Second

// now returns milliseconds since 1970.
func (c *leaderClock) now() int64 {
	return (c.base.Load() + int64(time.Since(processStart))) / int64(time.Millisecond)
}

// baseOfDay returns the base with which the clock would equal the wall clock.
func baseOfDay() int64 { return clock.Now().UnixNano() - int64(time.Since(processStart)) }

// set sets the clock from a fresh timestamp and the wall clock time at which that was requested.
// Unless anew is true, the clock only moves forward.
func (c *leaderClock) set(asked time.Time, fresh uint64, anew bool) {
	day := baseOfDay()
	base := day
	if behind := asked.Sub(tso.Time(fresh)); behind > clockSlack {
		base -= int64(behind)
	}
	if !anew {
		base = max(base, c.base.Load())
	}
	c.base.Store(base)
	c.ahead.Store(day - base)
}

// correctAfterJump sets the clock again if the wall clock has jumped ahead. This happens because the monotonic
// clock stops while a machine sleeps.
func (c *leaderClock) correctAfterJump(ctx context.Context, s *Shard) error {
	if base := c.base.Load(); base == 0 || baseOfDay()-base-c.ahead.Load() < int64(clockSlack) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	asked := clock.Now()
	fresh, err := s.fetchTimestamp(ctx)
	if err == nil {
		c.set(asked, fresh, false)
	}
	return err
}
