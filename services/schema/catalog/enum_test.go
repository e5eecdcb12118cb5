package catalog

import (
	"errors"
	"testing"

	"nodedb.internal/services/base/dberr"
)

func TestLabelsKeepTheirOrderUntilThereIsNoRoom(t *testing.T) {
	for name, c := range map[string]struct {
		at    func(n int) int
		least int
	}{
		"at the end":             {func(n int) int { return n }, 5000},
		"in front":               {func(int) int { return 0 }, 5000},
		"before the last":        {func(n int) int { return n - 1 }, 50},
		"after the first":        {func(int) int { return 1 }, 50},
		"between the two newest": {func(n int) int { return n / 2 }, 12},
	} {
		e := &Type{Labels: NewLabels(make([]string, 10))}
		added := 0
		for ; ; added++ {
			at := c.at(len(e.Labels))
			if err := e.AddLabel(at, ""); errors.Is(err, dberr.ProgramLimitExceeded) {
				break
			}
			e.Labels[at].ID = ID(added + 1)
		}
		if added < c.least {
			t.Errorf("%s: %d labels fit, want %d", name, added, c.least)
		}
		for i, l := range e.Labels[1:] {
			if before := e.Labels[i]; before.Place >= l.Place || before.Order >= l.Order {
				t.Fatalf("%s: %+v comes before %+v", name, before, l)
			}
		}
	}
}
