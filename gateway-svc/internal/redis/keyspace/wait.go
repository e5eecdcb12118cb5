package keyspace

import (
	"cmp"
	"context"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// forwardFeedOp forwards an operation to the home shard, which keeps the pub/sub feeds.
func (r *Runner) forwardFeedOp(ctx context.Context, op *plan.Feed) (answer []byte, err error) {
	if op.Verb == plan.FeedPublish {
		return nil, r.sendToHome(ctx, op, wire.Idempotency{})
	}
	d, err := shardOf(r.catalog.Current(), keyspace.Home)
	if err != nil {
		return nil, err
	}
	answer, _, err = r.exchangeWithRetry(ctx, time.Time{}, &router.Part{Shard: *d, VShard: keyspace.Home, Op: op}, &wire.Principal{})
	return answer, err
}

// sendToHome executes a feed operation on the home shard, at most once.
func (r *Runner) sendToHome(ctx context.Context, op *plan.Feed, key wire.Idempotency) error {
	d, err := shardOf(r.catalog.Current(), keyspace.Home)
	if err != nil {
		return err
	}
	_, _, err = r.sendForBytes(ctx, time.Time{}, &router.Part{Shard: *d, VShard: keyspace.Home, Op: op}, &wire.ExecuteRequest{Idempotency: key})
	if err != nil && mayHaveExecuted(err) {
		return unknownOutcomeError(err)
	}
	return err
}

// awaitRetry returns when a blocked command should be retried, or after op.Wait.
func (a *access) awaitRetry(ctx context.Context, op *plan.KeyspaceAwait) error {
	vshards := []uint16{keyspace.Home}
	if a.keyspace.Spread {
		w, err := command.NewWaiting(op.Command)
		if err != nil || len(w.Keys) == 0 {
			return keyspace.ErrMalformed
		}
		vshards = vshards[:0]
		for _, key := range w.Keys {
			vshards = append(vshards, a.vshard(key))
		}
	}
	for attempt := 0; ; attempt++ {
		parts, err := router.Split(a.snap, op, vshards)
		if err != nil {
			return err
		}
		ready, err := a.awaitAny(ctx, parts, op)
		if ready || err == nil {
			return nil
		}
		if err = a.refreshForRetry(ctx, err, attempt); err != nil {
			return err
		}
	}
}

// awaitAny returns as soon as one shard has data or fails, or else when all shards have timed out.
func (a *access) awaitAny(ctx context.Context, parts []router.Part, op *plan.KeyspaceAwait) (ready bool, err error) {
	if len(parts) == 1 {
		return a.awaitAt(ctx, &parts[0].Shard, *op)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		ready bool
		err   error
	}
	results := make(chan result, len(parts))
	for i := range parts {
		go func() {
			var r result
			defer func() { results <- r }()
			defer panics.Recover(&r.err)
			r.ready, r.err = a.awaitAt(ctx, &parts[i].Shard, *op)
		}()
	}
	for range parts {
		r := <-results
		if ready, err = ready || r.ready, cmp.Or(err, r.err); ready || err != nil {
			cancel()
		}
	}
	return ready, err
}

func (a *access) awaitAt(ctx context.Context, d *catalog.Shard, op plan.KeyspaceAwait) (bool, error) {
	op.Table, op.First, op.Last = a.table, d.First, d.Last
	_, affected, err := a.exchangeWithRetry(ctx, time.Time{}, &router.Part{Shard: *d, VShard: d.First, Op: &op}, &a.by)
	return affected == 1, err
}
