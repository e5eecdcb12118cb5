package shard

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Status is how this replica stands. Of the others it knows only who they are.
func (s *Shard) Status() *wire.ShardStatus {
	leader := s.group.Leader()
	s.mu.Lock()
	defer s.mu.Unlock()
	st := &wire.ShardStatus{
		Shard: s.id, Node: s.opts.Node, Leading: s.lead.ready && leader.Leading, Leader: leader.Leader, Term: leader.Term,
		Applied: s.group.AppliedIndex(), Commit: s.group.CommitIndex(), Epoch: s.lead.epoch,
		Copied: s.group.Copied(),
	}
	for _, m := range s.group.Members() {
		st.Replicas = append(st.Replicas, wire.ShardReplica{Node: m.Node, Voter: m.Voter})
	}
	return st
}

// Leading returns nil if this replica leads and serves, else whom to ask.
func (s *Shard) Leading() error {
	if leading, _ := s.group.Leadership(); leading {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lead.leader == s.opts.Node {
		return dberr.New(dberr.NoLeader, "shard %d has no leader at the moment", s.id)
	}
	return s.lead.errNotLeader()
}

// AwaitLeader waits until a shard without a leader has one, or ctx ends, and returns
// the error that names it, this replica too: who asked need not look for it. err is
// returned where this replica leads, and yet could not answer.
func (s *Shard) AwaitLeader(ctx context.Context, err error) error {
	s.mu.Lock()
	leads := s.lead.ready
	s.mu.Unlock()
	if leads || s.WaitLed(ctx) != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lead.ready {
		return s.lead.errNotLeader()
	}
	e := dberr.New(dberr.NotLeader, "shard %d is led here by now", s.id)
	e.Leader, e.LeaderTerm = s.opts.Node, s.lead.term
	return e
}

// Queued returns the bytes of writes that wait to be proposed.
func (s *Shard) Queued() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.proposer.queued
}

// Proposed returns how many entries are on their way through the log.
func (s *Shard) Proposed() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(len(s.proposer.flying))
}

// Transactions returns how many transactions are open.
func (s *Shard) Transactions() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(len(s.txns.byID))
}
