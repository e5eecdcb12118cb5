package lifecycle

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// Report describes a completed shutdown. It can be marshaled to JSON.
type Report struct {
	Reason       string        `json:"reason,omitempty"`
	Started      time.Time     `json:"started"`
	Milliseconds float64       `json:"ms"`
	Phases       []PhaseReport `json:"phases"`
	Offenders    []Offender    `json:"offenders"`
}

// Summary names the tasks that exceeded their budgets, or returns "" if there are none.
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

// Offender is a task that exceeded its budget.
type Offender struct {
	Task               string  `json:"task"`
	Phase              string  `json:"phase"`
	BudgetMilliseconds float64 `json:"budget_ms"`
	// Returned reports whether the task ended before the shutdown did. Milliseconds is how long it
	// ran after its phase began.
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
		return "{}" // unreachable, because the report has only strings and numbers
	}
	return string(b)
}
