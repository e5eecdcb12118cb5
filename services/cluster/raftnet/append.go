package raftnet

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

const (
	// sendBytes is how long a message may grow; what is longer is cut.
	sendBytes = 1 << 20
	// chunkBytes is the size of a piece of an entry that is too long.
	chunkBytes = 512 << 10
	// assembleBytes bounds what a process holds of unfinished transfers.
	assembleBytes = 2 * wire.MaxRaftTransfer
	// appendAgain is the pause after a follower did not answer, twice as long each time, up
	// to appendAgainLast.
	appendAgain     = 20 * time.Millisecond
	appendAgainLast = 500 * time.Millisecond
	// turnTimeout is how long a message waits for one before it that does not come.
	turnTimeout = 2 * time.Second
	// assembleTimeout is how long an unfinished transfer may stand still.
	assembleTimeout = 10 * time.Second
)

// AppendEntries implements raft.Transport. It does not soon give a follower up, and one that is
// silent not at all while this member leads: raft would try again after ever longer pauses,
// of up to ten seconds.
func (t *Transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	if isHeartbeat(a) {
		return t.heartbeat(string(id), a, r)
	}
	until := time.Now().Add(appendTimeout)
	for attempt := 0; ; attempt++ {
		err := t.appendEntries(string(id), a, r)
		if err == nil {
			return nil
		}
		if time.Now().After(until) || !t.leadsAfter(backoff.Delay(attempt, appendAgain, appendAgainLast), a.Term, string(id)) {
			return err
		}
		for t.net.detector.silences(string(id)) {
			a.Entries = nil // which need no memory until it is back: raft reads them anew
			if !t.leadsAfter(appendAgainLast, a.Term, string(id)) {
				return err
			}
		}
	}
}

// leadsAfter waits. It tells whether this member leads in a term still then, and a follower
// belongs to its group.
func (t *Transport) leadsAfter(pause time.Duration, term uint64, peer string) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.ctx.Done():
		return false
	}
	return t.leads(term, peer)
}

// leads tells whether this member leads in a term, and a follower belongs to its group.
func (t *Transport) leads(term uint64, peer string) bool {
	m := t.Member()
	return m != nil && m.Leader() == t.net.cfg.Node && m.CurrentTerm() == term && m.Has(peer)
}

func (t *Transport) appendEntries(peer string, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	for _, m := range cut(t.id, a) {
		answer, err := t.send(t.ctx, peer, m)
		if err != nil {
			return err
		}
		fill(r, answer)
		if !answer.Success {
			return nil
		}
	}
	return nil
}

func isHeartbeat(a *raft.AppendEntriesRequest) bool {
	return a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}

func fill(r *raft.AppendEntriesResponse, m *wire.RaftAppended) {
	r.Term, r.LastLog, r.Success, r.NoRetryBackoff = m.Term, m.LastIndex, m.Success, m.NoBackoff
}

// cut makes messages of a request, one at least. The follower may take for
// committed what a message vouches for, and no more: what lies behind it in its
// log may not be the leader's.
func cut(group uint64, a *raft.AppendEntriesRequest) []*wire.RaftAppend {
	next := func(prev, term uint64) *wire.RaftAppend {
		return &wire.RaftAppend{Group: group, Term: a.Term, PrevIndex: prev, PrevTerm: term, Commit: min(a.LeaderCommitIndex, prev)}
	}
	m := next(a.PrevLogEntry, a.PrevLogTerm)
	out := []*wire.RaftAppend{m}
	size := 0
	for _, e := range a.Entries {
		n := entrySize(e)
		if size > 0 && size+n > sendBytes {
			last := m.Entries[len(m.Entries)-1]
			m, size = next(last.Index, last.Term), 0
			out = append(out, m)
		}
		var at int64
		if !e.AppendedAt.IsZero() {
			at = e.AppendedAt.UnixNano()
		}
		m.Entries = append(m.Entries, wire.RaftEntry{
			Index: e.Index, Term: e.Term, Type: uint8(e.Type), AppendedAt: at, Data: e.Data, Extensions: e.Extensions,
		})
		m.Commit = min(a.LeaderCommitIndex, e.Index)
		size += n
	}
	return out
}

func entrySize(e *raft.Log) int { return len(e.Data) + len(e.Extensions) + 48 }

// send sends one message and waits for its answer.
func (t *Transport) send(ctx context.Context, peer string, m *wire.RaftAppend) (*wire.RaftAppended, error) {
	body := m.Append(nil)
	b, err := t.net.sendBody(ctx, peer, body)
	if err != nil {
		return nil, err
	}
	answer, err := wire.DecodeRaftAppended(b)
	if err != nil {
		return nil, err
	}
	if answer.Unknown {
		return nil, dberr.New(dberr.ShardMoved, "raft group %d is not at %s", t.id, peer)
	}
	match := uint64(0)
	if answer.Success {
		match = m.PrevIndex + uint64(len(m.Entries))
	}
	t.reached(peer, m.Term, match)
	return answer, nil
}

func (n *Network) sendBody(ctx context.Context, peer string, body []byte) (answer []byte, err error) {
	if len(body) <= sendBytes+chunkBytes {
		return n.call(ctx, appendTimeout, peer, wire.RaftSend, body)
	}
	if err := wire.CheckSize(body, wire.MaxRaftTransfer); err != nil {
		return nil, err
	}
	c := wire.RaftChunk{Transfer: n.transfers.number.Add(1), Size: uint64(len(body))}
	for c.Offset < c.Size {
		c.Data = body[c.Offset:min(c.Offset+chunkBytes, c.Size)]
		if answer, err = n.call(ctx, appendTimeout, peer, wire.RaftSendChunk, c.Append(nil)); err != nil {
			return nil, err
		}
		c.Offset += uint64(len(c.Data))
	}
	return answer, nil
}

// transfers are the entries that come in chunks.
type transfers struct {
	number atomic.Uint64 // of the last one sent

	full atomic.Uint64 // how often there was no room

	mu   sync.Mutex
	held int                       // guarded by mu: bytes of all
	open map[transferKey]*transfer // guarded by mu
}

type transferKey struct {
	peer   string
	number uint64
}

type transfer struct {
	body []byte
	at   time.Time // of the last chunk
}

// init numbers transfers so that those of a process that ran before are not
// continued.
func (x *transfers) init() {
	x.number.Store(uint64(time.Now().UnixNano()))
	x.open = map[transferKey]*transfer{}
}

// add takes a chunk. It returns the body when it is whole.
func (x *transfers) add(peer string, c *wire.RaftChunk) ([]byte, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now := time.Now()
	for k, o := range x.open {
		if now.Sub(o.at) > assembleTimeout {
			x.drop(k)
		}
	}
	key := transferKey{peer, c.Transfer}
	o := x.open[key]
	if o == nil {
		if c.Offset != 0 {
			return nil, dberr.New(dberr.Busy, "a transfer that was given up")
		}
		o = &transfer{}
		x.open[key] = o
	}
	if uint64(len(o.body)) != c.Offset {
		x.drop(key)
		return nil, dberr.New(dberr.ProtocolViolation, "a chunk at %d, %d bytes are there", c.Offset, len(o.body))
	}
	if x.held+len(c.Data) > assembleBytes {
		x.drop(key)
		x.full.Add(1)
		return nil, dberr.New(dberr.Busy, "too many long entries at once")
	}
	o.body, o.at = append(o.body, c.Data...), now
	x.held += len(c.Data)
	if uint64(len(o.body)) < c.Size {
		return nil, nil
	}
	x.drop(key)
	return o.body, nil
}

// drop forgets a transfer. Caller holds mu.
func (x *transfers) drop(k transferKey) {
	x.held -= len(x.open[k].body)
	delete(x.open, k)
}

func (n view) receiveChunk(ctx context.Context, peer string, body []byte) ([]byte, error) {
	c, err := wire.DecodeRaftChunk(body)
	if err != nil {
		return nil, err
	}
	whole, err := n.transfers.add(peer, c)
	if err != nil {
		return nil, err
	}
	if whole == nil {
		return wire.AppendEmpty(nil), nil
	}
	return n.receive(ctx, peer, whole)
}

func (n view) receive(ctx context.Context, peer string, body []byte) ([]byte, error) {
	m, err := wire.DecodeRaftAppend(body)
	if err != nil {
		return nil, err
	}
	t, err := n.group(m.Group)
	if err != nil {
		return (&wire.RaftAppended{Unknown: true}).Append(nil), nil
	}
	answer, err := t.receive(ctx, peer, m)
	if err != nil {
		return nil, err
	}
	return answer.Append(nil), nil
}

// receive hands entries to raft, those of a pipeline in their order.
func (t *Transport) receive(ctx context.Context, peer string, m *wire.RaftAppend) (*wire.RaftAppended, error) {
	rpc := raft.RPC{Command: request(peer, m)}
	if m.Stream == 0 {
		return answered(t.deliver(ctx, rpc, nil))
	}
	s, err := t.inward.turn(ctx, t.ctx, peer, m.Stream, m.Sequence)
	if err != nil {
		return nil, err
	}
	posted := false
	answer, err := answered(t.deliver(ctx, rpc, func() { posted = true; t.inward.passed(s) }))
	if !posted || err != nil || !answer.Success {
		t.inward.broken(s)
	}
	return answer, err
}

func request(peer string, m *wire.RaftAppend) *raft.AppendEntriesRequest {
	a := &raft.AppendEntriesRequest{
		//lint:ignore SA1019 raft itself still fills it beside the header
		RPCHeader: from(peer), Term: m.Term, Leader: []byte(peer),
		PrevLogEntry: m.PrevIndex, PrevLogTerm: m.PrevTerm, LeaderCommitIndex: m.Commit,
		Entries: make([]*raft.Log, len(m.Entries)),
	}
	logs := make([]raft.Log, len(m.Entries))
	for i, e := range m.Entries {
		logs[i] = raft.Log{Index: e.Index, Term: e.Term, Type: raft.LogType(e.Type), Data: e.Data, Extensions: e.Extensions}
		if e.AppendedAt != 0 {
			logs[i].AppendedAt = time.Unix(0, e.AppendedAt)
		}
		a.Entries[i] = &logs[i]
	}
	return a
}

func answered(resp any, err error) (*wire.RaftAppended, error) {
	if err != nil {
		return nil, err
	}
	r, ok := resp.(*raft.AppendEntriesResponse)
	if !ok {
		return nil, dberr.New(dberr.Internal, "raft answered entries with %T", resp)
	}
	return &wire.RaftAppended{Term: r.Term, LastIndex: r.LastLog, Success: r.Success, NoBackoff: r.NoRetryBackoff}, nil
}

// streams put the messages of pipelines in order.
type streams struct {
	mu sync.Mutex
	by map[string]*stream // guarded by mu; the newest pipeline of each peer
}

// stream is one pipeline that comes in.
type stream struct {
	id      uint64
	at      time.Time                // guarded by streams.mu: of the last message that raft got
	next    uint64                   // guarded by streams.mu: sequence that raft gets next
	over    bool                     // guarded by streams.mu: nothing of it is handed on any more
	waiting map[uint64]chan struct{} // guarded by streams.mu
}

// turn waits until all before sequence were handed on. A lower id than the newest is of a
// pipeline that was given up; but when that one has been quiet for longer than any message
// takes, the peer was started anew with a clock that was set back.
func (x *streams) turn(ctx, group context.Context, peer string, id, sequence uint64) (*stream, error) {
	for {
		x.mu.Lock()
		s := x.by[peer]
		if s == nil || s.id < id || s.id > id && time.Since(s.at) > appendTimeout {
			if s != nil {
				x.end(s)
			}
			s = &stream{id: id, at: time.Now(), waiting: map[uint64]chan struct{}{}}
			x.by[peer] = s
		}
		if s.id != id || s.over || sequence < s.next {
			x.mu.Unlock()
			return nil, dberr.New(dberr.Busy, "the pipeline is broken")
		}
		if sequence == s.next {
			x.mu.Unlock()
			return s, nil
		}
		wait := s.waiting[sequence]
		if wait == nil {
			wait = make(chan struct{})
			s.waiting[sequence] = wait
		}
		x.mu.Unlock()
		late := time.NewTimer(turnTimeout)
		select {
		case <-wait:
			late.Stop()
		case <-late.C:
			x.broken(s)
		case <-ctx.Done():
			late.Stop()
			x.broken(s)
			return nil, context.Cause(ctx)
		case <-group.Done():
			late.Stop()
			return nil, context.Cause(group)
		}
	}
}

// passed lets the next message go.
func (x *streams) passed(s *stream) {
	x.mu.Lock()
	defer x.mu.Unlock()
	s.next++
	s.at = time.Now()
	if wait := s.waiting[s.next]; wait != nil {
		delete(s.waiting, s.next)
		close(wait)
	}
}

// broken ends a stream of which a message is missing, or was refused.
func (x *streams) broken(s *stream) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.end(s)
}

// end wakes who waits. Caller holds mu.
func (x *streams) end(s *stream) {
	s.over = true
	for k, wait := range s.waiting {
		delete(s.waiting, k)
		close(wait)
	}
}
