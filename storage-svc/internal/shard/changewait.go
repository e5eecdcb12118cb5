package shard

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
)

// logWaiter is a running plan.AwaitChanges.
type logWaiter struct {
	wake chan struct{} // has room for one signal
}

func (w *logWaiter) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// await executes plan.AwaitChanges. It does not confirm leadership, because its response is only a
// reason to read.
func (cl *changeLogs) await(ctx context.Context, req *wire.ExecuteRequest, op *plan.AwaitChanges) (*wire.ExecuteReply, error) {
	s := cl.s
	logs := make([]catalog.ID, len(op.Watches))
	for i, w := range op.Watches {
		logs[i] = w.Log
	}
	if err := checkLogs(logs...); err != nil {
		return nil, err
	}
	waiter := cl.addWaiter(logs)
	defer cl.removeWaiter(waiter, logs)
	s.metrics.Parked.Add(1)
	defer s.metrics.Parked.Add(-1)
	timeout, long := time.NewTimer(min(cmp.Or(op.Wait, plan.MaxAwait), plan.MaxAwait)), time.NewTimer(capacity.ReleaseAfter)
	defer timeout.Stop()
	defer long.Stop()
	for expired := false; ; {
		ready, err := cl.findReady(req, op.Watches)
		if err != nil {
			return nil, err
		}
		if len(ready) > 0 || expired {
			reply := s.newReply()
			reply.Data = change.AppendWatches(nil, ready)
			return reply, nil
		}
		select {
		case <-waiter.wake:
		case <-timeout.C:
			expired = true
		case <-long.C:
			if err := capacity.Release(ctx); err != nil {
				return nil, err
			}
		case <-s.closing.Done():
			return nil, dberr.New(dberr.NoLeader, "the replica of shard %d is closed", s.id)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// findReady returns the watches that are ready.
func (cl *changeLogs) findReady(req *wire.ExecuteRequest, watches []change.Watch) (ready []change.Watch, err error) {
	limits, store, err := cl.pinWatched(req, watches)
	if err != nil {
		return nil, err
	}
	defer store.Close() // lastPosition reports the iterator's errors.
	for i, w := range watches {
		last, err := lastPosition(store, cl.s.id, w.Log, change.End(w.After), change.End(limits[i]))
		if err != nil {
			return nil, err
		}
		if last == change.Beginning && limits[i] > w.After {
			// A trim may have removed the records before the waiter saw them. Its next read must fail.
			if last, err = readTrimPoint(store, cl.s.id, w.Log); err != nil {
				return nil, err
			}
		}
		if last.Timestamp() > w.After || w.Held && limits[i] > w.After {
			ready = append(ready, change.Watch{Log: w.Log, After: max(w.After, last.Timestamp())})
		}
	}
	return ready, nil
}

// pinWatched returns the highest timestamp that each watched log can resolve, and the store's state.
func (cl *changeLogs) pinWatched(req *wire.ExecuteRequest, watches []change.Watch) ([]uint64, *pebble.Iterator, error) {
	s := cl.s
	limits := make([]uint64, len(watches))
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, err
	}
	held := uint64(math.MaxUint64)
	for i, w := range watches {
		if limits[i] = cl.resolvable(w.Log); w.Held {
			held = min(held, limits[i])
		}
	}
	for i, w := range watches {
		if w.Held { // A read of several logs cannot advance until all of them can.
			limits[i] = held
		}
	}
	store, err := s.db.NewIter(nil)
	return limits, store, err
}

func (cl *changeLogs) addWaiter(logs []catalog.ID) *logWaiter {
	w := &logWaiter{wake: make(chan struct{}, 1)}
	cl.s.mu.Lock()
	defer cl.s.mu.Unlock()
	for _, log := range logs {
		if cl.waiters[log] == nil {
			cl.waiters[log] = map[*logWaiter]struct{}{}
		}
		cl.waiters[log][w] = struct{}{}
	}
	return w
}

func (cl *changeLogs) removeWaiter(w *logWaiter, logs []catalog.ID) {
	cl.s.mu.Lock()
	defer cl.s.mu.Unlock()
	for _, log := range logs {
		if delete(cl.waiters[log], w); len(cl.waiters[log]) == 0 {
			delete(cl.waiters, log)
		}
	}
}

// wakeWaiters makes the waiters of some logs check their watches again. Caller holds Shard.mu.
func (cl *changeLogs) wakeWaiters(logs []catalog.ID) {
	for _, log := range logs {
		for w := range cl.waiters[log] {
			w.signal()
		}
	}
}

// wakeAllWaiters is wakeWaiters for all logs. Caller holds Shard.mu.
func (cl *changeLogs) wakeAllWaiters() {
	for _, waiters := range cl.waiters {
		for w := range waiters {
			w.signal()
		}
	}
}

// recordOutcome is called when the outcome of p is added to an entry, before p loses its spill area. p then no
// longer holds back its logs. Caller holds Shard.mu.
func (cl *changeLogs) recordOutcome(p *prepared) {
	if p.endedArea = p.tx.area; p.endedArea != nil {
		cl.wakeAllWaiters()
		return
	}
	cl.wakeWaiters(p.logs)
	if slices.ContainsFunc(p.logs, func(log catalog.ID) bool { return cl.waiters[log] != nil }) {
		cl.s.proposer.wakeLoop() // A reader should not wait for other commands to share the entry's sync.
	}
}
