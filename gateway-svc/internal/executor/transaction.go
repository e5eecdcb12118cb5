package executor

import (
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
)

// runTransactionControl runs BEGIN, COMMIT and the other transaction control statements.
func (x *execution) runTransactionControl(ctx context.Context, t *ast.Transaction) error {
	x.s.mu.Lock()
	b := x.s.block
	x.s.mu.Unlock()
	if b != nil && b.hasFailed() {
		switch t.Kind {
		case ast.Commit, ast.Rollback, ast.RollbackTo:
		default:
			return errInFailed
		}
	}
	switch t.Kind {
	case ast.Begin:
		return x.beginBlock(b, t)
	case ast.Commit:
		return x.endBlock(ctx, b, t, true)
	case ast.Rollback:
		return x.endBlock(ctx, b, t, false)
	case ast.Savepoint:
		return x.createSavepoint(b, t.Name)
	case ast.Release:
		return x.releaseSavepoint(b, t.Name)
	case ast.RollbackTo:
		return x.rollbackTo(ctx, b, t.Name)
	}
	return dberr.New(dberr.ObjectNotInPrerequisiteState, "prepared transactions are disabled").
		WithHint("NodeDB does not support client-controlled two-phase commit.")
}

func (x *execution) warn(code dberr.Code, message string) {
	x.res.Notices = append(x.res.Notices, rpcclient.Notice{
		Severity: "WARNING", SQLState: code.SQLState(), Message: message,
	})
}

// beginBlock starts a transaction block, or turns an implicit block into an explicit one.
func (x *execution) beginBlock(b *block, t *ast.Transaction) error {
	x.res.Tag = "BEGIN"
	if t.Start {
		x.res.Tag = "START TRANSACTION"
	}
	options := x.view.beginOptions()
	if b != nil {
		options = b.options
	}
	if err := applyModes(&options, t.Modes); err != nil {
		return err
	}
	if b == nil {
		x.s.mu.Lock()
		x.s.block = &block{began: clock.Now(), options: options}
		x.s.mu.Unlock()
		return nil
	}
	if !b.implicit {
		x.warn(dberr.ActiveTransaction, "there is already a transaction in progress")
	}
	x.s.mu.Lock()
	b.implicit = false
	x.s.mu.Unlock()
	return b.setOptions(options)
}

// applyModes updates o with the transaction modes in m.
func applyModes(o *beginOptions, m ast.TxnModes) error {
	switch m.Isolation {
	case ast.ReadCommitted, ast.ReadUncommitted:
		o.level = txn.ReadCommitted
	case ast.RepeatableRead:
		o.level = txn.RepeatableRead
	case ast.Serializable:
		o.level = txn.Serializable
	}
	if m.Isolation != ast.IsolationUnset {
		o.uncommitted = m.Isolation == ast.ReadUncommitted
	}
	if m.ReadOnly != ast.Unset {
		o.readOnly = m.ReadOnly == ast.Yes
	}
	if m.AsOf != nil {
		return dberr.New(dberr.FeatureNotSupported, "AS OF SYSTEM TIME of a transaction is not supported").
			WithHint("Use it in each SELECT.")
	}
	return nil
}

// setOptions changes the modes of an open block. After its first query, the only change allowed is
// to make it read-only.
func (b *block) setOptions(o beginOptions) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if o == b.options {
		return nil
	}
	if b.txn != nil || b.ran > 0 {
		if o.levelName() != b.options.levelName() {
			return dberr.New(dberr.ActiveTransaction, "SET TRANSACTION ISOLATION LEVEL must be called before any query")
		}
		if !o.readOnly {
			return dberr.New(dberr.ActiveTransaction, "transaction read-write mode must be set before any query")
		}
	}
	b.options = o
	return nil
}

// endBlock runs COMMIT or ROLLBACK.
func (x *execution) endBlock(ctx context.Context, b *block, t *ast.Transaction, commit bool) error {
	x.res.Tag = "ROLLBACK"
	if commit {
		x.res.Tag = "COMMIT"
	}
	if b == nil || b.implicit && t.Chain {
		if t.Chain {
			return dberr.New(dberr.NoActiveTransaction, "%s AND CHAIN can only be used in transaction blocks", x.res.Tag)
		}
		x.warn(dberr.NoActiveTransaction, "there is no transaction in progress")
		return nil
	}
	if b.implicit {
		x.warn(dberr.NoActiveTransaction, "there is no transaction in progress")
	}
	options := b.options
	var err error
	if commit && !b.hasFailed() {
		err = x.commitBlock(ctx, b)
	} else {
		x.res.Tag = "ROLLBACK"
		err = x.rollbackBlock(ctx, b)
	}
	if err == nil {
		err = x.cleanUpAfterBlock(ctx, t.Chain)
	}
	if err == nil && t.Chain {
		x.s.mu.Lock()
		x.s.block = &block{began: clock.Now(), options: options}
		x.s.mu.Unlock()
	}
	return err
}

// detachBlock detaches the block from the session.
func (x *execution) detachBlock(b *block) {
	x.s.mu.Lock()
	defer x.s.mu.Unlock()
	if x.s.block == b {
		x.s.block = nil
	}
}

// commitBlock commits the block's transaction. The block ends whatever the outcome.
func (x *execution) commitBlock(ctx context.Context, b *block) (err error) {
	if err := panics.Catch(func() error { return x.finishDeferredWork(ctx, b) }); err != nil {
		return errors.Join(err, x.rollbackBlock(ctx, b))
	}
	if t := b.openTxn(); t != nil { // Do all waiting first, before notifications are announced and leases are checked.
		t.WaitAtMost(x.view.durationSetting("lock_timeout"))
		if err := t.Ready(ctx); err != nil {
			err = x.concealValues(err) // Do this while the role that the block has set is still in effect.
			return errors.Join(err, x.rollbackBlock(ctx, b))
		}
	}
	decide := x.g.announceBlock(b)
	defer func() { decide(err) }()
	defer panics.Recover(&err) // Without an error, decide would deliver the notifications.
	defer x.g.deps.Locks.End(&b.locks)
	if err := x.g.deps.Locks.Check(ctx, &b.locks); err != nil {
		return errors.Join(err, x.rollbackBlock(ctx, b))
	}
	counters := b.counterStates()
	if err := errors.Join(x.checkDDLAborted(b), x.advanceSequencesToCounters(ctx, counters)); err != nil {
		return errors.Join(err, x.rollbackBlock(ctx, b))
	}
	x.detachBlock(b)
	b.routineCursors().CloseSince(0)
	b.mu.Lock()
	t, trail := b.txn, b.trail
	b.txn, b.trail = nil, nil
	b.mu.Unlock()
	if t != nil {
		narrows := x.commitRemovesAccess(t)
		defer func() {
			if trail.recordCommitOutcome(ctx, err); narrows && err == nil {
				x.confirmDraft(ctx, t.DraftID())
			}
		}()
		defer x.finalizeDDL(ctx, t)
		t.SetIdempotencyKey(x.idempotencyKey(), x.affected)
		if err := t.Commit(ctx); err != nil {
			err = x.concealValues(err)
			x.view.finalizeSettings(b, false)
			return err
		}
	}
	x.view.finalizeSettings(b, true)
	x.publishCounters(ctx, counters)
	x.reportBlockRows(b)
	return nil
}

// finishDeferredWork fires the deferred triggers of a block that is about to commit, writes the markers
// of its DDL, and adds the notifications of routines to it.
func (x *execution) finishDeferredWork(ctx context.Context, b *block) error {
	defer func(outer *block) { x.block = outer }(x.block)
	x.block = b
	if err := x.fireDeferredTriggers(ctx, b, true); err != nil {
		return err
	}
	if err := x.writeLogMarkers(ctx, b); err != nil {
		return err
	}
	return x.moveNotificationsToBlock()
}

// rollbackBlock ends the block and undoes its writes, settings and locks.
func (x *execution) rollbackBlock(ctx context.Context, b *block) error {
	defer x.g.deps.Locks.End(&b.locks)
	x.detachBlock(b)
	x.view.finalizeSettings(b, false)
	x.setReceipts("")
	defer x.finalizeDDL(ctx, b.openTxn())
	return b.rollback(ctx)
}

func needBlock(b *block, what string) error {
	if b == nil || b.implicit {
		return dberr.New(dberr.NoActiveTransaction, "%s can only be used in transaction blocks", what)
	}
	return nil
}

func (x *execution) createSavepoint(b *block, name string) error {
	if err := needBlock(b, "SAVEPOINT"); err != nil {
		return err
	}
	x.pushSavepoint(b, name)
	return x.setTag("SAVEPOINT")
}

// pushSavepoint sets a savepoint and returns its index. That of an EXCEPTION block has no name.
func (x *execution) pushSavepoint(b *block, name string) int {
	mark := b.transaction(x.g.deps.Coordinator).Savepoint()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.saved = append(b.saved, savepoint{
		name: name, mark: mark, wrote: b.wrote, changes: len(b.changes), counters: len(b.counters), raised: len(b.raised.All()),
		locks: x.g.deps.Locks.Savepoint(&b.locks), audited: b.trail.currentStep(), cursors: b.cursors.Opened(), readOnly: b.options.readOnly,
		issued: b.issued, held: x.receipts(),
	})
	return len(b.saved) - 1
}

// popSavepoints releases the savepoints from the given index on.
func (b *block) popSavepoints(from int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.options.readOnly = b.saved[from].readOnly
	b.dropSavepoints(from)
}

func (b *block) findSavepoint(name string) int {
	for i := len(b.saved) - 1; i >= 0; i-- {
		if b.saved[i].name == name {
			return i
		}
	}
	return -1
}

func noSavepoint(name string) error {
	return dberr.New(dberr.InvalidSavepoint, "savepoint \"%s\" does not exist", name)
}

func (x *execution) releaseSavepoint(b *block, name string) error {
	if err := needBlock(b, "RELEASE SAVEPOINT"); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	i := b.findSavepoint(name)
	if i < 0 {
		return noSavepoint(name)
	}
	b.options.readOnly = b.saved[i].readOnly
	b.dropSavepoints(i)
	x.res.Tag = "RELEASE"
	return nil
}

// dropSavepoints discards the savepoints from the given index on. The caller holds b.mu.
func (b *block) dropSavepoints(from int) {
	for i := from; i < len(b.saved) && b.txn != nil; i++ { // The session may have ended under a routine.
		b.txn.ReleaseSavepoint()
	}
	b.saved = b.saved[:from]
}

// restartTransaction gives the block a new transaction, which inherits the savepoints and the SET CONSTRAINTS
// modes of the old one. The caller holds b.mu.
func (b *block) restartTransaction(c *txn.Coordinator) {
	old := b.txn
	b.beginTxn(c)
	for i := range b.saved {
		b.saved[i].mark = b.txn.SavepointLike(b.saved[i].mark)
	}
	if old != nil {
		b.txn.ConstrainLike(old)
	}
}

// rollBackToLastSavepoint rolls back to the last savepoint after a statement has failed. Those writes can no longer
// commit, and other sessions may be waiting for their rows.
func (b *block) rollBackToLastSavepoint(ctx context.Context) {
	if b == nil {
		return
	}
	b.mu.Lock()
	n := len(b.saved)
	if n == 0 || b.txn == nil {
		b.mu.Unlock()
		return
	}
	mark, t := b.saved[n-1].mark, b.txn
	b.mu.Unlock()
	// An error is ignored here, because it recurs at ROLLBACK TO.
	t.RollbackTo(context.WithoutCancel(ctx), mark)
}

// rollbackTo runs ROLLBACK TO SAVEPOINT. The savepoint remains.
func (x *execution) rollbackTo(ctx context.Context, b *block, name string) error {
	if err := needBlock(b, "ROLLBACK TO SAVEPOINT"); err != nil {
		return err
	}
	b.mu.Lock()
	i := b.findSavepoint(name)
	b.mu.Unlock()
	if i < 0 {
		return noSavepoint(name)
	}
	x.res.Tag = "ROLLBACK"
	defer x.setReceipts("") // The client may have processed its events after the savepoint.
	return x.rollbackToSavepoint(ctx, b, i)
}

// rollbackToSavepoint undoes everything since the savepoint with index i, which remains.
func (x *execution) rollbackToSavepoint(ctx context.Context, b *block, i int) error {
	b.mu.Lock()
	b.dropSavepoints(i + 1)
	to, t, trail, audited := b.saved[i], b.txn, b.trail, b.trail.currentStep()
	b.cursors.CloseSince(to.cursors)
	b.mu.Unlock()
	if t == nil {
		return errClosed
	}
	if err := t.RollbackTo(ctx, to.mark); err != nil {
		return err
	}
	if audited > to.audited { // Otherwise the audit log would show these statements as committed.
		if err := trail.recordOutcomeAfter(ctx, to.audited, audit.RolledBack); err != nil {
			return err
		}
	}
	if err := x.revertCatalogChanges(ctx, b, t, to.mark); err != nil {
		return err
	}
	b.mu.Lock()
	b.bad, b.wrote, b.counters = false, to.wrote, b.counters[:to.counters]
	b.raised.Keep(to.raised)
	b.options.readOnly, b.issued = to.readOnly, to.issued
	b.mu.Unlock()
	x.setReceipts(to.held)
	x.view.undoSettings(b, to.changes)
	x.g.deps.Locks.RollbackTo(&b.locks, to.locks)
	return nil
}
