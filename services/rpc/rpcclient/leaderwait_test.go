package rpcclient

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func TestLeaderWaitCountsOnlyTimeWithoutALeader(t *testing.T) {
	noLeader, busy := dberr.New(dberr.NoLeader, "none"), dberr.New(dberr.Overloaded, "busy")
	type failure struct {
		after time.Duration
		err   error
	}
	const step = 2 * time.Second
	for name, c := range map[string]struct {
		failures []failure
		timesOut bool
	}{
		"no leader throughout":            {[]failure{{0, noLeader}, {step, refused}, {step, lost}}, true},
		"an overloaded leader in between": {[]failure{{0, noLeader}, {step, busy}, {step, noLeader}}, false},
		"a long lock wait in between":     {[]failure{{0, noLeader}, {time.Hour, noLeader}, {step, noLeader}}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			wait := LeaderWait{Timeout: 3 * time.Second}
			var err error
			for _, f := range c.failures {
				time.Sleep(f.after)
				err = wait.Check(7, f.err)
			}
			if (err != nil) != c.timesOut || err != nil && !strings.Contains(err.Error(), "shard 7") {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}

// A storage process retries timestamp fetches whose deadline is below the leader timeout.
func TestShortSearchesAddUpToTheLeaderTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{nodes: map[string]*remote{"m1": {refuse: refused}}}
		m := n.cluster(catalog.Node{Name: "m1", Role: catalog.RoleMembership}).Membership()
		began := time.Now()
		for _, want := range []dberr.Code{dberr.CannotConnectNow, dberr.CannotConnectNow, dberr.LeaderTimeout} {
			ctx, cancel := context.WithTimeout(t.Context(), DefaultLeaderTimeout*2/5)
			_, err := m.Timestamps(ctx, 1, 0)
			cancel()
			if dberr.CodeOf(err) != want {
				t.Errorf("after %v: got %v, want %v", time.Since(began), err, want)
			}
		}
	})
}
