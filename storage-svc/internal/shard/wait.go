package shard

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// await waits until the lock is granted. Without the grant it has left the queue.
func (ot *openTxns) await(ctx context.Context, w *waiter, timeout time.Duration) error {
	s := ot.s
	var expired <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	long := time.NewTimer(capacity.Briefly)
	defer long.Stop()
	var err error
	for err == nil {
		select {
		case err := <-w.granted:
			return err
		case <-long.C:
			err = capacity.GiveBack(ctx)
		case <-expired:
			err = dberr.New(dberr.LockNotAvailable, "canceling statement due to lock timeout")
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	s.mu.Lock()
	left := s.locks.leave(w)
	s.mu.Unlock()
	if left {
		return err
	}
	// Granted at the last moment: as good as granted in time, unless the request
	// is over.
	if granted := <-w.granted; granted != nil || ctx.Err() == nil {
		return granted
	}
	return err
}

// standBehind lets the detector know that the request's transaction waits for another one, until ctx
// ends or it has to give way. Both are stood in for: neither need have anything at this shard.
func (ot *openTxns) standBehind(ctx context.Context, req *wire.ExecuteRequest, other plan.TxnID) error {
	s := ot.s
	first, second := &txn{shard: s, id: other}, &txn{shard: s, id: req.Txn.ID, born: req.Txn.Born, session: req.Session}
	key := "behind " + string(other[:]) + string(second.id[:])
	s.mu.Lock()
	if err := s.lead.check(req); err != nil {
		s.mu.Unlock()
		return err
	}
	s.locks.acquire(first, []byte(key), plan.ForKeyShare)
	w := s.locks.enqueue(second, &blocked{key, plan.ForUpdate})
	s.mu.Unlock()
	err := ot.await(ctx, w, 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.locks.release(first)
	return err
}

// refuse takes a victim out of its queue.
func (s *Shard) refuse(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.claim != nil {
		if s.lead.ready {
			s.keeper.refuse(w)
		}
		return
	}
	w.over = true
	if s.locks.leave(w) {
		w.granted <- errDeadlock()
	}
}
