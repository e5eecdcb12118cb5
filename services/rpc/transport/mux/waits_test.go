package mux

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
)

// locked is a handler that responds to "wait" only when it is released, like a shard whose
// statement waits for a row lock. It responds to any other request immediately.
type locked struct {
	release chan struct{}
}

func (l *locked) serve(ctx context.Context, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
	if string(body) != "wait" {
		return body, nil
	}
	if err := capacity.Release(ctx); err != nil {
		return nil, err
	}
	<-l.release
	return body, nil
}

// The holder of a row lock gets through while all other requests wait for that row, across two
// connections as from frontend to gateway to shard.
func TestWhoWaitsMakesRoom(t *testing.T) {
	row := &locked{release: make(chan struct{})}
	gates := []*Gate{NewGate(slots[wire.Ordinary]), NewGate(slots[wire.Ordinary])}
	toShard, _, stats := pair(t, Config{}, Config{Gate: gates[0], Handler: row.serve})
	toGateway, _, _ := pair(t, Config{}, Config{Gate: gates[1], Handler: func(ctx context.Context, m wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		return toShard.Call(ctx, m, body, nil)
	}})
	ask := func(body string) error {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := toGateway.Call(ctx, wire.StorageExecute, []byte(body), nil)
		return err
	}
	for range 2 { // the second round shows that released capacity is restored
		var waiters sync.WaitGroup
		for range 3 * slots[wire.Ordinary] {
			waiters.Go(func() {
				if err := ask("wait"); err != nil {
					t.Errorf("blocked request: %v", err)
				}
			})
		}
		for stats.Served.Load() < int64(3*slots[wire.Ordinary]) && !t.Failed() {
			time.Sleep(time.Millisecond)
		}
		for range 2 {
			if err := ask("UPDATE"); err != nil {
				t.Errorf("lock holder: %v", err)
			}
		}
		close(row.release)
		waiters.Wait()
		if t.Failed() {
			return
		}
		row.release = make(chan struct{})
		for i, g := range gates {
			if err := g.Idle(t.Context()); err != nil || g.waiting.Load() != 0 {
				t.Errorf("gate %d: %v, with %d that wait", i, err, g.waiting.Load())
			}
		}
		for _, s := range []*Session{toShard, toGateway} {
			if n := len(s.taken[wire.Ordinary]); n != 0 {
				t.Errorf("%d slots are taken after all were answered", n)
			}
		}
	}
}

// Clients with idle cursors do not block other requests.
func TestWhoseClientRestsMakesRoom(t *testing.T) {
	a, _, _ := pair(t, Config{}, Config{Handler: func(_ context.Context, _ wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
		if string(body) != "cursor" {
			return body, nil
		}
		return body, part(body)
	}})
	fetch := make(chan struct{})
	var cursors, begun sync.WaitGroup
	for range 2 * slots[wire.Ordinary] {
		begun.Add(1)
		cursors.Go(func() {
			_, err := a.Call(t.Context(), wire.GatewayExecute, []byte("cursor"), func([]byte) error {
				begun.Done()
				<-fetch
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	begun.Wait()
	if _, err := a.Call(t.Context(), wire.GatewayExecute, []byte("COMMIT"), nil); err != nil {
		t.Error(err)
	}
	close(fetch)
	cursors.Wait()
}

// The number of blocked requests is limited. A request over the limit is rejected and can be
// retried.
func TestTooManyThatWaitAreRefused(t *testing.T) {
	row := &locked{release: make(chan struct{})}
	a, b, stats := pair(t, Config{}, Config{Handler: row.serve})
	var waiters sync.WaitGroup
	for range maxWaiting {
		waiters.Go(func() {
			if _, err := a.Call(t.Context(), wire.StorageExecute, []byte("wait"), nil); err != nil {
				t.Error(err)
			}
		})
	}
	waiting := func() int {
		b.servedMu.Lock()
		defer b.servedMu.Unlock()
		return b.waiting
	}
	for waiting() < maxWaiting && !t.Failed() {
		time.Sleep(time.Millisecond)
	}
	if _, err := a.Call(t.Context(), wire.StorageExecute, []byte("wait"), nil); !errors.Is(err, dberr.Busy) {
		t.Errorf("one more: %v, want Busy", err)
	}
	if _, err := a.Call(t.Context(), wire.StorageExecute, []byte("UPDATE"), nil); err != nil {
		t.Errorf("lock holder: %v", err)
	}
	close(row.release)
	waiters.Wait()
	for stats.Served.Load() > 0 {
		time.Sleep(time.Millisecond)
	}
	if n := waiting(); n != 0 {
		t.Errorf("%d wait after all were answered", n)
	}
}

// A finished request cannot release the capacity of the request that now has its slot.
func TestCapacityIsGivenBackOnce(t *testing.T) {
	var last context.Context
	a, b, _ := pair(t, Config{}, Config{Handler: func(ctx context.Context, _ wire.Method, _ []byte, _ func([]byte) error) ([]byte, error) {
		if last != nil {
			_ = capacity.Release(last)
		}
		last = ctx
		return nil, errors.Join(capacity.Release(ctx), capacity.Release(ctx))
	}})
	for range 100 {
		if _, err := a.Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.cfg.Gate.Idle(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.servedMu.Lock()
	defer b.servedMu.Unlock()
	if n, taken := b.waiting, len(a.taken[wire.Ordinary]); n != 0 || taken != 0 {
		t.Errorf("%d wait and %d slots are taken after all were answered", n, taken)
	}
}
