package shard

import (
	"context"
	"errors"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// records manages the commit records of the transactions whose primary shard this is. It decides
// their outcomes, responds to inquiries and removes old records. The records are in the store.
// Shard.mu guards the watchers.
type records struct {
	s        *Shard
	watchers recordWatchers
}

// recordWatchers is the primary shard's in-memory state for undecided transactions: which ones requests
// are waiting for, when each was renewed, and which ones other shards have asked about. Guarded by
// Shard.mu.
type recordWatchers struct {
	waiting map[plan.TxnID]chan struct{} // closed when the transaction is decided
	renewed map[plan.TxnID]time.Time
	asked   map[plan.TxnID]inquiry
}

type inquiry struct {
	anchor uint16
	since  time.Time
}

func (b *recordWatchers) init() {
	b.waiting = map[plan.TxnID]chan struct{}{}
	b.renewed = map[plan.TxnID]time.Time{}
	b.asked = map[plan.TxnID]inquiry{}
}

// wakeAllAndReset wakes all waiting requests so that they retry, and resets the state.
func (b *recordWatchers) wakeAllAndReset() {
	for _, ch := range b.waiting {
		close(ch)
	}
	b.init()
}

func (b *recordWatchers) watchRecord(id plan.TxnID) <-chan struct{} {
	ch := b.waiting[id]
	if ch == nil {
		ch = make(chan struct{})
		b.waiting[id] = ch
	}
	return ch
}

func (b *recordWatchers) notifyDecided(id plan.TxnID) {
	if ch := b.waiting[id]; ch != nil {
		close(ch)
		delete(b.waiting, id)
	}
	delete(b.renewed, id)
	delete(b.asked, id)
}

func (b *recordWatchers) renew(id plan.TxnID, t time.Time) { b.renewed[id] = t }

// lookupOutcome returns the outcome of a transaction whose primary shard this is. It also sees pending
// records. Caller holds Shard.mu.
func (rc *records) lookupOutcome(id plan.TxnID, anchor uint16) (wire.Outcome, uint64, error) {
	e := eval{s: rc.s}
	o, ts, err := rc.recordOver(&e, id, anchor)
	return o, ts, errors.Join(err, e.close())
}

// recordOver is like lookupOutcome, but notes in e which pending entry the result depends on.
func (rc *records) recordOver(e *eval, id plan.TxnID, anchor uint16) (wire.Outcome, uint64, error) {
	b, err := e.getSystem(recordKey(rc.s.id, anchor, id))
	if err != nil || b == nil {
		return wire.NoOutcome, 0, err
	}
	commit, _, _, err := decodeRecord(b)
	if err != nil {
		return wire.NoOutcome, 0, err
	}
	if commit == 0 {
		return wire.Aborted, 0, nil
	}
	return wire.Committed, commit, nil
}

// addCommitRecord adds a transaction's commit record to an entry. Caller holds Shard.mu.
func (rc *records) addCommitRecord(ent *proposal, id plan.TxnID, anchor uint16, commit uint64, participants []uint16) {
	s := rc.s
	s.proposer.setSystem(ent, recordKey(s.id, anchor, id), appendRecord(nil, commit, max(commit, s.stamps.maxRead, s.stamps.issued), participants))
	ent.then = append(ent.then, func() { rc.watchers.notifyDecided(id) })
}

// decide records the outcome of a transaction whose primary shard this is. The first recorded
// outcome wins.
func (rc *records) decide(ctx context.Context, req *wire.ExecuteRequest, op *plan.Decide) (*wire.ExecuteReply, error) {
	s := rc.s
	var fresh uint64
	if op.Commit == 0 {
		// An abort carries no timestamp. Without a fresh one, its record would look as old as the
		// shard's last write, and could be removed before a delayed Decide arrives.
		var err error
		if fresh, err = s.fetchTimestamp(ctx); err != nil {
			return nil, err
		}
	}
	reply, cmd, err := rc.tryDecide(req, op, fresh)
	if waitErr := s.proposer.waitFor(ctx, cmd, true); waitErr != nil {
		return nil, waitErr
	}
	if err == nil {
		reply.Applied, reply.Term = s.proposer.appliedIndex.Load(), s.proposer.appliedTerm.Load()
	}
	return reply, err
}

func (rc *records) tryDecide(req *wire.ExecuteRequest, op *plan.Decide, fresh uint64) (reply *wire.ExecuteReply, cmd *command, err error) {
	s := rc.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, err
	}
	s.stamps.recordIssued(fresh)
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	o, ts, err := rc.recordOver(&e, op.Txn, op.Primary)
	if err != nil {
		return nil, nil, err
	}
	if o != wire.NoOutcome {
		return &wire.ExecuteReply{Outcome: o, CommitTS: ts}, s.proposer.whenApplied(e.dep), nil
	}
	commit := op.Commit
	reply = &wire.ExecuteReply{Outcome: wire.Committed, CommitTS: commit}
	if commit != 0 && s.outcomes.rejectDuplicate(req.Idempotency) != nil {
		commit = 0 // The statement was already reported as not executed.
	}
	p := s.prepared.byID[op.Txn]
	if p != nil && commit != 0 && commit < p.minCommit {
		return nil, nil, dberr.New(dberr.Internal, "commit timestamp %d is below a participant's minimum commit timestamp %d", commit, p.minCommit)
	}
	defer s.lead.restartOnPanic()
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return nil, nil, err
	}
	if commit == 0 {
		reply.Outcome, reply.CommitTS = wire.Aborted, 0
	} else {
		s.proposer.recordTimestamp(ent, commit)
		reply.Affected = op.Affected
		s.outcomes.remember(ent, req.Idempotency, reply, nil)
	}
	rc.addCommitRecord(ent, op.Txn, op.Primary, commit, op.Participants)
	if p != nil {
		s.prepared.applyOutcome(ent, p, commit)
	} else if tx := s.txns.byID[op.Txn]; tx != nil {
		s.txns.abort(tx)
	}
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return reply, cmd, nil
}

// inquire reports the status of a transaction whose primary shard this is.
func (rc *records) inquire(ctx context.Context, req *wire.ExecuteRequest, op *plan.Inquire) (*wire.ExecuteReply, error) {
	s := rc.s
	if req.Txn.ID != (plan.TxnID{}) {
		return nil, s.txns.waitForTxn(ctx, req, op.Txn)
	}
	for {
		run := s.lead.currentRun()
		reply, cmd, decided, err := rc.tryInquire(req, op)
		if err != nil {
			return nil, err
		}
		if err := s.proposer.waitFor(ctx, cmd, false); err != nil {
			return nil, err
		}
		if decided == nil {
			if err := s.lead.confirmLeadership(ctx, run); err != nil {
				return nil, err
			}
			reply.Applied, reply.Term = s.proposer.appliedIndex.Load(), s.proposer.appliedTerm.Load()
			return reply, nil
		}
		if op.Primary == catalog.DraftPrimaryVShard { // Uncommitted DDL lasts as long as its client wants.
			_ = capacity.Release(ctx) // If this fails, the request keeps its slot while it waits.
		}
		select {
		case <-decided:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (rc *records) tryInquire(req *wire.ExecuteRequest, op *plan.Inquire) (*wire.ExecuteReply, *command, <-chan struct{}, error) {
	s := rc.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, nil, err
	}
	e := eval{s: s}
	o, ts, err := rc.recordOver(&e, op.Txn, op.Primary)
	if err = errors.Join(err, e.close()); err != nil {
		return nil, nil, nil, err
	}
	reply := &wire.ExecuteReply{Outcome: o, CommitTS: ts}
	if o != wire.NoOutcome {
		return reply, s.proposer.whenApplied(e.dep), nil, nil
	}
	if _, ok := rc.watchers.asked[op.Txn]; !ok {
		rc.watchers.asked[op.Txn] = inquiry{op.Primary, now()}
	}
	if op.Wait {
		return nil, nil, rc.watchers.watchRecord(op.Txn), nil
	}
	reply.Outcome = wire.Pending
	return reply, nil, nil, nil
}

// findAbandoned returns abort decisions for the transactions that were inquired about and have not been
// renewed in time. Caller holds Shard.mu.
func (rc *records) findAbandoned(t time.Time) []*plan.Decide {
	s := rc.s
	var aborts []*plan.Decide
	for id, q := range rc.watchers.asked {
		last := q.since
		if r, ok := rc.watchers.renewed[id]; ok && r.After(last) {
			last = r
		}
		if t.Sub(last) > s.cfg.RecoverAfter {
			s.metrics.recovered.Inc()
			aborts = append(aborts, &plan.Decide{Txn: id, Primary: q.anchor})
		}
	}
	for id, r := range rc.watchers.renewed {
		if t.Sub(r) > 2*s.cfg.RenewWithin {
			delete(rc.watchers.renewed, id)
		}
	}
	return aborts
}

// abortAbandoned aborts transactions. It has a timeout, so that an unresponsive oracle cannot block the
// janitor's other work. The janitor's next round retries the remaining ones.
func (rc *records) abortAbandoned(ctx context.Context, ds []*plan.Decide) {
	s := rc.s
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, d := range ds {
		if _, err := rc.decide(ctx, s.lead.internalRequest(), d); err != nil {
			s.log.Debug("cannot abort an abandoned transaction", "shard", s.id, "error", err)
		}
	}
}
