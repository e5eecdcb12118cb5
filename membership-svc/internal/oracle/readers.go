package oracle

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/services/base/tso"
)

// Lease is how long a reader's report of its oldest timestamp holds.
const Lease = 30 * time.Second

// readers keeps the lowest timestamp that was reported in each of the last
// seconds. Reports carry no name: one holds for its lease even when the same
// reader has moved on, which removes versions later than possible, never sooner.
type readers struct {
	now func() time.Time

	mu    sync.Mutex
	start time.Time // of the first second
	slots [int(Lease/time.Second) + 2]slot
}

type slot struct {
	second int64 // since start, from 1
	oldest uint64
}

// second returns the seconds since the first call, from 1; monotonic where the
// clock is.
func (r *readers) second() int64 {
	now := r.now()
	if r.start.IsZero() {
		r.start = now
	}
	return int64(now.Sub(r.start)/time.Second) + 1
}

func (r *readers) report(oldest uint64) {
	if oldest == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	sec := r.second()
	s := &r.slots[sec%int64(len(r.slots))]
	if s.second != sec {
		*s = slot{second: sec, oldest: oldest}
		return
	}
	s.oldest = min(s.oldest, oldest)
}

// lowest returns the lowest timestamp whose report holds; 0 is none.
func (r *readers) lowest() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	sec := r.second()
	var low uint64
	for _, s := range r.slots {
		if s.second > 0 && sec-s.second < int64(len(r.slots)) && (low == 0 || s.oldest < low) {
			low = s.oldest
		}
	}
	return low
}

// Horizon returns the timestamp below which old versions are not needed: keep
// behind the clock, and not above what any reader reported within its lease. It
// is 0, so that nothing is removed, until this member has led for a lease: what
// was reported to the leader before is not known here. As a fetch it is answered
// after a quorum confirmed that this member still leads: to a deposed leader that
// wakes up, readers have long reported no more.
func (o *Oracle) Horizon(ctx context.Context, keep time.Duration) (uint64, error) {
	term, err := o.confirm(ctx)
	if err != nil {
		return 0, err
	}
	now := o.now()
	o.mu.Lock()
	if o.reign.term != term {
		o.reign.term, o.reign.since = term, now
	}
	settled := now.Sub(o.reign.since) >= Lease
	o.mu.Unlock()
	if !settled {
		return 0, nil
	}
	h := tso.FromTime(now.Add(-keep))
	if low := o.readers.lowest(); low != 0 {
		h = min(h, low)
	}
	return h, nil
}
