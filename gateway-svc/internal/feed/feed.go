package feed

import (
	"context"
	"math"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

const (
	// defaultLimit is the number of changes in a batch if the request sets no limit.
	defaultLimit = 1024
	// batchBytes is the size of row images after which a batch ends. It also limits the pages that one
	// reader holds for all shards together.
	batchBytes = 4 << 20
	// maxRounds limits the readers that receive pages at the same time, and with batchBytes their
	// memory. Further readers wait.
	maxRounds = 64
)

// Shards sends requests to the leaders of shards. *router.Router implements it.
type Shards interface {
	Send(ctx context.Context, p *router.Part, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error)
}

// Timestamps issues and protects timestamps. *txn.Coordinator implements it.
type Timestamps interface {
	// Timestamp returns a fresh timestamp, and renews all holds.
	Timestamp(ctx context.Context) (uint64, error)
	// Hold protects the row versions at ts from garbage collection until release is called.
	Hold(ts uint64) (release func())
}

// Deps are the dependencies of a Feed.
type Deps struct {
	Shards     Shards
	Timestamps Timestamps
	Catalog    *catalog.Follower
	Memory     *exec.Pool            // nil means unlimited
	Metrics    prometheus.Registerer // may be nil
}

// Feed reads the change logs for one gateway.
type Feed struct {
	deps    Deps
	metrics *metrics
	rounds  chan struct{} // holds one element for each reader that is receiving pages
	// catalogThrough is the timestamp up to which the catalog is known to have all committed DDL.
	catalogThrough atomic.Uint64
	logs           atomic.Pointer[logIndex]
	watches        watches
	holds          holds
	backlog        backlog
}

// New returns a Feed. Await and the holds of snapshots work only while Run is running.
func New(deps Deps) *Feed {
	f := &Feed{deps: deps, metrics: newMetrics(deps.Metrics), rounds: make(chan struct{}, maxRounds)}
	f.watches.init()
	f.holds.init()
	return f
}

// Run does the background work until ctx ends. It sends no requests while nobody waits for changes and
// no snapshot is held.
func (f *Feed) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { f.renewHolds(ctx) })
	f.watchShards(ctx)
	wg.Wait()
	return nil
}

// Now returns a fresh timestamp.
func (f *Feed) Now(ctx context.Context) (uint64, error) { return f.deps.Timestamps.Timestamp(ctx) }

// At returns the position after all changes with timestamps up to ts.
func At(ts uint64) change.Position { return change.End(ts) }

// CheckPast returns an error if a position is later than the fresh timestamp now.
func CheckPast(p change.Position, now uint64) error {
	if p.Timestamp() > now {
		return dberr.New(dberr.InvalidParameterValue, "position %.64s is in the future", p).
			WithHint("Use a position that this database has returned.")
	}
	return nil
}

// beginRead returns the timestamp up to which a read goes, once the catalog is complete up to it.
// If upTo is 0, that is a fresh timestamp.
func (f *Feed) beginRead(ctx context.Context, after change.Position, upTo uint64) (_ uint64, err error) {
	if upTo == 0 {
		if upTo, err = f.Now(ctx); err != nil {
			return 0, err
		}
		if err := CheckPast(after, upTo); err != nil {
			return 0, err
		}
	}
	return upTo, f.syncCatalog(ctx, upTo)
}

// newBudget returns the budget for the pages of one batch. Only the memory of the process limits it.
func (f *Feed) newBudget() *exec.Budget { return f.deps.Memory.Budget(math.MaxInt64) }

// errLost returns the error for a reader that cannot continue without a gap.
func errLost(detail string) error {
	return dberr.New(dberr.SnapshotTooOld, "the changes after this position are no longer available").WithDetail("%s", detail).
		WithHint("Start again with a snapshot, or from the oldest or newest position.")
}

const trimmedDetail = "They were removed because they were older than the retention period, or because the change log reached its size limit."
