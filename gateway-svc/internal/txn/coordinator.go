// Package txn coordinates transactions. It chooses the timestamp that a statement reads at, tracks
// the shards that a transaction has written to, and commits on all of them or on none. It also
// enforces unique keys and foreign keys across shards.
//
// A Coordinator serves one gateway and is safe for concurrent use. It begins a Txn for each
// transaction block and for each autocommit statement. A Txn belongs to one session. Each of its
// statements runs through a Stmt, which implements physical.Remote.
//
// The comment on Txn.commit walks through the commit protocol, and docs/internals/transactions.md
// describes the whole design. In identifiers, an "anchor" is the vshard that identifies the primary
// shard, a "claim" is a unique-key entry, and a "draft" is a transaction's uncommitted DDL.
package txn

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// Oracle issues fresh timestamps. *tso.Client implements it.
type Oracle interface {
	Fetch(ctx context.Context) (uint64, error)
}

// ActionPlanner plans what SET NULL, SET DEFAULT or ON UPDATE CASCADE writes to some columns of a
// foreign key. Without columns, it plans an ON DELETE CASCADE that fires triggers. replica is as in
// Statement. planner.Action is one. It is injected so that planned code can run inside a
// transaction without this package importing the planner.
type ActionPlanner func(snap *catalog.Snapshot, r catalog.Reference, action catalog.RefAction, columns []uint32, replica bool) (*physical.Action, error)

// Deps are the dependencies of a Coordinator.
type Deps struct {
	Directory rpcclient.Directory
	Catalog   *catalog.Follower
	Oracle    Oracle
	Logger    *slog.Logger
	Metrics   prometheus.Registerer // may be nil
	// PlanAction is required if the Coordinator writes to tables that foreign keys refer to.
	PlanAction ActionPlanner
	// AllShardsLocal is set if all shards are in this process.
	AllShardsLocal bool
	// Lossless is set if a shard's response can never be lost.
	Lossless bool
	// LeaderTimeout is how long a request waits for a shard to have a leader. Zero means no limit.
	LeaderTimeout time.Duration
}

// Coordinator coordinates the transactions of a gateway.
type Coordinator struct {
	router   *router.Router
	catalog  *catalog.Follower
	oracle   Oracle
	log      *slog.Logger
	near     bool
	lossless bool
	resolver *resolver
	renewals sync.WaitGroup
	lanes    *idempotency.Pool // idempotency keys for statements that arrive without one
	ahead    atomic.Int64      // bytes of rows received from shards and not yet consumed

	planAction ActionPlanner

	mu       sync.Mutex
	open     map[plan.TxnID]*Txn // transactions that have written or locked something
	reading  map[any]uint64      // timestamps that statements and snapshots read at
	renewing map[uint32]bool     // shards with a renewal in flight
	outcome  map[string]prometheus.Counter
}

// New returns a Coordinator.
func New(d Deps) *Coordinator {
	c := &Coordinator{
		router: router.New(d.Directory, d.Catalog), planAction: d.PlanAction,
		catalog: d.Catalog, oracle: d.Oracle, log: d.Logger, near: d.AllShardsLocal, lossless: d.Lossless, lanes: idempotency.New(),
		open: map[plan.TxnID]*Txn{}, renewing: map[uint32]bool{}, reading: map[any]uint64{}, outcome: map[string]prometheus.Counter{},
	}
	if c.log == nil {
		c.log = slog.New(slog.DiscardHandler)
	}
	c.router.LeaderTimeout = d.LeaderTimeout
	c.resolver = newResolver(c.router, c.log)
	telemetry.Queue(d.Metrics, "gateway_row_bytes", c.ahead.Load, nil)
	telemetry.Queue(d.Metrics, "gateway_outcomes", c.resolver.length, &c.resolver.full)
	telemetry.Queue(d.Metrics, "gateway_lanes", c.lanes.Taken, nil)
	telemetry.Queue(d.Metrics, "gateway_transactions", func() int64 {
		c.mu.Lock()
		defer c.mu.Unlock()
		return int64(len(c.open))
	}, nil)
	v := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "nodedb", Subsystem: "gateway", Name: "commits_total", Help: "Write transactions that have ended, by outcome.",
	}, []string{"outcome"})
	if d.Metrics != nil {
		d.Metrics.MustRegister(v)
	}
	for _, o := range []string{"one_shard", "many_shards", "aborted", "unknown"} {
		c.outcome[o] = v.WithLabelValues(o)
	}
	return c
}

// Router returns the Coordinator's router.
func (c *Coordinator) Router() *router.Router { return c.router }

// IdempotencyPool returns the allocator of idempotency keys for writes that arrive without one.
func (c *Coordinator) IdempotencyPool() *idempotency.Pool { return c.lanes }

// Lossless returns Deps.Lossless.
func (c *Coordinator) Lossless() bool { return c.lossless }

// Oldest returns the lowest timestamp that this gateway is still reading at, or 0 if there is none.
// It is sent to the oracle with each fetch, so that those versions are not garbage collected.
func (c *Coordinator) Oldest() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest := uint64(0)
	for _, ts := range c.reading {
		if oldest == 0 || ts < oldest {
			oldest = ts
		}
	}
	return oldest
}

// Timestamp returns a fresh timestamp. The request also reports Oldest to the oracle.
func (c *Coordinator) Timestamp(ctx context.Context) (uint64, error) { return c.oracle.Fetch(ctx) }

// pinTimestamp protects the versions visible at ts from garbage collection, until unpinTimestamp is called
// with the same key who.
func (c *Coordinator) pinTimestamp(who any, ts uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reading[who] = ts
}

func (c *Coordinator) unpinTimestamp(who any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.reading, who)
}

// renewEvery is the interval at which open transactions are renewed at their shards. A shard drops
// a write buffer after 5 s without renewal. The primary aborts a transaction after 3 s if another
// party has asked for its outcome.
const renewEvery = time.Second

// Run renews open transactions until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	tick := time.NewTicker(renewEvery)
	defer tick.Stop()
	defer c.resolver.close()
	defer c.renewals.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			c.renewTransactions(ctx)
		}
	}
}

func (c *Coordinator) renewTransactions(ctx context.Context) {
	c.mu.Lock()
	open := make([]*Txn, 0, len(c.open))
	for _, t := range c.open {
		open = append(open, t)
	}
	c.mu.Unlock()
	byShard := map[uint32][]plan.TxnID{}
	for _, t := range open {
		for _, id := range t.shardIDs() {
			byShard[id] = append(byShard[id], t.id)
		}
	}
	if len(byShard) == 0 {
		return
	}
	for _, d := range c.catalog.Current().Shards() {
		ids := byShard[d.ID]
		if len(ids) == 0 || !c.beginRenewal(d.ID) {
			continue
		}
		// Renew in parallel, so that a busy shard does not delay the others.
		c.renewals.Go(func() {
			defer c.endRenewal(d.ID)
			ctx, cancel := context.WithTimeout(ctx, 5*renewEvery)
			defer cancel()
			if _, err := c.router.Try(ctx, &d, &wire.ExecuteRequest{Op: &plan.Renew{Txns: ids}}, nil); err != nil && ctx.Err() == nil {
				c.log.Debug("cannot renew transactions", "shard", d.ID, "error", err)
			}
		})
	}
}

// beginRenewal marks a renewal at the shard as in flight. It returns false if one already is.
func (c *Coordinator) beginRenewal(shard uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.renewing[shard] {
		return false
	}
	c.renewing[shard] = true
	return true
}

func (c *Coordinator) endRenewal(shard uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.renewing, shard)
}

// newID returns a new transaction ID: 6 bytes of milliseconds followed by random bytes. The time
// prefix keeps the records of concurrent transactions close together in storage.
func newID(now time.Time) (id plan.TxnID) {
	rand.Read(id[:])
	ms := uint64(now.UnixMilli())
	binary.BigEndian.PutUint16(id[0:], uint16(ms>>32))
	binary.BigEndian.PutUint32(id[2:], uint32(ms))
	return id
}
