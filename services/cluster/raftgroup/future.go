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
	then func(resp any, err error) // instead of done, for who does not wait
	once sync.Once
	raft raft.Future
	// Written before done is closed.
	resp  any
	index uint64
	err   error
}

// closed is the done channel of futures that failed at once.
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

// Wait returns the FSM's answer and the entry's index. Errors are dberr errors:
// those with Safety Safe are proven not proposed; StatementCompletionUnknown
// says that the entry may be applied, now or later. The end of ctx ends the
// wait only.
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

// complete ends the future; only the first call counts.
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

// settleAfter is how late who does not wait may hear of an outcome.
const settleAfter = 20 * time.Millisecond

// queue hands futures to the goroutine that awaits raft's answers. One
// goroutine a group suffices: raft answers in the order of the log, and those
// that it refuses at once.
//
// It is woken at once for those who wait. The others it looks at together, a little
// later, when most are answered: so they cost it nothing.
type queue struct {
	g       *Group
	pending chan *Future
	wake    chan struct{}
	later   *time.Timer
	armed   atomic.Bool // later is to come
	drained chan struct{}

	mu      sync.Mutex
	current *Future // being awaited
}

func newQueue(g *Group) *queue {
	q := &queue{g: g, pending: make(chan *Future, 4096), wake: make(chan struct{}, 1), drained: make(chan struct{})}
	q.later = time.AfterFunc(time.Hour, q.kick)
	q.later.Stop()
	go q.run()
	return q
}

func (q *queue) kick() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *queue) add(f *Future) {
	select {
	case q.pending <- f:
	default:
		q.kick()
		q.pending <- f
	}
	if f.then == nil {
		q.kick()
	} else if !q.armed.Swap(true) {
		q.later.Reset(settleAfter)
	}
}

func (q *queue) run() {
	defer close(q.drained)
	for range q.wake {
		q.armed.Store(false) // who adds one from now on wakes it again
		for more := true; more; {
			select {
			case f, ok := <-q.pending:
				if !ok {
					return
				}
				q.await(f)
			default:
				more = false
			}
		}
	}
}

func (q *queue) await(f *Future) {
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
	f.complete(resp, index, q.g.outcome(index, err))
	q.mu.Lock()
	q.current = nil
	q.mu.Unlock()
}

// close lets the goroutine end once all is answered. No future is added any more.
func (q *queue) close() {
	close(q.pending)
	q.later.Stop()
	q.kick()
}

// abandon completes what raft will never answer: futures that were in its
// channel when it stopped.
func (q *queue) abandon() {
	err := q.g.abandoned()
	q.mu.Lock()
	if q.current != nil {
		q.current.complete(nil, 0, err)
	}
	q.mu.Unlock()
	for f := range q.pending {
		f.complete(nil, 0, err)
	}
}

// Queued returns how many proposals wait for raft's answer, behind the one that is
// awaited.
func (g *Group) Queued() int { return len(g.queue.pending) }

// enqueue starts a raft operation unless the group is closing. then is nil for who
// waits for the future.
func (g *Group) enqueue(start func() raft.Future, then func(resp any, err error)) *Future {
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
