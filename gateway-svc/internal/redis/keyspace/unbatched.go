package keyspace

import (
	"context"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// executeUnbatched executes the next unit of a segment in a spread keyspace, unbatched, so the unit may wait
// for what it needs.
func (b *batch) executeUnbatched(ctx context.Context, t *segment) {
	if t.outcome.Stop == keyspace.Finished {
		return
	}
	var r route
	unit := t.remaining()
	if err := r.computeFor(&b.access, unit); err != nil {
		b.recordReply(t, len(t.Commands), failureReply(err))
		return
	}
	unit.Commands = unit.Commands[:r.size]
	switch o, err := b.executeRoute(ctx, &r, unit); {
	case err != nil:
		b.recordReply(t, t.outcome.Done+len(unit.Commands), failureReply(err))
	case o.Stop == keyspace.Finished:
		b.recordReply(t, t.outcome.Done+len(unit.Commands), o.Replies)
	default:
		t.recordStop(&o)
	}
}

// executeRoute executes a unit according to its route, and routes it again if a shard was split.
func (b *batch) executeRoute(ctx context.Context, r *route, unit keyspace.Segment) (o keyspace.Outcome, err error) {
	switch r.strategy {
	case echoed:
		return keyspace.Outcome{Replies: r.args[1]}, nil
	case byShard:
		return b.byShard(ctx, r.splitByShard(&b.access), unit.Flags), nil
	case keyByKey:
		return b.keyByKey(ctx, r, unit)
	case allShards:
		replies := b.runOnVShardRange(ctx, r, unit, 0, catalog.VShards-1)
		if slices.ContainsFunc(replies, func(reply []byte) bool { return reply == nil }) {
			return keyspace.Outcome{Stop: keyspace.Long}, nil
		}
		return keyspace.Outcome{Replies: b.mergeReplies(r, replies)}, nil
	case transaction:
		return b.runTransaction(ctx, unit, new(wire.Idempotency))
	}
	switch o, err = b.sendUnbatched(ctx, deferDeadline(), r, r.shard, unit); {
	case err == errDeferred: // nothing was executed, and only the listener knows whether the client is still connected
		return keyspace.Outcome{Stop: keyspace.SendUnbatched}, nil
	case err == nil && o.Stop == keyspace.Locks:
		return b.runTransaction(ctx, unit, new(wire.Idempotency))
	case err == nil:
		return o, nil
	}
	if err = b.refreshForRetry(ctx, err, b.attempt); err == nil {
		err = r.computeFor(&b.access, unit)
	}
	if b.attempt++; err != nil {
		return o, err
	}
	return b.executeRoute(ctx, r, unit)
}

func (b *batch) sendUnbatched(ctx context.Context, until time.Time, r *route, d *catalog.Shard, unit keyspace.Segment) (keyspace.Outcome, error) {
	op := plan.KeyspaceRun{Batch: unit.Append(nil), Writes: b.writes && r.does&command.Writes != 0, Unbatched: true}
	answer, err := b.runOnShard(ctx, until, d, op, new(wire.Idempotency))
	if err != nil {
		return keyspace.Outcome{}, err
	}
	o, _, err := keyspace.NextOutcome(answer)
	if err != nil {
		return o, unknownOutcomeError(err)
	}
	return o, nil
}

// askEach calls f to execute each of the n per-shard parts of a unit. f returns the size of the
// reply. With the AllowLargeReply flag the replies may be large, so the parts run sequentially and
// stop once the total exceeds maxReply.
func (b *batch) askEach(flags keyspace.Flags, n int, f func(i int) int) {
	if flags&keyspace.AllowLargeReply == 0 {
		runConcurrently(n, func(i int) { f(i) })
		return
	}
	for i, size := 0, 0; i < n && size <= b.maxReply; i++ {
		size += f(i)
	}
}

func (b *batch) byShard(ctx context.Context, c *cut, flags keyspace.Flags) keyspace.Outcome {
	pieces, replies := make([]piece, len(c.commands)), make([][]byte, len(c.commands))
	b.askEach(flags, len(pieces), func(i int) int {
		pieces[i].command = c.commands[i]
		b.replied.Add(-b.shallowCopy().fillGaps(ctx, flags, []*piece{&pieces[i]}, c.writes))
		replies[i] = pieces[i].reply
		return len(replies[i])
	})
	for _, p := range pieces {
		if p.stop != nil {
			return *p.stop
		}
	}
	return keyspace.Outcome{Replies: b.mergeCut(c, replies)}
}

// keyByKey pops from the first key that has data. If a key receives data after it was tried, the
// result is the same as if the data had arrived slightly later.
func (b *batch) keyByKey(ctx context.Context, r *route, unit keyspace.Segment) (o keyspace.Outcome, err error) {
	var one route
	for _, key := range r.keys {
		try := keyspace.Segment{Flags: unit.Flags, Commands: r.withKey(key)}
		if err = one.computeFor(&b.access, try); err == nil {
			o, err = b.executeRoute(ctx, &one, try)
		}
		if err != nil || o.Stop != keyspace.Blocked {
			return o, err
		}
	}
	o.Retry = unit.Commands
	return o, nil
}

// runOnVShardRange executes a unit on all shards in a range of vshards and returns their replies. A reply is
// nil if it needs the AllowLargeReply flag.
func (b *batch) runOnVShardRange(ctx context.Context, r *route, unit keyspace.Segment, first, last uint16) [][]byte {
	shards := slices.DeleteFunc(slices.Clone(b.snap.Shards()), func(d catalog.Shard) bool { return d.First < first || d.Last > last })
	if len(shards) == 0 {
		return [][]byte{failureReply(dberr.New(dberr.NoLeader, "no shard owns vshard %d", first))}
	}
	replies := make([][][]byte, len(shards))
	b.askEach(unit.Flags, len(shards), func(i int) (size int) {
		replies[i] = b.shallowCopy().sweepAt(ctx, r, unit, &shards[i])
		for _, reply := range replies[i] {
			size += len(reply)
		}
		return size
	})
	return slices.Concat(replies...)
}

// sweepAt returns the reply of one shard, or the replies of the shards that it was split into.
func (b *batch) sweepAt(ctx context.Context, r *route, unit keyspace.Segment, d *catalog.Shard) [][]byte {
	for waited := range maxConflictRetries {
		o, err := b.sendUnbatched(ctx, time.Time{}, r, d, unit)
		switch {
		case err != nil:
			if err = b.refreshForRetry(ctx, err, b.attempt); err == nil {
				b.attempt++
				return b.runOnVShardRange(ctx, r, unit, d.First, d.Last)
			}
		case o.Stop == keyspace.Finished:
			return [][]byte{o.Replies}
		case o.Stop == keyspace.Long:
			return [][]byte{nil}
		default:
			err = waitBeforeRetry(ctx, waited)
		}
		if err != nil {
			return [][]byte{failureReply(err)}
		}
	}
	return [][]byte{failureReply(errKeptLocked)}
}
