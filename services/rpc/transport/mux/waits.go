package mux

import (
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
)

// A blocked request keeps its slot, because its ID contains the slot number, but it does not count
// against the limits on running requests. There are therefore more slots than requests that may
// run.

// pageSlots is the number of slots that are allocated at once.
const pageSlots = 1 << 10

// allSlots is the maximum number of slots.
var allSlots = uint64(len(slotOf) + maxWaiting)

// table holds the slots of one end. The slots in slotOf are preallocated, and the others are
// allocated a page at a time on first use.
type table[T any] struct {
	first []T
	more  [maxWaiting / pageSlots]*[pageSlots]T
}

// at returns the element for a slot number, which must be less than allSlots.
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

// all yields every slot that has been allocated.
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

// takeFreeSlot takes a free slot for a request that has acquired capacity. It returns nil only if the
// peer allows too many blocked requests. The caller must hold callsMu.
func (s *Session) takeFreeSlot(class wire.Class) *call {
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

// handleWaits handles a Waits frame, which says that a call is blocked at the other end. It releases the
// call's capacity, and that of the incoming request that made the call, if there is one. The call
// may already have ended.
func (s *Session) handleWaits(f *frames, h wire.Header) error {
	if err := f.skipBody(h); err != nil {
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
	// If too many requests are blocked already, the incoming request keeps its capacity. Releasing
	// the call's capacity is what matters.
	_ = capacity.Release(ctx)
	return nil
}

// Release implements capacity.Holder.
func (c *requestContext) Release() error {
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
		return busyError("requests that wait")
	}
	s.waiting++
	s.cfg.Gate.waiting.Add(1)
	r.waits = true
	h := wire.Header{Type: wire.Waits, Method: r.method, Request: r.id}
	s.servedMu.Unlock()
	if err := s.small.forceSend(h, nil); err != nil {
		s.closeOnViolation(err)
	}
	return nil
}
