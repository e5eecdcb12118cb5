package shard

import (
	"context"
	"encoding/binary"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// floors holds the minimum schema version (the floor) of each collection. Plans for older versions
// are rejected. Followers maintain it too, for their reads. Guarded by Shard.mu.
type floors struct {
	s  *Shard
	of map[catalog.ID]uint32
}

// raise raises the minimum schema version of a collection. It applies to everything that follows it
// in the log. Open transactions that use an older version first get Config.SchemaChangeWait to
// finish.
//
// Transactions that prepared earlier may still commit, at a timestamp that is not yet known. raise
// therefore waits until they are all decided and applied. A read at a timestamp fetched after the
// response then sees every row that was written under an older version.
//
// raise also waits if the version was already raised, because the request may be a retry, possibly
// at a new leader, of one that never got its response.
func (fl *floors) raise(ctx context.Context, req *wire.ExecuteRequest, op *plan.Floor) (*wire.ExecuteReply, error) {
	s := fl.s
	fl.exemptOwner(req.Txn.ID, op)
	if err := fl.awaitOlder(ctx, op); err != nil {
		return nil, err
	}
	run, cmd, before, err := fl.tryRaise(req, op)
	if err != nil {
		return nil, err
	}
	if err := s.proposer.waitFor(ctx, cmd, true); err != nil {
		return nil, err
	}
	if err := s.prepared.awaitEnd(ctx, run, before); err != nil {
		return nil, err
	}
	return s.newReply(), nil
}

// awaitOlder waits until no open transaction is left that the new minimum version would abort, or
// until Config.SchemaChangeWait has passed.
func (fl *floors) awaitOlder(ctx context.Context, op *plan.Floor) error {
	s := fl.s
	patience := time.NewTimer(s.cfg.SchemaChangeWait)
	defer patience.Stop()
	for {
		s.mu.Lock()
		left := s.txns.nextLeft()
		older := false
		for _, tx := range s.txns.byID {
			v, ok := tx.tables[op.Collection]
			older = older || ok && v < op.Version && v >= fl.of[op.Collection]
		}
		s.mu.Unlock()
		if !older {
			return nil
		}
		select {
		case <-left:
		case <-patience.C:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// tryRaise queues the new minimum version unless it is already set. It returns the current leader
// epoch, a command to wait for, and the undecided transactions that may have written to the
// collection.
func (fl *floors) tryRaise(req *wire.ExecuteRequest, op *plan.Floor) (run state.LeaderEpoch, cmd *command, before []*prepared, err error) {
	s := fl.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return run, nil, nil, err
	}
	for _, p := range s.prepared.byID {
		if p.ending == 0 && p.touchesCollection(op.Collection) {
			before = append(before, p)
		}
	}
	if fl.of[op.Collection] >= op.Version {
		return s.lead.run, s.proposer.whenAllApplied(), before, nil
	}
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return run, nil, nil, err
	}
	fl.set(ent, op.Collection, op.Version)
	fl.unlockOlder(op.Collection)
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return s.lead.run, cmd, before, nil
}

// unlockOlder releases the locks of transactions that can no longer commit because of a
// collection's minimum version. The schema change may need those locks, while the transactions'
// clients may be waiting for the schema change. Caller holds Shard.mu.
func (fl *floors) unlockOlder(id catalog.ID) {
	s := fl.s
	for _, tx := range s.txns.byID {
		v, ok := tx.tables[id]
		switch {
		case !ok || v >= fl.of[id] || tx.implicit || s.prepared.byID[tx.ID] != nil:
		case tx.busy > 0 || tx.area != nil: // It may have more locks than the lock table lists.
			s.txns.abort(tx)
		default: // It stays open, so that its next error can name the table.
			s.locks.Release(&tx.Owner)
		}
	}
}

// set adds a collection's new minimum version to ent. Caller holds Shard.mu.
func (fl *floors) set(ent *proposal, id catalog.ID, version uint32) {
	key := binary.BigEndian.AppendUint32(mvcc.AppendSystem(nil, fl.s.id, mvcc.SysMinVersion), uint32(id))
	fl.s.proposer.setSystem(ent, key, binary.BigEndian.AppendUint32(nil, version))
	fl.of[id] = version
}

// recordApplied records a minimum version that the state machine has applied.
func (fl *floors) recordApplied(id catalog.ID, version uint32) {
	fl.s.mu.Lock()
	defer fl.s.mu.Unlock()
	fl.of[id] = max(fl.of[id], version)
}

// checkPlanVersion rejects a plan that is older than the collection's minimum version. Caller holds Shard.mu.
func (fl *floors) checkPlanVersion(id catalog.ID, version uint32) error {
	if version < fl.of[id] {
		return fl.s.errAltered(id)
	}
	return nil
}

// validateTxn rejects a transaction that has written under a schema version below the minimum. It need
// not check that the rows that the transaction evaluated are unchanged. The transaction holds their
// locks, which are lost only together with the write buffer (docs/internals/decisions/005). Caller
// holds Shard.mu.
func (fl *floors) validateTxn(tx *txn) error {
	for id, v := range tx.tables {
		if err := fl.checkPlanVersion(id, v); err != nil {
			return err
		}
	}
	return nil
}

// exemptOwner exempts the transaction that is itself changing a collection from the minimum version of
// that change, because the schema change job processes the rows that it has written. A transaction
// that an earlier minimum version has invalidated stays invalid.
func (fl *floors) exemptOwner(id plan.TxnID, op *plan.Floor) {
	s := fl.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if tx := s.txns.byID[id]; tx != nil {
		if v, ok := tx.tables[op.Collection]; ok && v >= fl.of[op.Collection] {
			tx.tables[op.Collection] = max(v, op.Version)
		}
	}
}
