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
	// sendBytes is the size at which an append request is split into several messages.
	sendBytes = 1 << 20
	// chunkBytes is the size of one chunk of an oversized entry.
	chunkBytes = 512 << 10
	// assembleBytes limits the memory that a process uses for incomplete chunked transfers.
	assembleBytes = 2 * wire.MaxRaftTransfer
	// appendAgain is the first retry delay after a follower fails to respond. The delay doubles up
	// to appendAgainLast.
	appendAgain     = 20 * time.Millisecond
	appendAgainLast = 500 * time.Millisecond
	// turnTimeout is how long a pipelined message waits for a missing predecessor.
	turnTimeout = 2 * time.Second
	// assembleTimeout is how long an incomplete transfer may go without a new chunk.
	assembleTimeout = 10 * time.Second
)

// AppendEntries implements raft.Transport. It retries failed requests itself, because raft would
// back off for up to ten seconds. If the follower's process is unresponsive, it keeps waiting for
// as long as this member is the leader.
func (t *Transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	if isHeartbeat(a) {
		return t.sendHeartbeat(string(id), a, r)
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
		for t.net.detector.isUnresponsive(string(id)) {
			a.Entries = nil // free the entries while waiting; raft reads them again
			if !t.leadsAfter(appendAgainLast, a.Term, string(id)) {
				return err
			}
		}
	}
}

// leadsAfter waits for pause and then returns the result of leads.
func (t *Transport) leadsAfter(pause time.Duration, term uint64, peer string) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.ctx.Done():
		return false
	}
	return t.isLeaderOf(term, peer)
}

// isLeaderOf reports whether this member is the leader in the given term and peer belongs to the group.
func (t *Transport) isLeaderOf(term uint64, peer string) bool {
	m := t.Member()
	return m != nil && m.Leader() == t.net.cfg.Node && m.CurrentTerm() == term && m.Has(peer)
}

func (t *Transport) appendEntries(peer string, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	for _, m := range splitAppend(t.id, a) {
		answer, err := t.sendAppend(t.ctx, peer, m)
		if err != nil {
			return err
		}
		fillAppendResponse(r, answer)
		if !answer.Success {
			return nil
		}
	}
	return nil
}

func isHeartbeat(a *raft.AppendEntriesRequest) bool {
	return a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}

func fillAppendResponse(r *raft.AppendEntriesResponse, m *wire.RaftAppended) {
	r.Term, r.LastLog, r.Success, r.NoRetryBackoff = m.Term, m.LastIndex, m.Success, m.NoBackoff
}

// splitAppend splits a request into one or more messages. It caps each message's commit index at the last
// entry that the message verifies, because later entries in the follower's log may differ from the
// leader's.
func splitAppend(group uint64, a *raft.AppendEntriesRequest) []*wire.RaftAppend {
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

// sendAppend sends one append message and waits for the response.
func (t *Transport) sendAppend(ctx context.Context, peer string, m *wire.RaftAppend) (*wire.RaftAppended, error) {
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
	t.recordProgress(peer, m.Term, match)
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

// transfers reassembles entries that arrive in chunks.
type transfers struct {
	number atomic.Uint64 // ID of the last transfer sent

	full atomic.Uint64 // transfers rejected for lack of memory

	mu   sync.Mutex
	held int                       // guarded by mu; total bytes buffered
	open map[transferKey]*transfer // guarded by mu
}

type transferKey struct {
	peer   string
	number uint64
}

type transfer struct {
	body []byte
	at   time.Time // arrival of the last chunk
}

// init seeds the transfer IDs from the clock, so that a restarted process does not continue a
// transfer of its predecessor.
func (x *transfers) init() {
	x.number.Store(uint64(time.Now().UnixNano()))
	x.open = map[transferKey]*transfer{}
}

// addChunk appends a chunk and returns the body once it is complete.
func (x *transfers) addChunk(peer string, c *wire.RaftChunk) ([]byte, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now := time.Now()
	for k, o := range x.open {
		if now.Sub(o.at) > assembleTimeout {
			x.dropTransfer(k)
		}
	}
	key := transferKey{peer, c.Transfer}
	o := x.open[key]
	if o == nil {
		if c.Offset != 0 {
			return nil, dberr.New(dberr.Busy, "received a chunk of an abandoned transfer")
		}
		o = &transfer{}
		x.open[key] = o
	}
	if uint64(len(o.body)) != c.Offset {
		x.dropTransfer(key)
		return nil, dberr.New(dberr.ProtocolViolation, "received a chunk at offset %d, expected offset %d", c.Offset, len(o.body))
	}
	if x.held+len(c.Data) > assembleBytes {
		x.dropTransfer(key)
		x.full.Add(1)
		return nil, dberr.New(dberr.Busy, "too many large raft entries are being received at once")
	}
	o.body, o.at = append(o.body, c.Data...), now
	x.held += len(c.Data)
	if uint64(len(o.body)) < c.Size {
		return nil, nil
	}
	x.dropTransfer(key)
	return o.body, nil
}

// dropTransfer discards a transfer. The caller must hold mu.
func (x *transfers) dropTransfer(k transferKey) {
	x.held -= len(x.open[k].body)
	delete(x.open, k)
}

func (n view) receiveChunk(ctx context.Context, peer string, body []byte) ([]byte, error) {
	c, err := wire.DecodeRaftChunk(body)
	if err != nil {
		return nil, err
	}
	whole, err := n.transfers.addChunk(peer, c)
	if err != nil {
		return nil, err
	}
	if whole == nil {
		return wire.AppendEmpty(nil), nil
	}
	return n.handleAppend(ctx, peer, whole)
}

func (n view) handleAppend(ctx context.Context, peer string, body []byte) ([]byte, error) {
	m, err := wire.DecodeRaftAppend(body)
	if err != nil {
		return nil, err
	}
	t, err := n.findVisibleGroup(m.Group)
	if err != nil {
		return (&wire.RaftAppended{Unknown: true}).Append(nil), nil
	}
	answer, err := t.receiveAppend(ctx, peer, m)
	if err != nil {
		return nil, err
	}
	return answer.Append(nil), nil
}

// receiveAppend passes entries to raft. It delivers pipelined messages in sequence order.
func (t *Transport) receiveAppend(ctx context.Context, peer string, m *wire.RaftAppend) (*wire.RaftAppended, error) {
	rpc := raft.RPC{Command: newAppendRequest(peer, m)}
	if m.Stream == 0 {
		return toWireAppended(t.deliverToRaft(ctx, rpc, nil))
	}
	s, err := t.inward.awaitSequence(ctx, t.ctx, peer, m.Stream, m.Sequence)
	if err != nil {
		return nil, err
	}
	posted := false
	answer, err := toWireAppended(t.deliverToRaft(ctx, rpc, func() { posted = true; t.inward.allowNext(s) }))
	if !posted || err != nil || !answer.Success {
		t.inward.breakStream(s)
	}
	return answer, err
}

func newAppendRequest(peer string, m *wire.RaftAppend) *raft.AppendEntriesRequest {
	a := &raft.AppendEntriesRequest{
		//lint:ignore SA1019 raft itself still fills it beside the header
		RPCHeader: headerFrom(peer), Term: m.Term, Leader: []byte(peer),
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

func toWireAppended(resp any, err error) (*wire.RaftAppended, error) {
	if err != nil {
		return nil, err
	}
	r, ok := resp.(*raft.AppendEntriesResponse)
	if !ok {
		return nil, dberr.New(dberr.Internal, "raft answered entries with %T", resp)
	}
	return &wire.RaftAppended{Term: r.Term, LastIndex: r.LastLog, Success: r.Success, NoBackoff: r.NoRetryBackoff}, nil
}

// streams restores the order of pipelined append messages.
type streams struct {
	mu sync.Mutex
	by map[string]*stream // guarded by mu; the newest pipeline of each peer
}

// stream is the receiving end of one pipeline.
type stream struct {
	id      uint64
	at      time.Time                // guarded by streams.mu; when raft got the last message
	next    uint64                   // guarded by streams.mu; the next sequence to deliver
	over    bool                     // guarded by streams.mu; no more messages are delivered
	waiting map[uint64]chan struct{} // guarded by streams.mu
}

// awaitSequence waits until all messages before sequence have been passed to raft. An id below the newest
// one normally belongs to an abandoned pipeline and is rejected. If the newest pipeline has been
// idle for longer than any message can take, the lower id is accepted, because the peer must have
// restarted with its clock set back.
func (x *streams) awaitSequence(ctx, group context.Context, peer string, id, sequence uint64) (*stream, error) {
	for {
		x.mu.Lock()
		s := x.by[peer]
		if s == nil || s.id < id || s.id > id && time.Since(s.at) > appendTimeout {
			if s != nil {
				x.endLocked(s)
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
			x.breakStream(s)
		case <-ctx.Done():
			late.Stop()
			x.breakStream(s)
			return nil, context.Cause(ctx)
		case <-group.Done():
			late.Stop()
			return nil, context.Cause(group)
		}
	}
}

// allowNext allows the next message to be delivered.
func (x *streams) allowNext(s *stream) {
	x.mu.Lock()
	defer x.mu.Unlock()
	s.next++
	s.at = time.Now()
	if wait := s.waiting[s.next]; wait != nil {
		delete(s.waiting, s.next)
		close(wait)
	}
}

// breakStream ends a stream in which a message was lost or rejected.
func (x *streams) breakStream(s *stream) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.endLocked(s)
}

// endLocked ends the stream and wakes its waiters. The caller must hold mu.
func (x *streams) endLocked(s *stream) {
	s.over = true
	for k, wait := range s.waiting {
		delete(s.waiting, k)
		close(wait)
	}
}
