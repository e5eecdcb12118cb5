package raftnet

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

const (
	// beatEvery is the interval at which the heartbeats and idle messages of all groups are sent
	// together, and therefore the longest time that they wait.
	beatEvery = 4 * time.Second
	// quietAfter is how long a leader waits for new entries to carry its commit index to the
	// followers before it sends the index separately.
	quietAfter = 100 * time.Millisecond
	// idleTimeout is how long a group may take to respond to an idle message.
	idleTimeout = time.Second
)

// peerBatcher combines the messages that many groups send to one peer process.
type peerBatcher struct {
	net  *Network
	peer string

	mu     sync.Mutex
	beats  []*beat             // guarded by mu; queued heartbeats
	idle   []*beat             // guarded by mu; queued idle messages
	due    time.Time           // guarded by mu; time of the next flush, or zero
	asks   map[uint64][]*round // guarded by mu; queued confirmation requests by group
	asking bool                // guarded by mu; askAll is running
	asked  time.Time           // guarded by mu; start of the in-flight request, or zero
}

// beat is one group's part of a RaftHeartbeats.
type beat struct {
	wire.RaftGroupHeartbeat
	done func(*wire.RaftAppended, error) // called once, must not block
}

// sendHeartbeat sends a heartbeat together with those of other groups. It retries a failed heartbeat
// promptly, because raft's leader lease would expire before the next regular one.
func (t *Transport) sendHeartbeat(peer string, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	err := t.heartbeatWithin(beatEvery, peer, a, r)
	if err != nil && t.ctx.Err() == nil && !t.net.detector.isUnresponsive(peer) {
		err = t.heartbeatWithin(quietAfter, peer, a, r)
	}
	return err
}

func (t *Transport) heartbeatWithin(every time.Duration, peer string, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	type result struct {
		m   *wire.RaftAppended
		err error
	}
	done := make(chan result, 1)
	b := &beat{RaftGroupHeartbeat: wire.RaftGroupHeartbeat{Group: t.id, Term: a.Term}, done: func(m *wire.RaftAppended, err error) { done <- result{m, err} }}
	t.net.batcherFor(peer).queueHeartbeat(b, false, every)
	select {
	case x := <-done:
		if x.err != nil {
			return x.err
		}
		fillAppendResponse(r, x.m)
		t.recordProgress(peer, a.Term, 0)
		return nil
	case <-t.ctx.Done():
		return t.stoppingError()
	}
}

// Announce is called when the leader has applied entries. Followers normally learn the commit index
// from the next entries. If none follow soon, Announce sends the index separately.
func (t *Transport) Announce() {
	m := t.Member()
	if m == nil || t.announcing.Swap(true) {
		return
	}
	index := m.Committed()
	time.AfterFunc(quietAfter, func() {
		t.announcing.Store(false)
		term := m.CurrentTerm() // read the term before checking leadership
		switch {
		case t.ctx.Err() != nil || !m.IsLeader():
		case m.Committed() > index:
			t.Announce()
		default:
			t.sendCommitIndex(term, index)
		}
	})
}

// sendCommitIndex sends the commit index to the followers. It assumes that the entry at that index has the
// leader's term, which is true once the leader has committed an entry of its own. Otherwise the
// followers reject the message and learn the index from raft later.
func (t *Transport) sendCommitIndex(term, index uint64) {
	m := t.Member()
	for peer := range t.Progress(term) {
		if !m.Has(peer) {
			continue
		}
		t.net.batcherFor(peer).queueHeartbeat(&beat{
			RaftGroupHeartbeat: wire.RaftGroupHeartbeat{Group: t.id, Term: term, PrevIndex: index, PrevTerm: term, Commit: index},
			done:               func(*wire.RaftAppended, error) {},
		}, true, quietAfter/2)
	}
}

// queueHeartbeat queues b to be sent at the next multiple of every, or with an earlier flush.
func (l *peerBatcher) queueHeartbeat(b *beat, idle bool, every time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if idle {
		l.idle = append(l.idle, b)
	} else {
		l.beats = append(l.beats, b)
	}
	wait := clock.Until(every)
	if at := time.Now().Add(wait); l.due.IsZero() || at.Before(l.due) {
		l.due = at
		time.AfterFunc(wait, l.flush)
	}
}

func (l *peerBatcher) flush() {
	l.mu.Lock()
	beats, idle := l.beats, l.idle
	l.beats, l.idle, l.due = nil, nil, time.Time{}
	l.mu.Unlock()
	l.sendAll(beats, false)
	l.sendAll(idle, true)
}

func (l *peerBatcher) sendAll(bs []*beat, idle bool) {
	for len(bs) > 0 {
		n := min(len(bs), wire.MaxRaftGroups)
		batch := bs[:n]
		bs = bs[n:]
		if !l.net.spawn(func() { l.sendHeartbeats(batch, idle) }) {
			failHeartbeats(batch, dberr.New(dberr.Draining, "the network of %s is closed", l.net.cfg.Node))
		}
	}
}

func failHeartbeats(bs []*beat, err error) {
	for _, b := range bs {
		b.done(nil, err)
	}
}

func (l *peerBatcher) sendHeartbeats(bs []*beat, idle bool) {
	m := wire.RaftHeartbeats{Idle: idle, Heartbeats: make([]wire.RaftGroupHeartbeat, len(bs))}
	for i, b := range bs {
		m.Heartbeats[i] = b.RaftGroupHeartbeat
	}
	timeout := beatTimeout
	if idle {
		timeout = appendTimeout
	}
	body, err := l.net.call(l.net.ctx, timeout, l.peer, wire.RaftHeartbeat, m.Append(nil))
	var answers []wire.RaftAppended
	if err == nil {
		answers, err = wire.DecodeRaftResponses(body)
	}
	if err == nil && len(answers) != len(bs) {
		err = dberr.New(dberr.ProtocolViolation, "%d answers to %d beats", len(answers), len(bs))
	}
	if err != nil {
		failHeartbeats(bs, err)
		return
	}
	for i, b := range bs {
		if answers[i].Unknown {
			b.done(nil, dberr.New(dberr.ShardMoved, "raft group %d does not answer at %s", b.Group, l.peer))
			continue
		}
		b.done(&answers[i], nil)
	}
}

// receiveBeats responds for each group. Heartbeats bypass raft's main loop, so they do not wait for
// the disk. Idle messages go through the loop.
func (n view) receiveBeats(ctx context.Context, peer string, body []byte) ([]byte, error) {
	m, err := wire.DecodeRaftHeartbeats(body)
	if err != nil {
		return nil, err
	}
	answers := make([]wire.RaftAppended, len(m.Heartbeats))
	var wg sync.WaitGroup
	for i, b := range m.Heartbeats {
		answers[i].Unknown = true
		t, err := n.findVisibleGroup(b.Group)
		if err != nil {
			continue
		}
		a := &wire.RaftAppend{Group: b.Group, Term: b.Term, PrevIndex: b.PrevIndex, PrevTerm: b.PrevTerm, Commit: b.Commit}
		if !m.Idle {
			if r := t.handleHeartbeat(peer, a); r != nil {
				answers[i] = *r
			}
			continue
		}
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, idleTimeout) // a slow group must not delay the others
			defer cancel()
			if r, err := toWireAppended(t.deliverToRaft(ctx, raft.RPC{Command: newAppendRequest(peer, a)}, nil)); err == nil {
				answers[i] = *r
			}
		})
	}
	wg.Wait()
	return wire.AppendRaftResponses(nil, answers), nil
}

// handleHeartbeat lets raft handle a heartbeat outside its main loop.
func (t *Transport) handleHeartbeat(peer string, a *wire.RaftAppend) *wire.RaftAppended {
	f := t.beat.Load()
	if f == nil || t.ctx.Err() != nil {
		return nil
	}
	answer := make(chan raft.RPCResponse, 1)
	(*f)(raft.RPC{Command: newAppendRequest(peer, a), RespChan: answer})
	select {
	case x := <-answer:
		r, err := toWireAppended(x.Response, x.Error)
		if err != nil {
			return nil
		}
		return r
	default:
		return nil // raft has shut down
	}
}

// queueConfirmation queues a request for the peer's term in the group. It is sent together with the other queued
// requests.
func (l *peerBatcher) queueConfirmation(group uint64, r *round) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.asks[group] = append(l.asks[group], r)
	if !l.asking {
		l.asking = l.net.spawn(l.askAll)
		if !l.asking {
			delete(l.asks, group)
			go r.recordResponse(wire.RaftConfirmation{}, false)
		}
	}
}

// isOverdue reports whether the peer's response to a confirmation request is overdue.
func (l *peerBatcher) isOverdue() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.asked.IsZero() && time.Since(l.asked) > confirmHedgeDelay
}

// askAll sends the queued confirmation requests until none are left. It makes one call at a time,
// and each call covers all groups.
func (l *peerBatcher) askAll() {
	for {
		runtime.Gosched() // let runnable goroutines join this call
		l.mu.Lock()
		l.asked = time.Time{}
		asks := l.asks
		if len(asks) == 0 {
			l.asking = false
			l.mu.Unlock()
			return
		}
		l.asks = map[uint64][]*round{}
		l.asked = time.Now()
		l.mu.Unlock()
		l.askOnce(asks)
	}
}

func (l *peerBatcher) askOnce(asks map[uint64][]*round) {
	groups := make([]uint64, 0, len(asks))
	for g, rs := range asks {
		open := false
		for _, r := range rs {
			open = open || !r.hasEnded()
		}
		if open && len(groups) < wire.MaxRaftGroups {
			groups = append(groups, g)
		}
	}
	stands := map[uint64]wire.RaftConfirmation{}
	if len(groups) > 0 {
		l.net.cfg.Metrics.asks.Inc()
		body, err := l.net.call(l.net.ctx, confirmTimeout, l.peer, wire.RaftConfirm, wire.AppendRaftNumbers(nil, groups))
		if err == nil {
			var ss []wire.RaftConfirmation
			if ss, err = wire.DecodeRaftConfirmations(body); err == nil && len(ss) == len(groups) {
				for i, g := range groups {
					stands[g] = ss[i]
				}
			}
		}
	}
	for g, rs := range asks {
		stand, ok := stands[g]
		for _, r := range rs {
			r.recordResponse(stand, ok)
		}
	}
}
