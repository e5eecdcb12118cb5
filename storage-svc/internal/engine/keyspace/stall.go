package keyspace

import (
	"context"
	"time"
)

// These are the initial and maximum timeouts for a step that waits for the log or the disk.
const (
	minStallTimeout = 100 * time.Millisecond
	maxStallTimeout = 5 * time.Second
)

// stallGuard limits how long a step waits for an operation that may be stalled, because all other
// requests wait for the step. After the timeout the wait continues in the background, and the
// request retries when it ends. Other steps add new work in the meantime, so only a wait inside a
// step is certain to catch up. The timeout therefore doubles with each failure. It is guarded by
// Store.mu.
type stallGuard struct {
	spent time.Duration // the last timeout, if that wait timed out
	aside notYet        // the background wait, or nil
}

// await calls wait within the current step. It may return a notYet error.
func (p *stallGuard) await(st *Store, wait func(context.Context) error) error {
	if p.aside != nil {
		return p.aside
	}
	most := min(max(2*p.spent, minStallTimeout), maxStallTimeout)
	ctx, cancel := context.WithTimeout(st.request, most)
	defer cancel()
	err := wait(ctx)
	if err == nil {
		p.spent = 0
	}
	if err == nil || ctx.Err() == nil || st.request.Err() != nil {
		return err
	}
	done := make(notYet)
	p.spent, p.aside = most, done
	st.tasks.Go(func() {
		defer close(done)
		_ = wait(st.ctx) // the waiting request sees any error when it retries
		st.mu.Lock()
		defer st.mu.Unlock()
		p.aside = nil
	})
	return done
}

// awaitApplied and writeBehind call the Host's AwaitApplied and WriteBehind within a step. They may
// return a notYet error.
func (st *Store) awaitApplied() error { return st.applyWait.await(st, st.host.AwaitApplied) }
func (st *Store) writeBehind() error  { return st.flushWait.await(st, st.host.WriteBehind) }
