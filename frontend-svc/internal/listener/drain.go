package listener

import (
	"context"
	"time"
)

// Draining returns a channel that is closed when the listener begins to drain. From then on,
// connections must close as soon as they are outside a transaction.
func (d *Listener) Draining() <-chan struct{} { return d.leaving.Done() }

// UntilDraining returns a context that also ends, with ErrShutdown as its cause, when the listener
// begins to drain.
func (d *Listener) UntilDraining(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(d.leaving, func() { cancel(ErrShutdown) })
	return ctx, func() { stop(); cancel(nil) }
}

// Context returns the context for work that serves several clients at once. It is canceled when the
// listener terminates its remaining connections.
func (d *Listener) Context() context.Context { return d.cutting }

func (d *Listener) isDraining() bool { return d.leaving.Err() != nil }

// Leave stops admitting clients, and closes each connection as soon as it is outside a transaction.
// It returns when all registered connections have closed or ctx ends.
func (d *Listener) Leave(ctx context.Context) {
	d.leave()
	if d.Sessions() == 0 {
		d.allLeft()
	}
	d.eachConn((*Conn).interruptIdleRead)
	select {
	case <-d.left:
	case <-ctx.Done():
	}
}

// Drain calls Leave, and terminates the connections that remain when ctx ends or DrainTimeout has
// passed. The socket stays open, so that new clients get a shutdown error.
func (d *Listener) Drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, d.Config.DrainTimeout)
	defer cancel()
	d.Leave(ctx)
	if d.Sessions() == 0 {
		return
	}
	d.cut()
	d.eachConn((*Conn).Terminate)
	select {
	case <-d.left:
	case <-time.After(d.Config.DrainTimeout / 3):
		// The remaining connections are blocked in a write, which closing the socket interrupts.
		d.eachConn(func(c *Conn) { c.raw.Close() })
		<-d.left
	}
}
