package shard

import (
	"context"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// commit commits a transaction's writes at this shard in one log entry. An explicit transaction
// also writes a commit record, in which a repeated COMMIT and other shards can find the outcome.
// The other participants prepared before this request arrived, so a timestamp fetched now is above
// all their minimum commit timestamps.
func (ot *openTxns) commit(ctx context.Context, tx *txn, req *wire.ExecuteRequest) (*wire.ExecuteReply, error) {
	s := ot.s
	for {
		fresh, err := s.fetchTimestamp(ctx)
		if err != nil {
			return nil, err
		}
		run := s.lead.currentRun()
		reply, cmd, wrote, again, err := ot.tryCommit(tx, req, fresh)
		if again {
			continue
		}
		if waitErr := s.proposer.waitFor(ctx, cmd, wrote); waitErr != nil {
			return nil, waitErr
		}
		if err == nil && !wrote {
			err = s.lead.confirmLeadership(ctx, run)
		}
		if err == nil {
			reply.Applied, reply.Term = max(s.proposer.appliedIndex.Load(), s.proposer.committedIndex.Load()), s.proposer.appliedTerm.Load()
		}
		return reply, err
	}
}

func (ot *openTxns) tryCommit(tx *txn, req *wire.ExecuteRequest, fresh uint64) (reply *wire.ExecuteReply, cmd *command, wrote, again bool, err error) {
	s := ot.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, false, false, err
	}
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	if tx.lost || ot.byID[tx.ID] != tx {
		if tx.implicit {
			return nil, nil, false, false, s.lead.errNotLeader()
		}
		// If the Commit was sent twice, the other copy may have committed the transaction in the
		// meantime.
		o, ts, err := s.records.recordOver(&e, tx.ID, tx.anchor)
		if err == nil && o == wire.NoOutcome {
			err = errTxnLost()
		}
		return &wire.ExecuteReply{Outcome: o, CommitTS: ts}, s.proposer.whenApplied(e.dep), false, false, err
	}
	ts, ok := s.stamps.assign(fresh)
	if !ok {
		return nil, nil, false, true, nil
	}
	if err := s.outcomes.rejectDuplicate(req.Idempotency); err != nil {
		ot.drop(tx)
		return nil, nil, false, false, err
	}
	if err := s.floors.validateTxn(tx); err != nil {
		ot.drop(tx)
		return nil, s.proposer.whenApplied(e.dep), false, false, err
	}
	reply = &wire.ExecuteReply{Outcome: wire.Committed}
	var others []uint16
	if op, ok := req.Op.(*plan.Commit); ok {
		tx.affected, others = op.Affected, op.Participants
	}
	writes := tx.writes()
	if tx.area == nil && len(writes) == 0 && len(others) == 0 {
		s.stamps.recordRead(fresh)
		dep := max(e.dep, tx.dep)
		ot.drop(tx)
		return reply, s.proposer.whenApplied(dep), false, false, nil
	}
	defer s.lead.restartOnPanic()
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return nil, nil, false, false, err
	}
	large := tx.area != nil
	if large {
		s.areas.writeOut(tx, ent)
		s.areas.commitArea(ent, tx, ts)
		writes = tx.writes() // Only unversioned writes remain.
	}
	for _, w := range writes {
		s.proposer.addKeyWrite(ent, w.prefix, w.val, ts, w.versioned)
	}
	s.proposer.recordTimestamp(ent, ts)
	reply.CommitTS, reply.Affected = ts, tx.affected
	if !tx.implicit {
		s.records.addCommitRecord(ent, tx.ID, tx.anchor, ts, others)
	}
	rows := tx.rows
	if tx.Statements > 1 || len(others) > 0 { // One request's rows may be only a part of the client's result.
		rows = nil
	}
	s.outcomes.remember(ent, req.Idempotency, reply, rows)
	// Release the locks now. Waiting statements are then evaluated against the pending writes.
	ot.drop(tx)
	cmd = newCommand()
	cmd.durable = !large
	s.proposer.submit(ent, cmd)
	return reply, cmd, true, false, nil
}

// commitOp executes plan.Commit.
func (ot *openTxns) commitOp(ctx context.Context, req *wire.ExecuteRequest, op *plan.Commit) (*wire.ExecuteReply, error) {
	s := ot.s
	run := s.lead.currentRun()
	tx, done, cmd, err := ot.findCommit(req, op)
	if err != nil {
		return nil, err
	}
	if tx == nil && done == nil {
		// A later leader may have committed the transaction. Finding no trace of it proves that it is
		// lost only if this replica is still the leader.
		if err := s.lead.confirmLeadership(ctx, run); err != nil {
			return nil, err
		}
		return nil, errTxnLost()
	}
	if done != nil {
		return done, s.proposer.waitFor(ctx, cmd, true) // The record may still be pending.
	}
	reply, err := ot.commit(ctx, tx, req)
	switch dberr.CodeOf(err) {
	case dberr.StatementCompletionUnknown, dberr.Overloaded: // The gateway may retry.
		return reply, err
	}
	if err != nil {
		s.mu.Lock()
		ot.drop(tx)
		s.mu.Unlock()
	}
	return reply, err
}

// findCommit returns the transaction to commit, or its outcome if it has already ended. It returns
// neither if the shard does not have all of the transaction's statements.
func (ot *openTxns) findCommit(req *wire.ExecuteRequest, op *plan.Commit) (*txn, *wire.ExecuteReply, *command, error) {
	s := ot.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, nil, err
	}
	e := eval{s: s}
	o, ts, err := s.records.recordOver(&e, op.Txn, op.Primary)
	if err = errors.Join(err, e.close()); err != nil {
		return nil, nil, nil, err
	}
	if o != wire.NoOutcome {
		r := s.newReply()
		r.Outcome, r.CommitTS = o, ts
		return nil, r, s.proposer.whenApplied(e.dep), nil
	}
	tx := ot.byID[op.Txn]
	if tx == nil || tx.Statements != op.Statements || tx.busy > 0 {
		return nil, nil, nil, nil
	}
	tx.anchor = op.Primary
	return tx, nil, nil, nil
}
