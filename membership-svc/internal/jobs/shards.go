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

// parallel is in how many shards work is done at a time.
const parallel = 8

// requestTimeoutMS bounds one request to a shard.
const requestTimeoutMS = 60_000

// eachShard calls f for every shard, several at a time, until all have
// succeeded; then for those that the shard map has meanwhile changed, such as the two
// that one was split into. The first error ends it.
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
		err := together(ctx, todo, func(ctx context.Context, sh catalog.Shard) error {
			err := f(ctx, sh)
			if errors.Is(err, dberr.ShardMoved) && e.shard(sh.ID) == nil {
				return nil // its successors are next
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

// together calls f for every shard and returns the first error.
func together(ctx context.Context, shards []catalog.Shard, f func(context.Context, catalog.Shard) error) error {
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

// execute carries out an operation that may be repeated at the leader of a
// shard. rows gets what it returns; its batches begin anew with each attempt,
// which again tells. It gives up on errors of rows, and on those that no other
// attempt can mend.
func (e *Engine) execute(ctx context.Context, sh catalog.Shard, op plan.Op, readTS uint64, again func(), rows func(*value.Batch) error) error {
	_, err := e.ask(ctx, sh, op, readTS, again, rows)
	return err
}

// ask is execute for those who want the reply.
func (e *Engine) ask(ctx context.Context, sh catalog.Shard, op plan.Op, readTS uint64, again func(), rows func(*value.Batch) error) (*wire.ExecuteReply, error) {
	pause := retryDelay{}
	wait := rpcclient.LeaderWait{Timeout: e.deps.LeaderTimeout}
	hint := ""
	var refused error
	txn := onBehalf(ctx, sh.ID, op)
	sink := func(b *value.Batch) error {
		if rows != nil {
			refused = rows(b)
		}
		return refused
	}
	for attempt := 0; ; attempt++ {
		node, err := replica(&sh, hint, attempt)
		if err == nil {
			if again != nil {
				again()
			}
			var reply *wire.ExecuteReply
			reply, err = e.deps.Storage(node).Execute(ctx, &wire.ExecuteRequest{
				Shard: sh.ID, Epoch: sh.Epoch, Op: op, Txn: txn, ReadTS: readTS, TimeoutMS: requestTimeoutMS, By: wire.Authority{Job: true},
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
		if txn.Statement > 0 && errors.Is(err, dberr.SerializationFailure) { // the shard has lost it
			return nil, &givenUp{err}
		}
		if permanent(err) || errors.Is(err, dberr.SchemaChanged) && e.outdated(op.About().Table) {
			return nil, err
		}
		e.reportStall(ctx, wait.Check(sh.ID, err))
		hint = ""
		if de, ok := dberr.As(err); ok && de.Code == dberr.NotLeader {
			hint = de.Leader
		}
		now := e.shard(sh.ID)
		if now == nil {
			return nil, dberr.Wrap(err, dberr.ShardMoved, "shard %d was split", sh.ID)
		}
		sh = *now
		e.deps.Logger.Debug("shard is asked again", "shard", sh.ID, "operation", op.Kind(), "error", err)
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

// outdated tells whether a collection has changed since an operation was made, as it may by the
// job of another one: a sequence is altered, a parent is replaced.
func (e *Engine) outdated(t plan.Table) bool {
	c := e.deps.Group.State().Catalog.Collection(t.ID)
	return t.ID != 0 && (c == nil || c.Version > t.Version)
}

// replica chooses whom to ask: the leader that a replica named, else each in
// turn.
func replica(sh *catalog.Shard, hint string, attempt int) (string, error) {
	if hint != "" {
		return hint, nil
	}
	if len(sh.Replicas) == 0 {
		return "", dberr.New(dberr.NoLeader, "shard %d has no replicas", sh.ID)
	}
	return sh.Replicas[attempt%len(sh.Replicas)], nil
}

func (e *Engine) shard(id uint32) *catalog.Shard {
	for _, sh := range e.deps.Group.State().Catalog.Shards() {
		if sh.ID == id {
			return &sh
		}
	}
	return nil
}

// raiseFloors makes the present versions of collections floors in every shard, once
// gateways plan by them.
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
			return e.execute(ctx, sh, op, 0, nil, nil)
		}); err != nil {
			return fmt.Errorf("raise the floor of %q to version %d: %w", c.Name, c.Version, err)
		}
	}
	return nil
}
