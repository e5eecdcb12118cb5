// Package locks takes locks on tables and advisory locks for the sessions of a gateway.
//
// All are kept by the leader of the first shard, but for those that statements take by using a
// table: these are only noted here, until somebody wants the table with LOCK TABLE. See
// docs/internals/locks.md. A Client is safe for concurrent use, and so are its Holders.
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

// Client has the locks of a gateway.
type Client struct {
	router *router.Router
	// alone: there is no other process, so nobody else announces anything.
	alone    bool
	node     string
	imposing sync.Mutex // held while the keeper is told of implicit claims

	mu      sync.Mutex // guards all below, and all Holders
	holders []*Holder  // that have something
	leases  map[uint64]*lease
	wanted  map[lock.Key][]lock.Claim // by LOCK TABLE
	watch   watch
	number  uint32 // in the ID of the last claim of a transaction
	// unreleased are claims whose release has failed. Each new leader would keep them for a lease.
	unreleased []uint64
}

// lease is what is known of a claim that the keeper may have.
type lease struct {
	id      uint64
	granted bool
	lost    bool
	renewed time.Time // when the last request was sent that found it
}

// New returns the Client of a node. In a cluster Watch and Inherit have to run.
func New(r *router.Router, node string, clustered bool) *Client {
	return &Client{
		router: r, alone: !clustered, node: node, number: rand.Uint32(),
		leases: map[uint64]*lease{}, wanted: map[lock.Key][]lock.Claim{},
		watch: watch{ever: map[lock.Key]bool{}, tried: make(chan struct{})},
	}
}

// pause is between requests that have failed.
const pause = 20 * time.Millisecond

// Ask asks the keeper, and again while answers are lost.
func (c *Client) Ask(ctx context.Context, op *plan.Locking) ([]lock.Claim, error) {
	for {
		d := c.router.Snapshot().ShardOf(0)
		if d == nil {
			return nil, dberr.New(dberr.NoLeader, "there is no shard map yet")
		}
		var answer []lock.Claim
		_, err := c.router.Send(ctx, &router.Part{Shard: *d, Op: op}, &wire.ExecuteRequest{}, func(b *value.Batch) error {
			for i := range b.N {
				some, err := wire.UnpackClaims([]byte(b.Cols[0].At(i).Str()))
				if err != nil {
					return err
				}
				answer = append(answer, some...)
			}
			return nil
		})
		if ctx.Err() != nil { // a part of the answer may be missing
			return nil, ctx.Err()
		}
		if err == nil || dberr.CodeOf(err).Safety() != dberr.Unknown && !router.Patience(err) {
			return answer, err
		}
		time.Sleep(pause)
	}
}

// Release ends claims, even for a statement that was canceled. Where that fails Run tries again.
func (c *Client) Release(ids []uint64) { c.release(context.Background(), ids) }

func (c *Client) release(ctx context.Context, ids []uint64) {
	if len(ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*lock.RenewEvery)
	defer cancel()
	if _, err := c.Ask(ctx, &plan.Locking{Verb: lock.Release, IDs: ids}); err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unreleased = append(c.unreleased, ids[:min(len(ids), lock.MaxClaims-len(c.unreleased))]...)
	}
}

// Run renews claims until ctx ends.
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
		_ = c.renew(ctx, all, 2*lock.RenewEvery) // Holder.Check tells those whom it concerns
		c.release(ctx, unreleased)
	}
}

func (c *Client) renew(ctx context.Context, leases []*lease, within time.Duration) error {
	if len(leases) == 0 {
		return nil
	}
	op, sent := &plan.Locking{Verb: lock.Renew}, time.Now()
	granted := map[uint64]*lease{} // others may not have arrived yet
	c.mu.Lock()
	for _, l := range leases {
		if op.IDs = append(op.IDs, l.id); l.granted {
			granted[l.id] = l
		}
	}
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	gone, err := c.Ask(ctx, op)
	if err != nil {
		return err
	}
	c.confirm(granted, gone, sent)
	return nil
}

// confirm notes that the keeper has claims, but for those that are gone.
func (c *Client) confirm(leases map[uint64]*lease, gone []lock.Claim, sent time.Time) {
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
