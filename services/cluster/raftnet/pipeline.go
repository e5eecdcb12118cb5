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

const (
	// maxFlying and maxFlyingBytes limit the unacknowledged messages per follower and group. A few
	// are enough, because a follower stores messages one at a time, and entries that wait here are
	// batched with later ones. A larger limit would let waiting messages take connection slots from
	// the messages that they wait for.
	maxFlying      = 4
	maxFlyingBytes = 4 << 20
)

// pipelineID generates increasing pipeline IDs. It is seeded from the clock, so that IDs also
// increase across restarts.
var pipelineID = func() *atomic.Uint64 {
	var n atomic.Uint64
	n.Store(uint64(time.Now().UnixNano()))
	return &n
}()

// pipeline sends entries without waiting for earlier responses. Whenever all messages have been
// acknowledged, it starts a new stream. The follower may have restarted in the meantime, and would
// otherwise wait for messages that it has never seen.
type pipeline struct {
	t      *Transport
	peer   string
	id     uint64 // stream ID, owned by raft's replication goroutine
	ctx    context.Context
	cancel context.CancelFunc
	order  chan *appending        // requests that were sent, in order
	ready  chan raft.AppendFuture // requests that have a response, in order
	freed  chan struct{}
	next   uint64      // next sequence, owned by raft's replication goroutine
	broken atomic.Bool // a response was lost or reported failure

	mu     sync.Mutex
	flying int // guarded by mu
	bytes  int // guarded by mu
}

// appending implements raft.AppendFuture.
type appending struct {
	start time.Time
	args  *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
	done  chan struct{}
	err   error // written before done is closed
}

var _ raft.AppendFuture = (*appending)(nil)

// Error implements raft.Future.
func (f *appending) Error() error { <-f.done; return f.err }

// Start implements raft.AppendFuture.
func (f *appending) Start() time.Time { return f.start }

// Request implements raft.AppendFuture.
func (f *appending) Request() *raft.AppendEntriesRequest { return f.args }

// Response implements raft.AppendFuture.
func (f *appending) Response() *raft.AppendEntriesResponse { return f.resp }

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	p := &pipeline{
		t: t, peer: string(id),
		order: make(chan *appending, 2*maxFlying), ready: make(chan raft.AppendFuture, 2*maxFlying), freed: make(chan struct{}, 1),
	}
	p.ctx, p.cancel = context.WithCancel(t.ctx)
	if !t.net.spawn(p.deliverResponses) {
		p.cancel()
		return nil, t.stoppingError()
	}
	return p, nil
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	f := &appending{start: time.Now(), args: a, resp: r, done: make(chan struct{})}
	size := 0
	for _, e := range a.Entries {
		size += entrySize(e)
	}
	if size == 0 && p.isIdle() {
		return f, p.idleBeat(f)
	}
	first, err := p.acquireCapacity(size)
	if err != nil {
		return nil, err
	}
	if first {
		p.id, p.next = pipelineID.Add(1), 0
	}
	pieces := splitAppend(p.t.id, a)
	for _, m := range pieces {
		m.Stream, m.Sequence = p.id, p.next
		p.next++
	}
	select {
	case p.order <- f:
	case <-p.ctx.Done():
		p.releaseCapacity(size)
		return nil, raft.ErrPipelineShutdown
	}
	if !p.t.net.spawn(func() { p.sendPieces(f, pieces, size) }) {
		p.releaseCapacity(size)
		return nil, raft.ErrPipelineShutdown
	}
	return f, nil
}

func (p *pipeline) isIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.flying == 0
}

// idleBeat sends an append without entries outside the pipeline, batched with those of other
// groups. No message is in flight that it could overtake.
func (p *pipeline) idleBeat(f *appending) error {
	if p.ctx.Err() != nil {
		return raft.ErrPipelineShutdown
	}
	a := f.args
	b := &beat{
		RaftGroupHeartbeat: wire.RaftGroupHeartbeat{Group: p.t.id, Term: a.Term, PrevIndex: a.PrevLogEntry, PrevTerm: a.PrevLogTerm, Commit: min(a.LeaderCommitIndex, a.PrevLogEntry)},
		done: func(m *wire.RaftAppended, err error) {
			if err == nil {
				fillAppendResponse(f.resp, m)
				match := uint64(0)
				if m.Success {
					match = a.PrevLogEntry
				}
				p.t.recordProgress(p.peer, a.Term, match)
			}
			f.err = err
			close(f.done)
			select {
			case p.ready <- f:
			default: // raft is no longer reading responses
			}
		},
	}
	p.t.net.batcherFor(p.peer).queueHeartbeat(b, true, beatEvery)
	return nil
}

// acquireCapacity waits until the pipeline has capacity. The result first is true if no other message is in
// flight.
func (p *pipeline) acquireCapacity(size int) (first bool, err error) {
	for {
		p.mu.Lock()
		if p.flying == 0 || p.flying < maxFlying && p.bytes+size <= maxFlyingBytes {
			first = p.flying == 0
			p.flying++
			p.bytes += size
			p.mu.Unlock()
			p.t.net.cfg.Metrics.appends.Inc()
			return first, nil
		}
		p.mu.Unlock()
		select {
		case <-p.freed:
		case <-p.ctx.Done():
			return false, raft.ErrPipelineShutdown
		}
	}
}

func (p *pipeline) releaseCapacity(size int) {
	p.mu.Lock()
	p.flying--
	p.bytes -= size
	p.mu.Unlock()
	p.t.net.cfg.Metrics.appends.Dec()
	select {
	case p.freed <- struct{}{}:
	default:
	}
}

func (p *pipeline) sendPieces(f *appending, pieces []*wire.RaftAppend, size int) {
	defer close(f.done)
	defer p.releaseCapacity(size)
	for _, m := range pieces {
		answer, err := p.t.sendAppend(p.ctx, p.peer, m)
		if err != nil || !answer.Success {
			p.broken.Store(true)
		}
		if err != nil {
			*f.resp = raft.AppendEntriesResponse{} // discard the responses to earlier pieces
			f.err = dberr.Wrap(err, dberr.ConnectionFailure, "append to %s", p.peer)
			return
		}
		fillAppendResponse(f.resp, answer)
		if !answer.Success {
			return
		}
	}
}

// deliverResponses passes responses to raft in order. It stops after the first failure, because raft
// abandons the pipeline then.
func (p *pipeline) deliverResponses() {
	for {
		select {
		case f := <-p.order:
			select {
			case <-f.done:
			case <-p.ctx.Done():
				return
			}
			select {
			case p.ready <- f:
			case <-p.ctx.Done():
				return
			}
			if f.err != nil || !f.resp.Success {
				p.cancel()
				return
			}
		case <-p.ctx.Done():
			return
		}
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.ready }

// Close implements raft.AppendPipeline. It triggers a resend if entries may have been lost, because
// raft would resend them only with the next entries or after a long timeout.
func (p *pipeline) Close() error {
	lost := p.broken.Load() || !p.isIdle()
	p.cancel()
	if lost {
		p.t.triggerResend()
	}
	return nil
}

// resendAfter is the delay before lost entries are resent. Each resend adds an entry to the log,
// and a follower may break many pipelines in a row.
const resendAfter = 20 * time.Millisecond

// triggerResend makes raft send the entries that followers are missing. Calls within resendAfter are
// combined.
func (t *Transport) triggerResend() {
	m := t.Member()
	if m == nil || t.resending.Swap(true) {
		return
	}
	time.AfterFunc(resendAfter, func() {
		t.resending.Store(false)
		if t.ctx.Err() == nil {
			t.net.spawn(m.Resend)
		}
	})
}
