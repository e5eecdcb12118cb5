package raftgroup

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Leadership describes the group's leader, as far as this member knows.
type Leadership struct {
	// Leading is true while this member is the leader and has applied an entry of its own term. That
	// guarantees that it has applied everything that earlier leaders committed.
	Leading bool
	// Term is the leader's term. On a follower, it is the follower's current term.
	Term uint64
	// Leader is the name of the leader, empty if unknown.
	Leader string
}

// retryCampaign is how long a sole voter waits before it campaigns again, after it lost leadership
// because its log was full.
const retryCampaign = 50 * time.Millisecond

// Leadership reports whether this member is the leader, and returns its term. It is cheap, and it
// returns false as soon as raft has stepped down.
func (g *Group) Leadership() (leading bool, term uint64) {
	v := g.view.Load()
	if v.Leading && g.raft.State() == raft.Leader && g.raft.CurrentTerm() == v.Term {
		return true, v.Term
	}
	return false, g.raft.CurrentTerm()
}

// Leader returns this replica's current view of the group's leadership.
func (g *Group) Leader() Leadership {
	leading, term := g.Leadership()
	_, id := g.raft.LeaderWithID()
	return Leadership{Leading: leading, Term: term, Leader: string(id)}
}

// Subscribe calls f with the current leadership and again after every change, one call at a time
// and in order. The function f must not block for long and must not call Shutdown or Subscribe. The
// returned function ends the subscription.
func (g *Group) Subscribe(f func(Leadership)) (cancel func()) {
	w := g.watcher
	w.mu.Lock()
	defer w.mu.Unlock()
	id := w.next
	w.next++
	w.subs[id] = f
	f(*g.view.Load())
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.subs, id)
	}
}

// WaitLeading waits until this member is the leader.
func (g *Group) WaitLeading(ctx context.Context) (term uint64, err error) {
	led := make(chan uint64, 1)
	cancel := g.Subscribe(func(l Leadership) {
		if l.Leading {
			select {
			case led <- l.Term:
			default:
			}
		}
	})
	defer cancel()
	select {
	case term := <-led:
		return term, nil
	case <-g.watcher.done:
		return 0, g.notProposed(raft.ErrRaftShutdown)
	case <-ctx.Done():
		return 0, g.notProposed(context.Cause(ctx))
	}
}

// watcher observes raft's state and publishes it as Leadership. It also makes a sole voter campaign
// without waiting for the election timeout.
type watcher struct {
	g        *Group
	notify   <-chan bool
	events   chan raft.Observation
	observer *raft.Observer
	quit     chan struct{}
	done     chan struct{}

	mu   sync.Mutex // serialises calls to subscribers
	subs map[int]func(Leadership)
	next int

	// Only run uses the fields below.
	barrier *Future // the pending barrier that proves leadership in term
	term    uint64
	retry   <-chan time.Time
}

func newWatcher(g *Group, notify <-chan bool) *watcher {
	w := &watcher{
		g: g, notify: notify,
		events: make(chan raft.Observation, 16),
		quit:   make(chan struct{}),
		done:   make(chan struct{}),
		subs:   make(map[int]func(Leadership)),
	}
	w.observer = raft.NewObserver(w.events, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	g.raft.RegisterObserver(w.observer)
	go w.run()
	return w
}

func (w *watcher) run() {
	defer close(w.done)
	failed := w.g.cfg.Log.Log().Failed()
	w.publishLeader() // raft may have found a leader before the observer was registered
	for {
		var proven <-chan struct{}
		if w.barrier != nil {
			proven = w.barrier.Done()
		}
		select {
		case leading := <-w.notify:
			w.onLeadershipChange(leading)
		case <-proven:
			w.finishBarrier()
		case <-w.retry:
			w.retryLeadership()
		case <-w.events:
			w.publishLeader()
		case <-failed:
			// A failed log cannot store votes either, so raft must stop.
			failed = nil
			w.g.raft.Shutdown()
			w.publishLeadership(Leadership{Term: w.g.raft.CurrentTerm()})
		case <-w.quit:
			w.g.raft.DeregisterObserver(w.observer)
			w.publishLeadership(Leadership{Term: w.g.raft.CurrentTerm()})
			return
		}
	}
}

// onLeadershipChange handles raft's notification that it gained or lost leadership.
func (w *watcher) onLeadershipChange(leading bool) {
	w.barrier, w.retry = nil, nil
	if w.g.view.Load().Leading {
		w.publishLeadership(Leadership{Term: w.g.raft.CurrentTerm()})
	}
	if leading {
		w.proposeBarrier()
	} else if w.g.isSoleVoter() {
		w.retry = time.After(retryCampaign)
	}
}

// proposeBarrier proposes a barrier. Once the barrier is applied, this member counts as the leader of the
// current term.
func (w *watcher) proposeBarrier() {
	w.term = w.g.raft.CurrentTerm()
	w.barrier = w.g.startOperation(func() raft.Future { return w.g.raft.Barrier(0) }, nil)
}

func (w *watcher) finishBarrier() {
	_, _, err := w.barrier.Wait(context.Background())
	w.barrier = nil
	if w.g.raft.State() != raft.Leader || w.g.raft.CurrentTerm() != w.term {
		return // raft reports the loss of leadership separately
	}
	if err != nil {
		w.retry = time.After(retryCampaign)
		return
	}
	w.publishLeadership(Leadership{Leading: true, Term: w.term, Leader: w.g.cfg.Node})
	w.g.trans.Announce() // also covers entries committed by the previous leader
}

// retryLeadership retries a failed barrier or campaign.
func (w *watcher) retryLeadership() {
	w.retry = nil
	switch {
	case w.g.logFailure() != nil:
	case w.g.raft.State() == raft.Leader:
		w.proposeBarrier()
	case w.g.isSoleVoter():
		w.g.trans.Campaign()
		w.retry = time.After(heartbeat) // in case raft's own timer won or the log is still full
	}
}

// publishLeader publishes the current leader if this member is not the leader.
func (w *watcher) publishLeader() {
	if w.g.raft.State() != raft.Leader {
		l := w.g.Leader()
		l.Leading = false
		w.publishLeadership(l)
	}
}

func (w *watcher) publishLeadership(l Leadership) {
	w.g.trans.Changed()
	w.mu.Lock()
	defer w.mu.Unlock()
	if *w.g.view.Load() == l {
		return
	}
	w.g.view.Store(&l)
	for _, f := range w.subs {
		f(l)
	}
}

func (w *watcher) stop() {
	close(w.quit)
	<-w.done
}
