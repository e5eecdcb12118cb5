package feed

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/tso"
)

const (
	// maxSnapshotAge is the age up to which a snapshot's timestamp is protected from garbage collection.
	maxSnapshotAge = 6 * time.Hour
	// idleSnapshotHold is how long a snapshot stays protected after it was last read.
	idleSnapshotHold = time.Hour
	// holdRenewal is the interval at which holds are reported to the oracle, which forgets them after 30 s.
	holdRenewal = 10 * time.Second
	// maxHolds limits the timestamps that reads protect. The oldest hold also protects all later timestamps
	// while it lasts.
	maxHolds = 4096
)

// holds lists the timestamps of the snapshots that consumers are reading.
type holds struct {
	mu    sync.Mutex
	byTS  map[uint64]*hold
	added chan struct{}
}

type hold struct {
	release func()
	users   int       // the running calls of HoldSnapshot
	until   time.Time // when the hold ends if it has no users
}

func (h *holds) init() { h.byTS, h.added = map[uint64]*hold{}, make(chan struct{}, 1) }

// updateHold creates or changes the hold on a timestamp.
func (f *Feed) updateHold(ts uint64, update func(*hold)) {
	f.holds.mu.Lock()
	defer f.holds.mu.Unlock()
	h, existed := f.holds.byTS[ts]
	if !existed {
		h = &hold{}
	}
	update(h)
	switch needed := h.users > 0 || time.Now().Before(h.until); {
	case existed && !needed:
		h.release()
		delete(f.holds.byTS, ts)
	case !existed && needed && (h.users > 0 || len(f.holds.byTS) < maxHolds):
		h.release, f.holds.byTS[ts] = f.deps.Timestamps.Hold(ts), h
		signal(f.holds.added)
	}
}

// holdAfterRead protects a snapshot that a reader has begun, and may continue later.
func (f *Feed) holdAfterRead(ts uint64) {
	f.updateHold(ts, func(h *hold) { h.until = time.Now().Add(idleSnapshotHold) })
}

// releaseAfterRead ends the protection of holdAfterRead.
func (f *Feed) releaseAfterRead(ts uint64) {
	f.updateHold(ts, func(h *hold) { h.until = time.Time{} })
}

// HoldSnapshot protects the rows at ts from garbage collection, and blocks until ctx ends. The protection
// ends earlier when ts is six hours old.
func (f *Feed) HoldSnapshot(ctx context.Context, ts uint64) {
	f.updateHold(ts, func(h *hold) { h.users++ })
	<-ctx.Done()
	f.updateHold(ts, func(h *hold) { h.users = max(0, h.users-1) })
}

// renewHolds reports the holds to the oracle as long as there are any, until ctx ends. Every request for
// a timestamp does that, but an idle gateway makes none.
func (f *Feed) renewHolds(ctx context.Context) {
	for {
		select {
		case <-f.holds.added:
		case <-ctx.Done():
			return
		}
		for {
			limited, cancel := context.WithTimeout(ctx, holdRenewal)
			now, _ := f.Now(limited) // After a failure, the next attempt is still in time.
			cancel()
			if !f.expireHolds(now) || !backoff.Sleep(ctx, holdRenewal) {
				break
			}
		}
	}
}

// expireHolds releases the holds that have ended at the timestamp now, and reports whether any remain.
func (f *Feed) expireHolds(now uint64) bool {
	f.holds.mu.Lock()
	defer f.holds.mu.Unlock()
	for ts, h := range f.holds.byTS {
		if h.users == 0 && !time.Now().Before(h.until) || tso.Time(now).Sub(tso.Time(ts)) > maxSnapshotAge {
			h.release()
			delete(f.holds.byTS, ts)
		}
	}
	return len(f.holds.byTS) > 0
}
