package sequence

import (
	"testing"
	"time"
)

// A new epoch waits for the leases of other gateways, including those that the previous leader may
// have granted.
func TestLeases(t *testing.T) {
	start := time.Unix(1000, 0)
	after := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	l := NewLeases(start)
	if got := l.Left("a", after(300)); got != 700*time.Millisecond {
		t.Errorf("a new leader waits %v", got)
	}
	l.Grant("a", after(2000))
	if got := l.Left("a", after(2100)); got != 0 {
		t.Errorf("the only gateway waits %v for itself", got)
	}
	l.Grant("b", after(2050))
	if a, b := l.Left("a", after(2100)), l.Left("b", after(2100)); a != 950*time.Millisecond || b != 900*time.Millisecond {
		t.Errorf("two gateways wait %v and %v for each other", a, b)
	}
	if got := l.Left("c", after(3050)); got != 0 {
		t.Errorf("an expired lease causes a wait of %v", got)
	}
}
