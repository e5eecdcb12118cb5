package shard

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftgroup"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/shadow"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
	"nodedb.internal/storage-svc/internal/writebehind"
)

// Shard is one replica of a shard. It owns the components, manages their lifecycle and dispatches
// operations to them. It is safe for concurrent use.
type Shard struct {
	id   uint32
	opts Options
	cfg  Config
	db   *state.Store
	log  *slog.Logger

	group   *raftgroup.Group
	behind  *writebehind.Buffer
	feed    *shadow.Feed
	metrics *Metrics
	ctx     context.Context
	stop    context.CancelFunc
	closing context.Context // ends when Close begins
	close   context.CancelFunc
	tasks   sync.WaitGroup

	// mu is the single mutex under which writes are evaluated (docs/internals/decisions/003). It
	// guards the fields of all components, unless a component's comment says otherwise.
	mu sync.Mutex

	lead        leaderState
	stamps      timestamps
	proposer    proposer
	orphans     orphanSet
	txns        openTxns
	locks       *locktable.Table[*txn]
	lockManager *lockManager // replaced in each leader epoch
	areas       spillAreas
	prepared    preparedTxns
	records     records
	outcomes    outcomes
	floors      floors
	reads       reads
	changes     changeLogs
	leases      leases
	statistics  statistics
	drain       drain
	splitter    splitter
	cleaner     cleaner
	engines     engineStates
	clock       leaderClock
}

// newShard creates and connects the components.
func newShard(id uint32, o Options) *Shard {
	s := &Shard{id: id, opts: o, cfg: o.Config, db: o.DB, log: o.Logger, metrics: o.Metrics}
	s.behind = writebehind.New(o.DB, id, o.Behind, s.fatal)
	s.lead = leaderState{s: s, news: make(chan struct{})}
	s.proposer = proposer{s: s, wake: make(chan struct{}, 1)}
	s.orphans = orphanSet{s: s}
	s.txns = openTxns{s: s, byID: map[plan.TxnID]*txn{}}
	s.locks = locktable.New[*txn](&s.mu, o.Detector, errTxnLost)
	s.lockManager = newLockManager(s, nil)
	s.areas = spillAreas{s: s}
	s.prepared = preparedTxns{s: s, byID: map[plan.TxnID]*prepared{}}
	s.records = records{s: s}
	s.records.watchers.init()
	s.outcomes = outcomes{s: s, last: map[[16]byte]lastOutcome{}}
	s.floors = floors{s: s, of: map[catalog.ID]uint32{}}
	s.reads = reads{s: s}
	s.changes = changeLogs{s: s, waiters: map[catalog.ID]map[*logWaiter]struct{}{}, sizes: logSizes{measuring: make(chan struct{}, 1)}}
	s.leases = leases{s: s, bySequence: map[catalog.ID]*sequence.Leases{}}
	s.statistics = statistics{s: s}
	s.drain = drain{s: s}
	s.splitter = splitter{s: s}
	s.cleaner = cleaner{s: s}
	s.engines = newEngineStates(s, o.Runtimes)
	return s
}

// Open starts the replica. It serves as the leader once Raft elects it.
func Open(id uint32, o Options) (*Shard, error) {
	s := newShard(id, o)
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.closing, s.close = context.WithCancel(context.Background())
	a, err := o.DB.Applied(id)
	if err != nil {
		return nil, err
	}
	if s.lead.epoch = a.Epoch; s.lead.epoch == 0 {
		s.lead.epoch = o.Epoch // until the first entry is applied
	}
	s.proposer.setApplied(a)
	split, err := loadSplit(s.ctx, o.DB, id, false)
	if err != nil {
		return nil, err
	}
	if err := s.reads.loadUndecided(); err != nil {
		return nil, err
	}
	caughtUp, err := s.catchUp(a)
	if err != nil {
		return nil, err
	}
	s.feed = o.Shadows.Attach(id, o.First, o.Last)
	machine := &fsm{s: s, applied: a, split: split}
	machine.caughtUp.Store(caughtUp)
	s.group, err = raftgroup.Start(raftgroup.Config{
		ID: uint64(id), Node: o.Node, Log: o.Log, FSM: machine, Logger: o.Logger,
		SnapshotBytes: s.cfg.SnapshotBytes, TrailingBytes: s.cfg.TrailingBytes, Network: o.Network,
		Voters: o.Voters, Join: o.Join, Founded: o.Founded,
	})
	if err != nil {
		s.stop()
		s.close()
		s.feed.Close()
		return nil, err
	}
	s.tasks.Go(func() { s.proposer.proposeLoop(s.ctx) })
	s.tasks.Go(func() { s.runJanitor(s.ctx) })
	s.tasks.Go(func() { s.expireOutcomes(s.ctx) })
	cancel := s.group.Subscribe(s.lead.onLeadershipChange)
	context.AfterFunc(s.ctx, cancel)
	return s, nil
}

// Close stops the replica. Running requests fail.
func (s *Shard) Close(ctx context.Context) error {
	s.close()
	s.mu.Lock()
	s.lead.ready = false
	s.mu.Unlock()
	err := s.group.Shutdown(ctx)
	s.stop()
	s.mu.Lock()
	s.lead.endRun()
	s.orphans.failAll()
	s.mu.Unlock()
	s.tasks.Wait() // The proposer must stop first, because it adds to inFlight.
	s.proposer.inFlight.Wait()
	s.feed.Close()
	return errors.Join(err, s.behind.Close(ctx))
}

// ID returns the shard's number.
func (s *Shard) ID() uint32 { return s.id }

// Group returns the shard's Raft group.
func (s *Shard) Group() *raftgroup.Group { return s.group }

// WaitReady waits until this replica is the leader and is ready to serve.
func (s *Shard) WaitReady(ctx context.Context) error {
	return s.lead.waitUntil(ctx, func() bool { return s.lead.ready })
}

// WaitLeaderKnown waits until this replica is a ready leader, another replica is known to be the
// leader, or the shard has been split.
func (s *Shard) WaitLeaderKnown(ctx context.Context) error {
	return s.lead.waitUntil(ctx, func() bool {
		return s.lead.ready || s.lead.ended || s.lead.leader != "" && s.lead.leader != s.opts.Node
	})
}

func (s *Shard) fatal(err error) {
	s.log.Error("shard failed", "shard", s.id, "error", err)
	s.opts.Fatal(err)
}

// tableFor returns the engine's Table for the descriptor version that a plan uses. It waits for the
// catalog if the plan is newer.
func (s *Shard) tableFor(ctx context.Context, p plan.Table) (engine.Table, error) {
	snap := s.opts.Catalog.Current()
	for {
		if d := snap.At(p.ID, p.Version); d != nil {
			return s.opts.Tables.Of(d)
		}
		d := snap.Collection(p.ID)
		if d != nil && d.Version > p.Version {
			return nil, s.errAltered(p.ID)
		}
		var err error
		wait, cancel := context.WithTimeout(ctx, time.Second)
		snap, err = s.opts.Catalog.Newer(wait, snap.Version)
		cancel()
		if err != nil {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return nil, s.errAltered(p.ID)
		}
	}
}

// errAltered returns the error for a plan that predates a schema change.
func (s *Shard) errAltered(id catalog.ID) error {
	if d := s.opts.Catalog.Current().Collection(id); d != nil {
		return dberr.New(dberr.SchemaChanged, "could not serialize access: table %q was altered", d.Name)
	}
	return dberr.New(dberr.SchemaChanged, "could not serialize access: a table was altered or dropped")
}

// newExprContext returns the context in which a request's expressions are evaluated.
func (s *Shard) newExprContext(ctx context.Context, req *wire.ExecuteRequest) *expr.Ctx {
	c := &expr.Ctx{Context: ctx, Params: req.Params, Types: s.opts.Catalog.Current()}
	if req.TimeZone != "" {
		if z, err := value.ParseZoneSetting(req.TimeZone); err == nil {
			c.Env = &value.Env{Zone: z, ZoneName: req.TimeZone}
		}
	}
	return c
}

func (s *Shard) newReply() *wire.ExecuteReply {
	return &wire.ExecuteReply{Applied: s.proposer.appliedIndex.Load(), Term: s.proposer.appliedTerm.Load()}
}
