package subscription

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// These constants limit the readers of one frontend, and the memory for their batches.
const (
	maxReaders = 10_000
	maxMemory  = 256 << 20
)

// Hub holds what the readers of a frontend share: their limits, and the wait for new events.
type Hub struct {
	maxReaders      int64
	readers         atomic.Int64
	refused         atomic.Uint64
	memory          memory
	schema          atomic.Pointer[schemaVersion]
	events, retries prometheus.Counter
	added           chan struct{} // signals that there is a waiter

	mu      sync.Mutex // guards the fields below
	logs    map[uint32]*logWaiters
	watched map[uint32]uint64  // the arguments of the running call to AwaitChanges
	restart context.CancelFunc // ends that call
}

// schemaVersion is a version of the catalog. replaced is closed when readers should try a newer one.
type schemaVersion struct {
	version  uint64
	replaced chan struct{}
}

// waiter is a reader that has seen all events of its logs up to the timestamp frontier.
type waiter struct {
	logs     []uint32
	frontier uint64
	woken    chan struct{}
}

// logWaiters holds the waiters of one change log. None of them has a frontier below lowest.
type logWaiters struct {
	all    map[*waiter]struct{}
	lowest uint64
}

// NewHub returns a Hub whose waiting readers are woken while WatchLogs and WatchSchema run. It registers
// its metrics with reg, unless that is nil.
func NewHub(reg prometheus.Registerer) *Hub {
	h := &Hub{
		maxReaders: maxReaders, memory: memory{limit: maxMemory, roles: map[uint32]*share{}},
		added: make(chan struct{}, 1), logs: map[uint32]*logWaiters{}, restart: func() {},
		events: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "nodedb_events_delivered_total", Help: "Events that this frontend has read for subscriptions and polls.",
		}),
		retries: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "nodedb_events_subscription_retries_total", Help: "Reads of subscriptions that were repeated because a gateway or a shard was unavailable.",
		}),
	}
	h.schema.Store(&schemaVersion{replaced: make(chan struct{})})
	if reg != nil {
		reg.MustRegister(h.events, h.retries)
	}
	telemetry.Queue(reg, "frontend_subscriptions", h.readers.Load, &h.refused)
	telemetry.Queue(reg, "frontend_subscription_bytes", h.memory.inUse, nil)
	return h
}

func (h *Hub) addWaiter(logs []uint32, frontier uint64) *waiter {
	w := &waiter{logs: logs, frontier: frontier, woken: make(chan struct{}, 1)}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, log := range logs {
		l := h.logs[log]
		if l == nil {
			l = &logWaiters{all: map[*waiter]struct{}{}, lowest: frontier}
			h.logs[log] = l
		}
		l.all[w], l.lowest = struct{}{}, min(l.lowest, frontier)
		if after, ok := h.watched[log]; !ok || after > frontier {
			h.restart()
		}
	}
	signal(h.added)
	return w
}

func (h *Hub) removeWaiter(w *waiter) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, log := range w.logs {
		if l := h.logs[log]; l != nil {
			if delete(l.all, w); len(l.all) == 0 {
				delete(h.logs, log)
			}
		}
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// wake wakes and removes the waiters of a log whose frontier is below ts.
func (h *Hub) wake(log uint32, ts uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.logs[log]
	if l == nil {
		return
	}
	l.lowest = math.MaxUint64
	for w := range l.all {
		if w.frontier >= ts {
			l.lowest = min(l.lowest, w.frontier)
			continue
		}
		signal(w.woken)
		delete(l.all, w)
	}
	if len(l.all) == 0 {
		delete(h.logs, log)
	}
}

// WatchLogs waits at a gateway for new events in the logs that have waiters, and wakes them. It makes no
// call while there are no waiters, and returns when ctx ends.
func (h *Hub) WatchLogs(ctx context.Context, gw rpcclient.Gateway) error {
	for failures := 0; ctx.Err() == nil; {
		call, cancel := context.WithCancel(ctx)
		watches := h.beginWatch(cancel)
		var failed atomic.Bool
		var calls sync.WaitGroup
		for part := range slices.Chunk(watches, wire.MaxChangeWatches) {
			calls.Go(func() {
				defer cancel()
				if !h.awaitChanges(call, gw, part) {
					failed.Store(true)
				}
			})
		}
		calls.Wait()
		cancel()
		switch {
		case failed.Load():
			backoff.Sleep(ctx, retryDelay(failures))
			failures++
		case len(watches) > 0:
			failures = 0
		default:
			select {
			case <-h.added:
			case <-ctx.Done():
			}
		}
	}
	return nil
}

// beginWatch returns the arguments for the next call to AwaitChanges. A waiter that they do not cover
// will call restart.
func (h *Hub) beginWatch(restart context.CancelFunc) []rpcclient.ChangeWatch {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.restart, h.watched = restart, make(map[uint32]uint64, len(h.logs))
	watches := make([]rpcclient.ChangeWatch, 0, len(h.logs))
	for log, l := range h.logs {
		h.watched[log] = l.lowest
		watches = append(watches, rpcclient.ChangeWatch{Log: log, After: l.lowest})
	}
	return watches
}

// awaitChanges makes one call and wakes the readers that it concerns. It returns false if the call failed.
func (h *Hub) awaitChanges(ctx context.Context, gw rpcclient.Gateway, watches []rpcclient.ChangeWatch) bool {
	ready, err := gw.AwaitChanges(ctx, watches)
	for _, w := range ready {
		h.wake(w.Log, w.After)
	}
	if err == nil || ctx.Err() != nil {
		return true
	}
	if !isTransient(err) { // The readers either find their events or report the error to their clients.
		for _, w := range watches {
			h.wake(w.Log, math.MaxUint64)
		}
	}
	return false
}

// WatchSchema makes all waiting readers read again after the schema or the privileges have changed, so
// that an idle subscription also ends when it loses its source or its privileges. It returns when ctx ends.
func (h *Hub) WatchSchema(ctx context.Context, f *catalog.Follower) error {
	for snap, err := f.Current(), error(nil); err == nil; snap, err = f.Newer(ctx, snap.Version) {
		if snap.Schema == h.schema.Load().version {
			continue
		}
		close(h.schema.Swap(&schemaVersion{version: snap.Schema, replaced: make(chan struct{})}).replaced)
		// The pause limits these reads to a thousand per second, however often the schema changes.
		backoff.Sleep(ctx, time.Duration(h.readers.Load())*time.Millisecond)
	}
	return nil
}
