package keyspace

import (
	"context"
	"time"
)

// A step waits for the log or the disk so long at first, and at most.
const (
	leastPatience = 100 * time.Millisecond
	mostPatience  = 5 * time.Second
)

// patience bounds how long steps wait for something that may be stalled, since all others wait with them.
// Then the wait goes on beside the steps, and who needs it tries again afterwards. Meanwhile others make
// new work, so that only a wait within a step is sure to catch up: the next one is twice as long.
// Guarded by Store.mu.
type patience struct {
	spent time.Duration // by the last wait, if that was in vain
	aside notYet        // nil unless one goes on
}

// await calls wait for the step under way. Its error may be a notYet.
func (p *patience) await(st *Store, wait func(context.Context) error) error {
	if p.aside != nil {
		return p.aside
	}
	most := min(max(2*p.spent, leastPatience), mostPatience)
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
		_ = wait(st.ctx) // who has waited tries by himself
		st.mu.Lock()
		defer st.mu.Unlock()
		p.aside = nil
	})
	return done
}

// settle and writeBehind are those of the Host within a step. Their errors may be a notYet.
func (st *Store) settle() error      { return st.settling.await(st, st.host.AwaitApplied) }
func (st *Store) writeBehind() error { return st.writingBehind.await(st, st.host.WriteBehind) }
