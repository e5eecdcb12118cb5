package mux

import (
	"errors"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// errReplaced ends a session after a GoAway, once all its requests have received responses.
var errReplaced = errors.New("the connection was closed gracefully")

// away tracks the graceful shutdown of a session.
type away struct {
	awayMu   sync.Mutex    // guards the fields below
	gone     chan struct{} // closed when this end stops starting requests
	leaving  bool          // set once the channel gone is closed
	drains   bool          // the peer is draining and rejects ordinary requests
	n        int           // unanswered requests of this end
	done     bool          // this end has sent its final GoAway
	peerDone bool          // the peer has sent its final GoAway
}

// beginCall counts a request that is about to be sent. It fails if the session may not send such a
// request.
func (s *Session) beginCall(class wire.Class) error {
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

// endCall records that a request is no longer in flight.
func (s *Session) endCall() {
	s.inFlight.Add(-1)
	s.awayMu.Lock()
	s.n--
	s.sayDone()
	s.awayMu.Unlock()
}

// GoAway makes the session end once all requests in both directions have received responses. New
// requests fail with ErrNotSent.
func (s *Session) GoAway() {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	s.beginGoAway()
}

// Leaving reports whether the session takes no more calls.
func (s *Session) Leaving() bool {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	return s.leaving
}

// Stopping reports whether the other end has said that its process is about to stop.
func (s *Session) Stopping() bool {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	return s.drains
}

// Drain tells the other end that ordinary requests are refused from now on.
func (s *Session) Drain() { s.sayGoAway(wire.FlagDrain | wire.FlagMore) }

// beginGoAway starts the graceful shutdown. The caller must hold awayMu.
func (s *Session) beginGoAway() {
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

// sayDone sends the final GoAway once all requests of this end are answered. The caller must hold
// awayMu.
func (s *Session) sayDone() {
	if !s.leaving || s.n > 0 || s.done {
		return
	}
	s.done = true
	s.sayGoAway(0)
	s.closeIfDone()
}

// closeIfDone closes the session once both ends have sent their final GoAway. The caller must hold awayMu.
func (s *Session) closeIfDone() {
	if s.done && s.peerDone {
		go s.Close(errReplaced)
	}
}

// handleGoAway handles the peer's GoAway.
func (s *Session) handleGoAway(h wire.Header) {
	s.awayMu.Lock()
	defer s.awayMu.Unlock()
	if h.Flags&wire.FlagDrain != 0 {
		s.drains = true
		return
	}
	s.beginGoAway()
	if h.Flags&wire.FlagMore == 0 {
		s.peerDone = true
		s.closeIfDone()
	}
}

func (s *Session) sayGoAway(flags uint8) {
	if err := s.small.forceSend(wire.Header{Type: wire.GoAway, Flags: flags}, nil); err != nil {
		go s.closeOnViolation(err)
	}
}
