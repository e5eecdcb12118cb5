// Package api executes requests in a storage process. It routes each request to its shard, limits
// the number of concurrent requests, and sends requests to other shards on behalf of the local
// ones.
package api

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/shadow"
	"nodedb.internal/storage-svc/internal/shard"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// API implements rpcclient.Storage for the process. It is safe for concurrent use.
type API struct {
	// LeaderTimeout is how long a request to another shard waits for that shard to have a
	// leader. Zero means no limit. It must not change after the first request.
	LeaderTimeout time.Duration
	// Shadows holds the shadows of the process's indexes. It may be nil, and must not change either.
	Shadows *shadow.Set

	node      string
	directory rpcclient.Directory
	catalog   *catalog.Follower
	max       int64
	full      atomic.Uint64 // number of requests rejected as overload
	running   atomic.Int64
	requests  sync.WaitGroup  // all running requests; none starts once closed is set
	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc
	// interrupted returns an error once Close has begun. It is a field so that requests share one closure.
	interrupted func() error

	leaders leaders
	board   *locktable.WaitCollector
	whole   atomic.Bool // see Opened

	mu     sync.RWMutex // guards shards and closed
	shards map[uint32]*shard.Shard
	closed bool
}

var (
	_ rpcclient.Storage = (*API)(nil)
	_ shard.Peers       = (*API)(nil)
)

// New returns an API without shards that runs at most max requests at once. Requests that wait for
// row locks do not count, so that they cannot crowd out the lock holders.
func New(node string, d rpcclient.Directory, c *catalog.Follower, max int) *API {
	a := &API{node: node, directory: d, catalog: c, max: int64(max), board: locktable.NewWaitCollector(), shards: map[uint32]*shard.Shard{}}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	a.interrupted = func() error {
		if a.ctx.Err() != nil {
			return errDraining()
		}
		return nil
	}
	return a
}

// Add makes a shard reachable. It fails after Close, which stops only the shards that were added
// before.
func (a *API) Add(s *shard.Shard) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return errDraining()
	}
	a.shards[s.ID()] = s
	return nil
}

// Opened declares that all replicas stored on this node have been added. Until then, the API does
// not report a replica as absent, because its Raft group may still depend on it.
func (a *API) Opened() { a.whole.Store(true) }

// Remove makes a shard unreachable. The caller closes it afterwards.
func (a *API) Remove(id uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.shards, id)
}

// Shards returns the shards of this process.
func (a *API) Shards() []*shard.Shard {
	a.mu.RLock()
	defer a.mu.RUnlock()
	all := make([]*shard.Shard, 0, len(a.shards))
	for _, s := range a.shards {
		all = append(all, s)
	}
	return all
}

// Queues registers metrics for the queues of the API and its shards.
func (a *API) Queues(r prometheus.Registerer, m *shard.Metrics) {
	sum := func(f func(*shard.Shard) int64) func() int64 {
		return func() (n int64) {
			for _, s := range a.Shards() {
				n += f(s)
			}
			return n
		}
	}
	telemetry.Queue(r, "storage_requests", a.running.Load, &a.full)
	telemetry.Queue(r, "storage_proposals", sum((*shard.Shard).Proposed), nil)
	telemetry.Queue(r, "storage_write_bytes", sum((*shard.Shard).Queued), &m.Full)
	telemetry.Queue(r, "storage_transactions", sum((*shard.Shard).Transactions), nil)
	telemetry.Queue(r, "storage_key_waits", m.Parked.Load, nil)
	telemetry.Queue(r, "storage_lock_waits", m.Waiting.Load, nil)
}

// Close stops the shards and waits for running requests, so that the store is not closed while they
// read it.
func (a *API) Close(ctx context.Context) error {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	a.cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	var err error
	for _, s := range a.Shards() {
		wg.Go(func() {
			e := s.Close(ctx)
			mu.Lock()
			defer mu.Unlock()
			err = errors.Join(err, e)
		})
	}
	wg.Wait()
	ended := make(chan struct{})
	go func() {
		a.requests.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
		err = errors.Join(err, dberr.Wrap(context.Cause(ctx), dberr.Internal, "storage requests are still running at shutdown"))
	}
	return err
}

// Execute executes req on its shard.
func (a *API) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (reply *wire.ExecuteReply, err error) {
	s, err := a.beginRequest(req.Shard)
	if err != nil {
		return nil, err
	}
	defer a.requests.Done()
	if req.Op.Kind() == plan.KindReportShadows {
		return a.reportShadows(sink)
	}
	if s == nil {
		return nil, errNotHere(req.Shard)
	}
	// A request changes replicated state only through a complete log entry, so its panic fails nothing else.
	defer func() {
		if recovered := recover(); recovered != nil {
			reply, err = nil, panics.Capture(recovered).Err()
		}
		if err != nil {
			s.LogPanic(req.Op, err)
		}
	}()
	if !isExemptFromLimit(req.Op) {
		defer a.running.Add(-1)
		if a.running.Add(1)-s.Waiting() > a.max {
			a.full.Add(1)
			return nil, dberr.New(dberr.Overloaded, "the storage process is at its limit of %d concurrent requests", a.max)
		}
	}
	if len(req.Together) > 1 {
		shards, err := a.findShards(req.Together)
		if err != nil {
			return nil, err
		}
		return shard.ReadTogether(ctx, shards, req, func(b *value.Batch) error {
			if err := a.interrupted(); err != nil || sink == nil {
				return err
			}
			return sink(b)
		})
	}
	if reply, err = s.ExecuteInterruptible(ctx, req, sink, a.interrupted); dberr.CodeOf(err) == dberr.NoLeader {
		ctx, cancel := context.WithTimeout(ctx, electionTimeout)
		defer cancel()
		err = s.AwaitLeader(ctx, err)
	}
	return reply, err
}

// electionTimeout is how long a request waits for its shard to elect a leader. It is longer than a
// leadership transfer takes.
const electionTimeout = 500 * time.Millisecond

// beginRequest registers a request and returns its shard, or nil if the shard is not hosted here. Unless
// it fails, the caller must call requests.Done.
func (a *API) beginRequest(id uint32) (*shard.Shard, error) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if a.closed {
		return nil, errDraining()
	}
	a.requests.Add(1)
	return a.shards[id], nil
}

// findShards returns the shards of a multi-shard read.
func (a *API) findShards(parts []wire.ReadPart) ([]*shard.Shard, error) {
	shards := make([]*shard.Shard, len(parts))
	a.mu.RLock()
	defer a.mu.RUnlock()
	for i, p := range parts {
		if shards[i] = a.shards[p.Shard]; shards[i] == nil {
			return nil, errNotHere(p.Shard)
		}
	}
	return shards, nil
}

func errNotHere(id uint32) error { return dberr.New(dberr.NoLeader, "shard %d is not served here", id) }

func errDraining() error {
	return dberr.New(dberr.Draining, "the storage process is shutting down")
}

// isExemptFromLimit reports whether an operation is exempt from the request limit, because it releases locks
// that other requests wait for.
func isExemptFromLimit(op plan.Op) bool {
	c := op.About().Class
	return c == plan.Ends || c == plan.AwaitsOutcome
}
