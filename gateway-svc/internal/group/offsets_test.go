package group

import (
	"testing"
	"time"
)

func TestLeaseFromAClockThatWasAheadIsIgnored(t *testing.T) {
	g, now := New("g", "owner", 1), time.Now()
	for left, want := range map[time.Duration]bool{-time.Second: false, g.Lease: true, g.Lease + time.Second: true, 24 * time.Hour: false} {
		if o := (offset{holder: "other", leasedUntil: now.Add(left)}); o.isLeased(g, now) != want {
			t.Errorf("with %v of the lease left, isLeased is not %v", left, want)
		}
	}
}
