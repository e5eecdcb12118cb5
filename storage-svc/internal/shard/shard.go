package shard

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/exec"
	"nodedb.internal/services/expr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/raftgroup"
	"nodedb.internal/services/raftlog"
	"nodedb.internal/services/raftnet"
	"nodedb.internal/services/sequence"
	"nodedb.internal/services/tso"
	"nodedb.internal/services/value"
	"nodedb.internal/services/wire"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// Oracle hands out fresh timestamps: above everything that was issued before the
// call.
type Oracle interface {
	Fetch(ctx context.Context) (uint64, error)
}

// Peers asks other shards how a transaction ended.
type Peers interface {
	// Inquire asks the shard of the anchor. With wait it returns when the
	// transaction is decided, or at the end of ctx.
	Inquire(ctx context.Context, anchor uint16, id plan.TxnID, wait bool) (wire.Outcome, uint64, error)
	// Resolve tells the shard of the first mark an outcome.
	Resolve(ctx context.Context, o plan.Outcome) error
}

// Catalog gives the descriptors.
type Catalog interface {
	// Current returns the newest snapshot that is known here.
	Current() *catalog.Snapshot
	// Newer waits for a snapshot that is newer than version.
	Newer(ctx context.Context, version uint64) (*catalog.Snapshot, error)
}

// Options are what a shard needs of its process.
type Options struct {
	Node  string
	Epoch uint64 // of the shard map, for a shard without state
	// Voters are the first members of a shard without state; empty is this node
	// alone. With Join the shard waits for a leader to add it.
	Voters []string
	Join   bool
	// Founded: the state came out of a split, and the log begins behind it.
	Founded bool
	// Network reaches the other replicas; nil where there are none.
	Network  *raftnet.Network
	First    uint16 // its first vshard
	DB       *state.Store
	Log      *raftlog.Group
	Oracle   Oracle
	Peers    Peers
	Catalog  Catalog
	Tables   *engines.Tables
	Detector *Detector
	Surveys  Turn         // nil: tables are surveyed by ANALYZE only
	Memory   *exec.Pool   // that reads keep rows in; nil is unlimited
	Space    func() error // nil, or a DiskFull error while writes must be refused
	Logger   *slog.Logger
	Metrics  *Metrics
	Fatal    func(error) // called when the process must end
	// Lives tells whether a node is not taken for gone. It must not wait; nil knows of none.
	Lives func(node string) bool
	// Led is told of a lead that begins. It must not wait; nil is nobody.
	Led    func(shard uint32, term uint64)
	Config Config
}

// Config tunes a shard.
type Config struct {
	SnapshotBytes  int64         // size of the log at which it is cut
	TrailingBytes  int64         // of it that stay for slow replicas; 0: raftgroup's default
	RenewWithin    time.Duration // a transaction not renewed for this long loses its overlay and locks
	RecoverAfter   time.Duration // a transaction asked about and not renewed for this long is aborted
	RecordsFor     time.Duration // how long outcomes stay
	FloorAfter     time.Duration // how long a schema change waits for transactions that are older
	MaxTransaction int64         // bytes of one transaction in one shard
	WriteOutAt     int64         // bytes of an overlay from which on it is written out
	WorkMem        int64         // bytes that one read may keep
}

// DefaultConfig returns the defaults, which are the protocol's.
func DefaultConfig() Config {
	return Config{
		SnapshotBytes:  64 << 20,
		RenewWithin:    5 * time.Second,
		RecoverAfter:   3 * time.Second,
		RecordsFor:     15 * time.Minute,
		FloorAfter:     5 * time.Second,
		MaxTransaction: 1 << 30,
		WriteOutAt:     1 << 20,
		WorkMem:        64 << 20,
	}
}

// Shard is one replica of a shard. It is safe for concurrent use.
type Shard struct {
	id   uint32
	opts Options
	cfg  Config
	db   *state.Store
	log  *slog.Logger

	group        *raftgroup.Group
	metrics      *Metrics
	appliedIndex atomic.Uint64
	appliedTerm  atomic.Uint64
	// committedIndex is that of the last entry that was answered before it was applied.
	committedIndex atomic.Uint64
	wake           chan struct{}
	inFlight       sync.WaitGroup
	ctx            context.Context
	stop           context.CancelFunc
	closing        context.Context // ends when Close begins
	close          context.CancelFunc
	tasks          sync.WaitGroup

	// prepares counts Prepares ever evaluated, intentCount the prepared
	// transactions: a read that finds none before and after it fixed its view
	// needs no mutex.
	prepares    atomic.Uint64
	intentCount atomic.Int64
	standing    standing
	figures     figureBook

	// proposing is held from when an entry leaves the queue until raft has it: a
	// barrier under it comes after every entry of the runs before.
	proposing sync.Mutex
	splits    sync.Mutex // held by the Split under way

	mu    sync.Mutex // guards all below
	epoch uint64
	// lastLen is how long the last entry was: the next gets as much memory at once.
	lastLen int
	ready   bool                            // leading, and set up
	since   time.Time                       // of ready
	leases  map[catalog.ID]*sequence.Leases // by sequence
	term    uint64
	leader  string
	ended   bool          // this replica led it when it was split
	leads   chan struct{} // closed, and replaced, when ready or leader changes
	left    chan struct{} // closed when a transaction is open no more; nil: nobody waits for that
	drains  int           // hand-overs of the lead, and splits, that are under way
	drain   chan struct{} // not nil during them; closed when no transaction is open
	// drainBegan is when drain was made.
	drainBegan time.Time
	run        state.Run
	number     uint64 // of the last entry of the run
	// maxRead is at or above every timestamp that was assigned, learned, or
	// served a read at.
	maxRead uint64
	issued  uint64 // the highest timestamp known to be issued
	horizon uint64 // no read below it

	queue   []*entry // evaluated, not proposed; the last one takes commands
	flying  []*entry // proposed, not applied
	orphans []*entry // in flight when their run ended, not answered yet
	queued  int64    // bytes of queue
	pending mvcc.Layer
	key     []byte
	val     []byte
	// lingering kicks the proposer for an entry that nobody waits for.
	lingering *time.Timer

	locks    lockTable
	keeper   *keeper
	txns     map[plan.TxnID]*txn
	intents  mvcc.Layer // Version.Number is prepared.number
	prepared map[plan.TxnID]*prepared
	byNumber map[uint64]*prepared
	serial   uint64
	// early are the areas of undecided transactions, committed those that are not
	// versions yet, garbage the numbers of those that belong to nobody.
	early     []*area
	committed []*area
	garbage   []uint32
	areas     uint32 // the highest number in use
	records   recordBook
	floors    map[catalog.ID]uint32
	outcomes  map[[16]byte]lastOutcome // by session
}

// Open starts the replica. It leads once Raft elects it.
func Open(id uint32, o Options) (*Shard, error) {
	s := &Shard{
		id: id, opts: o, cfg: o.Config, db: o.DB, log: o.Logger, metrics: o.Metrics,
		wake:     make(chan struct{}, 1),
		leads:    make(chan struct{}),
		txns:     map[plan.TxnID]*txn{},
		prepared: map[plan.TxnID]*prepared{},
		byNumber: map[uint64]*prepared{},
		floors:   map[catalog.ID]uint32{},
		leases:   map[catalog.ID]*sequence.Leases{},
		outcomes: map[[16]byte]lastOutcome{},
		locks:    lockTable{m: map[string]*rowLock{}, detector: o.Detector},
	}
	s.records.init()
	s.keeper = newKeeper(s, nil)
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.closing, s.close = context.WithCancel(context.Background())
	a, err := o.DB.Applied(id)
	if err != nil {
		return nil, err
	}
	if s.epoch = a.Epoch; s.epoch == 0 {
		s.epoch = o.Epoch // until the first entry is applied
	}
	s.appliedIndex.Store(a.Index)
	s.appliedTerm.Store(a.Term)
	split, err := loadSplit(s.ctx, o.DB, id, false)
	if err != nil {
		return nil, err
	}
	if err := s.stand(); err != nil {
		return nil, err
	}
	s.group, err = raftgroup.Start(raftgroup.Config{
		ID: uint64(id), Node: o.Node, Log: o.Log, FSM: &fsm{s: s, applied: a, split: split}, Logger: o.Logger,
		SnapshotBytes: s.cfg.SnapshotBytes, TrailingBytes: s.cfg.TrailingBytes, Network: o.Network,
		Voters: o.Voters, Join: o.Join, Founded: o.Founded,
	})
	if err != nil {
		s.stop()
		s.close()
		return nil, err
	}
	s.tasks.Go(func() { s.propose(s.ctx) })
	s.tasks.Go(func() { s.janitor(s.ctx) })
	s.tasks.Go(func() { s.expireOutcomes(s.ctx) })
	cancel := s.group.Subscribe(s.leadership)
	context.AfterFunc(s.ctx, cancel)
	return s, nil
}

// Close stops the replica. Requests under way end with an error.
func (s *Shard) Close(ctx context.Context) error {
	s.close()
	s.mu.Lock()
	s.ready = false
	s.mu.Unlock()
	err := s.group.Shutdown(ctx)
	s.stop()
	s.mu.Lock()
	s.endRun()
	s.dropOrphans()
	s.mu.Unlock()
	s.tasks.Wait() // the proposer first, which adds to inFlight
	s.inFlight.Wait()
	return err
}

// ID returns the shard's number.
func (s *Shard) ID() uint32 { return s.id }

// Group returns the shard's Raft group.
func (s *Shard) Group() *raftgroup.Group { return s.group }

// WaitReady waits until this replica leads and serves.
func (s *Shard) WaitReady(ctx context.Context) error {
	return s.waitLead(ctx, func() bool { return s.ready })
}

// WaitLed waits until this replica leads and serves, or follows somebody, or the shard
// was split.
func (s *Shard) WaitLed(ctx context.Context) error {
	return s.waitLead(ctx, func() bool { return s.ready || s.ended || s.leader != "" && s.leader != s.opts.Node })
}

// waitLead waits until what is known of the lead fits.
func (s *Shard) waitLead(ctx context.Context, fits func() bool) error {
	for {
		s.mu.Lock()
		fit, changed := fits(), s.leads
		s.mu.Unlock()
		if fit {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.closing.Done():
			return dberr.New(dberr.NoLeader, "the replica of shard %d is closed", s.id)
		case <-s.opts.Log.Log().Failed():
			return dberr.New(dberr.NoLeader, "the log of shard %d has failed", s.id)
		}
	}
}

// leadChanged tells those who wait for the lead. Caller holds s.mu.
func (s *Shard) leadChanged() {
	close(s.leads)
	s.leads = make(chan struct{})
}

func (s *Shard) fatal(err error) {
	s.log.Error("shard failed", "shard", s.id, "error", err)
	s.opts.Fatal(err)
}

// errNotLeader tells a client whom to ask. Caller holds s.mu.
func (s *Shard) errNotLeader() error {
	if s.leader == "" || s.leader == s.opts.Node {
		return dberr.New(dberr.NoLeader, "shard %d has no leader at the moment", s.id)
	}
	e := dberr.New(dberr.NotLeader, "shard %d is led by %s", s.id, s.leader)
	e.Leader, e.LeaderTerm = s.leader, s.term
	return e
}

// leadership follows Raft's. It is called in order, by one goroutine.
func (s *Shard) leadership(l raftgroup.Leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader = l.Leader
	defer s.leadChanged()
	if s.ready && (!l.Leading || l.Term != s.term) {
		s.ready = false
		s.term = l.Term
		s.endRun()
	}
	s.term = l.Term
	if l.Leading && !s.ready {
		s.relead()
	}
}

// relead sets up leadership again, in the background. Caller holds s.mu.
func (s *Shard) relead() {
	term := s.term
	s.tasks.Go(func() {
		for s.ctx.Err() == nil {
			if err := s.lead(term); err != nil {
				s.log.Warn("cannot lead yet", "shard", s.id, "term", term, "error", err)
				select {
				case <-time.After(100 * time.Millisecond):
					continue
				case <-s.ctx.Done():
					return
				}
			}
			return
		}
	})
}

// lead begins a run: with an entry of its own, so that every replica learns that
// nothing of the runs before can come any more. When it is applied, so is every
// entry of the term before it, and what the former run proposed is applied or
// dropped; timestamps start at a fresh one.
func (s *Shard) lead(term uint64) error {
	if leading, now := s.group.Leadership(); !leading || now != term {
		return nil // another call will come, or has
	}
	ctx, cancel := context.WithTimeout(s.ctx, 10*time.Second)
	defer cancel()
	run, err := s.begins(ctx, term)
	if err != nil || run == (state.Run{}) {
		return err
	}
	ts, err := s.opts.Oracle.Fetch(ctx)
	if err != nil {
		return err
	}
	loaded, err := s.load()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready || s.term != term || s.run != run || s.ctx.Err() != nil {
		return nil // another call was faster, and what was loaded may be old
	}
	s.issued = max(s.issued, ts)
	s.maxRead = max(s.maxRead, ts)
	s.adopt(loaded)
	s.ready, s.since, s.leases = true, now(), map[catalog.ID]*sequence.Leases{}
	s.sweep()
	s.leadChanged()
	if s.opts.Led != nil {
		s.opts.Led(s.id, term)
	}
	s.log.Debug("leads", "shard", s.id, "term", term, "run", s.run.ID, "prepared", len(s.prepared))
	return nil
}

// begins puts the first entry of a new run into the log, behind those of the runs
// before, and waits until it is applied. It returns no run if another call was
// faster.
func (s *Shard) begins(ctx context.Context, term uint64) (state.Run, error) {
	s.proposing.Lock()
	s.mu.Lock()
	if s.ready || s.term != term {
		s.mu.Unlock()
		s.proposing.Unlock()
		return state.Run{}, nil
	}
	if s.run.Term == term {
		s.run.ID++
	} else {
		s.run = state.Run{Term: term, ID: 1}
	}
	s.number = 1
	run := s.run
	h := header{run: run, number: 1, epoch: s.epoch}
	s.mu.Unlock()
	f := s.group.Propose(h.append(nil))
	s.proposing.Unlock()
	resp, _, err := f.Wait(ctx)
	if err == nil && resp != wasApplied {
		err = dberr.New(dberr.NoLeader, "the first entry of run %d in term %d was dropped", run.ID, term)
	}
	return run, err
}

// check refuses a request that this replica cannot evaluate. Caller holds s.mu.
func (s *Shard) check(req *wire.ExecuteRequest) error {
	if req.Epoch < s.epoch || s.ready && req.Epoch > s.epoch {
		return dberr.New(dberr.ShardMoved, "shard %d is at epoch %d, not %d", s.id, s.epoch, req.Epoch)
	}
	if !s.ready {
		return s.errNotLeader()
	}
	return nil
}

// running returns the run that goes on, to be compared after an evaluation.
func (s *Shard) running() state.Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.run
}

// confirm asks a quorum whether what was judged in a run holds: whether this replica
// led then, and so knew the newest state. It may have lost the lead and won it back
// since; then it says that it does not know.
func (s *Shard) confirm(ctx context.Context, run state.Run) error {
	if err := s.group.Confirm(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ready || s.run != run {
		return s.errNotLeader()
	}
	return nil
}

// fetch returns a timestamp whose fetch was sent after the call.
func (s *Shard) fetch(ctx context.Context) (uint64, error) {
	ts, err := s.opts.Oracle.Fetch(ctx)
	if err != nil {
		return 0, elsewhere(err, "no timestamp comes")
	}
	return ts, nil
}

// elsewhere is an error of the oracle, or of another shard, as it goes to who asked this
// one: who leads there, or that nobody does, would be taken for news of this shard.
func elsewhere(err error, what string) error {
	switch dberr.CodeOf(err) {
	case dberr.NotLeader, dberr.NoLeader, dberr.ShardMoved, dberr.Draining, dberr.CannotConnectNow:
		return dberr.Wrap(err, dberr.Busy, "%s now", what)
	}
	return err
}

// assign returns the next timestamp to give to a write, given a fresh one; ok is
// false if the oracle's next one might lie below it, and a fresher one must be
// fetched. Caller holds s.mu.
func (s *Shard) assign(fresh uint64) (ts uint64, ok bool) {
	s.issued = max(s.issued, fresh)
	ts = max(fresh, s.maxRead+1)
	return ts, ts < s.issued+tso.Step
}

// table returns the descriptor that a plan was made with, made ready. It waits
// for the catalog if the plan is newer.
func (s *Shard) table(ctx context.Context, p plan.Table) (engine.Table, error) {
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

// checkFloor refuses plans that are older than the collection's floor. Caller
// holds s.mu.
func (s *Shard) checkFloor(id catalog.ID, version uint32) error {
	if version < s.floors[id] {
		return s.errAltered(id)
	}
	return nil
}

// errAltered tells of a schema change that a plan is older than.
func (s *Shard) errAltered(id catalog.ID) error {
	if d := s.opts.Catalog.Current().Collection(id); d != nil {
		return dberr.New(dberr.SchemaChanged, "could not serialize access: table %q was altered", d.Name)
	}
	return dberr.New(dberr.SchemaChanged, "could not serialize access: a table was altered or dropped")
}

// env returns the environment of a request's expressions.
func (s *Shard) env(ctx context.Context, req *wire.ExecuteRequest) *expr.Ctx {
	c := &expr.Ctx{Context: ctx, Params: req.Params, Types: s.opts.Catalog.Current()}
	if req.TimeZone != "" {
		if z, err := value.ParseZoneSetting(req.TimeZone); err == nil {
			c.Env = &value.Env{Zone: z, ZoneName: req.TimeZone}
		}
	}
	return c
}
