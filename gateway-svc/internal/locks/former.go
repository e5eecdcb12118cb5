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

// newID returns the ID of a claim of h. That of a transaction begins with the stamp of its node.
// Caller holds c.mu.
func (c *Client) newID(h *Holder) uint64 {
	if h.lasting {
		return rand.Uint64()
	}
	c.number++
	return c.stamp()<<32 | uint64(c.number)
}

func (c *Client) stamp() uint64 {
	id := rpcclient.WatchID(c.node)
	return uint64(uint32(id) ^ uint32(id>>32))
}

// Inherit releases what transactions of the node's former process have left, once their lease is
// surely over. The keeper cannot know when that is: each new leader counts anew, and while leaders
// keep changing they would never end.
func (c *Client) Inherit(ctx context.Context) error {
	select {
	case <-time.After(lock.Lease):
	case <-ctx.Done():
		return nil
	}
	all, _ := c.Ask(ctx, &plan.Locking{Verb: lock.List}) // else they are left to the keeper
	c.mu.Lock()
	left := slices.DeleteFunc(lock.IDs(all), func(id uint64) bool { return id>>32 != c.stamp() || c.leases[id] != nil })
	c.mu.Unlock()
	c.release(ctx, left)
	return nil
}
