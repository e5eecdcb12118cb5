package mux

import (
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
)

// A request that waits for others keeps its slot, for its name is in it, but counts in no
// limit on those that run. So there are more slots than requests that may run.

// pageSlots is how many slots come into being at once.
const pageSlots = 1 << 10

// allSlots is how many there may be.
var allSlots = uint64(len(slotOf) + maxWaiting)

// table has the slots of one end. Those of slotOf are there from the beginning, the others
// come with the first use of their page.
type table[T any] struct {
	first []T
	more  [maxWaiting / pageSlots]*[pageSlots]T
}

// at returns a slot below allSlots.
func (t *table[T]) at(slot uint64) *T {
	if slot < uint64(len(t.first)) {
		return &t.first[slot]
	}
	slot -= uint64(len(t.first))
	page := &t.more[slot/pageSlots]
	if *page == nil {
		*page = new([pageSlots]T)
	}
	return &(*page)[slot%pageSlots]
}

// all yields the slots that there are.
func (t *table[T]) all(yield func(*T) bool) {
	for i := range t.first {
		if !yield(&t.first[i]) {
			return
		}
	}
	for _, page := range t.more {
		if page == nil {
			continue
		}
		for i := range page {
			if !yield(&page[i]) {
				return
			}
		}
	}
}

// vacant takes a slot for a request of a class that has capacity. It is nil only where the
// other end lets more wait than it should. Caller holds callsMu.
func (s *Session) vacant(class wire.Class) *call {
	if n := len(s.free[class]) - 1; n >= 0 {
		c := s.free[class][n]
		s.free[class] = s.free[class][:n]
		return c
	}
	if class != wire.Ordinary || s.more == maxWaiting {
		return nil
	}
	slot := uint64(len(slotOf) + s.more)
	s.more++
	c := s.calls.at(slot)
	c.id = slot
	return c
}

// waits takes the news that a call waits for others at the other end: it gives its capacity
// to the next, and so does the request that it is part of, if it is one's. The call may have
// ended meanwhile.
func (s *Session) waits(f *frames, h wire.Header) error {
	if err := f.skip(h); err != nil {
		return err
	}
	s.callsMu.Lock()
	c := s.calls.at(h.Request & slotMask)
	if c.class != wire.Ordinary || !c.open || c.id != h.Request || c.waits {
		s.callsMu.Unlock()
		return nil
	}
	c.waits = true
	ctx := c.ctx
	s.callsMu.Unlock()
	<-s.taken[c.class]
	// Where too many wait already the request keeps its capacity: it is the call's that is short.
	_ = capacity.GiveBack(ctx)
	return nil
}

// GiveBack is capacity.Holder's.
func (c *requestContext) GiveBack() error {
	s, r := c.session, c.request
	if s == nil {
		return nil
	}
	s.servedMu.Lock()
	if r.ctx != c || r.waits || r.class != wire.Ordinary {
		s.servedMu.Unlock()
		return nil
	}
	if s.waiting == maxWaiting {
		s.servedMu.Unlock()
		return busy("requests that wait")
	}
	s.waiting++
	s.cfg.Gate.waiting.Add(1)
	r.waits = true
	h := wire.Header{Type: wire.Waits, Method: r.method, Request: r.id}
	s.servedMu.Unlock()
	if err := s.small.force(h, nil); err != nil {
		s.fail(err)
	}
	return nil
}
