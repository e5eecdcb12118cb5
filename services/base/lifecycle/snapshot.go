package lifecycle

import "time"

// Snapshot describes the progress of startup. It can be marshaled to JSON.
type Snapshot struct {
	// Phase is the current phase; see Sequencer.Phase.
	Phase  string          `json:"phase"`
	Ready  bool            `json:"ready"`
	Error  string          `json:"error,omitempty"`
	Phases []PhaseSnapshot `json:"phases"`
}

// PhaseSnapshot describes one startup phase, whose state is "ahead", "open" or "passed".
type PhaseSnapshot struct {
	Phase        string         `json:"phase"`
	State        string         `json:"state"`
	Milliseconds float64        `json:"ms"` // how long it took, or has taken so far
	Gates        []GateSnapshot `json:"gates,omitempty"`
}

// GateSnapshot describes one gate, whose state is "open", "fired" or "failed".
type GateSnapshot struct {
	Name         string  `json:"name"`
	State        string  `json:"state"`
	Error        string  `json:"error,omitempty"`
	Milliseconds float64 `json:"ms"` // from registration until it fired or failed, or until now
}

var gateStates = [...]string{gateOpen: "open", gateFired: "fired", gateFailed: "failed"}

// Snapshot returns all phases and gates.
func (s *Sequencer) Snapshot() Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	snap := Snapshot{Phase: s.currentPhase().String(), Ready: s.current == Failed && s.failure == nil}
	if s.failure != nil {
		snap.Error = s.failure.Error()
	}
	for p := range s.phases {
		ph := &s.phases[p]
		out := PhaseSnapshot{Phase: Phase(p).String(), State: "ahead"}
		switch {
		case Phase(p) < s.current:
			out.State, out.Milliseconds = "passed", millis(ph.took)
		case Phase(p) == s.current && s.running:
			out.State, out.Milliseconds = "open", millis(now.Sub(ph.entered))
		}
		for _, g := range ph.gates {
			took := g.took
			if g.state == gateOpen {
				took = now.Sub(g.registered)
			}
			gs := GateSnapshot{Name: g.name, State: gateStates[g.state], Milliseconds: millis(took)}
			if g.err != nil {
				gs.Error = g.err.Error()
			}
			out.Gates = append(out.Gates, gs)
		}
		snap.Phases = append(snap.Phases, out)
	}
	return snap
}

// OpenGates returns the gates that have not fired, as "Phase: name".
func (s Snapshot) OpenGates() []string {
	open := []string{}
	for _, p := range s.Phases {
		for _, g := range p.Gates {
			if g.State != "fired" {
				open = append(open, p.Phase+": "+g.Name)
			}
		}
	}
	return open
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
