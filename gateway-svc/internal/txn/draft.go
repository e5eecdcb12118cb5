package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// DraftID returns the ID of the transaction's uncommitted DDL. t may be nil.
func (t *Txn) DraftID() catalog.DraftID {
	if t == nil {
		return catalog.DraftID{}
	}
	return catalog.DraftID(t.id)
}

// Draft wraps a catalog change as part of the transaction. marks are the current savepoints. From
// now on, the transaction is also renewed at catalog.DraftPrimaryVShard, and its outcome is recorded
// there.
func (t *Txn) Draft(c *catalog.Change, marks []*Savepoint) (*catalog.Drafted, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return nil, errAborted()
	}
	t.c.mu.Lock()
	t.c.open[t.id] = t
	t.c.mu.Unlock()
	t.changes++
	t.reads.writes = true
	d := &catalog.Drafted{Draft: catalog.Draft{ID: t.DraftID()}, Number: t.changes, Statements: map[uint32]uint32{}, Change: c}
	for id, x := range t.shards {
		d.Statements[id] = x.statements
	}
	for _, m := range marks {
		d.Draft.Savepoints = append(d.Draft.Savepoints, m.changes)
	}
	d.Draft.Savepoints = slices.Compact(d.Draft.Savepoints)
	return d, nil
}

// Drafted reports whether Draft has been called. t may be nil.
func (t *Txn) Drafted() bool { return t != nil && t.Revert(&Savepoint{}) != nil }

// Revert returns the request that undoes the catalog changes made since a savepoint, or nil if
// there were none.
func (t *Txn) Revert(m *Savepoint) *catalog.Revert {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changes == m.changes {
		return nil
	}
	return &catalog.Revert{Draft: t.DraftID(), Savepoint: m.changes}
}

// commitDraft commits a transaction with DDL. All participants prepare, because its primary shard
// is fixed and need not be one of them.
func (t *Txn) commitDraft(ctx context.Context, parts []*participant) error {
	t.primaryVShard = catalog.DraftPrimaryVShard
	op := &plan.Decide{Txn: t.id, Primary: t.primaryVShard, Affected: t.affected}
	err := t.prepare(ctx, parts)
	if err == nil {
		op.Commit, err = t.validateReads(ctx, t.toValidate())
	}
	if err != nil {
		t.abort(parts, false)
		return asSerializationFailure(convertLostResponse(err))
	}
	for _, x := range parts {
		op.Participants = append(op.Participants, x.prepareRecords...)
	}
	reply, err := t.c.sendIdempotent(ctx, t.c.atDraftAnchor(op), t.commitKey(), nil)
	if err != nil {
		switch t.abort(parts, true) {
		case wire.Committed:
			return nil
		case wire.Aborted:
			return asSerializationFailure(convertLostResponse(err))
		}
		return errUnknown(err)
	}
	if t.publishOutcome(reply.CommitTS, parts); reply.Outcome != wire.Committed {
		return errAborted()
	}
	return nil
}

func (c *Coordinator) atDraftAnchor(op plan.Op) *router.Part {
	p := &router.Part{VShard: catalog.DraftPrimaryVShard, Op: op}
	if sh := c.catalog.Current().ShardOf(p.VShard); sh != nil {
		p.Shard = *sh
	}
	return p
}

// inquiryTime is how long CheckUnpublishedDDL waits for the primary shard.
const inquiryTime = time.Second

// CheckUnpublishedDDL returns an ErrHeld if the snapshot hides DDL whose transaction has already
// committed. It returns nil if there is no such DDL or if the primary shard does not respond.
func (c *Coordinator) CheckUnpublishedDDL(ctx context.Context, s *catalog.Snapshot) error {
	ctx, cancel := context.WithTimeout(ctx, inquiryTime)
	defer cancel()
	for _, id := range s.Unseen() {
		ask := c.atDraftAnchor(&plan.Inquire{Txn: plan.TxnID(id), Primary: catalog.DraftPrimaryVShard})
		if reply, err := c.router.Send(ctx, ask, &wire.ExecuteRequest{}, nil); err == nil && reply.Outcome == wire.Committed {
			return id.ErrHeld()
		}
	}
	return nil
}

// AwaitDraft waits, as for a lock, until the uncommitted DDL id has ended. It waits at most for
// limit, unless that is 0. The waiting transaction t may be nil. It is rolled back if it is chosen
// as the victim of a deadlock.
func (c *Coordinator) AwaitDraft(ctx context.Context, t *Txn, session uint64, id catalog.DraftID, limit time.Duration) error {
	var wg panics.WaitGroup
	defer wg.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	if limit > 0 {
		defer time.AfterFunc(limit, func() { end(dberr.New(dberr.LockNotAvailable, "canceling statement due to lock timeout")) }).Stop()
	}
	if t == nil { // The session may still hold locks, and so be part of a deadlock.
		t = c.Auto()
	}
	wg.Go(func() { end(t.reportDDLWait(ctx, session, id)) })
	for s := c.catalog.Current(); catalog.Drafts.Get(s, id.Key()) != nil; {
		var err error
		if s, err = c.catalog.Newer(ctx, s.Version); err != nil {
			if err = context.Cause(ctx); errors.Is(err, dberr.DeadlockDetected) {
				return errors.Join(err, t.Rollback(ctx))
			}
			return err
		}
	}
	return nil
}

// reportDDLWait keeps reporting the wait to deadlock detection, until a deadlock is found or ctx
// ends.
func (t *Txn) reportDDLWait(ctx context.Context, session uint64, id catalog.DraftID) error {
	for {
		ask := t.c.atDraftAnchor(&plan.Inquire{Txn: plan.TxnID(id), Primary: catalog.DraftPrimaryVShard})
		_, err := t.c.router.Send(ctx, ask, &wire.ExecuteRequest{Txn: wire.Txn{ID: t.id, StartTime: t.born}, Session: session}, nil)
		if errors.Is(err, dberr.DeadlockDetected) {
			return err
		}
		select {
		case <-time.After(renewEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

// catalogFor returns the catalog as the transaction sees it. It first waits until no other
// transaction's DDL locks the parent tables of the given foreign keys.
func (t *Txn) catalogFor(ctx context.Context, keys []catalog.ID) (*catalog.Snapshot, error) {
	for {
		s := t.c.catalog.Current().SeenBy(t.DraftID())
		var held error
		for i := 0; i < len(keys) && held == nil && len(s.Unseen()) > 0; i++ {
			if r := findForeignKey(s, keys[i]); r.Child != nil {
				held = s.Held(r.Key.Parent, false)
			}
		}
		id, ok := catalog.HeldBy(held)
		if !ok {
			return s, nil
		}
		if err := t.c.AwaitDraft(ctx, t, t.session.Load(), id, t.lockTimeout); err != nil {
			return nil, err
		}
	}
}

// ForgetDropped discards the deferred unique keys of tables that the transaction has dropped or
// rewritten. A rewrite creates the unique-key entries for all rows of the new table.
func (t *Txn) ForgetDropped(s *catalog.Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unclaimed = slices.DeleteFunc(slices.Clone(t.unclaimed), func(u unclaimed) bool {
		c := s.Collection(u.table)
		return c != nil && c.Life == catalog.Dropping
	})
}
