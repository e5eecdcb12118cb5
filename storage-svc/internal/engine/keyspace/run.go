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
	// A turn stops once it has so many bytes of replies; a batch once it has, or has loaded and written, so many.
	turnReplies  = 256 << 10
	batchReplies = 4 << 20
	batchVolume  = 16 << 20
	// batchMillis is after how long it begins no further unit.
	batchMillis = 20
	// quickUnits is how many that take no time share a look at the clock, which costs a tenth of a GET.
	quickUnits = 32

	// An answer is remembered up to a length, which is greater if it has elements that are nowhere else.
	rememberedBytes = 16 << 10
	rememberedTaken = 3 << 20
)

// Run carries out a batch, and returns its answer.
func (st *Store) Run(ctx context.Context, c *catalog.Collection, op *plan.KeyspaceRun, propose Propose) ([]byte, error) {
	b := batch{op: op}
	defer func() {
		if b.long {
			<-st.long
		}
	}()
	for {
		err := st.step(ctx, c, propose, b.run)
		if err == nil {
			return b.answer, nil
		}
		if err := b.await(ctx, st, c, err); err != nil {
			return nil, err
		}
	}
}

// await readies another step after one that has failed, unless that is the batch's error.
func (b *batch) await(ctx context.Context, st *Store, c *catalog.Collection, err error) error {
	switch e := err.(type) {
	case *cut:
		b.cut = e
		return nil
	case notYet:
		b.patient = true
		return e.await(ctx)
	}
	switch err {
	case errUndecided, errLocks: // of a transaction that is about to end, perhaps
		b.asked = true
		return st.host.AwaitPrepared(ctx, c.ID)
	case command.ErrNotBrief:
		select {
		case st.long <- struct{}{}:
			b.long, b.room = true, make([]byte, min(b.expected, keyspace.MaxReply))
			for i := 0; i < len(b.room); i += 4 << 10 { // fresh memory is slow, and others need not wait for it
				b.room[i] = 0
			}
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// batch is a plan.KeyspaceRun under way.
type batch struct {
	op     *plan.KeyspaceRun
	answer []byte
	cut    *cut
	began  int64 // its step, by the shard's clock
	units  int
	// room is for a long reply, of which so many bytes are expected.
	room     []byte
	expected int
	// Of one that is Alone: it has waited for a load, for transactions, and for Store.long, which it has.
	patient, asked, long bool
}

// cut is a unit that has failed when it had changed something. The whole step is undone then, and taken
// again up to that unit, which spares all others a log of what they do.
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
	c.DB, c.Rights, c.Took, c.Buf = t, b.op.Rights, false, make([]byte, 0, min(int(*ratio*float64(len(b.op.Batch))), 64<<10)+32)
	if c.Spread, c.Brief = t.desc.Spread, keyspace.Brief; b.long {
		c.Brief, c.Buf = 0, b.room[:0]
	}
	defer c.Release()
	for i, rest := 0, b.op.Batch; len(rest) > 0; i++ {
		var turn keyspace.Turn
		var err error
		if turn, rest, err = keyspace.NextTurn(rest); err != nil {
			return err
		}
		at := len(c.Buf)
		c.Buf = append(c.Buf, make([]byte, keyspace.OutcomeHead)...)
		o, err := b.turn(t, i, turn)
		if err != nil {
			return err
		}
		c.Buf = o.Close(c.Buf, at)
	}
	b.answer, *ratio = c.Buf, max(float64(len(c.Buf))/float64(len(b.op.Batch)+1), *ratio*0.9)
	if len(c.Buf) <= rememberedBytes || c.Took && len(c.Buf) <= rememberedTaken {
		st.answer = c.Buf
	}
	return nil
}

// turn carries out the batch's turn i, as far as it can be.
func (b *batch) turn(t *table, i int, turn keyspace.Turn) (o keyspace.Outcome, err error) {
	st := t.st
	c, commands := &st.call, turn.Commands
	if b.op.Alone && turn.Flags&keyspace.Permit == 0 { // few batches are shared, but every client may come alone
		c.Brief = turnReplies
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
			o.Stop = keyspace.Again
			continue
		default:
			if o.Done >= fetched {
				fetched = o.Done + t.prefetch(commands[o.Done:])
			}
			changes := st.changes
			st.err, st.peeked, turn.Commands = nil, false, commands[o.Done:]
			if n, err = c.Unit(turn); err == nil {
				o.Done += n
				continue
			}
			if err != command.ErrBlocked && st.changes != changes {
				return o, &cut{i, o.Done, n, err}
			}
		}
		if err = b.stop(c, &o, turn.Flags, n, err); err != nil {
			return o, err
		}
	}
	return o, nil
}

// stop answers a unit of n bytes that has failed, unless its error is the batch's.
func (b *batch) stop(c *command.Call, o *keyspace.Outcome, flags keyspace.Flags, n int, err error) error {
	var undone command.Undone
	_, waits := err.(notYet)
	switch waits = waits || err == errUndecided || err == command.ErrNotBrief; {
	case err == command.ErrBlocked:
		o.Stop, o.Retry, o.Timeout = keyspace.Blocked, c.Retry, c.Timeout
	case errors.As(err, &undone):
		c.Error(string(undone))
		o.Done += n
	case err == command.ErrNotBrief && flags&keyspace.Permit == 0:
		o.Stop = keyspace.Long
	case b.op.Alone && (waits || err == errLocks && !b.asked):
		b.cut, b.expected = nil, keyspace.Brief+c.Left
		return err
	case waits:
		o.Stop = keyspace.Alone
	case err == errLocks:
		o.Stop = keyspace.Locks
	default:
		return err
	}
	return nil
}
