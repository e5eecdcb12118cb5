package jobs

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// parallel is the number of shards that a job works on concurrently.
const parallel = 8

// requestTimeoutMS bounds one request to a shard.
const requestTimeoutMS = 60_000

// eachShard calls f for every shard, several at a time. It then calls f for the shards that have
// appeared or changed in the meantime, for example through a split. It stops at the first error.
func (e *Engine) eachShard(ctx context.Context, f func(ctx context.Context, sh catalog.Shard) error) error {
	done := map[uint32]uint64{} // epoch by shard
	for {
		var todo []catalog.Shard
		shards := e.deps.Group.State().Catalog.Shards()
		if len(shards) == 0 {
			return dberr.New(dberr.NoLeader, "there is no shard map yet")
		}
		for _, sh := range shards {
			if done[sh.ID] != sh.Epoch {
				todo = append(todo, sh)
			}
		}
		if len(todo) == 0 {
			return nil
		}
		err := runOnShards(ctx, todo, func(ctx context.Context, sh catalog.Shard) error {
			err := f(ctx, sh)
			if errors.Is(err, dberr.ShardMoved) && e.findShard(sh.ID) == nil {
				return nil // The next round visits the shards that replaced it.
			}
			return err
		})
		if err != nil {
			return err
		}
		for _, sh := range todo {
			done[sh.ID] = sh.Epoch
		}
	}
}

// runOnShards calls f concurrently for the given shards and returns the first error.
func runOnShards(ctx context.Context, shards []catalog.Shard, f func(context.Context, catalog.Shard) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	slots := make(chan struct{}, parallel)
	var once sync.Once
	var first error
	for _, sh := range shards {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if ctx.Err() != nil {
				return
			}
			if err := panics.Catch(func() error { return f(ctx, sh) }); err != nil {
				once.Do(func() {
					first = fmt.Errorf("shard %d: %w", sh.ID, err)
					cancel(first)
				})
			}
		})
	}
	wg.Wait()
	if first == nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return first
}

// executeOnShard runs an idempotent operation on a shard's leader and retries transient errors. It passes
// the results to rows. Each attempt delivers them from the start, so execute calls again before
// every attempt. It returns an error from rows or a permanent error without retrying.
func (e *Engine) executeOnShard(ctx context.Context, sh catalog.Shard, op plan.Op, readTS uint64, again func(), rows func(*value.Batch) error) error {
	_, err := e.executeWithReply(ctx, sh, op, readTS, again, rows)
	return err
}

// executeWithReply is like execute, but also returns the reply.
func (e *Engine) executeWithReply(ctx context.Context, sh catalog.Shard, op plan.Op, readTS uint64, again func(), rows func(*value.Batch) error) (*wire.ExecuteReply, error) {
	pause := retryDelay{}
	wait := rpcclient.LeaderWait{Timeout: e.deps.LeaderTimeout}
	hint := ""
	var refused error
	txn := txnForRequest(ctx, sh.ID, op)
	sink := func(b *value.Batch) error {
		if rows != nil {
			refused = rows(b)
		}
		return refused
	}
	for attempt := 0; ; attempt++ {
		node, err := chooseReplica(&sh, hint, attempt)
		if err == nil {
			if again != nil {
				again()
			}
			var reply *wire.ExecuteReply
			reply, err = e.deps.Storage(node).Execute(ctx, &wire.ExecuteRequest{
				Shard: sh.ID, Epoch: sh.Epoch, Op: op, Txn: txn, ReadTS: readTS, TimeoutMS: requestTimeoutMS, By: wire.Principal{Job: true},
			}, sink)
			if err == nil {
				return reply, nil
			}
		}
		if refused != nil {
			return nil, refused
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if txn.Statement > 0 && errors.Is(err, dberr.SerializationFailure) { // The shard has lost the transaction.
			return nil, &canceledError{err}
		}
		if isPermanent(err) || errors.Is(err, dberr.SchemaChanged) && e.isOutdated(op.About().Table) {
			return nil, err
		}
		e.reportStall(ctx, wait.Check(sh.ID, err))
		hint = ""
		if de, ok := dberr.As(err); ok && de.Code == dberr.NotLeader {
			hint = de.Leader
		}
		now := e.findShard(sh.ID)
		if now == nil {
			return nil, dberr.Wrap(err, dberr.ShardMoved, "shard %d was split", sh.ID)
		}
		sh = *now
		e.deps.Logger.Debug("retrying a shard request", "shard", sh.ID, "operation", op.Kind(), "error", err)
		pause.wait(ctx)
	}
}

// reportStall releases the caller that waits for the job in ctx, if timeout is not nil. The job
// itself keeps retrying, because it could not be rolled back without the shard either.
func (e *Engine) reportStall(ctx context.Context, timeout error) {
	j, _ := ctx.Value(jobKey{}).(*metagroup.Job)
	if timeout == nil || j == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if r := e.runs[j.ID]; r != nil {
		select {
		case r.stalled <- dberr.From(timeout):
		default:
		}
	}
}

// isOutdated reports whether a collection has changed since an operation was built. The job of
// another collection can cause that, for example by altering a sequence or replacing a parent
// table.
func (e *Engine) isOutdated(t plan.Table) bool {
	c := e.deps.Group.State().Catalog.Collection(t.ID)
	return t.ID != 0 && (c == nil || c.Version > t.Version)
}

// chooseReplica chooses the node for a request: the leader hint if there is one, otherwise each replica
// in turn.
func chooseReplica(sh *catalog.Shard, hint string, attempt int) (string, error) {
	if hint != "" {
		return hint, nil
	}
	if len(sh.Replicas) == 0 {
		return "", dberr.New(dberr.NoLeader, "shard %d has no replicas", sh.ID)
	}
	return sh.Replicas[attempt%len(sh.Replicas)], nil
}

func (e *Engine) findShard(id uint32) *catalog.Shard {
	for _, sh := range e.deps.Group.State().Catalog.Shards() {
		if sh.ID == id {
			return &sh
		}
	}
	return nil
}

// raiseFloors makes the current version of each collection the minimum schema version in every
// shard. It first gives the gateways time to receive that version.
func (e *Engine) raiseFloors(ctx context.Context, ids []catalog.ID) error {
	if len(ids) > 0 && e.deps.Spread != nil {
		e.deps.Spread(ctx, e.deps.Group.State().Catalog.Version)
	}
	for _, id := range ids {
		c := e.deps.Group.State().Catalog.Collection(id)
		if c == nil {
			continue
		}
		op := &plan.Floor{Collection: id, Version: c.Version}
		if err := e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
			return e.executeOnShard(ctx, sh, op, 0, nil, nil)
		}); err != nil {
			return fmt.Errorf("raise the minimum schema version of %q to %d: %w", c.Name, c.Version, err)
		}
	}
	return nil
}
