package lifecycle

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// OnLeave functions run concurrently, end before the first phase or at their budget, and run only
// in a graceful shutdown.
func TestLeaving(t *testing.T) {
	for name, c := range map[string]struct {
		reason error
		work   time.Duration
		hurry  bool
		ran    bool
		took   time.Duration
		says   string
	}{
		"in time":      {work: 2 * time.Second, ran: true, took: 2 * time.Second},
		"over budget":  {work: time.Hour, ran: true, took: 5 * time.Second, says: "over its budget"},
		"in a hurry":   {work: time.Hour, ran: true, hurry: true, took: 0},
		"on a failure": {reason: errors.New("broken"), work: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := NewBus(BusConfig{})
				begin := time.Now()
				var ran atomic.Bool
				for range 2 {
					b.OnLeave("work", func(ctx context.Context) error {
						ran.Store(true)
						select {
						case <-time.After(c.work):
						case <-ctx.Done():
						case <-b.hurry:
						}
						return nil
					})
				}
				phase := time.Duration(-1)
				b.OnDrain(DrainingListeners, "port", func(context.Context) error {
					phase = time.Since(begin)
					return nil
				})
				b.Shutdown(c.reason)
				if c.hurry {
					b.Hurry()
				}
				r := b.Wait()
				synctest.Wait()
				if ran.Load() != c.ran || phase != c.took {
					t.Errorf("ran %v, first phase after %v; want %v, %v", ran.Load(), phase, c.ran, c.took)
				}
				if !strings.Contains(r.JSON(), c.says) {
					t.Errorf("report: %s", r.JSON())
				}
				if b.OnLeave("late", nil) {
					t.Error("work was taken after leaving had begun")
				}
			})
		})
	}
}
