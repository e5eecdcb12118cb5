package feed

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
)

const (
	// watchPause is the least time between two waits at a shard, so that a busy log wakes its readers for
	// several commits at once.
	watchPause = 5 * time.Millisecond
	// watchLinger is how long a log stays watched after its last waiter has left. A reader usually waits
	// again soon, and then needs no new requests.
	watchLinger = 10 * time.Second
)

// watches holds the logs for which readers wait. Each shard has one plan.AwaitChanges for all of them.
type watches struct {
	mu   sync.Mutex
	logs map[catalog.ID]*watchedLog
	// widened ends when the requests at the shards no longer cover all waiters. It is then replaced.
	widened context.Context
	widen   context.CancelFunc
}

// watchedLog is the state of one log.
type watchedLog struct {
	// from is the timestamp above which the shards report records. newest is the highest that they have
	// reported.
	from, newest uint64
	// waiters maps the channel of each waiter to the timestamp that it has read up to.
	waiters  map[chan struct{}]uint64
	lastUsed time.Time
}

func (w *watches) init() {
	w.logs = map[catalog.ID]*watchedLog{}
	w.widened, w.widen = context.WithCancel(context.Background())
}

// Await waits until one of the logs may have a record or a marker above the timestamp after, which must
// be how far the caller has read. A following Read with a fresh timestamp includes that record.
func (f *Feed) Await(ctx context.Context, logs []catalog.ID, after uint64) error {
	all := make([]change.Watch, len(logs))
	for i, log := range logs {
		all[i] = change.Watch{Log: log, After: after}
	}
	_, err := f.AwaitAny(ctx, all)
	return err
}

// AwaitAny is like Await, with a timestamp for each log. It returns the watches that are ready, each with
// the newest timestamp that is known for its log.
func (f *Feed) AwaitAny(ctx context.Context, all []change.Watch) ([]change.Watch, error) {
	f.metrics.waiting.Inc()
	defer f.metrics.waiting.Dec()
	wake := make(chan struct{}, 1)
	f.watches.addWaiter(wake, all)
	select {
	case <-wake:
	case <-ctx.Done():
	}
	if ready := f.watches.removeWaiter(wake, all); len(ready) > 0 || ctx.Err() == nil {
		return ready, nil
	}
	return nil, ctx.Err()
}

// addWaiter makes wake receive once one of the watches is ready. Markers come with a record in the schema
// log, so every waiter also watches that.
func (w *watches) addWaiter(wake chan struct{}, all []change.Watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	widened := false
	for _, watch := range all {
		for _, id := range [...]catalog.ID{watch.Log, change.SchemaLog} {
			l := w.logs[id]
			if l == nil {
				l, widened = &watchedLog{from: watch.After, waiters: map[chan struct{}]uint64{}}, true
				w.logs[id] = l
			}
			if after, ok := l.waiters[wake]; !ok || watch.After < after {
				l.waiters[wake] = watch.After
			}
			if l.newest > watch.After {
				signal(wake)
			} else if watch.After < l.from {
				l.from, widened = watch.After, true
			}
		}
	}
	if widened {
		w.widen()
		w.widened, w.widen = context.WithCancel(context.Background())
	}
}

func signal(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// removeWaiter undoes addWaiter, and returns the watches that are ready.
func (w *watches) removeWaiter(wake chan struct{}, all []change.Watch) (ready []change.Watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for _, watch := range all {
		newest := uint64(0)
		for _, l := range [...]*watchedLog{w.logs[watch.Log], w.logs[change.SchemaLog]} {
			delete(l.waiters, wake)
			l.lastUsed, newest = now, max(newest, l.newest)
		}
		if newest > watch.After {
			ready = append(ready, change.Watch{Log: watch.Log, After: newest})
		}
	}
	return ready
}

// list returns what to ask the shards for, and a context that ends when that is no longer enough. It
// forgets the logs that nobody has waited for recently.
func (w *watches) list() (all []change.Watch, widened context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, l := range w.logs {
		if len(l.waiters) == 0 && (time.Since(l.lastUsed) > watchLinger || len(w.logs) > plan.MaxLogs) {
			delete(w.logs, id)
		} else {
			all = append(all, change.Watch{Log: id, After: max(l.from, l.newest)})
		}
	}
	return all, w.widened
}

// report records a shard's response, and wakes the waiters that it concerns.
func (w *watches) report(ready []change.Watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, watch := range ready {
		if l := w.logs[watch.Log]; l != nil && watch.After > l.newest {
			l.newest = watch.After
			for wake, after := range l.waiters {
				if after < l.newest {
					signal(wake)
				}
			}
		}
	}
}

// watchShards runs watchShard for each shard of the current shard map, until ctx ends.
func (f *Feed) watchShards(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	watched := map[uint32]bool{}
	for snap := f.deps.Catalog.Current(); ; {
		for _, shard := range snap.Shards() {
			if !watched[shard.ID] {
				watched[shard.ID] = true
				running.Go(func() { f.watchShard(ctx, shard) })
			}
		}
		var err error
		if snap, err = f.deps.Catalog.Newer(ctx, snap.Version); err != nil {
			return // ctx has ended
		}
	}
}

// watchShard keeps a request waiting at a shard while any log is watched. It returns when the shard has
// been split or ctx ends.
func (f *Feed) watchShard(ctx context.Context, shard catalog.Shard) {
	for failures := 0; ctx.Err() == nil; {
		current := f.deps.Catalog.Current().ShardOf(shard.First)
		if current == nil || current.ID != shard.ID {
			return
		}
		all, widened := f.watches.list()
		if len(all) == 0 {
			select {
			case <-widened.Done():
			case <-ctx.Done():
			}
			continue
		}
		pause := watchPause
		if err := f.awaitAtShard(ctx, widened, *current, all); err == nil || widened.Err() != nil {
			failures = 0
		} else {
			pause = backoff.Jitter(backoff.Delay(failures, watchPause, 500*time.Millisecond))
			failures++
		}
		backoff.Sleep(ctx, pause)
	}
}

// awaitAtShard waits at one shard until it reports records, or one of the contexts ends.
func (f *Feed) awaitAtShard(ctx, widened context.Context, shard catalog.Shard, all []change.Watch) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(widened, cancel)()
	reply, err := f.send(ctx, shard, &plan.AwaitChanges{Watches: all})
	if err != nil {
		return err
	}
	ready, err := change.DecodeWatches(reply.Data)
	f.watches.report(ready)
	return err
}
