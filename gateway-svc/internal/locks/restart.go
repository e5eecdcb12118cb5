package locks

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

// newID returns the ID for a lock request of h. The ID of a transaction-level lock begins with a
// hash of the node name, so that Inherit can recognize it. The caller holds c.mu.
func (c *Client) newID(h *Holder) uint64 {
	if h.lasting {
		return rand.Uint64()
	}
	c.number++
	return c.processStamp()<<32 | uint64(c.number)
}

func (c *Client) processStamp() uint64 {
	id := rpcclient.WatchID(c.node)
	return uint64(uint32(id) ^ uint32(id>>32))
}

// Inherit releases the transaction-level locks that the node's previous process left behind, once
// their leases have certainly expired. The lock manager cannot know when that is, because each new
// leader restarts the lease timers. With frequent leader changes, the locks would never expire.
func (c *Client) Inherit(ctx context.Context) error {
	select {
	case <-time.After(lock.Lease):
	case <-ctx.Done():
		return nil
	}
	all, _ := c.Request(ctx, &plan.Locking{Verb: lock.List}) // On failure, they expire at the lock manager.
	c.mu.Lock()
	left := slices.DeleteFunc(lock.IDs(all), func(id uint64) bool { return id>>32 != c.processStamp() || c.leases[id] != nil })
	c.mu.Unlock()
	c.releaseLocks(ctx, left)
	return nil
}
