package mux

import (
	"errors"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// errReplaced ends a session whose requests are all answered after a GoAway.
var errReplaced = errors.New("the connection was given up in order")

// away is how far a session is in going away.
type away struct {
	awayMu   sync.Mutex    // guards the fields below
	gone     chan struct{} // closed when this end begins nothing any more
	leaving  bool          // gone is closed
	drains   bool          // the other end takes no ordinary requests
	n        int           // requests of this end that are not answered
	done     bool          // the other end was told that none are left
	peerDone bool          // and has told so
}

// begin counts a request that is about to be sent, if any may be.
func (s *Session) begin(class wire.Class) error {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	if s.leaving {
		return s.notSent()
	}
	if s.drains && class == wire.Ordinary {
		return dberr.New(dberr.Draining, "the process there is about to stop")
	}
	s.n++
	s.inFlight.Add(1)
	return nil
}

// ended counts a request that was answered.
func (s *Session) ended() {
	s.inFlight.Add(-1)
	s.awayMu.Lock()
	s.n--
	s.sayDone()
	s.awayMu.Unlock()
}

// GoAway makes the session end when all requests of both ends are answered; new
// ones are refused with ErrNotSent.
func (s *Session) GoAway() {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	s.depart()
}

// Leaving tells whether the session takes no more calls.
func (s *Session) Leaving() bool {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	return s.leaving
}

// Stopping tells whether the other end has said that its process is about to stop.
func (s *Session) Stopping() bool {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	return s.drains
}

// Drain tells the other end that ordinary requests are refused from now on.
func (s *Session) Drain() { s.sayGoAway(wire.FlagDrain | wire.FlagMore) }

// depart begins to go away; awayMu is held.
func (s *Session) depart() {
	if s.leaving {
		return
	}
	s.leaving = true
	close(s.gone)
	if s.n > 0 {
		s.sayGoAway(wire.FlagMore)
	}
	s.sayDone()
}

// sayDone tells that all is answered, once; awayMu is held.
func (s *Session) sayDone() {
	if !s.leaving || s.n > 0 || s.done {
		return
	}
	s.done = true
	s.sayGoAway(0)
	s.end()
}

// end closes the session when nothing is under way; awayMu is held.
func (s *Session) end() {
	if s.done && s.peerDone {
		go s.Close(errReplaced)
	}
}

// goneAway takes the other end's GoAway.
func (s *Session) goneAway(h wire.Header) {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	if h.Flags&wire.FlagDrain != 0 {
		s.drains = true
		return
	}
	s.depart()
	if h.Flags&wire.FlagMore == 0 {
		s.peerDone = true
		s.end()
	}
}

func (s *Session) sayGoAway(flags uint8) {
	if err := s.small.force(wire.Header{Type: wire.GoAway, Flags: flags}, nil); err != nil {
		go s.fail(err)
	}
}
