package series

import (
	"context"
	"sync"
	"sync/atomic"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// leader is the engine's state at one shard during one leader epoch.
type leader struct {
	*runtime
	engine.Epoch
	ctx  context.Context // ends with the epoch
	stop context.CancelFunc
	wake chan struct{} // asks for a round of maintenance

	// mu guards collections. The shard locks it under its own mutex, so no Host method may be called under mu.
	mu          sync.Mutex
	collections map[catalog.ID]*collection
}

var _ engine.Forgetter = (*leader)(nil)

// collection is the leader's state for one collection.
type collection struct {
	leader *leader
	layout store.Layout
	// forgotten is set when the leader has given up this state. Nothing may be proposed from it afterwards.
	forgotten atomic.Bool
	// expiries counts the proposals that dropped slices.
	expiries atomic.Uint64

	// mu guards index. It is held from the lookup of series until their new records are proposed.
	mu    sync.Mutex
	index *index // nil until it is loaded

	backlog  backlog
	schedule schedule // used only by the maintenance task
}

func (l *leader) Stop() { l.stop() }

func (l *leader) Execute(ctx context.Context, r engine.Request) (*wire.ExecuteReply, error) {
	c, err := l.collectionFor(r.Collection())
	if err != nil {
		return nil, r.Fail(err)
	}
	switch op := r.Wire().Op.(type) {
	case *plan.Ingest:
		return c.ingest(ctx, r, op)
	case *plan.SeriesScan:
		return c.scanRows(ctx, r, op)
	case *plan.SeriesDelete:
		if op.Expire {
			return c.dropExpiredSlices(ctx, r, op.To)
		}
		return c.deleteRows(ctx, r, op)
	default:
		return nil, errUnsupported(op, r.Collection())
	}
}

// collectionFor returns the state of a collection, which it creates at the first use.
func (l *leader) collectionFor(desc *catalog.Collection) (*collection, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return nil, engine.ErrStopped
	}
	c := l.collections[desc.ID]
	if c == nil {
		c = &collection{leader: l, layout: store.NewLayout(l.Shard, desc)}
		l.collections[desc.ID] = c
	}
	return c, nil
}

// Forget discards the in-memory state of a collection.
func (l *leader) Forget(id catalog.ID) {
	l.forgetUnless(func(other catalog.ID) bool { return other != id })
}

// forgetUnless discards the in-memory state of the collections for which keep is false. It does not
// block.
func (l *leader) forgetUnless(keep func(catalog.ID) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, c := range l.collections {
		if keep(id) {
			continue
		}
		delete(l.collections, id)
		c.forgotten.Store(true)
		go func() { // A request may hold c.mu while it waits for the shard's mutex.
			c.mu.Lock()
			defer c.mu.Unlock()
			c.unloadIndex()
		}()
	}
}

// errStale refuses work that was computed from a state which has changed since. A retry starts from the new state.
var errStale = dberr.New(dberr.Busy, "the time-series collection was emptied or its old slices were dropped during the operation")

// checkCurrent fails once the leader has given up this state.
func (c *collection) checkCurrent() error {
	if c.forgotten.Load() {
		return errStale
	}
	return nil
}

// newProposal returns a proposal that fails if the collection is purged before it enters the log.
func (c *collection) newProposal(writes []engine.Write) engine.Proposal {
	return engine.Proposal{Writes: writes, Check: c.checkCurrent, Applied: func() {}}
}

// appliedView returns a view with everything that was proposed before the call. The caller closes it.
func (l *leader) appliedView(ctx context.Context) (*mvcc.View, error) {
	if err := l.Host.AwaitApplied(ctx); err != nil {
		if l.ctx.Err() != nil {
			return nil, engine.ErrStopped
		}
		return nil, err
	}
	view := mvcc.NewView(l.Store, mvcc.Newest)
	return view, view.Pin()
}

func (c *collection) source(view *mvcc.View) store.Source {
	return store.Source{Layout: c.layout, View: view, First: c.leader.FirstVShard, Last: c.leader.LastVShard}
}
