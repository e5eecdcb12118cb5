package mux

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/services/rpc/transport/capacity"
)

// requestContext is the context of a request that runs in this process. It creates its channel and
// timer lazily, because fast handlers never need them.
type requestContext struct {
	deadline time.Time // zero if there is no deadline
	session  *Session  // nil before the request runs
	request  *request

	mu    sync.Mutex // guards the fields below
	err   error
	done  chan struct{}
	timer *time.Timer
	after map[*func()]struct{} // functions to call when the context ends
}

var (
	_ context.Context = (*requestContext)(nil)
	_ capacity.Holder = (*requestContext)(nil)
)

// Deadline implements context.Context.
func (c *requestContext) Deadline() (time.Time, bool) { return c.deadline, !c.deadline.IsZero() }

// Value implements context.Context. The caller's values are not transmitted, so the only value is
// the local capacity.Holder.
func (c *requestContext) Value(key any) any {
	if key == (capacity.Key{}) {
		return c
	}
	return nil
}

// Err implements context.Context. The error carries the caller's reason for cancelling.
func (c *requestContext) Err() error {
	c.mu.Lock()
	err := c.err
	c.mu.Unlock()
	if err == nil && !c.deadline.IsZero() && !time.Now().Before(c.deadline) {
		c.cancel(context.DeadlineExceeded)
		return c.Err()
	}
	return err
}

// Done implements context.Context.
func (c *requestContext) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done == nil {
		c.done = make(chan struct{})
		if c.err != nil {
			close(c.done)
		}
		c.startTimer()
	}
	return c.done
}

// AfterFunc lets package context watch c without a goroutine.
func (c *requestContext) AfterFunc(f func()) (stop func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		go f()
		return func() bool { return false }
	}
	if c.after == nil {
		c.after = map[*func()]struct{}{}
	}
	key := &f
	c.after[key] = struct{}{}
	c.startTimer()
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		_, waits := c.after[key]
		delete(c.after, key)
		return waits
	}
}

// startTimer starts the timer of the deadline. The caller must hold mu.
func (c *requestContext) startTimer() {
	if c.timer == nil && c.err == nil && !c.deadline.IsZero() {
		c.timer = time.AfterFunc(time.Until(c.deadline), func() { c.cancel(context.DeadlineExceeded) })
	}
}

// cancel ends the context. Only the first reason is kept.
func (c *requestContext) cancel(why error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	c.err = why
	if c.done != nil {
		close(c.done)
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	after := c.after
	c.after = nil
	c.mu.Unlock()
	for f := range after {
		go (*f)()
	}
}
