package shadow

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	indexes "nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// Catalog provides the descriptors of the indexes.
type Catalog interface {
	Current() *catalog.Snapshot
	// Newer waits for a snapshot that is newer than version.
	Newer(ctx context.Context, version uint64) (*catalog.Snapshot, error)
}

// Indexer returns the values that a shadow needs of a stored row version. They are valid until the
// next call, and for no longer than v. ok is false if the index leaves the row out.
type Indexer func(prefix []byte, v mvcc.Version) (parts []value.Value, ok bool, err error)

// Config holds the dependencies and the settings of a Set.
type Config struct {
	Catalog Catalog
	// NewIndexer returns the Indexer for an index of c, for use by one goroutine.
	NewIndexer func(c *catalog.Collection, index catalog.ID) (Indexer, error)
	// Dir is the directory in which shadows are saved.
	Dir string
	// Memory is the number of bytes that all shadows together may use.
	Memory int64
	// Space, unless nil, returns an error while the disk is too full to save a shadow.
	Space   func() error
	Logger  *slog.Logger
	Metrics prometheus.Registerer // may be nil
}

// Set holds the shadows of a process. A nil Set has none.
type Set struct {
	cfg     Config
	metrics *metrics
	memory  memory
	maxWait time.Duration // how long a search waits for a shadow that is behind
	// watched lists the shadows by collection. The map is replaced, never modified.
	watched atomic.Pointer[map[catalog.ID][]*index]
	workers sync.WaitGroup

	mu      sync.Mutex      // guards the fields below
	ctx     context.Context // that of Run; nil until then
	db      *state.Store
	version uint64 // of the catalog that indexes reflects
	indexes map[indexID]*index
	feeds   []*Feed
}

// NewSet returns a Set that has no shadows until Run is called.
func NewSet(cfg Config) *Set {
	s := &Set{cfg: cfg, maxWait: maxSearchWait, indexes: map[indexID]*index{}}
	s.memory.limit = cfg.Memory
	s.watched.Store(&map[catalog.ID][]*index{})
	s.metrics = newMetrics(cfg.Metrics, s)
	return s
}

// errDropped stops the worker of an index that no longer needs a shadow.
var errDropped = errors.New("the index was dropped")

// Run builds and maintains the shadows that the catalog asks for, from the rows in db. When ctx
// ends, it saves them and returns. The replicas that exist at startup should be attached before.
func (s *Set) Run(ctx context.Context, db *state.Store) error {
	s.mu.Lock()
	s.ctx, s.db = ctx, db
	s.mu.Unlock()
	snap := s.cfg.Catalog.Current()
	s.removeStaleFiles(shadowedIndexes(snap))
	var err error
	for err == nil {
		s.follow(snap)
		snap, err = s.cfg.Catalog.Newer(ctx, snap.Version)
	}
	<-ctx.Done()
	s.mu.Lock() // From now on, follow starts no worker.
	s.ctx = nil
	s.mu.Unlock()
	s.workers.Wait()
	return nil
}

// shadowedIndexes returns the indexes that need a shadow, with their collections. It includes those
// that uncommitted DDL has dropped, because a rollback would bring them back.
func shadowedIndexes(snap *catalog.Snapshot) map[indexID]*catalog.Collection {
	all := map[indexID]*catalog.Collection{}
	for _, of := range [...]*catalog.Snapshot{snap.Committed(), snap} {
		for _, c := range of.AllCollections() {
			for i := 0; i < len(c.Indexes) && c.Life != catalog.Dropping; i++ {
				x := &c.Indexes[i]
				if (x.State == catalog.Backfilling || x.State == catalog.Public) && indexes.Shadowed(x) != nil {
					all[indexID{c.ID, x.ID}] = c
				}
			}
		}
	}
	return all
}

// follow starts and stops workers according to a catalog snapshot, unless it has seen a newer one.
func (s *Set) follow(snap *catalog.Snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx == nil || snap.Version <= s.version {
		return
	}
	s.version = snap.Version
	wanted := shadowedIndexes(snap)
	for id, x := range s.indexes {
		if wanted[id] == nil {
			x.drop(errDropped)
			delete(s.indexes, id)
		}
	}
	watched := map[catalog.ID][]*index{}
	var starts []func()
	for id, c := range wanted {
		x := s.indexes[id]
		if x == nil {
			x = newIndex(s, id, indexes.Shadowed(c.Index(id.index)))
			for _, f := range s.feeds {
				x.attach(f)
			}
			var ctx context.Context
			ctx, x.drop = context.WithCancelCause(s.ctx)
			s.indexes[id] = x
			starts = append(starts, func() { x.run(ctx) })
		}
		x.table.Store(c)
		watched[id.coll] = append(watched[id.coll], x)
	}
	s.watched.Store(&watched) // A worker may read the store only after the feeds have begun to take notes.
	for _, start := range starts {
		s.workers.Go(start)
	}
}

// find returns the shadow of an index, or nil if the newest catalog asks for none.
func (s *Set) find(coll, id catalog.ID) *index {
	lookUp := func() *index {
		for _, x := range (*s.watched.Load())[coll] {
			if x.id.index == id {
				return x
			}
		}
		return nil
	}
	if x := lookUp(); x != nil {
		return x
	}
	s.follow(s.cfg.Catalog.Current())
	return lookUp()
}

// Attach connects the replica of a shard with the vshards first to last. It disconnects any replica
// that has some of them, which is the shard's parent after a split.
func (s *Set) Attach(shard uint32, first, last uint16) *Feed {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range slices.Clone(s.feeds) {
		if other.first <= last && first <= other.last {
			s.detach(other)
		}
	}
	f := &Feed{set: s, shard: shard, first: first, last: last}
	s.feeds = append(s.feeds, f)
	for _, x := range s.indexes {
		x.attach(f)
	}
	return f
}

// detach disconnects a replica. Caller holds s.mu.
func (s *Set) detach(f *Feed) {
	s.feeds = slices.DeleteFunc(s.feeds, func(other *Feed) bool { return other == f })
	for _, x := range s.indexes {
		x.detach(f)
	}
}

// Await waits until the shadow of an index has all rows that the process has stored so far, and has no
// deferred work left. It returns the error that has made the build fail, if any.
func (f *Feed) Await(ctx context.Context, coll, id catalog.ID) error {
	if f == nil {
		return nil
	}
	x := f.set.find(coll, id)
	if x == nil {
		return dberr.New(dberr.CannotConnectNow, "the storage process has not begun to build index %d", id)
	}
	f.awaitWrite()
	x.mu.Lock()
	defer x.mu.Unlock()
	for noted := x.noted; x.failure == nil && (x.settled <= noted || !x.isCaughtUp()); {
		if err := x.awaitProgress(ctx); err != nil {
			return err
		}
	}
	return x.failure
}

// IsEmpty reports whether the process has no shadows.
func (s *Set) IsEmpty() bool { return s == nil || len(*s.watched.Load()) == 0 }

// Report describes each shadow.
func (s *Set) Report() (all []plan.ShadowReport) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	each := slices.Collect(maps.Values(s.indexes))
	s.mu.Unlock()
	for _, x := range each {
		r := x.report()
		r.NodeBytes, r.NodeLimit, r.NodeRoom = s.memory.used.Load(), s.memory.limit, s.memory.room()
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b plan.ShadowReport) int {
		return cmp.Or(cmp.Compare(a.Collection, b.Collection), cmp.Compare(a.Index, b.Index))
	})
	return all
}

func (x *index) report() plan.ShadowReport {
	r := plan.ShadowReport{Collection: x.id.coll, Index: x.id.index, State: plan.ShadowBuilding, Bytes: x.bytes.Load()}
	x.mu.Lock()
	shadow, rows := x.shadow, x.rows
	r.Backlog = int64(len(x.notes))
	if x.failure != nil {
		r.State = plan.ShadowFailed
	} else if x.isCaughtUp() {
		r.State = plan.ShadowReady
	}
	x.mu.Unlock()
	if rows != nil {
		r.DeadRows = rows.dead.Load()
		r.Rows = max(0, rows.count.Load()-r.DeadRows)
		r.Backlog += int64(shadow.Backlog())
	}
	return r
}
