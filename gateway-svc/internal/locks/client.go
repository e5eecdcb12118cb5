// Package locks takes table locks and advisory locks for the sessions of a gateway. Row locks
// belong to the shards and are not handled here. A Client and its Holders are safe for concurrent
// use.
//
// The lock manager runs on the leader of the shard that contains vshard 0. Each lock request (a
// lock.Request) that it grants is a lease, which Run renews every lock.RenewEvery. A lock whose
// release is lost therefore expires by itself. Before a statement and before COMMIT, Check verifies
// that the transaction's leases are still valid, so an owner stops relying on a lock before the
// lock manager can grant it to another.
//
// # Implicit table locks
//
// Every statement locks the tables that it uses, but these implicit locks rarely conflict. They are
// normally only recorded in the gateway's memory, and reach the lock manager only when an explicit
// lock such as LOCK TABLE needs them:
//
//  1. Each gateway holds a lease of its own and keeps a long poll open at the lock manager (Watch).
//  2. When an explicit lock is requested, the lock manager announces it in its response to every
//     gateway's poll.
//  3. The gateway records the announcement in Client.wanted. From then on, TryLocal refuses implicit
//     locks that conflict with it, so those statements queue at the lock manager.
//  4. The gateway registers the conflicting implicit locks that it has already granted
//     (registerContested). It then acknowledges the announcement in its next poll.
//  5. The lock manager grants the explicit lock once every gateway has acknowledged it and the
//     conflicting locks are released.
//
// The invariant is that a gateway grants an implicit lock locally only while the lock manager would
// wait for its acknowledgement, which is for lock.Trust after it sent its last successful poll.
// Steps 3 and 4 are in this order so that no local grant can be missed.
//
// There is one exception, so that the loss of one shard does not stop the whole cluster. A gateway
// that cannot reach the lock manager keeps serving tables that it has never seen locked in SHARE
// mode or higher. A standalone server does not poll, and announces explicit locks to itself. See
// docs/internals/locks.md for the limits of these guarantees.
package locks

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// Client manages the locks of one gateway.
type Client struct {
	router *router.Router
	// standalone is set in a standalone server, where no other process announces locks.
	standalone bool
	node       string
	imposing   sync.Mutex // held while implicit locks are registered with the lock manager

	mu      sync.Mutex // guards the fields below and all Holders
	holders []*Holder  // Holders that have at least one lock
	leases  map[uint64]*lease
	wanted  map[lock.Key][]lock.Request // announced explicit locks, such as LOCK TABLE
	watch   watch
	number  uint32 // counter for the IDs of transaction-level lock requests
	// unreleased holds the IDs of locks whose release has failed and must be retried. Otherwise each
	// new leader would keep them for another lease period.
	unreleased []uint64
}

// lease is the local state of a lock request that the lock manager may know about.
type lease struct {
	id      uint64
	granted bool
	lost    bool
	renewed time.Time // send time of the last request that confirmed the lock
}

// New returns the Client of a node. In a cluster, the caller must run Watch and Inherit.
func New(r *router.Router, node string, clustered bool) *Client {
	return &Client{
		router: r, standalone: !clustered, node: node, number: rand.Uint32(),
		leases: map[uint64]*lease{}, wanted: map[lock.Key][]lock.Request{},
		watch: watch{ever: map[lock.Key]bool{}, tried: make(chan struct{})},
	}
}

// retryDelay is the delay before a failed request is retried.
const retryDelay = 20 * time.Millisecond

// Request sends a request to the lock manager, and retries while responses are lost.
func (c *Client) Request(ctx context.Context, op *plan.Locking) ([]lock.Request, error) {
	for {
		d := c.router.Snapshot().ShardOf(0)
		if d == nil {
			return nil, dberr.New(dberr.NoLeader, "there is no shard map yet")
		}
		var answer []lock.Request
		_, err := c.router.Send(ctx, &router.Part{Shard: *d, Op: op}, &wire.ExecuteRequest{}, func(b *value.Batch) error {
			for i := range b.N {
				some, err := wire.UnpackLockRequests([]byte(b.Cols[0].At(i).Str()))
				if err != nil {
					return err
				}
				answer = append(answer, some...)
			}
			return nil
		})
		if ctx.Err() != nil { // Part of the response may be missing.
			return nil, ctx.Err()
		}
		if err == nil || dberr.CodeOf(err).Safety() != dberr.Unknown && !router.IsRetryable(err) {
			return answer, err
		}
		time.Sleep(retryDelay)
	}
}

// Release releases locks, even if their statement was canceled. If that fails, Run retries it.
func (c *Client) Release(ids []uint64) { c.releaseLocks(context.Background(), ids) }

func (c *Client) releaseLocks(ctx context.Context, ids []uint64) {
	if len(ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*lock.RenewEvery)
	defer cancel()
	if _, err := c.Request(ctx, &plan.Locking{Verb: lock.Release, IDs: ids}); err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unreleased = append(c.unreleased, ids[:min(len(ids), lock.MaxRequests-len(c.unreleased))]...)
	}
}

// Run renews the leases until ctx ends.
func (c *Client) Run(ctx context.Context) error {
	for {
		select {
		case <-time.After(clock.Until(lock.RenewEvery)):
		case <-ctx.Done():
			return nil
		}
		c.mu.Lock()
		all, unreleased := slices.Collect(maps.Values(c.leases)), c.unreleased
		c.unreleased = nil
		c.mu.Unlock()
		_ = c.renewLeases(ctx, all, 2*lock.RenewEvery) // Check reports a failure to the affected transactions.
		c.releaseLocks(ctx, unreleased)
	}
}

func (c *Client) renewLeases(ctx context.Context, leases []*lease, within time.Duration) error {
	if len(leases) == 0 {
		return nil
	}
	op, sent := &plan.Locking{Verb: lock.Renew}, time.Now()
	granted := map[uint64]*lease{} // The other requests may not have reached the lock manager yet.
	c.mu.Lock()
	for _, l := range leases {
		if op.IDs = append(op.IDs, l.id); l.granted {
			granted[l.id] = l
		}
	}
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	gone, err := c.Request(ctx, op)
	if err != nil {
		return err
	}
	c.confirmLeases(granted, gone, sent)
	return nil
}

// confirmLeases records that the lock manager has confirmed the leases, and marks those in gone as lost.
func (c *Client) confirmLeases(leases map[uint64]*lease, gone []lock.Request, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range leases {
		l.granted, l.renewed = true, sent
	}
	for i := range gone {
		if l := leases[gone[i].ID]; l != nil {
			l.lost = true
		}
	}
}
