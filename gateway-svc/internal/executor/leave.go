package executor

import (
	"cmp"
	"context"
	"sync"

	"nodedb.internal/services/base/dberr"
)

// Leave refuses sessions that have nothing here, and requests without a session. It waits until all
// others are through, or ctx ends.
func (g *Gateway) Leave(ctx context.Context) error {
	g.visitors.refuse()
	return cmp.Or(g.open.leaveAll(ctx), g.visitors.await(ctx))
}

// visitors are the requests of other processes that are under way and have no session.
type visitors struct {
	leaving context.Context // ends with refuse
	refuse  context.CancelFunc

	mu    sync.Mutex // guards count and idle
	count int
	idle  chan struct{} // nil: nobody waits for the last one
}

func (v *visitors) init() { v.leaving, v.refuse = context.WithCancel(context.Background()) }

// enter tells whether a request is let in; then leave must follow.
func (v *visitors) enter() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.leaving.Err() != nil {
		return false
	}
	v.count++
	return true
}

func (v *visitors) leave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.count--; v.count == 0 && v.idle != nil {
		close(v.idle)
	}
}

// await returns when those are through that came before refuse.
func (v *visitors) await(ctx context.Context) error {
	v.mu.Lock()
	if v.count == 0 {
		v.mu.Unlock()
		return nil
	}
	if v.idle == nil {
		v.idle = make(chan struct{})
	}
	idle := v.idle
	v.mu.Unlock()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return dberr.New(dberr.AdminShutdown, "commands of keyspaces are still under way")
	}
}
