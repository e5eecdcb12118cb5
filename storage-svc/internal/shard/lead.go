package shard

import (
	"context"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/raftgroup"
	"nodedb.internal/services/sequence"
	"nodedb.internal/services/wire"
	"nodedb.internal/storage-svc/internal/state"
)

// waitLead waits until what is known of the lead fits.
func (s *Shard) waitLead(ctx context.Context, fits func() bool) error {
	for {
		s.mu.Lock()
		fit, changed := fits(), s.leads
		s.mu.Unlock()
		if fit {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.closing.Done():
			return dberr.New(dberr.NoLeader, "the replica of shard %d is closed", s.id)
		case <-s.opts.Log.Log().Failed():
			return dberr.New(dberr.NoLeader, "the log of shard %d has failed", s.id)
		}
	}
}

// leadChanged tells those who wait for the lead. Caller holds s.mu.
func (s *Shard) leadChanged() {
	close(s.leads)
	s.leads = make(chan struct{})
}

// errNotLeader tells a client whom to ask. Caller holds s.mu.
func (s *Shard) errNotLeader() error {
	if s.leader == "" || s.leader == s.opts.Node {
		return dberr.New(dberr.NoLeader, "shard %d has no leader at the moment", s.id)
	}
	e := dberr.New(dberr.NotLeader, "shard %d is led by %s", s.id, s.leader)
	e.Leader, e.LeaderTerm = s.leader, s.term
	return e
}

// leadership follows Raft's. It is called in order, by one goroutine.
func (s *Shard) leadership(l raftgroup.Leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader = l.Leader
	defer s.leadChanged()
	if s.ready && (!l.Leading || l.Term != s.term) {
		s.ready = false
		s.term = l.Term
		s.endRun()
	}
	s.term = l.Term
	if l.Leading && !s.ready {
		s.relead()
	}
}

// relead sets up leadership again, in the background. Caller holds s.mu.
func (s *Shard) relead() {
	term := s.term
	s.tasks.Go(func() {
		for s.ctx.Err() == nil {
			if err := s.lead(term); err != nil {
				s.log.Warn("cannot lead yet", "shard", s.id, "term", term, "error", err)
				select {
				case <-time.After(100 * time.Millisecond):
					continue
				case <-s.ctx.Done():
					return
				}
			}
			return
		}
	})
}

// lead begins a run: with an entry of its own, so that every replica learns that
// nothing of the runs before can come any more. When it is applied, so is every
// entry of the term before it, and what the former run proposed is applied or
// dropped; timestamps start at a fresh one.
func (s *Shard) lead(term uint64) error {
	if leading, now := s.group.Leadership(); !leading || now != term {
		return nil // another call will come, or has
	}
	ctx, cancel := context.WithTimeout(s.ctx, 10*time.Second)
	defer cancel()
	run, err := s.begins(ctx, term)
	if err != nil || run == (state.Run{}) {
		return err
	}
	ts, err := s.opts.Oracle.Fetch(ctx)
	if err != nil {
		return err
	}
	loaded, err := s.load()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready || s.term != term || s.run != run || s.ctx.Err() != nil {
		return nil // another call was faster, and what was loaded may be old
	}
	s.stamps.learn(ts)
	s.stamps.use(ts)
	s.adopt(loaded)
	s.ready, s.since, s.leases = true, now(), map[catalog.ID]*sequence.Leases{}
	s.sweep()
	s.leadChanged()
	if s.opts.Led != nil {
		s.opts.Led(s.id, term)
	}
	s.log.Debug("leads", "shard", s.id, "term", term, "run", s.run.ID, "prepared", len(s.prepared))
	return nil
}

// begins puts the first entry of a new run into the log, behind those of the runs
// before, and waits until it is applied. It returns no run if another call was
// faster.
func (s *Shard) begins(ctx context.Context, term uint64) (state.Run, error) {
	s.proposer.proposing.Lock()
	s.mu.Lock()
	if s.ready || s.term != term {
		s.mu.Unlock()
		s.proposer.proposing.Unlock()
		return state.Run{}, nil
	}
	if s.run.Term == term {
		s.run.ID++
	} else {
		s.run = state.Run{Term: term, ID: 1}
	}
	s.proposer.number = 1
	run := s.run
	h := header{run: run, number: 1, epoch: s.epoch}
	s.mu.Unlock()
	f := s.group.Propose(h.append(nil))
	s.proposer.proposing.Unlock()
	resp, _, err := f.Wait(ctx)
	if err == nil && resp != wasApplied {
		err = dberr.New(dberr.NoLeader, "the first entry of run %d in term %d was dropped", run.ID, term)
	}
	return run, err
}

// endRun gives up what is pending: queued entries were never sent, those in
// flight are answered when their fate is known. Locks and overlays rest on what
// was pending, so they go too. Caller holds s.mu.
func (s *Shard) endRun() {
	lost := s.errNotLeader()
	s.proposer.endRun(lost)
	s.intents.Clear()
	s.prepared = map[plan.TxnID]*prepared{}
	s.byNumber = map[uint64]*prepared{}
	s.intentCount.Store(0)
	for _, a := range s.committed {
		close(a.removed) // who waits looks again
	}
	s.early, s.committed, s.garbage = nil, nil, nil
	s.locks.fail(lost)
	s.keeper.close()
	s.keeper = newKeeper(s, nil)
	for _, tx := range s.txns {
		tx.lost = true
	}
	s.txns = map[plan.TxnID]*txn{}
	s.drained()
	s.records.fail()
}

// check refuses a request that this replica cannot evaluate. Caller holds s.mu.
func (s *Shard) check(req *wire.ExecuteRequest) error {
	if req.Epoch < s.epoch || s.ready && req.Epoch > s.epoch {
		return dberr.New(dberr.ShardMoved, "shard %d is at epoch %d, not %d", s.id, s.epoch, req.Epoch)
	}
	if !s.ready {
		return s.errNotLeader()
	}
	return nil
}

// running returns the run that goes on, to be compared after an evaluation.
func (s *Shard) running() state.Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.run
}

// confirm asks a quorum whether what was judged in a run holds: whether this replica
// led then, and so knew the newest state. It may have lost the lead and won it back
// since; then it says that it does not know.
func (s *Shard) confirm(ctx context.Context, run state.Run) error {
	if err := s.group.Confirm(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ready || s.run != run {
		return s.errNotLeader()
	}
	return nil
}

// internal is a request of the shard's own.
func (s *Shard) internal() *wire.ExecuteRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &wire.ExecuteRequest{Shard: s.id, Epoch: s.epoch}
}
