package mux

import (
	"context"
	"sync"
	"testing"
)

// Gate.Idle returns when the last request leaves, including rejected requests, and not earlier.
func TestGateIdle(t *testing.T) {
	g := NewGate(3)
	if err := g.Idle(t.Context()); err != nil {
		t.Errorf("an empty gate: %v", err)
	}
	for range 2000 {
		var wg sync.WaitGroup
		for range 4 {
			if g.enter() {
				wg.Go(g.leave)
			}
		}
		wg.Go(func() {
			if g.enter() {
				g.leave()
			}
		})
		for range 2 {
			wg.Go(func() {
				if err := g.Idle(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
	}
	g.enter()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := g.Idle(ctx); err == nil {
		t.Error("a gate with one that runs is idle")
	}
}
