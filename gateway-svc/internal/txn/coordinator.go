// Package txn coordinates transactions: which timestamp a statement reads at,
// which shards a transaction has written to, and how it commits on all of them
// or on none.
//
// A Coordinator serves one gateway. It begins a Txn for each transaction block
// and for each statement outside of one; a Txn's Stmt is the physical.Remote of
// one statement. A Txn belongs to one session; a Coordinator is safe for
// concurrent use. The protocol is described in docs/internals/transactions.md.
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

// Oracle hands out fresh timestamps: *tso.Client.
type Oracle interface {
	Fetch(ctx context.Context) (uint64, error)
}

// ActionPlanner plans what SET NULL, SET DEFAULT or ON UPDATE CASCADE writes to some columns of a
// foreign key. planner.Action is one. It is injected so that planned code can run inside a
// transaction without this package importing the planner.
type ActionPlanner func(snap *catalog.Snapshot, r catalog.Reference, action catalog.RefAction, columns []uint32) (*physical.Action, error)

// Deps are what a Coordinator works with.
type Deps struct {
	Directory rpcclient.Directory
	Catalog   *catalog.Follower
	Oracle    Oracle
	Logger    *slog.Logger
	Metrics   prometheus.Registerer // nil: none
	// PlanAction is required if the Coordinator writes to tables that foreign keys refer to.
	PlanAction ActionPlanner
	// Near tells that all shards are in this process.
	Near bool
	// Lossless tells that no answer of a shard is ever lost.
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
	lanes    *idempotency.Lanes // of statements that come without a key
	ahead    atomic.Int64       // bytes of rows that shards have sent and nobody has taken

	planAction ActionPlanner

	mu       sync.Mutex
	open     map[plan.TxnID]*Txn // that have written or locked something
	reading  map[any]uint64      // timestamps that statements and snapshots read at
	renewing map[uint32]bool     // shards with a renewal under way
	outcome  map[string]prometheus.Counter
}

// New returns a Coordinator.
func New(d Deps) *Coordinator {
	c := &Coordinator{
		router: router.New(d.Directory, d.Catalog), planAction: d.PlanAction,
		catalog: d.Catalog, oracle: d.Oracle, log: d.Logger, near: d.Near, lossless: d.Lossless, lanes: idempotency.New(),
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

// Lanes returns those of writes that come without a key.
func (c *Coordinator) Lanes() *idempotency.Lanes { return c.lanes }

// Lossless: see Deps.
func (c *Coordinator) Lossless() bool { return c.lossless }

// Oldest returns the lowest timestamp that is still read at here, 0 if there is
// none. It goes to the oracle with each fetch, so that the versions stay.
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

// Timestamp returns a fresh timestamp. The oracle learns with it what is still read at.
func (c *Coordinator) Timestamp(ctx context.Context) (uint64, error) { return c.oracle.Fetch(ctx) }

// hold keeps versions for reads at ts until drop; who is their key.
func (c *Coordinator) hold(who any, ts uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reading[who] = ts
}

func (c *Coordinator) drop(who any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.reading, who)
}

// renewEvery is how often shards hear of open transactions. They drop what was
// not renewed for 5 s, and give up on an asked-for one after 3 s.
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
			c.renew(ctx)
		}
	}
}

func (c *Coordinator) renew(ctx context.Context) {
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
		// A shard that is busy keeps no other one waiting.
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

// beginRenewal reports whether no renewal at the shard is under way, and notes
// that one is now.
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

// newID returns a new transaction ID: random behind 6 bytes of milliseconds, so
// that IDs of about the same time lie together in the records.
func newID(now time.Time) (id plan.TxnID) {
	rand.Read(id[:])
	ms := uint64(now.UnixMilli())
	binary.BigEndian.PutUint16(id[0:], uint16(ms>>32))
	binary.BigEndian.PutUint32(id[2:], uint32(ms))
	return id
}
