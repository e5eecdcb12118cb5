package shard

import (
	"context"
	"crypto/rand"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/state"
)

// executeWrite executes an operation that writes or locks rows.
func (s *Shard) executeWrite(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	st, err := s.newStatement(ctx, req, req.Op)
	if err != nil {
		return nil, err
	}
	if req.Txn.ID == (plan.TxnID{}) && !st.about.Scans && st.countTargets() <= chunk {
		reply, err := st.autocommit(ctx)
		if !isBlocked(err) {
			return st.respond(ctx, reply, err, sink)
		}
		// Start again as an implicit transaction, which can wait for a lock and spill its writes.
		if st, err = s.newStatement(ctx, req, req.Op); err != nil {
			return nil, err
		}
	}
	reply, err := st.run(ctx)
	return st.respond(ctx, reply, err, sink)
}

// newStatement prepares an operation of a request for evaluation.
func (s *Shard) newStatement(ctx context.Context, req *wire.ExecuteRequest, op plan.Op) (*statement, error) {
	switch op := op.(type) {
	case *plan.Bundle:
		return s.bundleStatements(ctx, req, op)
	case *plan.WriteMarkers:
		return s.markerStatement(req, op)
	case *plan.Publish:
		if err := s.changes.admitMessages(ctx); err != nil {
			return nil, err
		}
	}
	about := op.About()
	if err := s.checkDiskSpace(about.Class); err != nil && op.Kind() != plan.KindKeyspaceLend { // Deletes begin with this operation.
		return nil, err
	}
	t, err := s.tableFor(ctx, about.Table)
	if err != nil {
		return nil, err
	}
	if _, claims := op.(*plan.Claim); t.Desc().Closed && about.Class != plan.Locks && about.Class != plan.Maintains && !claims {
		return nil, dberr.New(dberr.SchemaChanged, "a constraint of table %q is being added", t.Desc().Name)
	}
	if err := engines.Check(&about, t.Desc()); err != nil {
		return nil, err
	}
	c := s.newExprContext(ctx, req)
	c.Types = s.opts.Catalog.Current().SeenBy(catalog.DraftID(req.Txn.ID)) // Checks may use enum labels.
	w, err := t.Writer(op, s.id, c, req.Now)
	if err != nil {
		return nil, err
	}
	return &statement{s: s, req: req, op: op, about: about, table: about.Table, w: w, result: w.Result(), versioned: t.Desc().Versioned()}, nil
}

// checkDiskSpace rejects writes while the disk is full. Deletes are allowed, because they free space.
func (s *Shard) checkDiskSpace(c plan.Class) error {
	if c == plan.Removes || s.opts.Space == nil {
		return nil
	}
	return s.opts.Space()
}

// statement is the state of one running write statement.
type statement struct {
	s         *Shard
	req       *wire.ExecuteRequest
	op        plan.Op
	bundle    *plan.Bundle // the bundle that op belongs to, or nil
	next      *statement   // the next operation of the bundle
	about     plan.About
	table     plan.Table
	w         engine.Writer
	result    *engine.Result // w.Result()
	versioned bool
	during    state.LeaderEpoch // the leader epoch in which it was evaluated
	tx        *txn
	there     []bool // for each target, whether the row exists; see findExistingRows
	looked    bool   // The field above has been computed.
}

// respond sends the results of a write that has succeeded. In a transaction, a statement whose
// results cannot be delivered is rolled back. The gateway does not count such a statement, and
// COMMIT checks the number of statements.
func (st *statement) respond(ctx context.Context, reply *wire.ExecuteReply, err error, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	if err != nil {
		return nil, err
	}
	if err := st.sendResults(ctx, sink); err != nil {
		if st.tx != nil && !st.tx.implicit {
			_, _ = st.s.txns.release(st.req, &plan.Release{Txn: st.tx.ID, From: st.req.Txn.Statement}) // If this fails, so will COMMIT.
		}
		return nil, err
	}
	return reply, nil
}

// sendResults sends the RETURNING rows and the changed keys to sink. In a transaction, the statement still
// succeeds if the client has canceled the delivery of the rows, because the client needs its locks.
func (st *statement) sendResults(ctx context.Context, sink func(*value.Batch) error) error {
	if rows := st.result.Rows; rows != nil && rows.N > 0 && sink != nil {
		if err := sink(rows); err != nil && (ctx.Err() == nil || st.tx == nil || st.tx.implicit) {
			return err
		}
	}
	if len(st.result.Claims) == 0 {
		return nil
	}
	if sink == nil {
		return errSpreads
	}
	for _, b := range []*value.Batch{value.NewBatch(nil, 0), st.result.ClaimRows()} {
		if err := sink(b); err != nil {
			return err
		}
	}
	return nil
}

// errSpreads tells the gateway that a statement cannot run on one shard alone, because the rows
// that it writes have keys on other shards.
var errSpreads = dberr.New(dberr.Spreads, "the statement must run in a transaction because its rows have unique keys")

// autocommit evaluates a statement that names at most chunk rows, without taking locks. It fails
// with *blocked if a row is locked, or if the statement writes too many keys.
func (st *statement) autocommit(ctx context.Context) (*wire.ExecuteReply, error) {
	s := st.s
	for {
		var fresh uint64
		if st.versioned {
			var err error
			if fresh, err = s.fetchTimestamp(ctx); err != nil {
				return nil, err
			}
		}
		reply, cmd, wrote, again, err := st.evaluate(fresh)
		if again {
			continue
		}
		if isBlocked(err) {
			return nil, err
		}
		if waitErr := s.proposer.waitFor(ctx, cmd, wrote); waitErr != nil {
			return nil, waitErr
		}
		if !wrote && dependsOnRows(err) {
			if confirmErr := s.lead.confirmLeadership(ctx, st.during); confirmErr != nil {
				return nil, confirmErr
			}
		}
		if err == nil {
			reply.Applied, reply.Term = max(s.proposer.appliedIndex.Load(), s.proposer.committedIndex.Load()), s.proposer.appliedTerm.Load()
		}
		return reply, err
	}
}

// dependsOnRows reports whether a result depends on the contents of rows. That is true of success, and of
// errors that a retry would not fix. Such a result is a read, so it is valid only if this replica
// is the leader.
func dependsOnRows(err error) bool { return err == nil || dberr.CodeOf(err).Safety() == dberr.Final }

// maxAutocommitWrites limits the keys that a statement writes without a transaction, which can spill
// them. A few rows can have millions of entries in an inverted index.
const maxAutocommitWrites = 1 << 19

// evaluate runs the statement under the mutex and queues its writes. again is true if the caller
// must retry with a newer timestamp.
func (st *statement) evaluate(fresh uint64) (reply *wire.ExecuteReply, cmd *command, wrote, again bool, err error) {
	s := st.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(st.req); err != nil {
		return nil, nil, false, false, err
	}
	st.during = s.lead.run
	if err := st.checkFloors(); err != nil {
		return nil, nil, false, false, err
	}
	if err := s.outcomes.rejectDuplicate(st.req.Idempotency); err != nil {
		return nil, nil, false, false, err
	}
	var ts uint64
	if st.versioned {
		var ok bool
		if ts, ok = s.stamps.assign(fresh); !ok {
			return nil, nil, false, true, nil
		}
	}
	s.stamps.recordIssued(fresh)
	e := eval{s: s, triggerDepth: st.req.TriggerDepth}
	defer func() { err = errors.Join(err, e.close()) }()
	for part := st; part != nil; part = part.next {
		for i := range part.w.Targets() {
			if len(e.writes) > maxAutocommitWrites {
				return nil, nil, false, false, &blocked{}
			}
			if err := part.w.Do(&e, i); err != nil {
				// A failed check counts as a read.
				s.stamps.recordRead(fresh)
				return nil, s.proposer.whenApplied(e.dep), false, false, err
			}
		}
		if err := part.checkBundleResult(); err != nil {
			return nil, nil, false, false, err
		}
	}
	if len(st.result.Claims) > 0 {
		return nil, nil, false, false, errSpreads
	}
	reply = &wire.ExecuteReply{Affected: st.result.Affected}
	if len(e.writes) == 0 {
		// The statement wrote nothing, so it counts as a read, and later writes must be ordered after
		// it.
		s.stamps.recordRead(fresh)
		return reply, s.proposer.whenApplied(e.dep), false, false, nil
	}
	defer s.lead.restartOnPanic()
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return nil, nil, false, false, err
	}
	for i := range e.writes {
		s.proposer.addKeyWrite(ent, e.writes[i].prefix, e.writes[i].val, ts, st.versioned)
	}
	if st.versioned {
		s.proposer.recordTimestamp(ent, ts)
	}
	reply.CommitTS = ts
	s.outcomes.remember(ent, st.req.Idempotency, reply, st.result.Rows)
	cmd = newCommand()
	cmd.durable = true
	s.proposer.submit(ent, cmd)
	return reply, cmd, true, false, nil
}

// run evaluates a statement in the request's transaction. If the request has none, run creates an
// implicit transaction and commits it.
func (st *statement) run(ctx context.Context) (reply *wire.ExecuteReply, err error) {
	s := st.s
	implicit := st.req.Txn.ID == (plan.TxnID{})
	if implicit {
		own := *st.req
		rand.Read(own.Txn.ID[:])
		own.Txn.StartTime = now().UnixMicro()
		st.req = &own
	}
	if err := st.beginInTxn(implicit); err != nil {
		return nil, err
	}
	ended := false // A panic counts as a failure.
	defer func() {
		if !implicit && (err != nil || !ended) {
			s.areas.awaitSpilled(st.tx)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		st.tx.busy--
		failed := err != nil || !ended
		if failed {
			st.tx.rollbackStatement()
		}
		// A transaction that was dropped during the statement may have acquired a lock since then.
		if st.tx.lost || failed && (implicit || st.req.Prepare != nil && s.prepared.byID[st.tx.ID] == nil) {
			s.txns.drop(st.tx)
		}
		st.tx.undo = nil
	}()
	for part := st; part != nil; part = part.next {
		if part.about.Scans {
			err = part.evalScannedRows(ctx)
		} else if err = part.evalNamedRows(ctx); err == nil {
			err = part.checkBundleResult()
		}
		if err != nil {
			return nil, st.confirmError(ctx, err)
		}
	}
	switch {
	case implicit && len(st.result.Claims) > 0:
		return nil, errSpreads
	case implicit:
		st.tx.affected = st.result.Affected
		reply, err = s.txns.commit(ctx, st.tx, st.req)
	case st.req.Prepare != nil:
		if _, err = st.finish(); err == nil {
			reply, err = s.prepared.prepare(ctx, st.req, st.req.Prepare)
		}
	default:
		if !st.hasWritesOrLocks() || st.result.Missed && st.about.Class == plan.Locks {
			// The response may say that a row does not exist, and no later step would verify that.
			// COMMIT skips a shard where the transaction has nothing, and is never sent if a missing
			// parent row fails the statement. So leadership must be confirmed now.
			if err = s.lead.confirmLeadership(ctx, st.during); err != nil {
				return nil, err
			}
		}
		var dep *command
		if dep, err = st.finish(); err == nil {
			reply, err = s.newReply(), s.proposer.waitFor(ctx, dep, false)
		}
	}
	if err != nil {
		return nil, err
	}
	reply.Affected = st.result.Affected
	if len(reply.PreparedVShards) == 0 {
		reply.VShards = st.newVShards()
	} else {
		reply.VShards = reply.PreparedVShards
	}
	ended = true
	return reply, nil
}

// checkFloors rejects a statement that is below the minimum schema version of one of its tables.
// Caller holds Shard.mu.
func (st *statement) checkFloors() (err error) {
	for ; st != nil && err == nil; st = st.next {
		err = st.s.floors.checkPlanVersion(st.table.ID, st.table.Version)
	}
	return err
}

// beginInTxn begins the statement in its transaction.
func (st *statement) beginInTxn(implicit bool) error {
	s := st.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(st.req); err != nil {
		return err
	}
	if err := st.checkFloors(); err != nil {
		return err
	}
	tx, err := s.txns.begin(st.req, implicit)
	if err != nil {
		return err
	}
	if err := s.floors.validateTxn(tx); err != nil { // Its locks have been released.
		return err
	}
	for part := st; part != nil; part = part.next {
		if v, ok := tx.tables[part.table.ID]; !ok || v > part.table.Version {
			tx.tables[part.table.ID] = part.table.Version
		}
		if !part.versioned {
			tx.unversioned[part.table.ID] = true
		}
		part.req, part.tx = st.req, tx
	}
	tx.Current = tx.Statements + 1
	tx.busy++
	st.during = s.lead.run
	tx.undo = tx.undo[:0]
	tx.rows = st.result.Rows
	return nil
}

// hasWritesOrLocks reports whether the transaction has writes or locks at this shard.
func (st *statement) hasWritesOrLocks() bool {
	st.s.mu.Lock()
	defer st.s.mu.Unlock()
	return len(st.tx.touched)+len(st.tx.Locks()) > 0
}

// finish counts the statement and returns the command that its response must wait for, if any.
func (st *statement) finish() (*command, error) {
	s := st.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if st.tx.lost {
		return nil, st.lostTxn()
	}
	st.tx.Statements = st.tx.Current
	if st.tx.dep == 0 || st.canRespondEarly() {
		return nil, nil
	}
	return s.proposer.whenApplied(st.tx.dep), nil
}

// confirmError returns a statement's error once that error is certain. A check that failed against
// pending writes, or on a deposed leader, might have passed against the committed state.
func (st *statement) confirmError(ctx context.Context, err error) error {
	if !dependsOnRows(err) || ctx.Err() != nil {
		return err
	}
	s := st.s
	s.mu.Lock()
	if st.tx.lost {
		defer s.mu.Unlock()
		return st.lostTxn()
	}
	dep, run := s.proposer.whenApplied(st.tx.dep), s.lead.run
	s.mu.Unlock()
	if waitErr := s.proposer.waitFor(ctx, dep, false); waitErr != nil {
		return waitErr
	}
	if confirmErr := s.lead.confirmLeadership(ctx, run); confirmErr != nil {
		return confirmErr
	}
	return err
}

// newVShards returns the vshards in which this statement was the transaction's first to write or lock
// rows.
func (st *statement) newVShards() []uint16 {
	s, tx := st.s, st.tx
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(tx.touched) == 0 && len(tx.Locks()) > 0 {
		tx.touchVShard(s.opts.First)
	}
	fresh := tx.fresh
	tx.fresh = nil
	return fresh
}

// lostTxn returns the error for a statement whose transaction has lost its state at this shard.
// Caller holds Shard.mu.
func (st *statement) lostTxn() error {
	if st.tx.implicit {
		return st.s.lead.errNotLeader() // Nothing was proposed, so a retry is safe.
	}
	return errTxnLost()
}
