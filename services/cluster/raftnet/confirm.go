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

// Linearizable reads. raft's VerifyLeader queues behind what the leader writes to
// its disk, and takes a heartbeat for an answer that was given before it was
// asked. Here a quorum of the latest configuration's voters says, asked after the
// reader came, that it is in the leader's term still: no other can have been
// elected before that, since a vote raises the voter's term first. Readers that
// come while a round is under way wait for the next one, together. No more are asked
// than must agree; the others are if one of these does not, or not soon.
//
// A follower asks the leader alone. Where the two are a quorum, as of three voters, the
// leader says how far is committed: what was answered before the reader came lies below
// that (the ReadIndex of Ongaro's thesis, section 6.4, with the question for a vote).

// patience is how long a voter may take for its answer before others are asked too.
const patience = 10 * time.Millisecond

// ErrNoQuorum is what Confirm returns where too few voters answered.
var ErrNoQuorum = dberr.New(dberr.NoLeader, "too few voters confirm the leader")

// rounds are the confirmations of a group.
type rounds struct {
	mu     sync.Mutex
	next   *round // guarded by mu: gathers readers
	flying bool   // guarded by mu: a round is under way
}

// round is one confirmation for some readers.
type round struct {
	group   *Transport
	done    chan struct{}
	readers int // guarded by rounds.mu

	mu      sync.Mutex
	term    uint64
	leader  string   // whom a follower asks; else empty
	index   uint64   // guarded by mu until done is closed: what a follower's leader has committed
	missing int      // guarded by mu: voters that must still agree
	open    int      // guarded by mu: voters that may still answer
	spare   []string // guarded by mu: those of them that are not asked yet
	ended   bool     // guarded by mu
	err     error    // written before done is closed
}

// Confirm returns the term of this member of which a quorum of voters said,
// after the call began, that it is in it too. Whether the member led in it is
// for the caller to compare. A follower also learns the index up to which its
// leader has committed; of a leader it is 0.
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
				return 0, 0, t.gone()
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

// confirmAll makes rounds while somebody waits for one.
func (t *Transport) confirmAll() {
	for {
		runtime.Gosched() // who is about to read comes along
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
		t.confirm(r)
		late := time.AfterFunc(patience, r.askSpare)
		select {
		case <-r.done:
			t.advance(r)
		case <-t.ctx.Done():
			r.end(t.gone())
		}
		late.Stop()
	}
}

// confirm asks the voters. Nobody may have joined r after this began.
func (t *Transport) confirm(r *round) {
	m := t.Member()
	if m == nil {
		r.end(raft.ErrNotLeader)
		return
	}
	if leader := m.Leader(); leader != "" && m.Following() {
		r.mu.Lock()
		r.term, r.leader, r.missing, r.open = m.CurrentTerm(), leader, 1, 1
		r.mu.Unlock()
		r.ask([]string{leader})
		return
	}
	voters := t.net.inTurn(m.Voters())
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
	r.ask(voters[:n])
}

// inTurn returns voters in the order in which this process asks them. All of its groups
// begin with the same one, in one call, and each process with another.
func (n *Network) inTurn(voters []string) []string {
	voters = slices.Clone(voters)
	slices.SortFunc(voters, func(a, b string) int { return cmp.Or(cmp.Compare(n.turn(a), n.turn(b)), cmp.Compare(a, b)) })
	return voters
}

func (n *Network) turn(voter string) int {
	switch {
	case voter == n.cfg.Node:
		return 3 // needs not be asked
	case n.lane(voter).late():
		return 2
	case voter < n.cfg.Node:
		return 1
	}
	return 0
}

func (r *round) ask(voters []string) {
	for _, v := range voters {
		r.group.net.lane(v).ask(r.group.id, r)
	}
}

// askSpare asks those that were spared.
func (r *round) askSpare() {
	r.mu.Lock()
	spare := r.spare
	r.spare = nil
	r.mu.Unlock()
	r.ask(spare)
}

// answer counts what a voter says of itself; ok is false where it says nothing.
func (r *round) answer(s wire.RaftStand, ok bool) {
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

func (r *round) over() bool {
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

// advance lets the raft of a follower know what it has learned of its leader, as the
// next message with entries would: readers wait for that.
func (t *Transport) advance(r *round) {
	if r.err != nil || r.index == 0 {
		return
	}
	if m := t.Member(); m.Committed() < r.index {
		t.ahead.Store(r)
		last, _ := m.Last()
		t.Stored(last)
	}
}

// Stored tells that the log has entries up to last. Where that is what the leader has
// committed, raft hears of it. The last committed entry is of the leader's term.
func (t *Transport) Stored(last uint64) {
	r := t.ahead.Load()
	if r == nil || last < r.index || !t.ahead.CompareAndSwap(r, nil) || t.Member().Committed() >= r.index {
		return
	}
	t.post(&raft.AppendEntriesRequest{
		RPCHeader: from(r.leader), Term: r.term, PrevLogEntry: r.index, PrevLogTerm: r.term, LeaderCommitIndex: r.index,
	})
}

// Answers asks another member how it stands, and tells whether it said so.
func (t *Transport) Answers(ctx context.Context, node string) bool {
	body, err := t.net.call(ctx, reportTimeout, node, wire.RaftConfirm, wire.AppendRaftNumbers(nil, []uint64{t.id}))
	if err != nil {
		return false
	}
	s, err := wire.DecodeRaftStands(body)
	return err == nil && len(s) == 1 && s[0].Term > 0
}

// stands answers for the groups that a peer asks about.
func (n view) stands(peer string, body []byte) ([]byte, error) {
	groups, err := wire.DecodeRaftNumbers(body)
	if err != nil {
		return nil, err
	}
	answer := make([]wire.RaftStand, len(groups))
	for i, g := range groups {
		t, err := n.group(g)
		if err != nil || t.Member() == nil {
			continue
		}
		m := t.Member()
		answer[i].Term = m.CurrentTerm()
		if m.Leads() && n.quorum(m.Voters(), peer) {
			answer[i].Committed = m.Committed()
		}
	}
	return wire.AppendRaftStands(nil, answer), nil
}

// quorum tells whether this process and a peer are one, as two of at most three voters. A
// sole voter is one by itself, but answers writes before raft calls them committed.
func (n *Network) quorum(voters []string, peer string) bool {
	return len(voters) <= 3 && slices.Contains(voters, peer) && slices.Contains(voters, n.cfg.Node)
}
