// Package capacity lets a request that waits for others give back its part of the
// limits on requests, so that those others get through.
//
// A statement that waits for a row's lock waits for the next statements of who holds
// it, and for its COMMIT. They are requests as well, mostly over the same connections:
// if those that wait kept their capacity, enough of them would keep them out for ever.
// Capacity of its own for who holds something would not do, since all those who wait for
// each other's rows may hold some. Where waits are not counted it is only work that is,
// and that ends by itself.
package capacity

import (
	"context"
	"time"
)

// Briefly is how long a request that waits keeps its capacity. Most waits are shorter, and
// giving it back costs a message to each process that the request came through.
const Briefly = 20 * time.Millisecond

// Key is where a request's context has its Holder.
type Key struct{}

// Holder has the capacity that a request takes. It is safe for concurrent use.
type Holder interface {
	// GiveBack gives it back for good: what the request does after its wait is not
	// counted. An error means that too many wait already, and that this one must not.
	GiveBack() error
}

// GiveBack gives back the capacity that the request of ctx takes, here and at the
// processes that it came through. Once is enough, and it may have ended.
func GiveBack(ctx context.Context) error {
	if h, ok := ctx.Value(Key{}).(Holder); ok {
		return h.GiveBack()
	}
	return nil
}
