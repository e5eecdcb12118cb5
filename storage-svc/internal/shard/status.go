package shard

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Status returns the status of this replica. For the other replicas it reports only their
// membership.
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

// Leading returns nil if this replica is the Raft leader, and otherwise an error that names the
// leader if it is known.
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

// AwaitLeader waits until a leaderless shard has a leader, and returns an error that names it, so
// that the client need not search. The leader may be this replica. AwaitLeader returns err if ctx
// ends first, or if this replica was already the leader and still could not serve the request.
func (s *Shard) AwaitLeader(ctx context.Context, err error) error {
	s.mu.Lock()
	leads := s.lead.ready
	s.mu.Unlock()
	if leads || s.WaitLeaderKnown(ctx) != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lead.ready {
		return s.lead.errNotLeader()
	}
	e := dberr.New(dberr.NotLeader, "shard %d has just elected this replica as its leader", s.id)
	e.Leader, e.LeaderTerm = s.opts.Node, s.lead.term
	return e
}

// Queued returns the size in bytes of the writes that are waiting to be proposed.
func (s *Shard) Queued() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.proposer.queued
}

// Proposed returns the number of entries that are proposed but not yet applied.
func (s *Shard) Proposed() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(len(s.proposer.proposed))
}

// Transactions returns how many transactions are open.
func (s *Shard) Transactions() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(len(s.txns.byID))
}
