package raftgroup

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Future is the outcome of a proposal.
type Future struct {
	done chan struct{}
	then func(resp any, err error) // replaces done if the proposer does not wait
	once sync.Once
	raft raft.Future
	// These fields are written before done is closed.
	resp  any
	index uint64
	err   error
}

// closed is the done channel of futures that fail immediately.
var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func failedFuture(err error) *Future {
	f := &Future{done: closed, err: err}
	f.once.Do(func() {})
	return f
}

// Done is closed when the outcome is known.
func (f *Future) Done() <-chan struct{} { return f.done }

// Wait returns the FSM's response and the entry's index. All errors are dberr errors. An error
// whose Safety is Safe guarantees that the entry was not proposed. StatementCompletionUnknown means
// that the entry may be applied, now or later. Cancelling ctx ends the wait but not the proposal.
func (f *Future) Wait(ctx context.Context) (resp any, index uint64, err error) {
	select {
	case <-f.done:
	default:
		select {
		case <-f.done:
		case <-ctx.Done():
			return nil, 0, waitError(ctx, "a proposal")
		}
	}
	return f.resp, f.index, f.err
}

// complete sets the future's outcome. Only the first call has an effect.
func (f *Future) complete(resp any, index uint64, err error) {
	f.once.Do(func() {
		if f.then != nil {
			f.then(resp, err)
			return
		}
		f.resp, f.index, f.err = resp, index, err
		close(f.done)
	})
}

// callbackDelay is how long the callback of ProposeThen may be delayed so that callbacks are
// batched.
const callbackDelay = 20 * time.Millisecond

// queue passes futures to the goroutine that waits for raft's results. One goroutine per group is
// enough, because raft completes proposals in log order and rejects the others immediately.
//
// A future with a waiting caller wakes the goroutine at once. Futures with a callback are handled
// in a batch a little later, when most of them are already complete, so the goroutine rarely blocks
// for them.
type queue struct {
	g       *Group
	pending chan *Future
	wake    chan struct{}
	later   *time.Timer
	armed   atomic.Bool // the timer in later is running
	drained chan struct{}

	mu      sync.Mutex
	current *Future // the future that the goroutine is waiting for
}

func newQueue(g *Group) *queue {
	q := &queue{g: g, pending: make(chan *Future, 4096), wake: make(chan struct{}, 1), drained: make(chan struct{})}
	q.later = time.AfterFunc(time.Hour, q.wakeRunner)
	q.later.Stop()
	go q.run()
	return q
}

func (q *queue) wakeRunner() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *queue) add(f *Future) {
	select {
	case q.pending <- f:
	default:
		q.wakeRunner()
		q.pending <- f
	}
	if f.then == nil {
		q.wakeRunner()
	} else if !q.armed.Swap(true) {
		q.later.Reset(callbackDelay)
	}
}

func (q *queue) run() {
	defer close(q.drained)
	for range q.wake {
		q.armed.Store(false) // the next call to add must schedule a new wakeup
		for more := true; more; {
			select {
			case f, ok := <-q.pending:
				if !ok {
					return
				}
				q.awaitFuture(f)
			default:
				more = false
			}
		}
	}
}

func (q *queue) awaitFuture(f *Future) {
	q.mu.Lock()
	q.current = f
	q.mu.Unlock()
	err := f.raft.Error()
	var index uint64
	if i, ok := f.raft.(raft.IndexFuture); ok {
		index = i.Index()
	}
	var resp any
	if a, ok := f.raft.(raft.ApplyFuture); ok && err == nil {
		resp = a.Response()
	}
	f.complete(resp, index, q.g.translateError(index, err))
	q.mu.Lock()
	q.current = nil
	q.mu.Unlock()
}

// close makes the goroutine exit once all futures are complete. No future may be added afterwards.
func (q *queue) close() {
	close(q.pending)
	q.later.Stop()
	q.wakeRunner()
}

// failAbandoned fails the futures that raft will never complete because they were still in its channel
// when it stopped.
func (q *queue) failAbandoned() {
	err := q.g.abandonedError()
	q.mu.Lock()
	if q.current != nil {
		q.current.complete(nil, 0, err)
	}
	q.mu.Unlock()
	for f := range q.pending {
		f.complete(nil, 0, err)
	}
}

// Queued returns the number of proposals that are waiting for a result from raft, not counting the
// oldest one.
func (g *Group) Queued() int { return len(g.queue.pending) }

// startOperation starts a raft operation unless the group is closing. The callback then is nil if the
// caller waits for the future.
func (g *Group) startOperation(start func() raft.Future, then func(resp any, err error)) *Future {
	g.gate.RLock()
	defer g.gate.RUnlock()
	if g.closing {
		return failedFuture(g.notProposed(raft.ErrRaftShutdown))
	}
	f := &Future{raft: start(), then: then}
	if then == nil {
		f.done = make(chan struct{})
	}
	g.queue.add(f)
	return f
}
