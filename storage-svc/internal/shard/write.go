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

// write evaluates an operation that writes or locks.
func (s *Shard) write(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	st, err := s.statement(ctx, req, req.Op)
	if err != nil {
		return nil, err
	}
	if req.Txn.ID == (plan.TxnID{}) && !st.about.Scans && st.named() <= chunk {
		reply, err := st.autocommit(ctx)
		if !isBlocked(err) {
			return st.answer(ctx, reply, err, sink)
		}
		// Somebody has a lock: begin again, as a transaction that can wait for it.
		if st, err = s.statement(ctx, req, req.Op); err != nil {
			return nil, err
		}
	}
	reply, err := st.run(ctx)
	return st.answer(ctx, reply, err, sink)
}

// statement makes an operation of a request ready to be evaluated.
func (s *Shard) statement(ctx context.Context, req *wire.ExecuteRequest, op plan.Op) (*statement, error) {
	if b, ok := op.(*plan.Bundle); ok {
		return s.bundled(ctx, req, b)
	}
	about := op.About()
	if err := s.space(about.Class); err != nil && op.Kind() != plan.KindKeyspaceLend { // which deletes begin with
		return nil, err
	}
	t, err := s.table(ctx, about.Table)
	if err != nil {
		return nil, err
	}
	if _, claims := op.(*plan.Claim); t.Desc().Closed && about.Class != plan.Locks && about.Class != plan.Maintains && !claims {
		return nil, dberr.New(dberr.SchemaChanged, "a constraint of table %q is being added", t.Desc().Name)
	}
	if err := engines.Check(&about, t.Desc()); err != nil {
		return nil, err
	}
	c := s.env(ctx, req)
	c.Types = s.opts.Catalog.Current().SeenBy(catalog.DraftID(req.Txn.ID)) // checks may look at labels
	w, err := t.Writer(op, s.id, c, req.Now)
	if err != nil {
		return nil, err
	}
	return &statement{s: s, req: req, op: op, about: about, table: about.Table, w: w, result: w.Result(), versioned: t.Desc().Versioned()}, nil
}

// space refuses writes while the disk is full; deletes make room.
func (s *Shard) space(c plan.Class) error {
	if c == plan.Removes || s.opts.Space == nil {
		return nil
	}
	return s.opts.Space()
}

// statement is one write statement on its way.
type statement struct {
	s         *Shard
	req       *wire.ExecuteRequest
	op        plan.Op
	bundle    *plan.Bundle // that op is of; nil: none
	next      *statement   // in the bundle
	about     plan.About
	table     plan.Table
	w         engine.Writer
	result    *engine.Result // of w
	versioned bool
	during    state.Run // the run that it was evaluated in
	tx        *txn
	there     []bool // by target: the row is there for the statement; see look
	looked    bool   // there is known
}

// answer hands out what the write returns, once it stands. Of a transaction, a statement whose
// answer does not get through is taken back: nobody counts it, and COMMIT says how many there
// were.
func (st *statement) answer(ctx context.Context, reply *wire.ExecuteReply, err error, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	if err != nil {
		return nil, err
	}
	if err := st.tell(ctx, sink); err != nil {
		if st.tx != nil && !st.tx.implicit {
			_, _ = st.s.txns.release(st.req, &plan.Release{Txn: st.tx.ID, From: st.req.Txn.Statement}) // else COMMIT fails
		}
		return nil, err
	}
	return reply, nil
}

// tell passes on RETURNING's rows, and the keys that have changed. Who has given up on the rows
// meanwhile hears that the statement stands, if it is a transaction's: its locks are wanted.
func (st *statement) tell(ctx context.Context, sink func(*value.Batch) error) error {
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

// errSpreads tells a gateway that a statement is no matter of one shard alone: the rows
// that it writes have keys elsewhere.
var errSpreads = dberr.New(dberr.Spreads, "the statement has to be a transaction: its rows have unique keys")

// autocommit evaluates a statement that names its rows, at most chunk of them, and
// takes no locks. It fails with *blocked if a row is locked.
func (st *statement) autocommit(ctx context.Context) (*wire.ExecuteReply, error) {
	s := st.s
	for {
		var fresh uint64
		if st.versioned {
			var err error
			if fresh, err = s.fetch(ctx); err != nil {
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
		if !wrote && judged(err) {
			if confirmErr := s.lead.confirm(ctx, st.during); confirmErr != nil {
				return nil, confirmErr
			}
		}
		if err == nil {
			reply.Applied, reply.Term = max(s.proposer.appliedIndex.Load(), s.proposer.committedIndex.Load()), s.proposer.appliedTerm.Load()
		}
		return reply, err
	}
}

// judged tells whether an answer says something about rows: success, or an error
// that no other shard or moment would help with. It is a read then, and holds
// only if this replica leads.
func judged(err error) bool { return err == nil || dberr.CodeOf(err).Safety() == dberr.Final }

// evaluate runs the statement under the mutex and queues what it wrote. again
// tells that a fresher timestamp is needed.
func (st *statement) evaluate(fresh uint64) (reply *wire.ExecuteReply, cmd *command, wrote, again bool, err error) {
	s := st.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.check(st.req); err != nil {
		return nil, nil, false, false, err
	}
	st.during = s.lead.run
	if err := st.checkFloors(); err != nil {
		return nil, nil, false, false, err
	}
	if err := s.outcomes.admit(st.req.Idempotency); err != nil {
		return nil, nil, false, false, err
	}
	var ts uint64
	if st.versioned {
		var ok bool
		if ts, ok = s.stamps.assign(fresh); !ok {
			return nil, nil, false, true, nil
		}
	}
	s.stamps.learn(fresh)
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	for part := st; part != nil; part = part.next {
		for i := range part.w.Targets() {
			if err := part.w.Do(&e, i); err != nil {
				// A failed check is a read as well.
				s.stamps.use(fresh)
				return nil, s.proposer.settled(e.dep), false, false, err
			}
		}
		if err := part.foreseen(); err != nil {
			return nil, nil, false, false, err
		}
	}
	if len(st.result.Claims) > 0 {
		return nil, nil, false, false, errSpreads
	}
	reply = &wire.ExecuteReply{Affected: st.result.Affected}
	if len(e.writes) == 0 {
		// A read, then: later writes come after it.
		s.stamps.use(fresh)
		return reply, s.proposer.settled(e.dep), false, false, nil
	}
	defer s.lead.restartOnPanic()
	ent, err := s.proposer.open()
	if err != nil {
		return nil, nil, false, false, err
	}
	for i := range e.writes {
		s.proposer.set(ent, e.writes[i].prefix, e.writes[i].val, ts, st.versioned)
	}
	if st.versioned {
		s.proposer.stamp(ent, ts)
	}
	reply.CommitTS = ts
	s.outcomes.remember(ent, st.req.Idempotency, reply, st.result.Rows)
	cmd = newCommand()
	cmd.durable = true
	s.proposer.submit(ent, cmd)
	return reply, cmd, true, false, nil
}

// run evaluates a statement within a transaction: the request's, or one of its
// own, which it commits.
func (st *statement) run(ctx context.Context) (reply *wire.ExecuteReply, err error) {
	s := st.s
	implicit := st.req.Txn.ID == (plan.TxnID{})
	if implicit {
		own := *st.req
		rand.Read(own.Txn.ID[:])
		own.Txn.Born = now().UnixMicro()
		st.req = &own
	}
	if err := st.enter(implicit); err != nil {
		return nil, err
	}
	ended := false // a panic counts as a failure
	defer func() {
		if !implicit && (err != nil || !ended) {
			s.areas.quiesce(st.tx)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		st.tx.busy--
		failed := err != nil || !ended
		if failed {
			st.tx.rollback()
		}
		// A transaction that was dropped meanwhile may have got a lock since.
		if st.tx.lost || failed && (implicit || st.req.Prepare != nil && s.prepared.byID[st.tx.ID] == nil) {
			s.txns.drop(st.tx)
		}
		st.tx.undo = nil
	}()
	for part := st; part != nil; part = part.next {
		if part.about.Scans {
			err = part.scanned(ctx)
		} else if err = part.keyed(ctx); err == nil {
			err = part.foreseen()
		}
		if err != nil {
			return nil, st.stands(ctx, err)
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
		if !st.holds() || st.result.Missed && st.about.Class == plan.Locks {
			// COMMIT will not come here, or, if the row was a parent, not come at all: that it
			// was not there has to be so.
			if err = s.lead.confirm(ctx, st.during); err != nil {
				return nil, err
			}
		}
		var dep *command
		if dep, err = st.finish(); err == nil {
			reply, err = s.reply(), s.proposer.waitFor(ctx, dep, false)
		}
	}
	if err != nil {
		return nil, err
	}
	reply.Affected = st.result.Affected
	if len(reply.Marks) == 0 {
		reply.VShards = st.vshards()
	} else {
		reply.VShards = reply.Marks
	}
	ended = true
	return reply, nil
}

// checkFloors refuses a statement that is older than one of its tables. Caller holds Shard.mu.
func (st *statement) checkFloors() (err error) {
	for ; st != nil && err == nil; st = st.next {
		err = st.s.floors.check(st.table.ID, st.table.Version)
	}
	return err
}

// enter begins the statement in its transaction.
func (st *statement) enter(implicit bool) error {
	s := st.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.check(st.req); err != nil {
		return err
	}
	if err := st.checkFloors(); err != nil {
		return err
	}
	tx, err := s.txns.begin(st.req, implicit)
	if err != nil {
		return err
	}
	if err := s.floors.validate(tx); err != nil { // it has no locks any more
		return err
	}
	for part := st; part != nil; part = part.next {
		if v, ok := tx.tables[part.table.ID]; !ok || v > part.table.Version {
			tx.tables[part.table.ID] = part.table.Version
		}
		if !part.versioned {
			tx.flat[part.table.ID] = true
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

// holds tells whether the transaction has something at this shard.
func (st *statement) holds() bool {
	st.s.mu.Lock()
	defer st.s.mu.Unlock()
	return len(st.tx.touched)+len(st.tx.Locks()) > 0
}

// finish counts the statement and returns what its answer waits for.
func (st *statement) finish() (*command, error) {
	s := st.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if st.tx.lost {
		return nil, st.lostTxn()
	}
	st.tx.Statements = st.tx.Current
	if st.tx.dep == 0 || st.blind() {
		return nil, nil
	}
	return s.proposer.settled(st.tx.dep), nil
}

// stands returns the error that a statement ended with, once what it rests on is
// certain: a check that failed over pending writes, or at a deposed leader, may
// not have failed.
func (st *statement) stands(ctx context.Context, err error) error {
	if !judged(err) || ctx.Err() != nil {
		return err
	}
	s := st.s
	s.mu.Lock()
	if st.tx.lost {
		defer s.mu.Unlock()
		return st.lostTxn()
	}
	dep, run := s.proposer.settled(st.tx.dep), s.lead.run
	s.mu.Unlock()
	if waitErr := s.proposer.waitFor(ctx, dep, false); waitErr != nil {
		return waitErr
	}
	if confirmErr := s.lead.confirm(ctx, run); confirmErr != nil {
		return confirmErr
	}
	return err
}

// vshards returns the vshards that the transaction wrote to, or locked rows of,
// for the first time with this statement.
func (st *statement) vshards() []uint16 {
	s, tx := st.s, st.tx
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(tx.touched) == 0 && len(tx.Locks()) > 0 {
		tx.touch(s.opts.First)
	}
	fresh := tx.fresh
	tx.fresh = nil
	return fresh
}

// lostTxn is the error of a statement whose transaction has lost what it had at
// this shard. Caller holds Shard.mu.
func (st *statement) lostTxn() error {
	if st.tx.implicit {
		return st.s.lead.errNotLeader() // nothing was proposed
	}
	return errNotWhole()
}
