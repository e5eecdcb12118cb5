package executor

import (
	"cmp"
	"context"
	"sync"

	"nodedb.internal/services/base/dberr"
)

// Leave drains the gateway. It refuses new sessions and requests without a session, and waits until
// the remaining work has finished or ctx ends.
func (g *Gateway) Leave(ctx context.Context) error {
	g.sessionless.refuse()
	return cmp.Or(g.open.leaveAll(ctx), g.sessionless.waitUntilIdle(ctx))
}

// sessionlessRequests counts the running requests from other processes that have no session.
type sessionlessRequests struct {
	leaving context.Context // canceled by refuse
	refuse  context.CancelFunc

	mu    sync.Mutex // guards count and idle
	count int
	idle  chan struct{} // nil unless await is waiting for count to reach zero
}

func (v *sessionlessRequests) init() { v.leaving, v.refuse = context.WithCancel(context.Background()) }

// enter reports whether a request is admitted. If so, the caller must call leave afterwards.
func (v *sessionlessRequests) enter() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.leaving.Err() != nil {
		return false
	}
	v.count++
	return true
}

func (v *sessionlessRequests) leave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.count--; v.count == 0 && v.idle != nil {
		close(v.idle)
	}
}

// waitUntilIdle waits until the requests that were admitted before refuse have finished.
func (v *sessionlessRequests) waitUntilIdle(ctx context.Context) error {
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
		return dberr.New(dberr.AdminShutdown, "keyspace commands are still running")
	}
}
