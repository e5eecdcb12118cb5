package executor

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/schema/plan"
)

// Keyspace implements rpcclient.Gateway.
func (g *Gateway) Keyspace(ctx context.Context, req *rpcclient.KeyspaceRequest) ([]byte, error) {
	remote := rpcclient.IsRemote(ctx)
	if remote { // A frontend in this process has no other gateway, so it is never refused.
		if !g.sessionless.enter() {
			return nil, errDraining
		}
		defer g.sessionless.leave()
	}
	if err := g.catalogAt(ctx, req.Catalog); err != nil {
		if req.Idempotency.Tried() {
			return nil, dberr.Wrap(err, dberr.StatementCompletionUnknown, "the outcome of the command is not known: the gateway could not check its earlier attempt")
		}
		return nil, explainCancellation(ctx, err)
	}
	do := g.keyspaces.Do
	if remote && isLongPoll(req.Op) {
		do = g.runLongPoll
	}
	if req.Op.Kind() == plan.KindKeyspaceRun {
		defer func(begin time.Time) { g.took.Add(int64(time.Since(begin))) }(time.Now())
	}
	var answer []byte
	err := panics.Catch(func() (err error) {
		answer, err = do(ctx, req)
		return err
	})
	if err != nil {
		panics.Log(g.log, "a Redis command", err)
		return nil, explainCancellation(ctx, err)
	}
	return answer, nil
}

// Warn disconnects the subscribers whose messages were lost on this gateway. It runs until ctx
// ends.
func (g *Gateway) Warn(ctx context.Context) error { return g.keyspaces.Run(ctx) }

// isLongPoll reports whether op is a long poll, which waits at a shard until there is something to
// return.
func isLongPoll(op plan.Op) bool {
	f, ok := op.(*plan.Feed)
	return ok && f.Verb == plan.FeedTake || op.Kind() == plan.KindKeyspaceAwait
}

// runLongPoll runs a long poll. It releases the request's admission capacity, and cancels the poll when
// the gateway starts draining.
func (g *Gateway) runLongPoll(ctx context.Context, req *rpcclient.KeyspaceRequest) ([]byte, error) {
	// A frontend has only one feed, which must not fail because many of its clients are waiting.
	if err := capacity.Release(ctx); err != nil && req.Op.Kind() != plan.KindFeed {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.sessionless.leaving, cancel)()
	answer, err := g.keyspaces.Do(ctx, req)
	if err != nil && g.sessionless.leaving.Err() != nil {
		return nil, errDraining
	}
	return answer, err
}
