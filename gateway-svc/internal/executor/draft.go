package executor

import (
	"context"
	"errors"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/lock"
)

// afterTime is how long a statement goes on with what must not be left half done, even if its
// client has given up.
const afterTime = 15 * time.Second

// lockAltered takes PostgreSQL's locks for the changes of a block. A draft keeps others out by itself;
// by these it waits for those who are in, where a floor would end them.
func (x *execution) lockAltered(ctx context.Context, p *physical.Prepared) (err error) {
	if x.block == nil {
		return nil
	}
	x.txn() // by which it is known in deadlocks
	known := x.g.deps.Catalog.Current().Committed()
	p.EachAltered(x.view.snap, func(id catalog.ID, m lock.Mode) {
		if c := known.Collection(id); err == nil && c != nil && !c.IsView() && !catalog.IsTemp(c.Schema) {
			err = x.lockTable(ctx, c, m, false)
		}
	})
	if err != nil {
		return x.giveWay(ctx, err)
	}
	return x.stillPlanned(ctx, p)
}

// ongoing returns the transaction of the statement's block; nil if it has none yet.
func (x *execution) ongoing() *txn.Txn {
	b := x.block
	if b == nil {
		x.s.mu.Lock()
		b = x.s.block
		x.s.mu.Unlock()
	}
	return b.ongoing()
}

func (b *block) ongoing() *txn.Txn {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.txn
}

// draft makes a change that counts if the statement's block is committed.
func (x *execution) draft(ctx context.Context, c *catalog.Change) error {
	b, t := x.block, x.txn()
	b.mu.Lock()
	marks := make([]*txn.Mark, len(b.saved))
	for i := range b.saved {
		marks[i] = b.saved[i].mark
	}
	b.mu.Unlock()
	d, err := t.Draft(c, marks)
	if err != nil {
		return err
	}
	d.Begun, d.By = b.drafted.Load(), x.client()
	if err := x.askFor(ctx, t, &catalog.Change{Drafted: d}); err != nil {
		return err
	}
	if x.view.altered = true; x.view.snap.Viewer() != "" {
		b.drafted.Store(true)
	}
	t.ForgetDropped(x.view.snap)
	return nil
}

// askFor is ask for a transaction. That ends where the request may still be on its way: no savepoint
// would take back what comes after ROLLBACK TO.
func (x *execution) askFor(ctx context.Context, t *txn.Txn, c *catalog.Change) error {
	err := x.ask(ctx, c)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = ctx.Err()
	case dberr.CodeOf(err).Safety() == dberr.Unknown:
		err = dberr.New(dberr.SerializationFailure, "could not serialize access: membership did not answer")
	default:
		return err
	}
	return errors.Join(err, t.Rollback(ctx))
}

// revert takes back what a block has changed of the catalog since a savepoint.
func (x *execution) revert(ctx context.Context, b *block, t *txn.Txn, to *txn.Mark) error {
	back, before := t.Revert(to), x.view.snap
	if back == nil {
		return nil
	}
	err := x.askFor(ctx, t, &catalog.Change{Revert: back})
	if err != nil {
		return errors.Join(err, t.Rollback(ctx))
	}
	x.redraw(ctx, before)
	return x.givenUp(b)
}

// dropDraft ends the draft of a block that has failed and has no savepoint: others wait for it.
func (x *execution) dropDraft(b *block) {
	b.mu.Lock()
	t, saved := b.txn, len(b.saved) > 0
	b.mu.Unlock()
	if t.Drafted() && !saved {
		_ = t.Rollback(context.Background()) // else its anchor gives it up
	}
}

// givenUp fails if the changes that a block has made have left the catalog.
func (x *execution) givenUp(b *block) error {
	if b != nil && b.drafted.Load() && x.view.snap.Viewer() == "" {
		return catalog.ErrGivenUp
	}
	return nil
}

// settleDraft waits until the catalog knows how a transaction has ended, so that the session's next
// statement finds it so at whatever gateway. It gets there without this one, too.
func (x *execution) settleDraft(ctx context.Context, t *txn.Txn) {
	if !t.Drafted() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), afterTime)
	defer cancel()
	before := x.view.snap
	if err := x.ask(ctx, &catalog.Change{Settled: new(t.DraftID())}); err != nil {
		x.warn(dberr.Warning, "the transaction has ended, but the tables that it has changed are locked until membership hears of it")
	}
	x.redraw(ctx, before)
}

// redraw has gateways forget what they drew of sequences by options that were taken back.
func (x *execution) redraw(ctx context.Context, before *catalog.Snapshot) {
	for _, r := range catalog.Changes(before, x.view.snap) {
		c, ok := r.Value.(*catalog.Collection)
		if !ok || r.Kind != catalog.Collections.Name() || c.Sequence == nil || c.Life != catalog.InUse {
			continue
		}
		if was := before.Collection(c.ID); was != nil && *was.Sequence != *c.Sequence {
			if err := x.g.deps.Sequences.Keep(ctx, c.ID); err != nil {
				x.g.log.Warn("values of a sequence may follow options that were rolled back", "sequence", c.Name, "error", err)
			}
		}
	}
}
