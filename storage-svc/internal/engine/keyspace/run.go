package keyspace

import (
	"cmp"
	"context"
	"errors"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

const (
	// A segment stops when its replies exceed turnReplies. A batch stops when its replies exceed
	// batchReplies, or when it has loaded and written more than batchVolume.
	turnReplies  = 256 << 10
	batchReplies = 4 << 20
	batchVolume  = 16 << 20
	// batchMillis is the running time after which a batch starts no more units.
	batchMillis = 20
	// quickUnits is the number of cheap units that share one clock read, which costs a tenth of a
	// GET.
	quickUnits = 32

	// A response is stored for retries only up to a size limit. The limit is higher if the response
	// contains popped elements, which exist nowhere else.
	rememberedBytes = 16 << 10
	rememberedTaken = 3 << 20
)

// Run executes a batch and returns its response.
func (st *Store) Run(ctx context.Context, c *catalog.Collection, op *plan.KeyspaceRun, propose Propose) ([]byte, error) {
	b := batch{op: op}
	defer func() {
		if b.long {
			<-st.long
		}
	}()
	for {
		err := st.runStep(ctx, c, propose, b.run)
		if err == nil {
			return b.answer, nil
		}
		if err := b.prepareRetry(ctx, st, c, err); err != nil {
			return nil, err
		}
	}
}

// prepareRetry prepares to retry after a failed step, waiting if necessary. It returns an error if the
// batch has failed.
func (b *batch) prepareRetry(ctx context.Context, st *Store, c *catalog.Collection, err error) error {
	switch e := err.(type) {
	case *cut:
		b.cut = e
		return nil
	case notYet:
		b.patient = true
		return e.await(ctx)
	}
	switch err {
	case errUndecided, errLocks: // the transaction may be about to end
		b.asked = true
		return st.host.AwaitPrepared(ctx, c.ID)
	case command.ErrReplyTooLarge:
		select {
		case st.long <- struct{}{}:
			b.long, b.replyBuf = true, make([]byte, min(b.expected, keyspace.MaxReply))
			for i := 0; i < len(b.replyBuf); i += 4 << 10 { // fault in the pages now, outside the step
				b.replyBuf[i] = 0
			}
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// batch is the state of a running plan.KeyspaceRun.
type batch struct {
	op     *plan.KeyspaceRun
	answer []byte
	cut    *cut
	began  int64 // start of the current step, by the shard's clock
	units  int
	// replyBuf is a preallocated buffer for a large reply, and expected is that reply's estimated size.
	replyBuf []byte
	expected int
	// These apply to an unbatched request. patient is set once it has waited for a load, asked once
	// it has waited for transactions, and long while it holds Store.long.
	patient, asked, long bool
}

// cut identifies a unit that failed after it had made changes. The whole step is then rolled back
// and repeated up to that unit, so units that succeed need no undo log.
type cut struct {
	turn, at, length int
	err              error
}

func (c *cut) Error() string { return c.err.Error() }

func (b *batch) run(t *table) error {
	st := t.st
	st.first, st.last, st.patient, st.awaited = b.op.First, b.op.Last, b.patient, b.asked
	b.began = 0
	c, ratio := &st.call, &st.ratios[0]
	if b.op.Writes {
		ratio = &st.ratios[1]
	}
	c.DB, c.Privileges, c.RemovedData, c.Buf = t, b.op.Privileges, false, make([]byte, 0, min(int(*ratio*float64(len(b.op.Batch))), 64<<10)+32)
	if c.Spread, c.ReplyLimit = t.desc.Spread, keyspace.LargeReplyBytes; b.long {
		c.ReplyLimit, c.Buf = 0, b.replyBuf[:0]
	}
	defer c.Release()
	for i, rest := 0, b.op.Batch; len(rest) > 0; i++ {
		var turn keyspace.Segment
		var err error
		if turn, rest, err = keyspace.NextSegment(rest); err != nil {
			return err
		}
		at := len(c.Buf)
		c.Buf = append(c.Buf, make([]byte, keyspace.OutcomeHead)...)
		o, err := b.runSegment(t, i, turn)
		if err != nil {
			return err
		}
		c.Buf = o.Close(c.Buf, at)
	}
	b.answer, *ratio = c.Buf, max(float64(len(c.Buf))/float64(len(b.op.Batch)+1), *ratio*0.9)
	if len(c.Buf) <= rememberedBytes || c.RemovedData && len(c.Buf) <= rememberedTaken {
		st.answer = c.Buf
	}
	return nil
}

// runSegment executes as much as possible of the batch's segment i.
func (b *batch) runSegment(t *table, i int, turn keyspace.Segment) (o keyspace.Outcome, err error) {
	st := t.st
	c, commands := &st.call, turn.Commands
	if b.op.Unbatched && turn.Flags&keyspace.AllowLargeReply == 0 { // shared batches are few, but every client may send an unbatched request
		c.ReplyLimit = turnReplies
	}
	for begin, fetched := len(c.Buf), 0; o.Stop == keyspace.Finished && o.Done < len(commands); {
		var n int
		if b.units++; b.began == 0 || !c.Quick() || b.units%quickUnits == 0 {
			st.now = st.host.Now()
			b.began = cmp.Or(b.began, st.now)
		}
		switch {
		case b.cut != nil && i == b.cut.turn && o.Done == b.cut.at:
			n, err = b.cut.length, b.cut.err
		case b.cut != nil && (i > b.cut.turn || i == b.cut.turn && o.Done > b.cut.at),
			len(c.Buf)-begin > turnReplies || len(c.Buf) > batchReplies || st.volume > batchVolume || b.cut == nil && st.now-b.began > batchMillis:
			o.Stop = keyspace.Resend
			continue
		default:
			if o.Done >= fetched {
				fetched = o.Done + t.prefetch(commands[o.Done:])
			}
			changes := st.changes
			st.err, st.peeked, turn.Commands = nil, false, commands[o.Done:]
			if n, err = c.RunGroup(turn); err == nil {
				o.Done += n
				continue
			}
			if err != command.ErrBlocked && st.changes != changes {
				return o, &cut{i, o.Done, n, err}
			}
		}
		if err = b.handleUnitFailure(c, &o, turn.Flags, n, err); err != nil {
			return o, err
		}
	}
	return o, nil
}

// handleUnitFailure converts the failure of a unit of n bytes to an outcome. It returns an error if the whole
// step must fail.
func (b *batch) handleUnitFailure(c *command.Call, o *keyspace.Outcome, flags keyspace.Flags, n int, err error) error {
	var undone command.Undone
	_, waits := err.(notYet)
	switch waits = waits || err == errUndecided || err == command.ErrReplyTooLarge; {
	case err == command.ErrBlocked:
		o.Stop, o.Retry, o.Timeout = keyspace.Blocked, c.Retry, c.Timeout
	case errors.As(err, &undone):
		c.Error(string(undone))
		o.Done += n
	case err == command.ErrReplyTooLarge && flags&keyspace.AllowLargeReply == 0:
		o.Stop = keyspace.Long
	case b.op.Unbatched && (waits || err == errLocks && !b.asked):
		b.cut, b.expected = nil, keyspace.LargeReplyBytes+c.Left
		return err
	case waits:
		o.Stop = keyspace.SendUnbatched
	case err == errLocks:
		o.Stop = keyspace.Locks
	default:
		return err
	}
	return nil
}
