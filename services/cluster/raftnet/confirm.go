package raftnet

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// This file confirms leadership for linearizable reads. Raft's VerifyLeader is not used, because it
// queues behind the leader's disk writes and accepts heartbeat responses that were sent before the
// read began.
//
// Instead, after the read begins, a quorum of the latest configuration's voters must report that
// they are still in the leader's term. No other leader can have been elected before then, because a
// voter raises its term before it votes. Reads that arrive during a round share the next round. A
// round first asks only as many voters as it needs, and asks the rest if one of them disagrees or
// is slow.
//
// A follower asks only the leader. If the two form a quorum, as they do among three voters, the
// leader returns its commit index, which covers every write acknowledged before the read began.
// This is ReadIndex from section 6.4 of Ongaro's thesis, with the follower's request counting as
// its vote.

// confirmHedgeDelay is how long a round waits for the first voters before it also asks the others.
const confirmHedgeDelay = 10 * time.Millisecond

// ErrNoQuorum is returned by Confirm if too few voters responded.
var ErrNoQuorum = dberr.New(dberr.NoLeader, "too few voters confirm the leader")

// rounds holds the confirmation rounds of a group.
type rounds struct {
	mu     sync.Mutex
	next   *round // guarded by mu; the round that new readers join
	flying bool   // set while a round is in flight; guarded by mu
}

// round is one leadership confirmation, shared by several readers.
type round struct {
	group   *Transport
	done    chan struct{}
	readers int // guarded by rounds.mu

	mu      sync.Mutex
	term    uint64
	leader  string   // set if this member is a follower
	index   uint64   // guarded by mu until done is closed; the leader's commit index, on a follower
	missing int      // number of confirmations still needed; guarded by mu
	open    int      // number of voters that may still respond; guarded by mu
	spare   []string // guarded by mu; voters that have not been asked yet
	ended   bool     // guarded by mu
	err     error    // written before done is closed
}

// Confirm returns a term of this member that a quorum of voters confirmed after the call began. The
// caller must check whether the member was the leader in that term. On a follower, index is the
// leader's commit index. On a leader, it is 0.
func (t *Transport) Confirm(ctx context.Context) (term, index uint64, err error) {
	x := &t.rounds
	x.mu.Lock()
	r := x.next
	if r == nil {
		r = &round{group: t, done: make(chan struct{})}
		x.next = r
		if !x.flying {
			x.flying = t.net.spawn(t.confirmAll)
			if !x.flying {
				x.next = nil
				x.mu.Unlock()
				return 0, 0, t.stoppingError()
			}
		}
	}
	r.readers++
	x.mu.Unlock()
	select {
	case <-r.done:
		return r.term, r.index, r.err
	case <-ctx.Done():
		return 0, 0, context.Cause(ctx)
	}
}

// confirmAll runs rounds for as long as readers are waiting.
func (t *Transport) confirmAll() {
	for {
		runtime.Gosched() // let runnable readers join this round
		t.rounds.mu.Lock()
		r := t.rounds.next
		t.rounds.next = nil
		if r == nil {
			t.rounds.flying = false
			t.rounds.mu.Unlock()
			return
		}
		readers := r.readers
		t.rounds.mu.Unlock()
		t.net.cfg.Metrics.rounds.Inc()
		t.net.cfg.Metrics.readers.Add(float64(readers))
		t.runConfirmRound(r)
		late := time.AfterFunc(confirmHedgeDelay, r.askSpare)
		select {
		case <-r.done:
			t.advanceCommitIndex(r)
		case <-t.ctx.Done():
			r.end(t.stoppingError())
		}
		late.Stop()
	}
}

// runConfirmRound asks the voters. No reader may join r once it has started.
func (t *Transport) runConfirmRound(r *round) {
	m := t.Member()
	if m == nil {
		r.end(raft.ErrNotLeader)
		return
	}
	if leader := m.Leader(); leader != "" && m.Following() {
		r.mu.Lock()
		r.term, r.leader, r.missing, r.open = m.CurrentTerm(), leader, 1, 1
		r.mu.Unlock()
		r.askVoters([]string{leader})
		return
	}
	voters := t.net.orderVoters(m.Voters())
	r.mu.Lock()
	r.term = m.CurrentTerm()
	r.missing = len(voters)/2 + 1
	if n := len(voters); n > 0 && voters[n-1] == t.net.cfg.Node {
		voters = voters[:n-1]
		r.missing--
	}
	r.open = len(voters)
	n := min(r.missing, r.open)
	r.spare = voters[n:]
	none := r.missing <= 0
	r.mu.Unlock()
	if none {
		r.end(nil)
		return
	}
	r.askVoters(voters[:n])
}

// orderVoters returns the voters in the order in which this process asks them. All groups of a process
// start with the same voter, so that they share one call, and different processes start with
// different voters.
func (n *Network) orderVoters(voters []string) []string {
	voters = slices.Clone(voters)
	slices.SortFunc(voters, func(a, b string) int { return cmp.Or(cmp.Compare(n.voterRank(a), n.voterRank(b)), cmp.Compare(a, b)) })
	return voters
}

func (n *Network) voterRank(voter string) int {
	switch {
	case voter == n.cfg.Node:
		return 3 // this node does not need to ask itself
	case n.batcherFor(voter).isOverdue():
		return 2
	case voter < n.cfg.Node:
		return 1
	}
	return 0
}

func (r *round) askVoters(voters []string) {
	for _, v := range voters {
		r.group.net.batcherFor(v).queueConfirmation(r.group.id, r)
	}
}

// askSpare asks the voters that have not been asked yet.
func (r *round) askSpare() {
	r.mu.Lock()
	spare := r.spare
	r.spare = nil
	r.mu.Unlock()
	r.askVoters(spare)
}

// recordResponse counts a voter's response. The argument ok is false if the voter did not respond.
func (r *round) recordResponse(s wire.RaftConfirmation, ok bool) {
	r.mu.Lock()
	r.open--
	if ok && s.Term == r.term && (s.Committed > 0 || r.leader == "") {
		r.missing--
		if r.leader != "" && !r.ended {
			r.index = s.Committed
		}
	}
	newer, confirmed, failed := ok && s.Term > r.term, r.missing == 0, r.open < r.missing
	r.mu.Unlock()
	switch {
	case newer:
		r.end(raft.ErrNotLeader)
	case confirmed:
		r.end(nil)
	case failed:
		r.end(ErrNoQuorum)
	case !ok || s.Term < r.term:
		r.askSpare()
	}
}

func (r *round) hasEnded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ended
}

func (r *round) end(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended {
		r.ended, r.err = true, err
		close(r.done)
	}
}

// advanceCommitIndex passes the commit index that a follower learned in a round to its raft, as the next
// append would. Readers are waiting for those entries to be applied.
func (t *Transport) advanceCommitIndex(r *round) {
	if r.err != nil || r.index == 0 {
		return
	}
	if m := t.Member(); m.Committed() < r.index {
		t.ahead.Store(r)
		last, _ := m.Last()
		t.Stored(last)
	}
}

// Stored reports that the log has entries up to last. Once the log reaches the commit index learned
// from the leader, Stored passes that index to raft. The last committed entry has the leader's
// term.
func (t *Transport) Stored(last uint64) {
	r := t.ahead.Load()
	if r == nil || last < r.index || !t.ahead.CompareAndSwap(r, nil) || t.Member().Committed() >= r.index {
		return
	}
	t.postToRaft(&raft.AppendEntriesRequest{
		RPCHeader: headerFrom(r.leader), Term: r.term, PrevLogEntry: r.index, PrevLogTerm: r.term, LeaderCommitIndex: r.index,
	})
}

// PeerResponds reports whether another member of the group responds to a status request.
func (t *Transport) PeerResponds(ctx context.Context, node string) bool {
	body, err := t.net.call(ctx, reportTimeout, node, wire.RaftConfirm, wire.AppendRaftNumbers(nil, []uint64{t.id}))
	if err != nil {
		return false
	}
	s, err := wire.DecodeRaftConfirmations(body)
	return err == nil && len(s) == 1 && s[0].Term > 0
}

// reportTerms returns the term of each group that a peer asks about, and the commit index if the peer
// may use it for a follower read.
func (n view) reportTerms(peer string, body []byte) ([]byte, error) {
	groups, err := wire.DecodeRaftNumbers(body)
	if err != nil {
		return nil, err
	}
	answer := make([]wire.RaftConfirmation, len(groups))
	for i, g := range groups {
		t, err := n.findVisibleGroup(g)
		if err != nil || t.Member() == nil {
			continue
		}
		m := t.Member()
		answer[i].Term = m.CurrentTerm()
		if m.IsLeader() && n.formsQuorumWith(m.Voters(), peer) {
			answer[i].Committed = m.Committed()
		}
	}
	return wire.AppendRaftConfirmations(nil, answer), nil
}

// formsQuorumWith reports whether this process and peer form a quorum, as two of at most three voters. A
// sole voter with a learner does not qualify, because it acknowledges writes before raft counts
// them as committed.
func (n *Network) formsQuorumWith(voters []string, peer string) bool {
	return len(voters) <= 3 && slices.Contains(voters, peer) && slices.Contains(voters, n.cfg.Node)
}
