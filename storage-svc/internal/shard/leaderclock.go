package shard

import (
	"context"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/tso"
)

// leaderClock is the time that stateful engines see, by which keys expire. A leader sets it as it begins, and from there it follows the
// monotonic clock: it never goes back within a run. It is safe for concurrent use.
//
// Keys must not expire early, so it goes only as far as both the time of day and the oracle say. The oracle
// alone would not do: it is seconds ahead after its restart.
type leaderClock struct {
	base atomic.Int64 // its reading at processStart, in ns since 1970
	// ahead is how far the time of day was ahead of it when it was set.
	ahead atomic.Int64
}

var processStart = time.Now()

// clockSlack is how much older than the time of day a timestamp may be without counting as another opinion.
const clockSlack = time.Second

// now returns milliseconds since 1970.
func (c *leaderClock) now() int64 {
	return (c.base.Load() + int64(time.Since(processStart))) / int64(time.Millisecond)
}

// baseOfDay returns the base by which it would show the time of day.
func baseOfDay() int64 { return clock.Now().UnixNano() - int64(time.Since(processStart)) }

// set sets it by a timestamp that was asked for at a time of day; unless anew, only forward.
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

// check sets it again where the time of day has jumped ahead: the monotonic clock stands while a machine sleeps.
func (c *leaderClock) check(ctx context.Context, s *Shard) error {
	if base := c.base.Load(); base == 0 || baseOfDay()-base-c.ahead.Load() < int64(clockSlack) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	asked := clock.Now()
	fresh, err := s.fetch(ctx)
	if err == nil {
		c.set(asked, fresh, false)
	}
	return err
}
