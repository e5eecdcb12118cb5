package lifecycle

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// Report is what became of a shutdown. It marshals to JSON.
type Report struct {
	Reason       string        `json:"reason,omitempty"`
	Started      time.Time     `json:"started"`
	Milliseconds float64       `json:"ms"`
	Phases       []PhaseReport `json:"phases"`
	Offenders    []Offender    `json:"offenders"`
}

// Summary names the tasks that outstayed their budgets; empty if none did.
func (r *Report) Summary() string {
	if len(r.Offenders) == 0 {
		return ""
	}
	const most = 3
	names := make([]string, 0, most)
	for i := range r.Offenders[:min(most, len(r.Offenders))] {
		names = append(names, r.Offenders[i].Task)
	}
	s := strings.Join(names, "; ")
	if n := len(r.Offenders) - len(names); n > 0 {
		s += fmt.Sprintf("; and %d more", n)
	}
	return s
}

// PhaseReport is one phase of shutdown.
type PhaseReport struct {
	Phase        string   `json:"phase"`
	Milliseconds float64  `json:"ms"`
	Errors       []string `json:"errors,omitempty"`
}

// Offender is a task that outstayed its budget.
type Offender struct {
	Task               string  `json:"task"`
	Phase              string  `json:"phase"`
	BudgetMilliseconds float64 `json:"budget_ms"`
	// Returned tells whether it ended before the shutdown did, after Milliseconds.
	Returned     bool    `json:"returned"`
	Milliseconds float64 `json:"ms"`

	task *Task
}

// finish completes the report; called with b.mu held.
func (r *Report) finish(b *Bus) {
	r.Milliseconds = millis(time.Since(r.Started))
	for i := range r.Offenders {
		o := &r.Offenders[i]
		o.Returned = o.task.over
		end := time.Now()
		if o.task.over {
			end = o.task.returned
		}
		o.Milliseconds = millis(end.Sub(o.task.began))
	}
}

// JSON returns the report on one line.
func (r *Report) JSON() string {
	b, err := json.Marshal(r)
	if err != nil {
		return "{}" // cannot be: plain strings and numbers
	}
	return string(b)
}
