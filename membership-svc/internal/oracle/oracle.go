// Package oracle issues timestamps: unique, rising, and never by two at once.
//
// The oracle is the leader of the metadata group. Three things keep a timestamp
// from being issued twice, or after a later one:
//
//   - Nothing at or above the persisted bound is issued. The bound is raised
//     through the group before it is needed, a window at a time.
//   - A new leader begins at the bound, above all that earlier leaders issued.
//   - Every batch of fetches is answered after the group confirmed, after the
//     fetches arrived, that this member still leads in the term that it began to
//     issue in. A deposed leader that wakes up answers nothing.
//
// Timestamps follow the wall clock (package tso) as far as that moves forward;
// no guarantee rests on it.
package oracle

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
)

// Window is how far the bound is moved ahead: what a restart may skip.
const Window = 3 * time.Second

// MaxFetch is how many timestamps may be fetched at once.
const MaxFetch = 1 << 20

const window = uint64(Window/time.Microsecond) * tso.Step

// Group is the metadata group as the oracle needs it.
type Group interface {
	// Leading returns the term in which this member leads with everything
	// committed before applied; an error says who does.
	Leading() (term uint64, err error)
	// Confirm returns nil if this member led at some moment after the call.
	Confirm(ctx context.Context) error
	// Bound returns the bound that is applied.
	Bound() uint64
	// RaiseBound returns when a bound is agreed on and applied.
	RaiseBound(ctx context.Context, bound uint64) error
}

// Oracle issues timestamps while its member leads. It is safe for concurrent
// use.
type Oracle struct {
	group   Group
	now     func() time.Time
	readers readers

	mu      sync.Mutex
	round   *round        // gathers the fetches of the next confirmation; nil: none wait
	busy    bool          // a confirmation is under way, or its baton
	term    uint64        // in which next and bound hold; 0 before the first
	next    uint64        // the lowest timestamp that was not issued
	bound   uint64        // nothing at or above it may be issued
	waiting atomic.Int64  // callers of confirm
	raising chan struct{} // closed when the raise under way ends; nil: none is
	reign   reign         // for Horizon
}

// reign is since when Horizon has seen this member lead.
type reign struct {
	term  uint64
	since time.Time
}

// round is fetches that are confirmed together. One of their callers does it:
// who gets the baton.
type round struct {
	baton chan struct{}
	done  chan struct{}
	term  uint64
	err   error
}

// New returns an Oracle that takes the time from now.
func New(g Group, now func() time.Time) *Oracle {
	return &Oracle{group: g, now: now, readers: readers{now: now}}
}

// Fetch returns the first of n fresh timestamps, tso.Step apart: each above all
// that were issued before the call. oldest is the lowest timestamp that the
// caller still reads at, 0 if it reads none.
func (o *Oracle) Fetch(ctx context.Context, n int, oldest uint64) (uint64, error) {
	if n < 1 || n > MaxFetch {
		return 0, dberr.New(dberr.InvalidParameterValue, "%d timestamps asked for at once, at most %d are given", n, MaxFetch)
	}
	for {
		term, err := o.confirm(ctx)
		if err != nil {
			return 0, err
		}
		first, ok, err := o.take(ctx, term, uint64(n)*tso.Step)
		if err != nil {
			return 0, err
		}
		if ok {
			o.readers.report(oldest)
			return first, nil
		}
	}
}

// Waiting returns how many fetches wait for the confirmation of the lead.
func (o *Oracle) Waiting() int64 { return o.waiting.Load() }

// confirm returns a term in which this member led at some moment after the call.
// Callers that come while a confirmation is under way share the next one.
func (o *Oracle) confirm(ctx context.Context) (uint64, error) {
	o.waiting.Add(1)
	defer o.waiting.Add(-1)
	for {
		o.mu.Lock()
		if !o.busy {
			o.busy = true
			o.mu.Unlock()
			return o.alone(ctx)
		}
		r := o.round
		if r == nil {
			r = &round{baton: make(chan struct{}, 1), done: make(chan struct{})}
			o.round = r
		}
		o.mu.Unlock()
		select {
		case <-r.baton:
			o.carry(ctx, r)
		case <-r.done:
		case <-ctx.Done():
			return 0, canceled(ctx)
		}
		if ctx.Err() != nil {
			return 0, canceled(ctx)
		}
		// Who carried the round gave up, for reasons of its own.
		if _, gaveUp := r.err.(interface{ gaveUp() }); gaveUp {
			continue
		}
		return r.term, r.err
	}
}

// alone confirms leadership for a caller who found nobody else at it, and needs no round.
func (o *Oracle) alone(ctx context.Context) (uint64, error) {
	defer o.handOn()
	term, err := o.lead(ctx)
	if ctx.Err() != nil {
		return 0, canceled(ctx)
	}
	return term, err
}

// carry confirms leadership for a round and hands the baton on.
func (o *Oracle) carry(ctx context.Context, r *round) {
	o.mu.Lock()
	o.round = nil // whoever comes from here on asks after the round was sent
	o.mu.Unlock()
	if r.term, r.err = o.lead(ctx); r.err != nil && ctx.Err() != nil {
		r.err = carrierLeft{r.err}
	}
	close(r.done)
	o.handOn()
}

// handOn ends a confirmation.
func (o *Oracle) handOn() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.round != nil {
		o.round.baton <- struct{}{}
	} else {
		o.busy = false
	}
}

// carrierLeft is the error of a round whose carrier was cancelled.
type carrierLeft struct{ error }

func (carrierLeft) gaveUp() {}

// lead returns the term in which this member led before, during and after a
// confirmation.
func (o *Oracle) lead(ctx context.Context) (uint64, error) {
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

// take issues size units in term, once the bound allows it. ok is false if the
// oracle went on to a later term.
func (o *Oracle) take(ctx context.Context, term, size uint64) (first uint64, ok bool, err error) {
	for {
		o.mu.Lock()
		if term < o.term {
			o.mu.Unlock()
			return 0, false, nil
		}
		if term > o.term {
			// All that earlier leaders issued lies below what is applied now.
			o.term, o.next, o.bound = term, o.group.Bound(), o.group.Bound()
		}
		first = max(o.next, tso.FromTime(o.now()))
		if first+size <= o.bound {
			o.next = first + size
			if o.bound-o.next < window/2 && o.raising == nil {
				o.raise(context.WithoutCancel(ctx), o.next)
			}
			o.mu.Unlock()
			return first, true, nil
		}
		var failed *error
		raising := o.raising
		if raising == nil {
			raising, failed = o.raise(ctx, first+size)
		}
		o.mu.Unlock()
		select {
		case <-raising:
			if failed != nil && *failed != nil {
				return 0, false, *failed
			}
		case <-ctx.Done():
			return 0, false, canceled(ctx)
		}
	}
}

// raise begins to raise the bound a window above from; called with mu held.
func (o *Oracle) raise(ctx context.Context, from uint64) (done chan struct{}, failed *error) {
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

func canceled(ctx context.Context) error {
	return dberr.Wrap(context.Cause(ctx), dberr.QueryCanceled, "wait for a timestamp")
}
