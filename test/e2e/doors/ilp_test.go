package doors

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"nodedb.internal/services/process"
)

// testDrainOfLines is TestDrainLosesNoAnswer for the line protocol, which has no transactions.
func testDrainOfLines(t *testing.T, d listener) {
	with := setup{Options: process.Options{DataDir: t.TempDir()}, flags: []string{"--ilp-drain-timeout=2m"}}
	s, ctx := start(t, with), bounded(t)
	var ids, acknowledged atomic.Int64
	var writers sync.WaitGroup
	for range 4 {
		c := s.connect(t, d)
		writers.Go(func() {
			for {
				if _, err := c.query(ctx, "/write t,id=%d v=1", ids.Add(1)); err != nil {
					t.Logf("a writer stops: %v", err)
					return
				}
				acknowledged.Add(1)
			}
		})
	}
	await(t, "they write", func() bool { return acknowledged.Load() > 20 })
	s.Shutdown()
	writers.Wait()
	check(t, s.Wait())
	got := start(t, with).connect(t, listeners[0]).must(t, "SELECT count(*) FROM t")
	if want := fmt.Sprintf("[[%d]]", acknowledged.Load()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
