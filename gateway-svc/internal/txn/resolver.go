package txn

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// resolver sends transaction outcomes to participants in the background. While one message to a
// shard is in flight, further outcomes are batched for the next. Delivery is best effort, because
// participants can ask the primary shard themselves.
type resolver struct {
	router *router.Router
	log    *slog.Logger
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	full   atomic.Uint64 // outcomes dropped because the queue was full

	mu      sync.Mutex
	waiting map[uint32][]plan.Outcome
	sending map[uint32]bool
	closed  bool
}

const (
	maxOutcomes = 256    // per message
	maxWaiting  = 65_536 // per shard; the shard has to resolve further transactions itself
)

func newResolver(r *router.Router, log *slog.Logger) *resolver {
	x := &resolver{router: r, log: log, waiting: map[uint32][]plan.Outcome{}, sending: map[uint32]bool{}}
	x.ctx, x.cancel = context.WithCancel(context.Background())
	return x
}

// add queues an outcome for a shard, and starts a goroutine to send it unless one is running. It
// drops the outcome if the queue is full.
func (x *resolver) add(shard uint32, o plan.Outcome) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return
	}
	if len(x.waiting[shard]) >= maxWaiting {
		x.full.Add(1)
		return
	}
	x.waiting[shard] = append(x.waiting[shard], o)
	if !x.sending[shard] {
		x.sending[shard] = true
		x.wg.Go(func() { x.sendQueued(shard) })
	}
}

// length returns the number of queued outcomes.
func (x *resolver) length() (n int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, all := range x.waiting {
		n += int64(len(all))
	}
	return n
}

func (x *resolver) sendQueued(shard uint32) {
	for {
		x.mu.Lock()
		all := x.waiting[shard]
		if len(all) == 0 {
			delete(x.sending, shard)
			x.mu.Unlock()
			return
		}
		n := min(len(all), maxOutcomes)
		batch := all[:n:n]
		x.waiting[shard] = all[n:]
		if n == len(all) {
			delete(x.waiting, shard)
		}
		x.mu.Unlock()
		x.sendBatch(shard, batch)
	}
}

func (x *resolver) sendBatch(shard uint32, batch []plan.Outcome) {
	ctx, cancel := context.WithTimeout(x.ctx, 5*time.Second)
	defer cancel()
	for _, d := range x.router.Snapshot().Shards() {
		if d.ID != shard {
			continue
		}
		p := router.Part{Shard: d, VShard: d.First, Op: &plan.Resolve{Outcomes: batch, Lazy: true}}
		if _, err := x.router.Send(ctx, &p, &wire.ExecuteRequest{}, nil); err != nil && x.ctx.Err() == nil {
			x.log.Debug("cannot send transaction outcomes to a shard", "shard", shard, "error", err)
		}
	}
}

// close waits briefly for the messages in flight, and then cancels them.
func (x *resolver) close() {
	x.mu.Lock()
	x.closed = true
	x.mu.Unlock()
	done := make(chan struct{})
	go func() { x.wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(200 * time.Millisecond):
	}
	x.cancel()
	<-done
}
