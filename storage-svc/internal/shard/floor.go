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

// floors has the oldest version of each collection that plans may be made with. A follower keeps them
// too, for its reads. Guarded by Shard.mu.
type floors struct {
	s  *Shard
	of map[catalog.ID]uint32
}

// raise makes plans below a version of a collection impossible, from the
// evaluation on that follows it in the log. What was prepared before may still commit,
// at a timestamp that nobody knows yet. So the answer waits until all of it is decided
// and applied: a read at a timestamp that is fetched then sees every row that was
// written by an older version. What is open has Config.FloorAfter to end before.
//
// A floor that is raised already waits as well: who asks again, maybe another leader,
// has not been told that it is there.
func (fl *floors) raise(ctx context.Context, req *wire.ExecuteRequest, op *plan.Floor) (*wire.ExecuteReply, error) {
	s := fl.s
	fl.spare(req.Txn.ID, op)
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
	return s.reply(), nil
}

// awaitOlder waits until no open transaction is left that a floor would end, or
// Config.FloorAfter is over.
func (fl *floors) awaitOlder(ctx context.Context, op *plan.Floor) error {
	s := fl.s
	patience := time.NewTimer(s.cfg.FloorAfter)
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

// tryRaise queues the floor, unless it is there, and returns the run in which it is, what
// to wait for, and the undecided transactions that may have written to the collection.
func (fl *floors) tryRaise(req *wire.ExecuteRequest, op *plan.Floor) (run state.Run, cmd *command, before []*prepared, err error) {
	s := fl.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.check(req); err != nil {
		return run, nil, nil, err
	}
	for _, p := range s.prepared.byID {
		if p.ending == 0 && p.concerns(op.Collection) {
			before = append(before, p)
		}
	}
	if fl.of[op.Collection] >= op.Version {
		return s.lead.run, s.proposer.allSettled(), before, nil
	}
	ent, err := s.proposer.open()
	if err != nil {
		return run, nil, nil, err
	}
	fl.set(ent, op.Collection, op.Version)
	fl.unlockOlder(op.Collection)
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return s.lead.run, cmd, before, nil
}

// unlockOlder has transactions let go of their locks that a floor of the collection keeps
// from committing: the schema change may need the locks, while their clients wait for it.
// Caller holds Shard.mu.
func (fl *floors) unlockOlder(id catalog.ID) {
	s := fl.s
	for _, tx := range s.txns.byID {
		v, ok := tx.tables[id]
		switch {
		case !ok || v >= fl.of[id] || tx.implicit || s.prepared.byID[tx.ID] != nil:
		case tx.busy > 0 || tx.area != nil: // more locks than the table knows
			s.txns.lose(tx)
		default: // it stays, to be told of the table
			s.locks.Release(&tx.Owner)
		}
	}
}

// set makes a version the floor of a collection with ent. Caller holds Shard.mu.
func (fl *floors) set(ent *proposal, id catalog.ID, version uint32) {
	key := binary.BigEndian.AppendUint32(mvcc.AppendSystem(nil, fl.s.id, mvcc.SysFloor), uint32(id))
	fl.s.proposer.setSystem(ent, key, binary.BigEndian.AppendUint32(nil, version))
	fl.of[id] = version
}

// applied follows a floor that is in the state.
func (fl *floors) applied(id catalog.ID, version uint32) {
	fl.s.mu.Lock()
	defer fl.s.mu.Unlock()
	fl.of[id] = max(fl.of[id], version)
}

// check refuses plans that are older than the collection's floor. Caller
// holds Shard.mu.
func (fl *floors) check(id catalog.ID, version uint32) error {
	if version < fl.of[id] {
		return fl.s.errAltered(id)
	}
	return nil
}

// validate refuses a transaction that has written below a schema floor. That
// every row which it judged is as it was needs no look: it holds the locks, which
// die together with the overlay and not before (docs/internals/decisions/005). Caller holds
// Shard.mu.
func (fl *floors) validate(tx *txn) error {
	for id, v := range tx.tables {
		if err := fl.check(id, v); err != nil {
			return err
		}
	}
	return nil
}

// spare lets a transaction that changes a collection itself pass the floor of that change: the job
// sees to the rows that it has written. One that an earlier floor has ended stays so.
func (fl *floors) spare(id plan.TxnID, op *plan.Floor) {
	s := fl.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if tx := s.txns.byID[id]; tx != nil {
		if v, ok := tx.tables[op.Collection]; ok && v >= fl.of[op.Collection] {
			tx.tables[op.Collection] = max(v, op.Version)
		}
	}
}
