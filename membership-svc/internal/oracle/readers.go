package oracle

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/services/base/tso"
)

// Lease is how long a reader's report of its oldest timestamp stays valid.
const Lease = 30 * time.Second

// readers keeps the lowest timestamp that was reported in each recent second. Reports are
// anonymous, so a report stays valid for its lease even if the reader has moved on. That can delay
// garbage collection, but never makes it run too early.
type readers struct {
	now func() time.Time

	mu    sync.Mutex
	start time.Time // when second 1 began
	slots [int(Lease/time.Second) + 2]slot
}

type slot struct {
	second int64 // seconds since readers.start, counted from 1
	oldest uint64
}

// elapsedSeconds returns the number of seconds since the first call, starting at 1. It is monotonic if the
// clock is.
func (r *readers) elapsedSeconds() int64 {
	now := r.now()
	if r.start.IsZero() {
		r.start = now
	}
	return int64(now.Sub(r.start)/time.Second) + 1
}

func (r *readers) recordOldest(oldest uint64) {
	if oldest == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	sec := r.elapsedSeconds()
	s := &r.slots[sec%int64(len(r.slots))]
	if s.second != sec {
		*s = slot{second: sec, oldest: oldest}
		return
	}
	s.oldest = min(s.oldest, oldest)
}

// lowestTimestamp returns the lowest timestamp with a valid report, or 0 if there is none.
func (r *readers) lowestTimestamp() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	sec := r.elapsedSeconds()
	var low uint64
	for _, s := range r.slots {
		if s.second > 0 && sec-s.second < int64(len(r.slots)) && (low == 0 || s.oldest < low) {
			low = s.oldest
		}
	}
	return low
}

// Horizon returns the timestamp below which old row versions may be garbage collected. It is at
// least keep behind the clock, and not above any timestamp that a reader has reported within its
// lease.
//
// Horizon returns 0, which prevents collection, until this member has been the leader for one
// lease, because it does not know the reports that the previous leader received. Like Fetch, it
// first confirms leadership with a quorum, because readers stop reporting to a deposed leader.
func (o *Oracle) Horizon(ctx context.Context, keep time.Duration) (uint64, error) {
	term, err := o.awaitConfirmation(ctx)
	if err != nil {
		return 0, err
	}
	now := o.now()
	o.mu.Lock()
	if o.leaderTerm.term != term {
		o.leaderTerm.term, o.leaderTerm.since = term, now
	}
	settled := now.Sub(o.leaderTerm.since) >= Lease
	o.mu.Unlock()
	if !settled {
		return 0, nil
	}
	h := tso.FromTime(now.Add(-keep))
	if low := o.readers.lowestTimestamp(); low != 0 {
		h = min(h, low)
	}
	return h, nil
}
