package shard

import (
	"context"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/wire"
)

// spare lets a transaction that changes a collection itself pass the floor of that change: the job
// sees to the rows that it has written. One that an earlier floor has ended stays so.
func (s *Shard) spare(id plan.TxnID, op *plan.Floor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if tx := s.txns[id]; tx != nil {
		if v, ok := tx.tables[op.Collection]; ok && v >= s.floors[op.Collection] {
			tx.tables[op.Collection] = max(v, op.Version)
		}
	}
}

// standBehind lets the detector know that the request's transaction waits for another one, until ctx
// ends or it has to give way. Both are stood in for: neither need have anything at this shard.
func (s *Shard) standBehind(ctx context.Context, req *wire.ExecuteRequest, other plan.TxnID) error {
	first, second := &txn{shard: s, id: other}, &txn{shard: s, id: req.Txn.ID, born: req.Txn.Born, session: req.Session}
	key := "behind " + string(other[:]) + string(second.id[:])
	s.mu.Lock()
	if err := s.check(req); err != nil {
		s.mu.Unlock()
		return err
	}
	s.locks.acquire(first, []byte(key), plan.ForKeyShare)
	w := s.locks.enqueue(second, &blocked{key, plan.ForUpdate})
	s.mu.Unlock()
	err := s.await(ctx, w, 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.locks.release(first)
	return err
}

// drafted tells whether the catalog waits for the outcome of a transaction.
func (s *Shard) drafted(id plan.TxnID) bool {
	return catalog.Drafts.Get(s.opts.Catalog.Current(), catalog.DraftID(id).Key()) != nil
}
