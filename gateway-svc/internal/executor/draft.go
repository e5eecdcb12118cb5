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

// cleanupTimeout is how long a statement continues with work that must not be left half done, even if
// its client has canceled it.
const cleanupTimeout = 15 * time.Second

// lockAltered takes the table locks that PostgreSQL takes for DDL in a transaction block.
// Uncommitted DDL already keeps new transactions away from the table. The locks make it wait for
// transactions that are using the table, which raising the minimum schema version would otherwise
// abort.
func (x *execution) lockAltered(ctx context.Context, p *physical.Prepared) error {
	if x.block == nil {
		return nil
	}
	if err := x.lockAlteredTables(ctx, p); err != nil {
		return err
	}
	return x.stillPlanned(ctx, p)
}

// lockAlteredTables is lockAltered without the check that the plan is still valid.
func (x *execution) lockAlteredTables(ctx context.Context, p *physical.Prepared) (err error) {
	x.txn() // Deadlock detection identifies the block by its transaction.
	known := x.g.deps.Catalog.Current().Committed()
	p.EachAltered(x.view.snap, func(id catalog.ID, m lock.Mode) {
		if c := known.Collection(id); err == nil && c != nil && !c.IsView() && !catalog.IsTemp(c.Schema) {
			err = x.lockTable(ctx, c, m, false)
		}
	})
	if err != nil {
		return x.failAfterLockError(ctx, err)
	}
	return nil
}

// openTxn returns the transaction of the statement's block, or nil if none has begun.
func (x *execution) openTxn() *txn.Txn {
	b := x.block
	if b == nil {
		x.s.mu.Lock()
		b = x.s.block
		x.s.mu.Unlock()
	}
	return b.openTxn()
}

func (b *block) openTxn() *txn.Txn {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.txn
}

// applyUncommitted records an uncommitted catalog change, which takes effect if the statement's block commits.
func (x *execution) applyUncommitted(ctx context.Context, c *catalog.Change) error {
	b, t := x.block, x.txn()
	b.mu.Lock()
	marks := make([]*txn.Savepoint, len(b.saved))
	for i := range b.saved {
		marks[i] = b.saved[i].mark
	}
	b.mu.Unlock()
	d, err := t.Draft(c, marks)
	if err != nil {
		return err
	}
	d.Begun, d.By = b.drafted.Load(), x.catalogClient()
	before := x.view.snap
	if err := x.sendTxnChange(ctx, t, &catalog.Change{Drafted: d}); err != nil {
		return err
	}
	if x.view.altered = true; x.view.snap.Viewer() != "" {
		b.drafted.Store(true)
	}
	t.ForgetDropped(x.view.snap)
	return b.checkRestartedCapture(before, x.view.snap)
}

// sendTxnChange sends a catalog change that belongs to a transaction. If the request may still be in
// flight after an error, it rolls back the whole transaction, because a change that arrives after
// ROLLBACK TO would not be undone.
func (x *execution) sendTxnChange(ctx context.Context, t *txn.Txn, c *catalog.Change) error {
	err := x.sendChange(ctx, c)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = ctx.Err()
	case dberr.CodeOf(err).Safety() == dberr.Unknown:
		err = dberr.New(dberr.SerializationFailure, "could not serialize access: the membership service did not respond")
	default:
		return err
	}
	return errors.Join(err, t.Rollback(ctx))
}

// revertCatalogChanges undoes the catalog changes that a block has made since a savepoint.
func (x *execution) revertCatalogChanges(ctx context.Context, b *block, t *txn.Txn, to *txn.Savepoint) error {
	back, before := t.Revert(to), x.view.snap
	if back == nil {
		return nil
	}
	err := x.sendTxnChange(ctx, t, &catalog.Change{Revert: back})
	if err != nil {
		return errors.Join(err, t.Rollback(ctx))
	}
	x.discardRevertedSequenceValues(ctx, before)
	return x.checkDDLAborted(b)
}

// abortFailedDDL rolls back the uncommitted DDL of a failed block that has no savepoint, because other
// sessions are waiting for it.
func (x *execution) abortFailedDDL(b *block) {
	b.mu.Lock()
	t, saved := b.txn, len(b.saved) > 0
	b.mu.Unlock()
	if t.Drafted() && !saved {
		_ = t.Rollback(context.Background()) // If this fails, the primary shard aborts the transaction.
	}
}

// checkDDLAborted fails if the block's uncommitted DDL has been removed from the catalog.
func (x *execution) checkDDLAborted(b *block) error {
	if b != nil && b.drafted.Load() && x.view.snap.Viewer() == "" {
		return catalog.ErrDraftAborted
	}
	return nil
}

// finalizeDDL waits until the catalog reflects the outcome of a transaction, so that the session's
// next statement sees it on any gateway. The catalog would eventually learn the outcome without
// this call.
func (x *execution) finalizeDDL(ctx context.Context, t *txn.Txn) {
	if !t.Drafted() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	before := x.view.snap
	if err := x.sendChange(ctx, &catalog.Change{Settled: new(t.DraftID())}); err != nil {
		x.warn(dberr.Warning, "the transaction has ended, but the tables that it changed stay locked until the membership service learns its outcome")
	}
	x.discardRevertedSequenceValues(ctx, before)
}

// discardRevertedSequenceValues makes gateways discard the sequence values that they allocated under options that were
// rolled back.
func (x *execution) discardRevertedSequenceValues(ctx context.Context, before *catalog.Snapshot) {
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
