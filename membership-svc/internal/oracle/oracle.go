// Package oracle implements the timestamp oracle, which issues unique, increasing timestamps.
//
// The oracle runs on the leader of the metadata group. Three rules prevent a timestamp from being
// issued twice or out of order:
//
//   - No timestamp at or above the persisted bound is issued. The bound is raised through Raft
//     before it is needed, one window at a time.
//   - A new leader starts at the bound, which is above every timestamp that earlier leaders issued.
//   - A batch of fetches is served only after a quorum has confirmed that this member is still the
//     leader in the same term. The confirmation starts after the fetches arrived, so a deposed
//     leader that resumes after a pause issues nothing.
//
// Timestamps follow the wall clock (see package tso) while it moves forward, but no guarantee
// depends on the clock.
package oracle

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
)

// Window is how far ahead the bound is raised. A restart may skip that many timestamps.
const Window = 3 * time.Second

// MaxFetch is how many timestamps may be fetched at once.
const MaxFetch = 1 << 20

const window = uint64(Window/time.Microsecond) * tso.Step

// Group is the part of the metadata group that the oracle needs.
type Group interface {
	// Leading returns the current term if this member is the leader and has applied all entries of
	// earlier terms. Otherwise the error names the leader.
	Leading() (term uint64, err error)
	// Confirm returns nil if this member was the leader at some moment after the call began.
	Confirm(ctx context.Context) error
	// Bound returns the bound in the applied state.
	Bound() uint64
	// RaiseBound returns after a new bound is committed and applied.
	RaiseBound(ctx context.Context, bound uint64) error
}

// Oracle issues timestamps while its member is the leader. It is safe for concurrent use.
type Oracle struct {
	group   Group
	now     func() time.Time
	readers readers

	mu         sync.Mutex
	round      *round        // fetches waiting for the next confirmation; nil if there are none
	busy       bool          // a confirmation is running or its baton is being passed
	term       uint64        // term for which next and bound are valid; initially 0
	next       uint64        // lowest timestamp that may be issued next
	bound      uint64        // only timestamps below it may be issued
	waiting    atomic.Int64  // callers of confirm
	raising    chan struct{} // closed when the running raise of the bound ends; nil if there is none
	leaderTerm leaderTerm    // for Horizon
}

// leaderTerm records when Horizon first saw this member as the leader in a term.
type leaderTerm struct {
	term  uint64
	since time.Time
}

// round is a batch of fetches that share one leadership confirmation. The caller that receives from
// baton performs it.
type round struct {
	baton chan struct{}
	done  chan struct{}
	term  uint64
	err   error
}

// New returns an Oracle that uses now as its clock.
func New(g Group, now func() time.Time) *Oracle {
	return &Oracle{group: g, now: now, readers: readers{now: now}}
}

// Fetch returns the first of n fresh timestamps, which are tso.Step apart. Each is greater than
// every timestamp issued before the call. oldest is the lowest timestamp at which the caller is
// still reading, or 0 if there is none.
func (o *Oracle) Fetch(ctx context.Context, n int, oldest uint64) (uint64, error) {
	if n < 1 || n > MaxFetch {
		return 0, dberr.New(dberr.InvalidParameterValue, "cannot fetch %d timestamps at once: the number must be from 1 to %d", n, MaxFetch)
	}
	for {
		term, err := o.awaitConfirmation(ctx)
		if err != nil {
			return 0, err
		}
		first, ok, err := o.allocateRange(ctx, term, uint64(n)*tso.Step)
		if err != nil {
			return 0, err
		}
		if ok {
			o.readers.recordOldest(oldest)
			return first, nil
		}
	}
}

// Waiting returns the number of fetches that are waiting for a leadership confirmation.
func (o *Oracle) Waiting() int64 { return o.waiting.Load() }

// awaitConfirmation returns a term in which this member was the leader at some moment after the call began.
// Callers that arrive during a confirmation share the next one.
func (o *Oracle) awaitConfirmation(ctx context.Context) (uint64, error) {
	o.waiting.Add(1)
	defer o.waiting.Add(-1)
	for {
		o.mu.Lock()
		if !o.busy {
			o.busy = true
			o.mu.Unlock()
			return o.confirmUnbatched(ctx)
		}
		r := o.round
		if r == nil {
			r = &round{baton: make(chan struct{}, 1), done: make(chan struct{})}
			o.round = r
		}
		o.mu.Unlock()
		select {
		case <-r.baton:
			o.confirmRound(ctx, r)
		case <-r.done:
		case <-ctx.Done():
			return 0, waitCanceledError(ctx)
		}
		if ctx.Err() != nil {
			return 0, waitCanceledError(ctx)
		}
		// The caller that ran the round was canceled, so try again.
		if _, gaveUp := r.err.(interface{ gaveUp() }); gaveUp {
			continue
		}
		return r.term, r.err
	}
}

// confirmUnbatched confirms leadership without a round, for a caller that found no confirmation running.
func (o *Oracle) confirmUnbatched(ctx context.Context) (uint64, error) {
	defer o.passBaton()
	term, err := o.confirmLeadership(ctx)
	if ctx.Err() != nil {
		return 0, waitCanceledError(ctx)
	}
	return term, err
}

// confirmRound confirms leadership for a round and then passes the baton to the next round.
func (o *Oracle) confirmRound(ctx context.Context, r *round) {
	o.mu.Lock()
	o.round = nil // Later callers must wait for a confirmation that starts after this one.
	o.mu.Unlock()
	if r.term, r.err = o.confirmLeadership(ctx); r.err != nil && ctx.Err() != nil {
		r.err = carrierLeft{r.err}
	}
	close(r.done)
	o.passBaton()
}

// passBaton ends a confirmation and starts the next round, if one is waiting.
func (o *Oracle) passBaton() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.round != nil {
		o.round.baton <- struct{}{}
	} else {
		o.busy = false
	}
}

// carrierLeft is the error of a round whose confirming caller was canceled.
type carrierLeft struct{ error }

func (carrierLeft) gaveUp() {}

// confirmLeadership confirms leadership with a quorum, and returns a term that was the same before and after the
// confirmation.
func (o *Oracle) confirmLeadership(ctx context.Context) (uint64, error) {
	for {
		before, err := o.group.Leading()
		if err != nil {
			return 0, err
		}
		if err := o.group.Confirm(ctx); err != nil {
			return 0, err
		}
		after, err := o.group.Leading()
		if err != nil || after == before {
			return after, err
		}
	}
}

// allocateRange issues a range of size timestamp units in term, waiting for the bound to be raised if
// necessary. ok is false if the oracle has moved on to a later term.
func (o *Oracle) allocateRange(ctx context.Context, term, size uint64) (first uint64, ok bool, err error) {
	for {
		o.mu.Lock()
		if term < o.term {
			o.mu.Unlock()
			return 0, false, nil
		}
		if term > o.term {
			// Every timestamp that earlier leaders issued is below the applied bound.
			o.term, o.next, o.bound = term, o.group.Bound(), o.group.Bound()
		}
		first = max(o.next, tso.FromTime(o.now()))
		if first+size <= o.bound {
			o.next = first + size
			if o.bound-o.next < window/2 && o.raising == nil {
				o.startRaisingBound(context.WithoutCancel(ctx), o.next)
			}
			o.mu.Unlock()
			return first, true, nil
		}
		var failed *error
		raising := o.raising
		if raising == nil {
			raising, failed = o.startRaisingBound(ctx, first+size)
		}
		o.mu.Unlock()
		select {
		case <-raising:
			if failed != nil && *failed != nil {
				return 0, false, *failed
			}
		case <-ctx.Done():
			return 0, false, waitCanceledError(ctx)
		}
	}
}

// startRaisingBound starts raising the bound to one window above from. The caller holds mu.
func (o *Oracle) startRaisingBound(ctx context.Context, from uint64) (done chan struct{}, failed *error) {
	done, failed = make(chan struct{}), new(error)
	o.raising = done
	term, bound := o.term, max(from, tso.FromTime(o.now()))+window
	go func() {
		err := o.group.RaiseBound(ctx, bound)
		o.mu.Lock()
		defer o.mu.Unlock()
		if err == nil && o.term == term {
			o.bound = max(o.bound, bound)
		}
		*failed = err
		o.raising = nil
		close(done)
	}()
	return done, failed
}

func waitCanceledError(ctx context.Context) error {
	return dberr.Wrap(context.Cause(ctx), dberr.QueryCanceled, "wait for a timestamp")
}
