package liveness

import (
	"context"
	"slices"
	"sync"
)

// State is how a process seems to be.
type State uint8

const (
	Unknown State = iota // nothing was ever heard
	Alive
	Suspect // silent, for longer than it should be
	Dead    // silent for so long that it is taken for gone
	Left    // it said that it goes
)

var names = [...]string{Unknown: "unknown", Alive: "alive", Suspect: "suspect", Dead: "dead", Left: "left"}

// String returns the state's name.
func (s State) String() string { return names[s] }

// Event is a change of a member.
type Event struct {
	Member string
	// Epoch is the boot epoch that was judged, 0 if it is not known; Counter counts the
	// member's refutations and changes in it.
	Epoch, Counter uint64
	// From and To are the same if only Draining changed.
	From, To State
	// By names the process that judged; Confirmations counts others that agreed when it
	// was this process that declared the member dead.
	By            string
	Confirmations int
	Draining      bool // the member is about to stop, and wants no new work
}

// Tracker keeps the states of all members. The zero Tracker knows nobody.
type Tracker struct {
	mu      sync.Mutex // guards the fields below
	members map[string]judgement
	subs    []*Events
}

type judgement struct {
	state    State
	epoch    uint64
	draining bool
}

// Put takes over that a member is in a state, as by says.
func (t *Tracker) Put(member string, epoch uint64, state State, by string) {
	t.Tell(Event{Member: member, Epoch: epoch, To: state, By: by})
}

// Tell takes a judgement over; the event's From does not matter. One about an older
// epoch than the last counts for nothing: it is about a process that has started
// again since.
func (t *Tracker) Tell(e Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.members[e.Member]
	if e.Epoch != 0 && e.Epoch < old.epoch {
		return
	}
	if t.members == nil {
		t.members = map[string]judgement{}
	}
	e.Epoch = max(e.Epoch, old.epoch)
	t.members[e.Member] = judgement{e.To, e.Epoch, e.Draining}
	if old.state == e.To && old.draining == e.Draining {
		return
	}
	e.From = old.state
	for _, s := range t.subs {
		s.put(e, old.draining)
	}
}

// Forget drops a member that is no more.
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

// Subscribe returns a subscription to what happens from now on. It must be closed.
func (t *Tracker) Subscribe() *Events {
	s := &Events{t: t, pending: map[string]pending{}, more: make(chan struct{}, 1)}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.subs = append(t.subs, s)
	return s
}

// Events is a subscription: changes in the order in which they came up, at most one
// a member. A later one joins one that was not taken yet; where they cancel each
// other out, neither is left. It belongs to one goroutine.
type Events struct {
	t *Tracker

	mu      sync.Mutex // guards pending and order
	pending map[string]pending
	order   []string
	more    chan struct{} // has room for one
}

// pending is an event that was not taken yet.
type pending struct {
	event    Event
	draining bool // whether the member was, when the subscriber was told last
}

func (s *Events) put(e Event, draining bool) {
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
