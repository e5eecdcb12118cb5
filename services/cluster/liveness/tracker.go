package liveness

import (
	"context"
	"slices"
	"sync"
)

// State is the liveness of a process, as seen by this process.
type State uint8

const (
	Unknown State = iota // no state has been reported yet
	Alive
	Suspect // unresponsive for longer than expected
	Dead    // unresponsive for so long that it is considered gone
	Left    // announced that it is leaving
)

var names = [...]string{Unknown: "unknown", Alive: "alive", Suspect: "suspect", Dead: "dead", Left: "left"}

// String returns the state's name.
func (s State) String() string { return names[s] }

// Event describes a change in a member's liveness.
type Event struct {
	Member string
	// Epoch is the boot epoch that the event refers to, or 0 if it is unknown. Counter counts the
	// member's refutations and changes within that epoch.
	Epoch, Counter uint64
	// From and To are the same if only Draining changed.
	From, To State
	// By names the process that reported the state. If this process declared the member dead,
	// Confirmations is the number of other processes that agreed.
	By            string
	Confirmations int
	Draining      bool // the member is about to stop and wants no new work
}

// Tracker holds the states of all members. The zero value is an empty Tracker.
type Tracker struct {
	mu      sync.Mutex // guards the fields below
	members map[string]memberState
	subs    []*Events
}

type memberState struct {
	state    State
	epoch    uint64
	draining bool
}

// Put records a member's state, as reported by the process named in by.
func (t *Tracker) Put(member string, epoch uint64, state State, by string) {
	t.Record(Event{Member: member, Epoch: epoch, To: state, By: by})
}

// Record stores the state in e and ignores e.From. It discards an event for an older epoch than the
// last one recorded, because the member has restarted since then.
func (t *Tracker) Record(e Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.members[e.Member]
	if e.Epoch != 0 && e.Epoch < old.epoch {
		return
	}
	if t.members == nil {
		t.members = map[string]memberState{}
	}
	e.Epoch = max(e.Epoch, old.epoch)
	t.members[e.Member] = memberState{e.To, e.Epoch, e.Draining}
	if old.state == e.To && old.draining == e.Draining {
		return
	}
	e.From = old.state
	for _, s := range t.subs {
		s.queueEvent(e, old.draining)
	}
}

// Forget drops a member that has been removed from the cluster.
func (t *Tracker) Forget(member string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.members, member)
}

// State returns a member's state.
func (t *Tracker) State(member string) State {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.members[member].state
}

// Subscribe returns a subscription to future changes. The caller must close it.
func (t *Tracker) Subscribe() *Events {
	s := &Events{t: t, pending: map[string]pending{}, more: make(chan struct{}, 1)}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.subs = append(t.subs, s)
	return s
}

// Events is a subscription that delivers changes in order. It holds at most one undelivered event
// per member: a later event is merged with the undelivered one, and both are dropped if they cancel
// out. Only one goroutine may use it.
type Events struct {
	t *Tracker

	mu      sync.Mutex // guards pending and order
	pending map[string]pending
	order   []string
	more    chan struct{} // has a capacity of one
}

// pending is an event that has not been delivered yet.
type pending struct {
	event    Event
	draining bool // the member's Draining flag as the subscriber last saw it
}

func (s *Events) queueEvent(e Event, draining bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, waits := s.pending[e.Member]; waits {
		s.order = slices.DeleteFunc(s.order, func(m string) bool { return m == e.Member })
		delete(s.pending, e.Member)
		if e.From, draining = old.event.From, old.draining; e.From == e.To && draining == e.Draining {
			return
		}
	}
	s.pending[e.Member] = pending{e, draining}
	s.order = append(s.order, e.Member)
	select {
	case s.more <- struct{}{}:
	default:
	}
}

// Next returns the next change; it waits until there is one or ctx ends.
func (s *Events) Next(ctx context.Context) (Event, error) {
	for {
		s.mu.Lock()
		if len(s.order) > 0 {
			e := s.pending[s.order[0]].event
			delete(s.pending, e.Member)
			s.order = s.order[1:]
			s.mu.Unlock()
			return e, nil
		}
		s.mu.Unlock()
		select {
		case <-s.more:
		case <-ctx.Done():
			return Event{}, context.Cause(ctx)
		}
	}
}

// Close ends the subscription.
func (s *Events) Close() {
	s.t.mu.Lock()
	defer s.t.mu.Unlock()
	s.t.subs = slices.DeleteFunc(s.t.subs, func(o *Events) bool { return o == s })
}
