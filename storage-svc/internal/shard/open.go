package shard

import (
	"errors"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// openTxns holds the transactions that have used this shard and are not prepared. It begins them,
// makes them wait for row locks, and commits or drops them. Guarded by Shard.mu.
type openTxns struct {
	s    *Shard
	byID map[plan.TxnID]*txn
	left chan struct{} // closed when a transaction leaves byID; nil if there is no waiter
}

// begin finds or creates the transaction of a request. Caller holds Shard.mu.
func (ot *openTxns) begin(req *wire.ExecuteRequest, implicit bool) (*txn, error) {
	s := ot.s
	id := req.Txn.ID
	if tx := ot.byID[id]; tx != nil {
		if !implicit && req.Txn.Statement != tx.Statements+1 {
			return nil, errTxnLost()
		}
		if tx.busy > 0 {
			return nil, dberr.New(dberr.ActiveTransaction, "another statement of the transaction is running")
		}
		tx.renewed = now()
		return tx, nil
	}
	if !implicit && s.drain.rejects(req.Txn.StartTime&^wire.YieldsInDeadlocks) {
		return nil, dberr.New(dberr.Draining, "shard %d is about to change its leader", s.id)
	}
	if s.prepared.byID[id] != nil {
		return nil, dberr.New(dberr.SerializationFailure, "the transaction is already being committed")
	}
	if !implicit && req.Txn.Statement > 1 {
		return nil, errTxnLost()
	}
	// Only the primary shard can have a commit record. Other shards skip the lookup, which costs as
	// much as reading a row.
	if d := s.opts.Catalog.Current().ShardOf(req.Txn.Primary); !implicit && (d == nil || d.ID == s.id) {
		if o, _, err := s.records.lookupOutcome(id, req.Txn.Primary); err != nil {
			return nil, err
		} else if o != wire.NoOutcome { // The statement arrived after the transaction ended.
			return nil, dberr.New(dberr.SerializationFailure, "the transaction has already ended")
		}
	}
	tx := newTxn(s, locktable.Identity{ID: id, StartTime: req.Txn.StartTime, Session: req.Session})
	tx.anchor, tx.snapshot, tx.implicit, tx.renewed = req.Txn.Primary, req.Txn.Snapshot, implicit, now()
	tx.tables, tx.unversioned = map[catalog.ID]uint32{}, map[catalog.ID]bool{}
	tx.touched, tx.buffer = map[uint16]struct{}{}, &mvcc.Layer{}
	ot.byID[id] = tx
	return tx, nil
}

// drop discards an unprepared transaction and releases its locks. Caller holds Shard.mu.
func (ot *openTxns) drop(tx *txn) {
	if ot.byID[tx.ID] == tx {
		ot.removeFromOpen(tx)
	}
	ot.s.areas.removeArea(tx)
	if tx.indexBytes > 0 {
		ot.s.recountIndexBytes()
	}
	ot.s.locks.Release(&tx.Owner)
}

// abort drops a transaction and makes its running statement fail. Caller holds Shard.mu.
func (ot *openTxns) abort(tx *txn) {
	tx.lost = true
	ot.drop(tx)
}

// removeFromOpen removes a transaction from the set of open ones. Caller holds Shard.mu.
func (ot *openTxns) removeFromOpen(tx *txn) {
	delete(ot.byID, tx.ID)
	ot.notifyEnded()
}

// release rolls back a whole transaction, or its statements from op.From on.
func (ot *openTxns) release(req *wire.ExecuteRequest, op *plan.Release) (*wire.ExecuteReply, error) {
	for {
		reply, busy, err := ot.tryRelease(req, op)
		if busy == nil {
			return reply, err
		}
		ot.s.areas.awaitSpilled(busy)
	}
}

// tryRelease makes one attempt at release. If the transaction has spilled writes in flight, it
// cannot be rolled back yet and is returned as busy.
func (ot *openTxns) tryRelease(req *wire.ExecuteRequest, op *plan.Release) (reply *wire.ExecuteReply, busy *txn, err error) {
	s := ot.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, err
	}
	tx := ot.byID[op.Txn]
	switch {
	case tx == nil:
	case op.From <= 1:
		ot.abort(tx)
	case tx.busy > 0:
		return nil, nil, dberr.New(dberr.ActiveTransaction, "another statement of the transaction is running")
	case op.From > tx.Statements:
	case len(tx.sealed) > 0:
		return nil, tx, nil
	default:
		e := eval{s: s}
		if err := errors.Join(tx.rollBackFrom(&e, op.From), e.close()); err != nil {
			ot.abort(tx) // Its state is unknown after a partial rollback.
			return nil, nil, err
		}
	}
	return s.newReply(), nil, nil
}

// renew keeps open transactions from expiring.
func (ot *openTxns) renew(req *wire.ExecuteRequest, op *plan.Renew) (*wire.ExecuteReply, error) {
	s := ot.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, err
	}
	t := now()
	for _, id := range op.Txns {
		if tx := ot.byID[id]; tx != nil {
			tx.renewed = t
		}
		s.records.watchers.renew(id, t)
	}
	return s.newReply(), nil
}

// endRun marks all transactions as lost, because their locks and areas ended with the leader epoch.
// Caller holds Shard.mu.
func (ot *openTxns) endRun() {
	for _, tx := range ot.byID {
		tx.lost = true
	}
	ot.byID = map[plan.TxnID]*txn{}
	ot.notifyEnded()
}

// dropExpired drops the transactions that were not renewed in time. Caller holds Shard.mu.
func (ot *openTxns) dropExpired(t time.Time) {
	for _, tx := range ot.byID {
		if tx.busy == 0 && !tx.implicit && t.Sub(tx.renewed) > ot.s.cfg.RenewWithin {
			ot.abort(tx)
		}
	}
}

// nextLeft returns a channel that is closed when the next transaction stops being open. Caller
// holds Shard.mu.
func (ot *openTxns) nextLeft() <-chan struct{} {
	if ot.left == nil {
		ot.left = make(chan struct{})
	}
	return ot.left
}

// notifyEnded wakes the goroutines that wait for one transaction, or for all of them, to end. Caller
// holds Shard.mu.
func (ot *openTxns) notifyEnded() {
	if ot.left != nil {
		close(ot.left)
		ot.left = nil
	}
	ot.s.drain.signalIfEmpty()
}
