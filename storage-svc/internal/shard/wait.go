package shard

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// awaitLock waits until a lock is granted. If the wait fails, the request has been removed from the
// queue.
func (ot *openTxns) awaitLock(ctx context.Context, w *locktable.Waiter[*txn], timeout time.Duration) error {
	s := ot.s
	var expired <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	long := time.NewTimer(capacity.ReleaseAfter)
	defer long.Stop()
	var err error
	for err == nil {
		select {
		case err := <-w.Granted():
			return err
		case <-long.C:
			err = capacity.Release(ctx)
		case <-expired:
			err = dberr.New(dberr.LockNotAvailable, "canceling statement due to lock timeout")
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	s.mu.Lock()
	left := s.locks.Leave(w)
	s.mu.Unlock()
	if left {
		return err
	}
	// The lock was granted just as the wait ended. That counts as success unless the request was
	// canceled.
	if granted := <-w.Granted(); granted != nil || ctx.Err() == nil {
		return granted
	}
	return err
}

// waitForTxn reports to the deadlock detector that the request's transaction waits for another
// one. It returns when ctx ends or the transaction is chosen as a victim. It uses placeholders for
// both transactions, so neither needs to have used this shard.
func (ot *openTxns) waitForTxn(ctx context.Context, req *wire.ExecuteRequest, other plan.TxnID) error {
	s := ot.s
	first := newTxn(s, locktable.Identity{ID: other})
	second := newTxn(s, locktable.Identity{ID: req.Txn.ID, StartTime: req.Txn.StartTime, Session: req.Session})
	key := "behind " + string(other[:]) + string(second.ID[:])
	s.mu.Lock()
	if err := s.lead.checkRequest(req); err != nil {
		s.mu.Unlock()
		return err
	}
	s.locks.Acquire(&first.Owner, []byte(key), plan.ForKeyShare)
	w := s.locks.Enqueue(&second.Owner, key, plan.ForUpdate)
	s.mu.Unlock()
	err := ot.awaitLock(ctx, w, 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.locks.Release(&first.Owner)
	return err
}

// Waits returns the lock waits of the shard's process that have lasted long enough to be reported.
func (s *Shard) Waits(t time.Time) *wire.LockWaits {
	waits, _ := s.opts.Detector.Waits(t)
	return &wire.LockWaits{Node: s.opts.Node, Waits: waits}
}
