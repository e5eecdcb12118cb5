package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/wire"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// raiseFloor makes plans below a version of a collection impossible, from the
// evaluation on that follows it in the log. What was prepared before may still commit,
// at a timestamp that nobody knows yet. So the answer waits until all of it is decided
// and applied: a read at a timestamp that is fetched then sees every row that was
// written by an older version. What is open has Config.FloorAfter to end before.
//
// A floor that is raised already waits as well: who asks again, maybe another leader,
// has not been told that it is there.
func (s *Shard) raiseFloor(ctx context.Context, req *wire.ExecuteRequest, op *plan.Floor) (*wire.ExecuteReply, error) {
	s.spare(req.Txn.ID, op)
	if err := s.awaitOlder(ctx, op); err != nil {
		return nil, err
	}
	run, cmd, before, err := s.tryFloor(req, op)
	if err != nil {
		return nil, err
	}
	if err := s.waitFor(ctx, cmd, true); err != nil {
		return nil, err
	}
	if err := s.awaitEnd(ctx, run, before); err != nil {
		return nil, err
	}
	return s.reply(), nil
}

// awaitOlder waits until no open transaction is left that a floor would end, or
// Config.FloorAfter is over.
func (s *Shard) awaitOlder(ctx context.Context, op *plan.Floor) error {
	patience := time.NewTimer(s.cfg.FloorAfter)
	defer patience.Stop()
	for {
		s.mu.Lock()
		if s.left == nil {
			s.left = make(chan struct{})
		}
		left := s.left
		older := false
		for _, tx := range s.txns {
			v, ok := tx.tables[op.Collection]
			older = older || ok && v < op.Version && v >= s.floors[op.Collection]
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

// tryFloor queues the floor, unless it is there, and returns the run in which it is, what
// to wait for, and the undecided transactions that may have written to the collection.
func (s *Shard) tryFloor(req *wire.ExecuteRequest, op *plan.Floor) (run state.Run, cmd *command, before []*prepared, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(req); err != nil {
		return run, nil, nil, err
	}
	for _, p := range s.prepared {
		if p.ending == 0 && p.concerns(op.Collection) {
			before = append(before, p)
		}
	}
	if s.floors[op.Collection] >= op.Version {
		return s.run, s.settled(s.number), before, nil
	}
	ent, err := s.open()
	if err != nil {
		return run, nil, nil, err
	}
	s.setFloor(ent, op.Collection, op.Version)
	s.unlockOlder(op.Collection)
	cmd = newCommand()
	s.submit(ent, cmd)
	return s.run, cmd, before, nil
}

// unlockOlder has transactions let go of their locks that a floor of the collection keeps
// from committing: the schema change may need the locks, while their clients wait for it.
// Caller holds s.mu.
func (s *Shard) unlockOlder(id catalog.ID) {
	for _, tx := range s.txns {
		v, ok := tx.tables[id]
		switch {
		case !ok || v >= s.floors[id] || tx.implicit || s.prepared[tx.id] != nil:
		case tx.busy > 0 || tx.area != nil: // more locks than the table knows
			tx.lost = true
			s.drop(tx)
		default: // it stays, to be told of the table
			s.locks.release(tx)
		}
	}
}

// setFloor makes a version the floor of a collection with ent. Caller holds s.mu.
func (s *Shard) setFloor(ent *entry, id catalog.ID, version uint32) {
	key := binary.BigEndian.AppendUint32(mvcc.AppendSystem(nil, s.id, mvcc.SysFloor), uint32(id))
	s.setSystem(ent, key, binary.BigEndian.AppendUint32(nil, version))
	s.floors[id] = version
}

// concerns tells whether a transaction may have written to a collection, or locked rows of it: a
// copy that replaces it has none of these locks. What lies in an area that a former leader made is
// not known. Caller holds Shard.mu.
func (p *prepared) concerns(id catalog.ID) bool {
	if a := p.tx.area; a != nil && (a.colls[id] || len(a.colls) == 0) {
		return true
	}
	return slices.ContainsFunc(p.writes, func(w intent) bool { return mvcc.CollectionOf(w.prefix) == id })
}

// awaitEnd waits until transactions that were prepared in a run are decided, and what
// became of them is applied. Their anchors abort those that were abandoned.
func (s *Shard) awaitEnd(ctx context.Context, run state.Run, ps []*prepared) error {
	for len(ps) > 0 {
		_, asked := s.ask(ctx, ps, true)
		s.mu.Lock()
		if !s.ready || s.run != run {
			defer s.mu.Unlock()
			return s.errNotLeader()
		}
		ended := uint64(0)
		ps = slices.DeleteFunc(ps, func(p *prepared) bool {
			ended = max(ended, p.ending)
			return p.ending != 0
		})
		cmd := s.settled(ended)
		s.mu.Unlock()
		if err := s.waitFor(ctx, cmd, false); err != nil && ctx.Err() == nil {
			return err
		}
		if err := errors.Join(asked, ctx.Err()); err != nil {
			return dberr.Wrap(err, dberr.ObjectInUse, "transactions that were prepared before the schema change have not ended yet")
		}
	}
	return nil
}
