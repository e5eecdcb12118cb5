package membership

import (
	"testing"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// A change of a process's catalog record shows that it was alive, and restarts its unresponsive
// time even if the failure detector never saw it respond.
func TestSilenceBeginsAnewWithEachWord(t *testing.T) {
	a, began := newNodeTimers(), time.Now()
	silent := func(string) bool { return true }
	look := func(after time.Duration, s catalog.NodeState) (since time.Duration) {
		a.observe([]*catalog.Node{{Name: "g1", State: s}}, silent, began.Add(after))
		since, _ = a.elapsedTimes("g1", began.Add(after))
		return since.Round(time.Second)
	}
	for _, c := range []struct {
		after time.Duration
		state catalog.NodeState
		want  time.Duration
	}{
		{0, catalog.Serving, 0},
		{3 * time.Second, catalog.Serving, 3 * time.Second},
		{5 * time.Second, catalog.Left, 0},
		{7 * time.Second, catalog.Left, 2 * time.Second},
	} {
		if got := look(c.after, c.state); got != c.want {
			t.Errorf("after %v: silent for %v, want %v", c.after, got, c.want)
		}
	}
}
