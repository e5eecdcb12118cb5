package trim

import (
	"testing"
	"time"

	"nodedb.internal/services/base/tso"
)

func TestCutOff(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ago := func(age time.Duration) uint64 { return tso.FromTime(now.Add(-age)) }
	for _, c := range []struct {
		name         string
		retention    time.Duration
		needed, want uint64
	}{
		{"no consumer", day, nothingNeeded, ago(day)},
		{"a consumer that keeps up", day, ago(time.Minute), ago(day)},
		{"a slow consumer", day, ago(3 * day), ago(3 * day)},
		{"a forgotten consumer", day, 0, ago(7 * day)},
		{"a retention above seven days", 30 * day, 0, ago(30 * day)},
		{"a retention that precedes all timestamps", 200 * 365 * day, nothingNeeded, 0},
	} {
		if got := cutOff(now, c.retention, c.needed); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, tso.Time(got), tso.Time(c.want))
		}
	}
}
