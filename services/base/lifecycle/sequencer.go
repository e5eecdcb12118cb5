package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"time"
)

// ErrDropped is the cause of failure for a gate that was abandoned before it fired.
var ErrDropped = errors.New("dropped without having fired")

// GateError reports which gate caused startup to fail, and why.
type GateError struct {
	Phase Phase
	Gate  string
	Cause error
}

// Error names phase, gate and cause.
func (e *GateError) Error() string {
	if cause := e.Cause.Error(); strings.HasPrefix(cause, e.Gate+": ") { // The cause already names the gate.
		return fmt.Sprintf("startup failed in %s: %s", e.Phase, cause)
	}
	return fmt.Sprintf("startup failed in %s: %s: %v", e.Phase, e.Gate, e.Cause)
}

// Unwrap returns the cause.
func (e *GateError) Unwrap() error { return e.Cause }

// Sequencer moves through the phases of startup as their gates fire.
type Sequencer struct {
	started chan struct{} // closed by Start
	failed  chan struct{} // closed when failure is set
	changed func()        // called after a phase passed or startup failed; may be nil

	mu      sync.Mutex // guards the fields below
	current Phase      // the phase in progress; Failed after all phases have passed
	running bool
	failure error
	phases  [phaseCount]phaseState
}

type phaseState struct {
	gates   []*gate
	open    int           // number of gates that have not fired
	passed  chan struct{} // closed when the phase has passed
	entered time.Time
	took    time.Duration
}

type gateState uint8

const (
	gateOpen gateState = iota
	gateFired
	gateFailed
)

type gate struct {
	phase      Phase
	name       string
	state      gateState
	err        error
	registered time.Time
	took       time.Duration
}

// NewSequencer returns a Sequencer that has not entered Boot yet. No phase passes before Start, so
// there is time to register gates. If changed is not nil, it is called after phases pass and after
// a failure.
func NewSequencer(changed func()) *Sequencer {
	s := &Sequencer{started: make(chan struct{}), failed: make(chan struct{}), changed: changed}
	for p := range s.phases {
		s.phases[p].passed = make(chan struct{})
	}
	return s
}

// Start allows the sequencer to advance through its phases. A second call does nothing.
func (s *Sequencer) Start() {
	s.mu.Lock()
	if s.running || s.failure != nil {
		s.mu.Unlock()
		return
	}
	s.running = true
	close(s.started)
	s.phases[Boot].entered = time.Now()
	moved := s.advanceLocked()
	s.mu.Unlock()
	s.notifyIfChanged(moved)
}

// Gate is the handle with which its owner must fire or fail one gate. If a Gate is garbage
// collected before it fires, startup fails.
type Gate struct {
	s *Sequencer
	g *gate
}

// Register adds a gate to a phase. If the phase has already passed, the gate counts as fired.
func (s *Sequencer) Register(p Phase, name string) *Gate {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := &gate{phase: p, name: name, registered: time.Now()}
	ph := &s.phases[p]
	ph.gates = append(ph.gates, g)
	select {
	case <-ph.passed:
		g.state = gateFired
	default:
		ph.open++
	}
	h := &Gate{s: s, g: g}
	runtime.AddCleanup(h, func(g *gate) { s.resolveGate(g, ErrDropped) }, g)
	return h
}

// Fire marks the gate as satisfied. It has no effect if the gate has already fired or failed.
func (h *Gate) Fire() {
	h.s.resolveGate(h.g, nil)
	runtime.KeepAlive(h)
}

// Fail fails startup with the gate's name and cause.
func (h *Gate) Fail(cause error) {
	if cause == nil {
		cause = errors.New("failed without a cause")
	}
	h.s.resolveGate(h.g, cause)
	runtime.KeepAlive(h)
}

// Drop abandons the gate, which fails startup unless the gate has fired. It is meant to be
// deferred.
func (h *Gate) Drop() { h.Fail(ErrDropped) }

func (s *Sequencer) resolveGate(g *gate, cause error) {
	s.mu.Lock()
	if g.state != gateOpen {
		s.mu.Unlock()
		return
	}
	g.took = time.Since(g.registered)
	moved := false
	if cause != nil {
		g.state, g.err = gateFailed, cause
		moved = s.failLocked(&GateError{Phase: g.phase, Gate: g.name, Cause: cause})
	} else {
		g.state = gateFired
		s.phases[g.phase].open--
		moved = s.advanceLocked()
	}
	s.mu.Unlock()
	s.notifyIfChanged(moved)
}

// Fail fails startup for a reason that does not belong to a gate. It does nothing after startup has
// ended.
func (s *Sequencer) Fail(cause error) {
	s.mu.Lock()
	moved := s.failLocked(cause)
	s.mu.Unlock()
	s.notifyIfChanged(moved)
}

// failLocked marks startup as failed, and reports whether that changed the state. The caller must hold
// mu.
func (s *Sequencer) failLocked(cause error) bool {
	if s.failure != nil || s.current == Failed {
		return false
	}
	s.failure = cause
	close(s.failed)
	return true
}

// advanceLocked moves past the phases whose gates have all fired, and reports whether any phase passed.
// The caller must hold mu.
func (s *Sequencer) advanceLocked() bool {
	moved := false
	for s.running && s.failure == nil && s.current < Failed && s.phases[s.current].open == 0 {
		now := time.Now()
		ph := &s.phases[s.current]
		ph.took = now.Sub(ph.entered)
		close(ph.passed)
		s.current++
		if s.current < Failed {
			s.phases[s.current].entered = now
		}
		moved = true
	}
	return moved
}

func (s *Sequencer) notifyIfChanged(moved bool) {
	if moved && s.changed != nil {
		s.changed()
	}
}

// Await waits until phase p has passed. It returns the startup error if startup fails first, or the
// cause of ctx if ctx ends first.
func (s *Sequencer) Await(ctx context.Context, p Phase) error {
	return s.awaitPassed(ctx, s.phases[p].passed)
}

// AwaitEntry waits until p is the current phase or has passed.
func (s *Sequencer) AwaitEntry(ctx context.Context, p Phase) error {
	if p == Boot {
		return s.awaitPassed(ctx, s.started)
	}
	return s.Await(ctx, p-1)
}

func (s *Sequencer) awaitPassed(ctx context.Context, passed <-chan struct{}) error {
	select { // A phase that has passed stays passed, even after a failure.
	case <-passed:
		return nil
	default:
	}
	select {
	case <-passed:
		return nil
	case <-s.failed:
		return s.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Passed reports whether p has passed.
func (s *Sequencer) Passed(p Phase) bool {
	select {
	case <-s.phases[p].passed:
		return true
	default:
		return false
	}
}

// Ready reports whether every phase has passed.
func (s *Sequencer) Ready() bool { return s.Passed(GatewayEnable) }

// Done is closed when startup has failed.
func (s *Sequencer) Done() <-chan struct{} { return s.failed }

// Err returns the reason that startup failed, or nil if it has not failed.
func (s *Sequencer) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure
}

// Phase returns the current phase. It is GatewayEnable once all phases have passed, and Failed
// after a failure.
func (s *Sequencer) Phase() Phase {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.currentPhase()
}

func (s *Sequencer) currentPhase() Phase {
	if s.failure != nil {
		return Failed
	}
	return min(s.current, GatewayEnable)
}
