package listener

import (
	"errors"
	"syscall"
	"time"
)

const (
	// watchDelay is how long a request runs before its connection is watched. Most requests end
	// sooner, and so need no second goroutine.
	watchDelay = 10 * time.Millisecond
	// cancelInterval is how often a cancellation is repeated. A request may consist of several
	// statements, and a cancellation between two of them has no effect.
	cancelInterval = 50 * time.Millisecond
)

// CancelWatcher cancels a running request when the client's next message is a cancellation, or when
// the client resets the connection. The message stays unread, so Receive returns it afterwards.
//
// The connection's goroutine calls Start before a request and Stop after it. In between it must
// not read from the connection, or use the body of the request.
type CancelWatcher struct {
	c          *Conn
	cancelType byte
	cancel     func()

	timer    *time.Timer   // runs watch
	finished chan struct{} // tells watch that the request has ended
	exited   chan struct{} // tells Stop that watch has returned
}

// NewCancelWatcher returns a watcher that calls cancel, on another goroutine, if a message of type
// cancelType follows the running request.
func (c *Conn) NewCancelWatcher(cancelType byte, cancel func()) *CancelWatcher {
	return &CancelWatcher{c: c, cancelType: cancelType, cancel: cancel, finished: make(chan struct{}, 1), exited: make(chan struct{}, 1)}
}

// Start begins to watch the connection.
func (w *CancelWatcher) Start() {
	if w.timer == nil {
		w.timer = time.AfterFunc(watchDelay, w.watch)
	} else {
		w.timer.Reset(watchDelay)
	}
}

// Stop returns when the watcher no longer reads or cancels, so it cannot affect the next request.
func (w *CancelWatcher) Stop() {
	if w.timer.Stop() {
		return
	}
	w.c.mu.Lock()
	w.finished <- struct{}{}
	w.c.readUntil(past)
	w.c.mu.Unlock()
	<-w.exited
}

func (w *CancelWatcher) watch() {
	defer func() { w.exited <- struct{}{} }()
	if !w.awaitCancellation() {
		<-w.finished
		return
	}
	for {
		w.c.Guard(func() error { w.cancel(); return nil })
		select {
		case <-w.finished:
			return
		case <-time.After(cancelInterval):
		}
	}
}

// awaitCancellation waits for the client's next message, and reports whether it cancels the request.
func (w *CancelWatcher) awaitCancellation() bool {
	c := w.c
	c.mu.Lock()
	running := len(w.finished) == 0 && c.stopped == nil
	if running {
		c.readUntil(time.Time{})
	}
	c.mu.Unlock()
	if !running {
		return false
	}
	// The end of the input does not cancel: the client may have closed only its own direction.
	typ, err := c.r.peekType()
	return err == nil && typ == w.cancelType || errors.Is(err, syscall.ECONNRESET)
}
