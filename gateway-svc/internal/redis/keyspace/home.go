package keyspace

import (
	"context"
	"errors"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// executeOnHome executes a batch for a keyspace that is not spread.
func (a *access) executeOnHome(ctx context.Context, op *plan.KeyspaceRun, key wire.Idempotency) ([]byte, error) {
	var until time.Time
	if op.Writes && !op.Unbatched {
		until = deferDeadline()
	}
	if op.Writes && key.Tried() {
		if answer, err := a.triedBefore(ctx, op, key); answer != nil || err != nil {
			return answer, err
		}
		if !op.Unbatched && hasBlockingCommand(op.Batch) { // the batch may be old, and its clients may have disconnected
			return keyspace.DeferredResponse(op.Batch)
		}
	}
	for attempt, waited := 0, 0; ; {
		d, err := shardOf(a.snap, keyspace.Home)
		if err != nil {
			return nil, err
		}
		answer, err := a.runOnShard(ctx, until, d, *op, &key)
		switch {
		case err == errDeferred:
			return keyspace.DeferredResponse(op.Batch)
		case err != nil:
			if err = a.refreshForRetry(ctx, err, attempt); err != nil {
				return nil, err
			}
			attempt++
			continue
		case !op.Unbatched || !asksForTransaction(answer):
			return unbatchLocked(answer), nil
		}
		if answer, err = a.homeUnit(ctx, op.Batch, &key); !errors.Is(err, error(errSweeps)) {
			return answer, err
		}
		// A unit that needs all keys can run only on the shard, so it waits until no lock conflicts
		// with it.
		if waited++; waited > maxConflictRetries {
			return nil, errKeptLocked
		}
		if err = waitBeforeRetry(ctx, waited); err != nil {
			return nil, err
		}
	}
}

// hasBlockingCommand reports whether a batch contains a blocking command.
func hasBlockingCommand(batch []byte) bool {
	var r route
	for len(batch) > 0 {
		var t keyspace.Segment
		for t, batch, _ = keyspace.NextSegment(batch); len(t.Commands) > 0; { // the shard rejects malformed input
			t.Commands, _ = r.addCommand(t.Commands)
		}
	}
	return r.does&command.Blocks != 0
}

// homeUnit executes the unit of an unbatched request as a transaction.
func (a *access) homeUnit(ctx context.Context, batch []byte, key *wire.Idempotency) ([]byte, error) {
	t, rest, err := keyspace.NextSegment(batch)
	if err != nil || len(rest) > 0 {
		return nil, keyspace.ErrMalformed
	}
	o, err := a.runTransaction(ctx, t, key)
	if err != nil {
		return nil, err
	}
	return o.Append(nil), nil
}

// triedBefore resolves a batch that was first sent to another gateway. It returns the response if
// the batch was executed, and nil if it was not and never will be.
func (a *access) triedBefore(ctx context.Context, op *plan.KeyspaceRun, key wire.Idempotency) ([]byte, error) {
	d, err := shardOf(a.snap, keyspace.Home)
	if err != nil {
		return nil, unknownOutcomeError(err)
	}
	p := &router.Part{Shard: *d, VShard: keyspace.Home}
	answer, err := a.resolveOutcome(ctx, p, &plan.Settle{Session: key.Session, First: key.First(), Last: key.Sequence - 1})
	if op.Unbatched && asksForTransaction(answer) {
		return nil, dberr.New(dberr.StatementCompletionUnknown, "the command's transaction may still be running at another gateway")
	}
	return unbatchLocked(answer), err
}

// asksForTransaction reports whether the response to an unbatched request asks for a transaction.
func asksForTransaction(answer []byte) bool {
	o, _, err := keyspace.NextOutcome(answer)
	return err == nil && o.Stop == keyspace.Locks && o.Done == 0
}

// unbatchLocked changes the outcomes that need a transaction from Locks to SendUnbatched, so that
// the other clients of the batch do not wait for the transaction.
func unbatchLocked(answer []byte) []byte {
	for at := answer; len(at) > 0; {
		o, rest, err := keyspace.NextOutcome(at)
		if err != nil {
			break // the listener detects the error when it decodes the response
		}
		if o.Stop == keyspace.Locks {
			at[0] = byte(keyspace.SendUnbatched)
		}
		at = rest
	}
	return answer
}
