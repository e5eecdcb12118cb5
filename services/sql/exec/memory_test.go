package exec_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
)

// The pool bounds the total memory of executions, and closing a budget releases its share.
func TestPool(t *testing.T) {
	pool := exec.NewPool(10 << 20)
	a, b := pool.Budget(64<<20), pool.Budget(64<<20)
	use := func(m *exec.Budget, n int, want dberr.Code) {
		t.Helper()
		err := m.Use(n, "sort")
		if got := dberr.CodeOf(err); err == nil && want != 0 || err != nil && got != want {
			t.Fatalf("Use(%d): got %v, want code %v", n, err, want)
		}
	}
	use(a, 1<<20, 0)
	if got := pool.Used(); got != 0 {
		t.Errorf("a small execution took %d bytes of the pool", got)
	}
	use(a, 5<<20, 0)
	use(b, 6<<20, 0)
	if got := pool.Used(); got != 10<<20 {
		t.Errorf("used: got %d, want all", got)
	}
	use(b, 1<<20, dberr.OutOfMemory)
	use(b, -4<<20, 0)
	use(b, 3<<20, 0) // reuses memory that it has already reserved
	a.Close()
	use(b, 4<<20, 0)
	if err := a.Use(65<<20, "sort"); err == nil || !strings.Contains(err.Error(), "out of memory") {
		t.Errorf("beyond its own limit: got %v", err)
	}
	a.Close()
	b.Close()
	if pool.Used() != 0 || pool.Refused.Load() != 1 {
		t.Errorf("at the end: %d bytes used, %d refused; want 0 and 1", pool.Used(), pool.Refused.Load())
	}
}

func TestReplayStopsLoadingWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := &exec.Replay{Input: &exec.One{}}
	if err := r.Load(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}
