package api

import (
	"cmp"
	"context"
	"sync"
	"time"

	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/rpcclient"
	"nodedb.internal/services/transport/capacity"
)

// Keyspace implements rpcclient.Gateway.
func (g *Gateway) Keyspace(ctx context.Context, req *rpcclient.KeyspaceRequest) ([]byte, error) {
	remote := rpcclient.IsRemote(ctx)
	if remote { // the frontend beside this gateway has no other
		if !g.visitors.enter() {
			return nil, errLeaving
		}
		defer g.visitors.leave()
	}
	if err := g.catalogAt(ctx, req.Catalog); err != nil {
		if req.Idempotency.Tried() {
			return nil, dberr.Wrap(err, dberr.StatementCompletionUnknown, "nobody could be asked what became of the command")
		}
		return nil, canceled(ctx, err)
	}
	do := g.keyspaces.Do
	if remote && polls(req.Op) {
		do = g.poll
	}
	if req.Op.Kind() == plan.KindKeyspaceRun {
		defer func(begin time.Time) { g.took.Add(int64(time.Since(begin))) }(time.Now())
	}
	answer, err := do(ctx, req)
	if err != nil {
		return nil, canceled(ctx, err)
	}
	return answer, nil
}

// polls tells which operations wait at a shard until there is something for them.
func polls(op plan.Op) bool {
	f, ok := op.(*plan.Feed)
	return ok && f.Verb == plan.FeedTake || op.Kind() == plan.KindKeyspaceAwait
}

// poll carries out such an operation without capacity, and until the gateway leaves.
func (g *Gateway) poll(ctx context.Context, req *rpcclient.KeyspaceRequest) ([]byte, error) {
	// A frontend has one feed, which must not end because many of its clients wait.
	if err := capacity.GiveBack(ctx); err != nil && req.Op.Kind() != plan.KindFeed {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.visitors.leaving, cancel)()
	answer, err := g.keyspaces.Do(ctx, req)
	if err != nil && g.visitors.leaving.Err() != nil {
		return nil, errLeaving
	}
	return answer, err
}

// Leave refuses sessions that have nothing here, and requests without a session. It waits until all
// others are through, or ctx ends.
func (g *Gateway) Leave(ctx context.Context) error {
	g.visitors.refuse()
	return cmp.Or(g.open.leaveAll(ctx), g.visitors.await(ctx))
}

// visitors are the requests of other processes that are under way and have no session.
type visitors struct {
	leaving context.Context // ends with refuse
	refuse  context.CancelFunc

	mu    sync.Mutex // guards count and idle
	count int
	idle  chan struct{} // nil: nobody waits for the last one
}

func (v *visitors) init() { v.leaving, v.refuse = context.WithCancel(context.Background()) }

// enter tells whether a request is let in; then leave must follow.
func (v *visitors) enter() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.leaving.Err() != nil {
		return false
	}
	v.count++
	return true
}

func (v *visitors) leave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.count--; v.count == 0 && v.idle != nil {
		close(v.idle)
	}
}

// await returns when those are through that came before refuse.
func (v *visitors) await(ctx context.Context) error {
	v.mu.Lock()
	if v.count == 0 {
		v.mu.Unlock()
		return nil
	}
	if v.idle == nil {
		v.idle = make(chan struct{})
	}
	idle := v.idle
	v.mu.Unlock()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return dberr.New(dberr.AdminShutdown, "commands of keyspaces are still under way")
	}
}
