package shard

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftgroup"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// leaderState tracks the shard's leader and, if that is this replica, the current leader epoch. All state
// that exists only in the leader's memory is set up by adopt and discarded by endRun. Guarded by
// Shard.mu.
type leaderState struct {
	s      *Shard
	epoch  uint64
	term   uint64
	leader string
	run    state.LeaderEpoch
	ready  bool          // This replica is the leader and has loaded its state.
	ended  bool          // This replica was the leader when the shard was split.
	news   chan struct{} // closed and replaced when ready or leader changes
}

// waitUntil waits until fits returns true. It calls fits under Shard.mu after each leadership change.
func (ld *leaderState) waitUntil(ctx context.Context, fits func() bool) error {
	s := ld.s
	for {
		s.mu.Lock()
		fit, changed := fits(), ld.news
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

// notifyChange wakes the goroutines that wait for a leadership change. Caller holds Shard.mu.
func (ld *leaderState) notifyChange() {
	close(ld.news)
	ld.news = make(chan struct{})
}

// errNotLeader returns an error that redirects the client to the leader, if one is known. Caller
// holds Shard.mu.
func (ld *leaderState) errNotLeader() error {
	s := ld.s
	if ld.leader == "" || ld.leader == s.opts.Node {
		return dberr.New(dberr.NoLeader, "shard %d has no leader at the moment", s.id)
	}
	e := dberr.New(dberr.NotLeader, "shard %d is led by %s", s.id, ld.leader)
	e.Leader, e.LeaderTerm = ld.leader, ld.term
	return e
}

// onLeadershipChange receives Raft's leadership changes. One goroutine calls it, in order.
func (ld *leaderState) onLeadershipChange(l raftgroup.Leadership) {
	ld.s.mu.Lock()
	defer ld.s.mu.Unlock()
	ld.leader = l.Leader
	defer ld.notifyChange()
	if ld.ready && (!l.Leading || l.Term != ld.term) {
		ld.ready = false
		ld.term = l.Term
		ld.endRun()
	}
	ld.term = l.Term
	if l.Leading && !ld.ready {
		ld.beginRunAsync()
	}
}

// beginRunAsync starts a new leader epoch in the background, and retries if that fails. Caller holds
// Shard.mu.
func (ld *leaderState) beginRunAsync() {
	s := ld.s
	term := ld.term
	s.tasks.Go(func() {
		for s.ctx.Err() == nil {
			if err := ld.beginRun(term); err != nil {
				s.log.Warn("cannot start serving as the shard's leader yet", "shard", s.id, "term", term, "error", err)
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

// beginRun starts a leader epoch. It proposes an empty entry, from which every replica learns that no
// entry of an earlier epoch may follow. Once that entry is applied, every earlier proposal has been
// either applied or dropped. The leader then loads its state and continues from a fresh timestamp.
func (ld *leaderState) beginRun(term uint64) error {
	s := ld.s
	if leading, now := s.group.Leadership(); !leading || now != term {
		return nil // Another call handles the newer term.
	}
	ctx, cancel := context.WithTimeout(s.ctx, 10*time.Second)
	defer cancel()
	run, err := ld.proposeFirstEntry(ctx, term)
	if err != nil || run == (state.LeaderEpoch{}) {
		return err
	}
	loaded, err := ld.loadState()
	if err != nil {
		return err
	}
	asked := now()
	ts, err := s.opts.Oracle.Fetch(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if ld.ready || ld.term != term || ld.run != run || s.ctx.Err() != nil {
		return nil // Another call was faster, so the loaded state may be stale.
	}
	s.stamps.recordIssued(ts)
	s.stamps.recordRead(ts)
	ld.adopt(loaded)
	ld.ready = true
	s.leases.beginRun()
	s.clock.set(asked, ts, true)
	s.engines.beginRun()
	s.areas.removeGarbage()
	ld.notifyChange()
	if s.opts.OnLeadership != nil {
		s.opts.OnLeadership(s.id, term)
	}
	s.log.Debug("became the shard's leader", "shard", s.id, "term", term, "run", ld.run.ID, "prepared", len(s.prepared.byID))
	return nil
}

// proposeFirstEntry appends the first entry of a new leader epoch to the log, after those of earlier epochs,
// and waits until it is applied. It returns the zero Run if another call was faster.
func (ld *leaderState) proposeFirstEntry(ctx context.Context, term uint64) (state.LeaderEpoch, error) {
	s := ld.s
	s.proposer.proposing.Lock()
	s.mu.Lock()
	if ld.ready || ld.term != term {
		s.mu.Unlock()
		s.proposer.proposing.Unlock()
		return state.LeaderEpoch{}, nil
	}
	if ld.run.Term == term {
		ld.run.ID++
	} else {
		ld.run = state.LeaderEpoch{Term: term, ID: 1}
	}
	s.proposer.number = 1
	run := ld.run
	h := entry.Header{Run: run, Number: 1, Epoch: ld.epoch}
	s.mu.Unlock()
	f := s.group.Propose(h.Append(nil))
	s.proposer.proposing.Unlock()
	resp, _, err := f.Wait(ctx)
	if err == nil && resp != wasApplied {
		err = dberr.New(dberr.NoLeader, "the first entry of leader epoch %d in term %d was dropped", run.ID, term)
	}
	return run, err
}

// endRun ends the leader epoch and discards the pending writes. Locks and write buffers may depend
// on those writes, so they are discarded too. Caller holds Shard.mu.
func (ld *leaderState) endRun() {
	s := ld.s
	lost := ld.errNotLeader()
	s.proposer.endRun(lost)
	s.engines.endRun()
	s.prepared.endRun()
	s.areas.endRun()
	s.changes.endRun()
	s.locks.Reset(lost)
	s.lockManager.close()
	s.lockManager = newLockManager(s, nil)
	s.txns.endRun()
	s.records.watchers.wakeAllAndReset()
}

// restartEpoch ends a leader epoch in which a proposal has failed, and starts the next one if this
// replica was serving. Caller holds Shard.mu.
func (ld *leaderState) restartEpoch() {
	ld.endRun()
	if ld.ready {
		ld.ready = false
		ld.beginRunAsync()
	}
}

// updateEpoch copies the placement epoch from the applied position, if that has one. Caller holds
// Shard.mu.
func (ld *leaderState) updateEpoch(a state.Applied) {
	if a.Epoch != 0 {
		ld.epoch = a.Epoch
	}
}

// checkRequest rejects a request if this replica is not a ready leader or the request has another
// placement epoch. Caller holds Shard.mu.
func (ld *leaderState) checkRequest(req *wire.ExecuteRequest) error {
	if req.Epoch < ld.epoch || ld.ready && req.Epoch > ld.epoch {
		return dberr.New(dberr.ShardMoved, "shard %d is at epoch %d, not %d", ld.s.id, ld.epoch, req.Epoch)
	}
	if !ld.ready {
		return ld.errNotLeader()
	}
	return nil
}

// currentRun returns the current leader epoch, to be passed to confirm after an evaluation.
func (ld *leaderState) currentRun() state.LeaderEpoch {
	ld.s.mu.Lock()
	defer ld.s.mu.Unlock()
	return ld.run
}

// confirmLeadership verifies with a quorum that this replica was the leader, and therefore had the newest
// state, when it evaluated something in the given leader epoch. It also fails if the replica has
// lost and regained leadership since then.
func (ld *leaderState) confirmLeadership(ctx context.Context, run state.LeaderEpoch) error {
	s := ld.s
	if err := s.group.Confirm(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !ld.ready || ld.run != run {
		return ld.errNotLeader()
	}
	return nil
}

// internalRequest returns an empty request for the shard's own operations.
func (ld *leaderState) internalRequest() *wire.ExecuteRequest {
	s := ld.s
	s.mu.Lock()
	defer s.mu.Unlock()
	return &wire.ExecuteRequest{Shard: s.id, Epoch: ld.epoch}
}
