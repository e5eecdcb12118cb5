package listener

import (
	"context"
	"time"
)

// Draining is closed when connections are to end between transactions.
func (d *Door) Draining() <-chan struct{} { return d.leaving.Done() }

// Context is that of what runs for several clients at once. It ends when all of them are cut.
func (d *Door) Context() context.Context { return d.cutting }

func (d *Door) draining() bool { return d.leaving.Err() != nil }

// Leave admits no clients any more, and ends connections between transactions. It returns
// when all that were registered have ended, or ctx has.
func (d *Door) Leave(ctx context.Context) {
	d.leave()
	if d.Sessions() == 0 {
		d.allLeft()
	}
	d.each((*Conn).wake)
	select {
	case <-d.left:
	case <-ctx.Done():
	}
}

// Drain is Leave, and cuts what is still there when ctx ends or DrainTimeout has passed.
// The socket stays open, to tell those who come.
func (d *Door) Drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, d.Config.DrainTimeout)
	defer cancel()
	d.Leave(ctx)
	if d.Sessions() == 0 {
		return
	}
	d.cut()
	d.each((*Conn).Cut)
	select {
	case <-d.left:
	case <-time.After(d.Config.DrainTimeout / 3):
		// What has not ended by itself is stuck in a write: closing ends that.
		d.each(func(c *Conn) { c.raw.Close() })
		<-d.left
	}
}
