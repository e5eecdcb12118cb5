package executor

import (
	"context"
	"errors"
	"slices"

	"nodedb.internal/gateway-svc/internal/locks"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/lock"
)

// lockHolder returns the owner of the locks that last until the statement's transaction ends.
func (x *execution) lockHolder() *locks.Holder {
	if x.block != nil {
		return &x.block.locks
	}
	return &x.locks
}

func (x *execution) lockRequest(k lock.Key, m lock.Mode) lock.Request {
	return lock.Request{Key: k, Mode: m, Session: x.req.Session.ID.Short(), PID: x.req.Session.PID}
}

func (x *execution) tableLockRequest(id catalog.ID, m lock.Mode, implicit bool) lock.Request {
	c := x.lockRequest(lock.Key{Space: lock.Table, Number: uint64(id)}, m)
	c.Implicit = implicit
	return c
}

// lockWait returns the options with which the statement waits for a lock.
func (x *execution) lockWait(nowait bool) locks.WaitOptions {
	p := locks.WaitOptions{NoWait: nowait, Timeout: x.view.durationSetting("lock_timeout"), StartTime: clock.Now().UnixMicro()}
	t := x.within
	if b := x.block; b != nil {
		b.mu.Lock()
		t, p.StartTime = b.txn, b.began.UnixMicro()
		b.mu.Unlock()
	}
	if t != nil {
		p.Txn, p.StartTime = t.Waiter()
	}
	return p
}

// lockTables runs LOCK TABLE. It takes no snapshot, so that a later snapshot includes the writes
// that it waited for.
func (x *execution) lockTables(ctx context.Context, s *ast.LockTable) error {
	if x.block == nil {
		return needBlock(nil, "LOCK TABLE")
	}
	for i := range s.Tables {
		if err := x.lockNamed(ctx, s.Tables[i].Name, lock.ModeOf(s.Mode), s.NoWait); err != nil {
			return x.failAfterLockError(ctx, err)
		}
	}
	return x.setTag("LOCK TABLE")
}

// lockNamed locks a relation by name. It repeats the lookup after locking, because the name may
// then refer to another table.
func (x *execution) lockNamed(ctx context.Context, n ast.Name, m lock.Mode, nowait bool) error {
	for locked := catalog.ID(0); ; x.view.useSnapshot(x.g.deps.Catalog.Current()) {
		// Do not wait for uncommitted DDL in the lookup. Its transaction also holds a table lock, and
		// NOWAIT applies to that.
		c, err := x.view.findCollection(n)
		if err != nil && (c == nil || locked != 0) {
			if c, err = x.view.resolveTable(ctx, n); err != nil {
				return err
			}
		}
		if c.ID == locked {
			return nil
		}
		if !isLockable(c) {
			return dberr.New(dberr.WrongObjectType, "cannot lock relation \"%s\"", c.Name).
				WithDetail("This operation is not supported for %ss.", c.Kind())
		}
		if err := x.mayLock(c, m, "", map[[2]string]bool{}); err != nil {
			return err
		}
		if err := x.lockTable(ctx, c, m, nowait); err != nil {
			return err
		}
		locked = c.ID
	}
}

func isLockable(c *catalog.Collection) bool { return c.Kind() == "table" || c.Kind() == "view" }

// lockTable locks a table until the transaction ends. For a view, it also locks all relations that
// the view reads.
func (x *execution) lockTable(ctx context.Context, c *catalog.Collection, m lock.Mode, nowait bool) error {
	building := slices.ContainsFunc(c.Indexes, func(ix catalog.Index) bool { return ix.State == catalog.Backfilling })
	if t := x.block.openTxn(); building && m > lock.RowShare && !nowait && t != nil && t.Wrote() {
		// The index build may be waiting for the block's rows, and that deadlock would not be
		// detected.
		return dberr.New(dberr.SerializationFailure, "could not serialize access: an index of table %q is being built", c.Name)
	}
	claim := x.tableLockRequest(c.ID, m, false)
	if x.g.deps.Locks.TryLocal(x.lockHolder(), &claim) {
		return nil
	}
	err := x.g.deps.Locks.Take(ctx, x.lockHolder(), &claim, x.lockWait(nowait))
	if err == error(locks.ErrTaken) {
		return dberr.New(dberr.LockNotAvailable, "could not obtain lock on relation \"%s\"", c.Name)
	}
	for i := 0; err == nil && c.IsView() && i < len(c.View.Sources); i++ {
		s := &c.View.Sources[i]
		if source := x.view.snap.Collection(s.ID); source != nil && s.Alias != "" && isLockable(source) {
			err = x.lockTable(ctx, source, m, nowait)
		}
	}
	return err
}

// UseTable takes the implicit lock that a statement needs to use a table.
func (x *execution) UseTable(ctx context.Context, id catalog.ID, m lock.Mode) error {
	claim := x.tableLockRequest(id, m, true)
	if x.g.deps.Locks.TryLocal(x.lockHolder(), &claim) {
		return nil
	}
	if x.waited = true; x.block != nil { // As in PostgreSQL, the snapshot is taken before the wait.
		if err := x.txn().FixSnapshot(ctx); err != nil {
			return err
		}
	}
	return x.g.deps.Locks.Take(ctx, x.lockHolder(), new(claim), x.lockWait(false))
}

// errReplan means that a table of the plan changed while the statement waited for its lock.
var errReplan = dberr.New(dberr.SchemaChanged, "could not serialize access: a table was altered or dropped")

// useTables takes the table locks of a plan, and checks that the transaction has not lost its
// earlier locks.
func (x *execution) useTables(ctx context.Context, p *physical.Prepared) error {
	err := x.g.deps.Locks.Check(ctx, x.lockHolder())
	p.EachLock(x.view.snap, func(id catalog.ID, m lock.Mode) {
		if err == nil {
			err = x.UseTable(ctx, id, m)
		}
	})
	if err != nil {
		return x.failAfterLockError(ctx, err)
	}
	if !x.waited {
		return nil
	}
	x.waited = false
	return x.stillPlanned(ctx, p)
}

// stillPlanned returns errReplan if a table of the plan or a type has changed during a wait, or is
// being changed.
func (x *execution) stillPlanned(ctx context.Context, p *physical.Prepared) error {
	before := x.view.snap
	x.view.useSnapshot(x.g.deps.Catalog.Current())
	for _, t := range p.Tables {
		if c := x.view.snap.Collection(t.ID); c == nil || c.Version != t.Version {
			return errReplan
		}
	}
	if typesRedefined(before, x.view.snap) || x.view.checkUncommittedDDL(ctx, p) != nil {
		return errReplan
	}
	return nil
}

// failAfterLockError fails a block that did not get a lock, and releases its row locks. It returns the error
// why.
func (x *execution) failAfterLockError(ctx context.Context, why error) error {
	b := x.block
	if b == nil || x.inStableRoutine() { // A STABLE function fails the block only through its caller.
		return why
	}
	b.mu.Lock()
	b.bad = true
	t, saved := b.txn, len(b.saved) > 0
	b.mu.Unlock()
	if b.rollBackToLastSavepoint(ctx); t == nil || saved {
		return why
	}
	return errors.Join(why, t.Rollback(ctx))
}

// unlockFailed releases the locks that a failed block has taken since its last savepoint.
func (x *execution) unlockFailed() {
	x.s.mu.Lock()
	b := x.s.block
	x.s.mu.Unlock()
	if b == nil {
		return
	}
	x.abortFailedDDL(b)
	var to locks.Savepoint
	b.mu.Lock()
	if n := len(b.saved); n > 0 {
		to = b.saved[n-1].locks
	}
	b.mu.Unlock()
	x.g.deps.Locks.RollbackTo(&b.locks, to)
}

// rollbackAndUnlock rolls back what a session has left open, and then releases its locks.
func (g *Gateway) rollbackAndUnlock(ctx context.Context, left leftovers) error {
	if left.block != nil {
		defer g.deps.Locks.End(&left.block.locks)
	}
	return left.end(ctx)
}
