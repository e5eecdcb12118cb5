package raftnet

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Member is the member of a group that a Transport belongs to. Its methods are
// cheap and do not wait for raft's loop.
type Member interface {
	// CurrentTerm returns the member's term.
	CurrentTerm() uint64
	// IsLeader reports whether the member is the leader and has committed an entry of its term.
	IsLeader() bool
	// Committed returns the member's commit index. It covers at least every write that the member
	// has acknowledged.
	Committed() uint64
	// Following reports whether the member is a follower, as opposed to a leader or candidate.
	Following() bool
	// Leader returns the name of the known leader, or "".
	Leader() string
	// Voters returns the names of the voters in the latest stored configuration, whether or not it
	// is committed. The slice must not be modified.
	Voters() []string
	// Has reports whether a node is a voter or learner in that configuration.
	Has(node string) bool
	// Resend makes a leader send its followers the entries that they are missing. It does not block
	// for long.
	Resend()
	// LastContact returns the time of the last message from a leader.
	LastContact() time.Time
	// Last returns the index and term of the member's last log entry.
	Last() (index, term uint64)
}

// Progress is a follower's replication progress, according to its responses.
type Progress struct {
	Term    uint64 // the leader term in which it responded
	Match   uint64 // highest index known to match the leader's log
	Contact time.Time
}

// Transport is the raft transport of one group on a Network.
type Transport struct {
	net    *Network
	id     uint64
	ctx    context.Context
	cancel context.CancelFunc
	rpcs   chan raft.RPC
	beat   atomic.Pointer[func(raft.RPC)]
	member atomic.Pointer[Member]
	inward streams
	rounds rounds
	ahead  atomic.Pointer[round] // a round whose commit index the log may not have reached; see Stored
	since  atomic.Int64          // when it was attached, in Unix ns
	room   func(size int64) error

	resent time.Time // last resend to a lagging follower; owned by the detector

	announcing atomic.Bool // an announcement of the commit index is scheduled
	resending  atomic.Bool // a resend is scheduled

	mu       sync.Mutex
	progress map[string]Progress // guarded by mu; by node
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
)

func newTransport(n *Network, id uint64, room func(int64) error) *Transport {
	t := &Transport{net: n, id: id, room: room, rpcs: make(chan raft.RPC, 16), progress: map[string]Progress{}}
	t.ctx, t.cancel = context.WithCancel(n.ctx)
	t.inward.by = map[string]*stream{}
	return t
}

// Attach connects the transport to its member once raft is running.
func (t *Transport) Attach(m Member) {
	t.since.Store(time.Now().UnixNano())
	t.member.Store(&m)
	t.net.detector.start()
}

// Changed reports that the group's leader has changed or become unknown.
func (t *Transport) Changed() {
	if m := t.Member(); m != nil && m.Leader() == t.net.cfg.Node {
		t.net.cfg.Metrics.elections.Inc()
	}
	t.net.detector.triggerTick()
}

// Member returns the member that was passed to Attach, or nil.
func (t *Transport) Member() Member {
	if m := t.member.Load(); m != nil {
		return *m
	}
	return nil
}

// Interrupt cancels the group's current and future calls, so that raft does not wait for them when it
// shuts down.
func (t *Transport) Interrupt() { t.cancel() }

// Leave removes the group from the network.
func (t *Transport) Leave() {
	t.cancel()
	t.net.mu.Lock()
	defer t.net.mu.Unlock()
	if t.net.groups[t.id] == t {
		delete(t.net.groups, t.id)
	}
}

// Progress returns the progress of the followers that responded in the given term.
func (t *Transport) Progress(term uint64) map[string]Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make(map[string]Progress, len(t.progress))
	for node, p := range t.progress {
		if p.Term == term {
			out[node] = p
		}
	}
	return out
}

// recordProgress records a follower's response in term. The argument match is 0 if the response confirmed
// no index.
func (t *Transport) recordProgress(peer string, term, match uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.progress[peer]
	if p.Term != term {
		p = Progress{Term: term}
	}
	p.Match, p.Contact = max(p.Match, match), time.Now()
	t.progress[peer] = p
}

// Campaign starts an election immediately, without a pre-vote and even if other members still have
// a leader. It does nothing if raft's queue is full.
func (t *Transport) Campaign() {
	t.postToRaft(&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}})
}

// stepDown moves this member to the next term, as a follower with no known leader.
func (t *Transport) stepDown() {
	own := t.net.cfg.Node
	t.postToRaft(&raft.RequestVoteRequest{
		//lint:ignore SA1019 raft itself still fills it beside the header
		RPCHeader: headerFrom(own), Candidate: []byte(own), Term: t.Member().CurrentTerm() + 1, LeadershipTransfer: true,
	})
}

// postToRaft passes a message to raft without waiting for a response. It drops the message if raft's
// queue is full.
func (t *Transport) postToRaft(cmd any) {
	select {
	case t.rpcs <- raft.RPC{Command: cmd, RespChan: make(chan raft.RPCResponse, 1)}:
	default:
	}
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.rpcs }

// LocalAddr implements raft.Transport: a process's address is its name.
func (t *Transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.net.cfg.Node) }

// EncodePeer implements raft.Transport.
func (t *Transport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport.
func (t *Transport) SetHeartbeatHandler(f func(raft.RPC)) { t.beat.Store(&f) }

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, a *raft.RequestVoteRequest, r *raft.RequestVoteResponse) error {
	v, err := t.sendVoteRequest(id, wire.RaftRequestVote, &wire.RaftVote{
		Group: t.id, Term: a.Term, LastIndex: a.LastLogIndex, LastTerm: a.LastLogTerm, Handover: a.LeadershipTransfer,
	})
	if err == nil {
		r.Term, r.Granted = v.Term, v.Granted
	}
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, a *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse) error {
	v, err := t.sendVoteRequest(id, wire.RaftRequestPreVote, &wire.RaftVote{Group: t.id, Term: a.Term, LastIndex: a.LastLogIndex, LastTerm: a.LastLogTerm})
	if err == nil {
		r.Term, r.Granted = v.Term, v.Granted
	}
	return err
}

func (t *Transport) sendVoteRequest(id raft.ServerID, m wire.Method, v *wire.RaftVote) (*wire.RaftVoted, error) {
	b, err := t.net.call(t.ctx, voteTimeout, string(id), m, v.Append(nil))
	if err != nil {
		return nil, err
	}
	return wire.DecodeRaftVoted(b)
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	_, err := t.net.call(t.ctx, voteTimeout, string(id), wire.RaftTimeoutNow, wire.AppendNumber(nil, t.id))
	return err
}

// headerFrom returns the RPC header for a message from peer.
func headerFrom(peer string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(peer), Addr: []byte(peer)}
}

// deliverToRaft passes a message to raft and waits for the response. It calls posted once the message is
// in raft's queue.
func (t *Transport) deliverToRaft(ctx context.Context, rpc raft.RPC, posted func()) (any, error) {
	answer := make(chan raft.RPCResponse, 1)
	rpc.RespChan = answer
	select {
	case t.rpcs <- rpc:
	case <-t.ctx.Done():
		return nil, t.stoppingError()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if posted != nil {
		posted()
	}
	select {
	case a := <-answer:
		return a.Response, a.Error
	case <-t.ctx.Done():
		return nil, t.stoppingError()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (t *Transport) stoppingError() error {
	return dberr.New(dberr.Draining, "raft group %d is stopping at %s", t.id, t.net.cfg.Node)
}

func (n view) handleVote(ctx context.Context, peer string, pre bool, body []byte) ([]byte, error) {
	v, err := wire.DecodeRaftVote(body)
	if err != nil {
		return nil, err
	}
	t, err := n.findVisibleGroup(v.Group)
	if err != nil {
		return nil, err
	}
	var cmd any = &raft.RequestVoteRequest{
		//lint:ignore SA1019 raft itself still fills it beside the header
		RPCHeader: headerFrom(peer), Term: v.Term, Candidate: []byte(peer), LastLogIndex: v.LastIndex, LastLogTerm: v.LastTerm, LeadershipTransfer: v.Handover,
	}
	if pre {
		cmd = &raft.RequestPreVoteRequest{RPCHeader: headerFrom(peer), Term: v.Term, LastLogIndex: v.LastIndex, LastLogTerm: v.LastTerm}
	}
	resp, err := t.deliverToRaft(ctx, raft.RPC{Command: cmd}, nil)
	if err != nil {
		return nil, err
	}
	var answer wire.RaftVoted
	switch r := resp.(type) {
	case *raft.RequestVoteResponse:
		answer = wire.RaftVoted{Term: r.Term, Granted: r.Granted}
	case *raft.RequestPreVoteResponse:
		answer = wire.RaftVoted{Term: r.Term, Granted: r.Granted}
	default:
		return nil, dberr.New(dberr.Internal, "raft answered a vote with %T", resp)
	}
	return answer.Append(nil), nil
}

// lostTo reports whether this member is still a candidate in an election that peer has won. After
// Campaign, raft stays a candidate until the election times out, which takes seconds. Meanwhile it
// accepts the leader's entries but ignores a leadership transfer.
func (t *Transport) lostTo(peer string) bool {
	m := t.Member()
	if m == nil || m.Following() || m.Leader() != peer {
		return false
	}
	_, term := m.Last()
	return term == m.CurrentTerm()
}

func (n view) timeoutNow(ctx context.Context, peer string, body []byte) ([]byte, error) {
	id, err := wire.DecodeNumber(body)
	if err != nil {
		return nil, err
	}
	t, err := n.findVisibleGroup(id)
	if err != nil {
		return nil, err
	}
	if t.lostTo(peer) {
		t.stepDown()
	}
	if _, err := t.deliverToRaft(ctx, raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: headerFrom(peer)}}, nil); err != nil {
		return nil, err
	}
	return wire.AppendEmpty(nil), nil
}
