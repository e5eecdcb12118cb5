package executor

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// frontendWait is how long AwaitChanges waits. It is shorter than the lifetime of a request.
const frontendWait = 50 * time.Second

// AwaitChanges implements rpcclient.Gateway.
func (g *Gateway) AwaitChanges(ctx context.Context, watches []rpcclient.ChangeWatch) (ready []rpcclient.ChangeWatch, _ error) {
	if len(watches) > wire.MaxChangeWatches {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "a frontend can wait for at most %d change logs at once", wire.MaxChangeWatches)
	}
	// A frontend has only one such call, which must not fail because many of its clients are waiting.
	_ = capacity.Release(ctx)
	all := make([]change.Watch, len(watches))
	for i, w := range watches {
		all[i] = change.Watch{Log: catalog.ID(w.Log), After: w.After}
	}
	waiting, stop := g.limitWait(ctx, frontendWait)
	defer stop()
	all, _ = g.deps.Feed.AwaitAny(waiting, all) // It fails only because the context has ended.
	switch {
	case ctx.Err() != nil:
		return nil, explainCancellation(ctx, ctx.Err())
	case len(all) == 0 && rpcclient.IsRemote(ctx) && g.sessionless.leaving.Err() != nil:
		return nil, errDraining
	}
	for _, w := range all {
		ready = append(ready, rpcclient.ChangeWatch{Log: uint32(w.Log), After: w.After})
	}
	return ready, nil
}

// limitWait returns the context for a wait for changes. It ends after limit, and also when the gateway
// begins to drain if the caller has other gateways to go to.
func (g *Gateway) limitWait(ctx context.Context, limit time.Duration) (_ context.Context, stop func()) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	if !rpcclient.IsRemote(ctx) {
		return ctx, cancel
	}
	detach := context.AfterFunc(g.sessionless.leaving, cancel)
	return ctx, func() {
		detach()
		cancel()
	}
}
