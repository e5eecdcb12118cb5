package alert

import (
	"testing"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/schema/catalog"
)

// The step has no runner, so an evaluation would panic.
func TestStandbyKeepsThePauseBetweenEvaluations(t *testing.T) {
	daily := &catalog.Collection{View: &catalog.View{Alert: &catalog.Alert{Every: 24 * time.Hour}}}
	e := &evaluator{alert: daily, evaluated: time.Now().Add(-time.Hour)}
	if next, err := e.step(t.Context(), &event.Step{Standby: true}); err != nil || next.After < 22*time.Hour || next.After > 23*time.Hour {
		t.Errorf("the next step is due after %v with error %v, want 23 hours", next.After, err)
	}
}

func TestEqualNumbersAreTheSameLabel(t *testing.T) {
	const labels = `{"a": 1.00, "b": [-0.50, 100, 20.0, 0.0], "c 1.0": "v\" 2.10\\", "d": 3.10}`
	const want = `{"a": 1, "b": [-0.5, 100, 20, 0], "c 1.0": "v\" 2.10\\", "d": 3.1}`
	if got := trimScales(labels); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
