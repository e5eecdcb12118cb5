package liveness

import (
	"context"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// next returns the next event, or none if nothing is pending.
func next(t *testing.T, s *Events) (Event, bool) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // Next returns pending events even after cancellation
	e, err := s.Next(ctx)
	return e, err == nil
}

func TestChangesComeInOrderAndJoined(t *testing.T) {
	var tr Tracker
	s := tr.Subscribe()
	defer s.Close()
	tr.Put("a", 1, Alive, "me")
	tr.Put("b", 1, Suspect, "me")
	tr.Put("a", 1, Suspect, "you") // is merged with the first event and moves to the end
	tr.Put("c", 1, Suspect, "me")
	tr.Put("b", 1, Suspect, "me") // no change
	for _, want := range []Event{
		{Member: "b", Epoch: 1, To: Suspect, By: "me"}, {Member: "a", Epoch: 1, To: Suspect, By: "you"}, {Member: "c", Epoch: 1, To: Suspect, By: "me"},
	} {
		if got, ok := next(t, s); !ok || got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	tr.Put("a", 1, Dead, "me")
	tr.Put("a", 1, Suspect, "me")
	if e, ok := next(t, s); ok {
		t.Errorf("what was taken back is told: %+v", e)
	}
	tr.Put("a", 1, Dead, "me")
	if e, ok := next(t, s); !ok || e.From != Suspect || e.To != Dead {
		t.Errorf("got %+v", e)
	}
	if tr.State("a") != Dead || tr.State("x") != Unknown {
		t.Errorf("got %v, %v", tr.State("a"), tr.State("x"))
	}
}

func TestDrainingIsAChange(t *testing.T) {
	var tr Tracker
	tr.Put("a", 1, Alive, "me")
	s := tr.Subscribe()
	defer s.Close()
	drain := Event{Member: "a", Epoch: 1, Counter: 1, To: Alive, By: "a", Draining: true}
	tr.Record(drain)
	drain.From = Alive
	if e, ok := next(t, s); !ok || e != drain {
		t.Errorf("got %+v, want %+v", e, drain)
	}
	tr.Record(drain)
	if e, ok := next(t, s); ok {
		t.Errorf("what was known is told: %+v", e)
	}
	back := drain
	back.Draining = false
	tr.Record(back)
	tr.Record(drain)
	if e, ok := next(t, s); ok {
		t.Errorf("what was taken back is told: %+v", e)
	}
	tr.Record(back)
	tr.Record(Event{Member: "a", Epoch: 1, To: Dead, By: "me", Confirmations: 2})
	if e, ok := next(t, s); !ok || e.From != Alive || e.To != Dead || e.Confirmations != 2 {
		t.Errorf("got %+v", e)
	}
}

func TestTheDeadSelfOfAProcessIsNotJudged(t *testing.T) {
	var tr Tracker
	tr.Put("a", 2, Alive, "me")
	tr.Put("a", 1, Dead, "me")
	if tr.State("a") != Alive {
		t.Errorf("a process that has started again is %v", tr.State("a"))
	}
	tr.Put("a", 0, Dead, "me") // epoch 0 applies to any epoch
	if tr.State("a") != Dead {
		t.Errorf("got %v", tr.State("a"))
	}
	tr.Put("a", 3, Alive, "me")
	tr.Forget("a")
	if tr.State("a") != Unknown {
		t.Errorf("forgotten: got %v", tr.State("a"))
	}
}
