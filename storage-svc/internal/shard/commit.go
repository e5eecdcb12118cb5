package shard

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/wire"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// intent is one undecided write, or, without a value, a lock alone.
type intent struct {
	prefix    []byte
	val       []byte
	versioned bool
	lock      plan.LockMode // that is held on it; entries of indexes have none
}

// prepared is a transaction that this shard has promised to commit or to abort
// as its anchor says. Guarded by Shard.mu.
type prepared struct {
	id        plan.TxnID
	anchor    uint16
	minCommit uint64
	number    uint64 // of its intents in Shard.intents
	writes    []intent
	vshards   []uint16
	tx        *txn // owner of the locks
	applied   bool
	since     time.Time

	outcome wire.Outcome // Committed or Aborted once known here
	commit  uint64
	ending  uint64 // entry that ends it, 0 while undecided here
	asking  bool
	// told: its outcome is durable elsewhere and all its writes are versions in memory, so that
	// a read at a timestamp can take them from here.
	told bool
}

// vshards returns the vshards that tx wrote to, in order; where it only locked
// rows, the first of the shard. Caller holds Shard.mu.
func (tx *txn) vshards() []uint16 {
	if len(tx.touched) == 0 && len(tx.locks) > 0 {
		tx.touch(tx.shard.opts.First)
	}
	return slices.Sorted(maps.Keys(tx.touched))
}

// validate refuses a transaction that has written below a schema floor. That
// every row which it judged is as it was needs no look: it holds the locks, which
// die together with the overlay and not before (docs/decisions/005). Caller holds
// s.mu.
func (s *Shard) validate(tx *txn) error {
	for id, v := range tx.tables {
		if err := s.checkFloor(id, v); err != nil {
			return err
		}
	}
	return nil
}

// commit commits what a transaction has at this shard, in one entry. A transaction of
// the request's own leaves a record: a repeated COMMIT finds its outcome there, and so do
// other shards. These have prepared before the request came, so that a timestamp which is
// fetched now lies above what they promised.
func (s *Shard) commit(ctx context.Context, tx *txn, req *wire.ExecuteRequest) (*wire.ExecuteReply, error) {
	for {
		fresh, err := s.fetch(ctx)
		if err != nil {
			return nil, err
		}
		run := s.running()
		reply, cmd, wrote, again, err := s.tryCommit(tx, req, fresh)
		if again {
			continue
		}
		if waitErr := s.waitFor(ctx, cmd, wrote); waitErr != nil {
			return nil, waitErr
		}
		if err == nil && !wrote {
			err = s.confirm(ctx, run)
		}
		if err == nil {
			reply.Applied, reply.Term = max(s.appliedIndex.Load(), s.committedIndex.Load()), s.appliedTerm.Load()
		}
		return reply, err
	}
}

func (s *Shard) tryCommit(tx *txn, req *wire.ExecuteRequest, fresh uint64) (reply *wire.ExecuteReply, cmd *command, wrote, again bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(req); err != nil {
		return nil, nil, false, false, err
	}
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	if tx.lost || s.txns[tx.id] != tx {
		if tx.implicit {
			return nil, nil, false, false, s.errNotLeader()
		}
		// A Commit that was sent twice may have been carried out meanwhile.
		o, ts, err := s.recordOver(&e, tx.id, tx.anchor)
		if err == nil && o == wire.NoOutcome {
			err = errNotWhole()
		}
		return &wire.ExecuteReply{Outcome: o, CommitTS: ts}, s.settled(e.dep), false, false, err
	}
	ts, ok := s.assign(fresh)
	if !ok {
		return nil, nil, false, true, nil
	}
	if err := s.admit(req.Idempotency); err != nil {
		s.drop(tx)
		return nil, nil, false, false, err
	}
	if err := s.validate(tx); err != nil {
		s.drop(tx)
		return nil, s.settled(e.dep), false, false, err
	}
	reply = &wire.ExecuteReply{Outcome: wire.Committed}
	var others []uint16
	if op, ok := req.Op.(*plan.Commit); ok {
		tx.affected, others = op.Affected, op.Participants
	}
	writes := tx.writes()
	if tx.area == nil && len(writes) == 0 && len(others) == 0 {
		s.maxRead = max(s.maxRead, fresh)
		dep := max(e.dep, tx.dep)
		s.drop(tx)
		return reply, s.settled(dep), false, false, nil
	}
	ent, err := s.open()
	if err != nil {
		return nil, nil, false, false, err
	}
	large := tx.area != nil
	if large {
		s.writeOut(tx, ent)
		s.commitArea(ent, tx, ts)
		writes = tx.writes() // what keeps no versions
	}
	for _, w := range writes {
		s.set(ent, w.prefix, w.val, ts, w.versioned)
	}
	s.stamp(ent, ts)
	reply.CommitTS, reply.Affected = ts, tx.affected
	if !tx.implicit {
		s.setRecord(ent, tx.id, tx.anchor, ts, others)
	}
	rows := tx.rows
	if tx.statements > 1 || len(others) > 0 { // they are one request's, and may not be all that the client got
		rows = nil
	}
	s.remember(ent, req.Idempotency, reply, rows)
	// Who waits for a lock goes on now, over what is pending.
	s.drop(tx)
	cmd = newCommand()
	cmd.durable = !large
	s.submit(ent, cmd)
	return reply, cmd, true, false, nil
}

// commitOp carries out plan.Commit.
func (s *Shard) commitOp(ctx context.Context, req *wire.ExecuteRequest, op *plan.Commit) (*wire.ExecuteReply, error) {
	run := s.running()
	tx, done, cmd, err := s.findCommit(req, op)
	if err != nil {
		return nil, err
	}
	if tx == nil && done == nil {
		// A later leader may have carried it out: that there is nothing here says that
		// it is lost only as long as this replica leads.
		if err := s.confirm(ctx, run); err != nil {
			return nil, err
		}
		return nil, errNotWhole()
	}
	if done != nil {
		return done, s.waitFor(ctx, cmd, true) // the record may be pending still
	}
	reply, err := s.commit(ctx, tx, req)
	switch dberr.CodeOf(err) {
	case dberr.StatementCompletionUnknown, dberr.Overloaded: // it may be asked for again
		return reply, err
	}
	if err != nil {
		s.mu.Lock()
		s.drop(tx)
		s.mu.Unlock()
	}
	return reply, err
}

// findCommit returns the transaction to commit, or how it ended already, or neither
// if it is not whole.
func (s *Shard) findCommit(req *wire.ExecuteRequest, op *plan.Commit) (*txn, *wire.ExecuteReply, *command, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(req); err != nil {
		return nil, nil, nil, err
	}
	e := eval{s: s}
	o, ts, err := s.recordOver(&e, op.Txn, op.Anchor)
	if err = errors.Join(err, e.close()); err != nil {
		return nil, nil, nil, err
	}
	if o != wire.NoOutcome {
		r := s.reply()
		r.Outcome, r.CommitTS = o, ts
		return nil, r, s.settled(e.dep), nil
	}
	tx := s.txns[op.Txn]
	if tx == nil || tx.statements != op.Statements || tx.busy > 0 {
		return nil, nil, nil, nil
	}
	tx.anchor = op.Anchor
	return tx, nil, nil, nil
}

// prepare makes what this shard has of a transaction durable as intents.
func (s *Shard) prepare(ctx context.Context, req *wire.ExecuteRequest, op *plan.Prepare) (*wire.ExecuteReply, error) {
	if s.group.Sole() { // else the participants are far apart
		s.opts.Log.Expect()
	}
	for {
		fresh, err := s.fetch(ctx)
		if err != nil {
			return nil, err
		}
		reply, cmd, again, err := s.tryPrepare(req, op, fresh)
		if again {
			continue
		}
		if waitErr := s.waitFor(ctx, cmd, true); waitErr != nil {
			return nil, waitErr
		}
		if err == nil {
			reply.Applied, reply.Term = s.appliedIndex.Load(), s.appliedTerm.Load()
		}
		return reply, err
	}
}

func (s *Shard) tryPrepare(req *wire.ExecuteRequest, op *plan.Prepare, fresh uint64) (reply *wire.ExecuteReply, cmd *command, again bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(req); err != nil {
		return nil, nil, false, err
	}
	if p := s.prepared[op.Txn]; p != nil { // asked again
		if !p.applied {
			cmd = s.settled(s.number)
		}
		return &wire.ExecuteReply{MinCommit: p.minCommit, Marks: p.vshards}, cmd, false, nil
	}
	tx := s.txns[op.Txn]
	running := 0 // beside this request
	if req.Prepare != nil {
		running = 1 // it is the statement itself
	}
	if tx == nil || tx.lost || tx.statements != op.Statements || tx.busy > running {
		return nil, nil, false, errNotWhole()
	}
	minCommit, ok := s.assign(fresh)
	if !ok {
		return nil, nil, true, nil
	}
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	if err := s.validate(tx); err != nil {
		return nil, s.settled(e.dep), false, err
	}
	ent, err := s.open()
	if err != nil {
		return nil, nil, false, err
	}
	if a := tx.area; a != nil {
		s.writeOut(tx, ent)
		s.setQuiet(ent, areaKey(s.id, a.number), appendArea(nil, areaPrepared, a.id, 0, a.limits))
	}
	s.serial++
	p := &prepared{
		id: tx.id, anchor: op.Anchor, minCommit: minCommit, number: s.serial,
		writes: tx.writes(), vshards: tx.vshards(), tx: tx, since: now(),
	}
	modes := tx.modes()
	for i := range p.writes {
		w := &p.writes[i]
		w.lock = modes[string(w.prefix)]
	}
	for _, l := range tx.locks { // what was locked and not written
		prefix := []byte(l.key)
		if wrote, err := e.wrote(tx, prefix); err != nil {
			return nil, nil, false, err
		} else if !wrote {
			p.writes = append(p.writes, intent{prefix: prefix, lock: modes[l.key]})
		}
	}
	byVShard := map[uint16][]intent{}
	for _, w := range p.writes {
		v := home(w, p.vshards)
		byVShard[v] = append(byVShard[v], w)
	}
	for _, vs := range p.vshards {
		s.setQuiet(ent, markKey(s.id, vs, p.id), appendMark(nil, p.anchor, minCommit, byVShard[vs]))
	}
	delete(s.txns, tx.id)
	s.drained()
	s.addPrepared(p)
	ent.then = append(ent.then, func() { p.applied = true })
	cmd = newCommand()
	s.submit(ent, cmd)
	return &wire.ExecuteReply{MinCommit: minCommit, Marks: p.vshards}, cmd, false, nil
}

// home returns the vshard whose mark holds an intent: the row's, or the first
// where nothing was written.
func home(w intent, vshards []uint16) uint16 {
	if w.val == nil {
		return vshards[0]
	}
	return mvcc.Version{Value: w.val}.VShard()
}

// addPrepared makes a prepared transaction known: its locks stay, its intents
// are there for readers. Caller holds s.mu.
func (s *Shard) addPrepared(p *prepared) {
	s.prepares.Add(1)
	s.prepared[p.id] = p
	s.byNumber[p.number] = p
	for _, w := range p.writes {
		if w.val != nil {
			s.intents.Put(w.prefix, mvcc.Version{Value: w.val, Number: p.number})
		}
	}
	s.intentCount.Add(1)
}

// endPrepared forgets a prepared transaction whose outcome is on its way into
// the log, and hands its locks on. Its intents stay for readers until the
// entry is applied. Caller holds s.mu.
func (s *Shard) endPrepared(p *prepared, ent *entry) {
	s.locks.release(p.tx)
	p.ending = ent.number
	ent.then = append(ent.then, func() {
		if s.prepared[p.id] != p {
			return
		}
		delete(s.prepared, p.id)
		delete(s.byNumber, p.number)
		for _, w := range p.writes {
			if w.val != nil {
				s.intents.DeleteNumber(w.prefix, p.number)
			}
		}
		s.intentCount.Add(-1)
	})
}
