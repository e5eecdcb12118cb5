// Package capacity lets a blocked request stop counting against the request limits, so that the
// requests it is waiting for can get through.
//
// A statement that waits for a row lock is waiting for the lock holder's next statements and its
// COMMIT. Those are requests too, usually on the same connections. If waiting requests kept their
// capacity, enough of them would block the lock holder forever. Reserving capacity for lock holders
// would not help, because the waiting transactions may all hold locks too. When waits are not
// counted, the limits apply only to active work, which finishes by itself.
package capacity

import (
	"context"
	"time"
)

// ReleaseAfter is how long a waiting request keeps its capacity. Most waits are shorter, and
// releasing capacity costs a message to each process that the request came through.
const ReleaseAfter = 20 * time.Millisecond

// Key is the context key of a request's Holder.
type Key struct{}

// Holder represents the capacity that a request occupies. It is safe for concurrent use.
type Holder interface {
	// Release frees the capacity permanently, so the work that the request does after its wait
	// is not counted. An error means that too many requests are already waiting, and this one must
	// not wait.
	Release() error
}

// Release frees the capacity of the request in ctx, in this process and in the processes that
// the request came through. It is harmless to call it again, or after the request has ended.
func Release(ctx context.Context) error {
	if h, ok := ctx.Value(Key{}).(Holder); ok {
		return h.Release()
	}
	return nil
}
