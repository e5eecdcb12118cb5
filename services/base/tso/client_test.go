package tso

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// counter is a fake oracle that counts its calls.
type counter struct {
	next  atomic.Uint64
	calls atomic.Int64
}

func (c *counter) Timestamps(_ context.Context, n int, _ uint64) (uint64, error) {
	c.calls.Add(1)
	return c.next.Add(uint64(n)*Step) - uint64(n)*Step + Step, nil
}

// Every caller gets a unique timestamp that is greater than those of all earlier callers.
func TestFetchIsUniqueAndMonotonic(t *testing.T) {
	src := &counter{}
	c := NewClient(src, nil)
	var mu sync.Mutex
	seen := map[uint64]bool{}
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			last := uint64(0)
			for range 500 {
				ts, err := c.Fetch(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				if seen[ts] || ts <= last || ts%Step != 0 {
					t.Errorf("timestamp %d after %d, seen before: %v", ts, last, seen[ts])
				}
				seen[ts] = true
				mu.Unlock()
				last = ts
			}
		})
	}
	wg.Wait()
}

// silent is an oracle that never responds.
type silent struct{ begun chan struct{} }

func (s *silent) Timestamps(ctx context.Context, _ int, _ uint64) (uint64, error) {
	s.begun <- struct{}{}
	<-ctx.Done()
	return 0, ctx.Err()
}

// An unresponsive oracle does not block callers forever. A batched request times out even if its
// callers have no deadline.
func TestASharedFetchEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &silent{begun: make(chan struct{}, 2)}
		c := NewClient(src, nil)
		ctx, cancel := context.WithCancel(t.Context())
		first := make(chan error, 1)
		go func() { _, err := c.Fetch(ctx); first <- err }()
		<-src.begun
		second := make(chan error, 1)
		go func() { _, err := c.Fetch(context.Background()); second <- err }()
		synctest.Wait() // The second caller now waits for the first request.
		cancel()
		<-first
		if err := <-second; !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want the end of the fetch", err)
		}
	})
}
