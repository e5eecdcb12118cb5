package shard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/transport/capacity"
	"nodedb.internal/services/wire"
)

// recordBook is what an anchor knows of transactions beside their records: who
// waits for a decision, and who was asked about. Guarded by Shard.mu.
type recordBook struct {
	waiting map[plan.TxnID]chan struct{} // closed at the decision
	renewed map[plan.TxnID]time.Time
	asked   map[plan.TxnID]inquiry
}

type inquiry struct {
	anchor uint16
	since  time.Time
}

func (b *recordBook) init() {
	b.waiting = map[plan.TxnID]chan struct{}{}
	b.renewed = map[plan.TxnID]time.Time{}
	b.asked = map[plan.TxnID]inquiry{}
}

// fail sends everybody who waits away, to ask again.
func (b *recordBook) fail() {
	for _, ch := range b.waiting {
		close(ch)
	}
	b.init()
}

func (b *recordBook) wait(id plan.TxnID) <-chan struct{} {
	ch := b.waiting[id]
	if ch == nil {
		ch = make(chan struct{})
		b.waiting[id] = ch
	}
	return ch
}

func (b *recordBook) decided(id plan.TxnID) {
	if ch := b.waiting[id]; ch != nil {
		close(ch)
		delete(b.waiting, id)
	}
	delete(b.renewed, id)
	delete(b.asked, id)
}

func (b *recordBook) renew(id plan.TxnID, t time.Time) { b.renewed[id] = t }

// record returns the outcome of a transaction anchored here, pending records
// included. Caller holds s.mu.
func (s *Shard) record(id plan.TxnID, anchor uint16) (wire.Outcome, uint64, error) {
	e := eval{s: s}
	o, ts, err := s.recordOver(&e, id, anchor)
	return o, ts, errors.Join(err, e.close())
}

// recordOver is record, noting in e what it rests on.
func (s *Shard) recordOver(e *eval, id plan.TxnID, anchor uint16) (wire.Outcome, uint64, error) {
	b, err := e.system(recordKey(s.id, anchor, id))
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

// setRecord adds a transaction's outcome to an entry. Caller holds s.mu.
func (s *Shard) setRecord(ent *entry, id plan.TxnID, anchor uint16, commit uint64, participants []uint16) {
	s.setSystem(ent, recordKey(s.id, anchor, id), appendRecord(nil, commit, max(commit, s.maxRead, s.issued), participants))
	ent.then = append(ent.then, func() { s.records.decided(id) })
}

// decide records the outcome of a transaction that is anchored here. The first
// outcome wins.
func (s *Shard) decide(ctx context.Context, req *wire.ExecuteRequest, op *plan.Decide) (*wire.ExecuteReply, error) {
	var fresh uint64
	if op.Commit == 0 {
		// An abort brings no timestamp. Without a fresh one its record would be as
		// old as the shard's last write, and forgotten before a late Decide comes.
		var err error
		if fresh, err = s.fetch(ctx); err != nil {
			return nil, err
		}
	}
	reply, cmd, err := s.tryDecide(req, op, fresh)
	if waitErr := s.waitFor(ctx, cmd, true); waitErr != nil {
		return nil, waitErr
	}
	if err == nil {
		reply.Applied, reply.Term = s.appliedIndex.Load(), s.appliedTerm.Load()
	}
	return reply, err
}

func (s *Shard) tryDecide(req *wire.ExecuteRequest, op *plan.Decide, fresh uint64) (reply *wire.ExecuteReply, cmd *command, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(req); err != nil {
		return nil, nil, err
	}
	s.issued = max(s.issued, fresh)
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	o, ts, err := s.recordOver(&e, op.Txn, op.Anchor)
	if err != nil {
		return nil, nil, err
	}
	if o != wire.NoOutcome {
		return &wire.ExecuteReply{Outcome: o, CommitTS: ts}, s.settled(e.dep), nil
	}
	commit := op.Commit
	reply = &wire.ExecuteReply{Outcome: wire.Committed, CommitTS: commit}
	if commit != 0 && s.admit(req.Idempotency) != nil {
		commit = 0 // somebody has been told that the statement is not carried out
	}
	p := s.prepared[op.Txn]
	if p != nil && commit != 0 && commit < p.minCommit {
		return nil, nil, dberr.New(dberr.Internal, "commit timestamp %d lies below %d, which a participant promised", commit, p.minCommit)
	}
	ent, err := s.open()
	if err != nil {
		return nil, nil, err
	}
	if commit == 0 {
		reply.Outcome, reply.CommitTS = wire.Aborted, 0
	} else {
		s.stamp(ent, commit)
		reply.Affected = op.Affected
		s.remember(ent, req.Idempotency, reply, nil)
	}
	s.setRecord(ent, op.Txn, op.Anchor, commit, op.Participants)
	if p != nil {
		s.end(ent, p, commit)
	} else if tx := s.txns[op.Txn]; tx != nil {
		tx.lost = true
		s.drop(tx)
	}
	cmd = newCommand()
	s.submit(ent, cmd)
	return reply, cmd, nil
}

// end turns the intents of p into versions at commit, or removes them (0).
// Caller holds s.mu.
func (s *Shard) end(ent *entry, p *prepared, commit uint64) {
	if p.ending != 0 {
		return
	}
	p.outcome, p.commit = wire.Aborted, 0
	if commit != 0 {
		p.outcome, p.commit = wire.Committed, commit
		// Learned before anybody that the locks release is evaluated.
		s.stamp(ent, commit)
		for _, w := range p.writes {
			if w.val != nil {
				s.set(ent, w.prefix, w.val, commit, w.versioned)
			}
		}
		s.commitArea(ent, p.tx, commit)
	} else if a := p.tx.area; a != nil {
		p.tx.area = nil
		s.early = slices.DeleteFunc(s.early, func(b *area) bool { return a == b })
		s.wipe(ent, a.number)
	}
	for _, vs := range p.vshards {
		s.setQuiet(ent, markKey(s.id, vs, p.id), nil)
	}
	s.endPrepared(p, ent)
}

// endLazily is end for an entry that nobody is to wait for, readers neither. Caller holds s.mu.
func (s *Shard) endLazily(ent *entry, p *prepared, commit uint64) {
	p.told = p.tx.area == nil && !slices.ContainsFunc(p.writes, func(w intent) bool { return w.val != nil && !w.versioned })
	awaited := ent.minTS
	if s.end(ent, p, commit); p.told {
		ent.minTS = awaited
	}
	s.linger(ent)
}

// resolve carries out outcomes that were decided elsewhere.
func (s *Shard) resolve(ctx context.Context, req *wire.ExecuteRequest, op *plan.Resolve) (*wire.ExecuteReply, error) {
	cmd, err := s.tryResolve(req, op)
	if err != nil {
		return nil, err
	}
	if err := s.waitFor(ctx, cmd, true); err != nil {
		return nil, err
	}
	return s.reply(), nil
}

func (s *Shard) tryResolve(req *wire.ExecuteRequest, op *plan.Resolve) (*command, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(req); err != nil {
		return nil, err
	}
	var cmd *command
	for _, o := range op.Outcomes {
		if tx := s.txns[o.Txn]; tx != nil && o.Commit == 0 {
			tx.lost = true
			s.drop(tx)
		}
		p := s.prepared[o.Txn]
		if p == nil || p.ending != 0 && op.Lazy {
			continue
		}
		if p.ending != 0 {
			if c := s.settled(p.ending); c != nil {
				cmd = c
			}
			continue
		}
		ent, err := s.open()
		if err != nil {
			s.kick() // what was submitted nobody waits for
			return nil, err
		}
		if op.Lazy {
			s.endLazily(ent, p, o.Commit)
			continue
		}
		s.end(ent, p, o.Commit)
		cmd = newCommand()
		s.submit(ent, cmd)
	}
	return cmd, nil
}

// inquire answers how a transaction that is anchored here stands.
func (s *Shard) inquire(ctx context.Context, req *wire.ExecuteRequest, op *plan.Inquire) (*wire.ExecuteReply, error) {
	if req.Txn.ID != (plan.TxnID{}) {
		return nil, s.standBehind(ctx, req, op.Txn)
	}
	for {
		run := s.running()
		reply, cmd, decided, err := s.tryInquire(req, op)
		if err != nil {
			return nil, err
		}
		if err := s.waitFor(ctx, cmd, false); err != nil {
			return nil, err
		}
		if decided == nil {
			if err := s.confirm(ctx, run); err != nil {
				return nil, err
			}
			reply.Applied, reply.Term = s.appliedIndex.Load(), s.appliedTerm.Load()
			return reply, nil
		}
		if op.Anchor == catalog.DraftAnchor { // a draft takes as long as its client does
			_ = capacity.GiveBack(ctx) // else it waits with it
		}
		select {
		case <-decided:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *Shard) tryInquire(req *wire.ExecuteRequest, op *plan.Inquire) (*wire.ExecuteReply, *command, <-chan struct{}, error) {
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
	reply := &wire.ExecuteReply{Outcome: o, CommitTS: ts}
	if o != wire.NoOutcome {
		return reply, s.settled(e.dep), nil, nil
	}
	if _, ok := s.records.asked[op.Txn]; !ok {
		s.records.asked[op.Txn] = inquiry{op.Anchor, now()}
	}
	if op.Wait {
		return nil, nil, s.records.wait(op.Txn), nil
	}
	reply.Outcome = wire.Pending
	return reply, nil, nil, nil
}

// ask learns the outcomes of transactions, all at the same time, and returns the
// latest commit timestamp among them. With wait it returns when all are decided.
func (s *Shard) ask(ctx context.Context, ps []*prepared, wait bool) (latest uint64, err error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, p := range ps {
		wg.Go(func() {
			commit, e := s.learn(ctx, p, wait)
			mu.Lock()
			defer mu.Unlock()
			latest = max(latest, commit)
			err = errors.Join(err, e)
		})
	}
	wg.Wait()
	return latest, err
}

// learn asks for the outcome of p, and carries it out here if it is decided.
func (s *Shard) learn(ctx context.Context, p *prepared, wait bool) (commit uint64, err error) {
	s.mu.Lock()
	o, commit := p.outcome, p.commit
	s.mu.Unlock()
	if o == wire.NoOutcome {
		if o, commit, err = s.opts.Peers.Inquire(ctx, p.anchor, p.id, wait); err != nil {
			return 0, elsewhere(err, "nobody says how a transaction ended")
		}
		if o != wire.Committed && o != wire.Aborted {
			return 0, nil
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.prepared[p.id] != p || p.ending != 0 || !s.ready {
		return commit, nil
	}
	ent, err := s.open()
	if err != nil {
		return 0, err
	}
	s.endLazily(ent, p, commit)
	return commit, nil
}

// chase sees to it that the transaction that holds a lock is decided, if it is
// prepared: its gateway may be gone.
func (s *Shard) chase(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.locks.m[key]
	if l == nil {
		return
	}
	for _, h := range l.holders {
		if p := s.prepared[h.tx.id]; p != nil {
			s.pursue(p)
		}
	}
}

// pursue asks for p's outcome until it is known. Caller holds s.mu.
func (s *Shard) pursue(p *prepared) {
	if p.asking || p.ending != 0 {
		return
	}
	p.asking = true
	s.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, 30*time.Second)
		defer cancel()
		_, err := s.learn(ctx, p, true)
		if err != nil && s.ctx.Err() == nil {
			s.log.Debug("cannot learn how a transaction ended", "shard", s.id, "anchor", p.anchor, "error", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		p.asking = false // the janitor tries again
	})
}
