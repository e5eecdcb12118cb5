package executor

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/gateway-svc/internal/locks"
	"nodedb.internal/gateway-svc/internal/notify"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// sessions are those that run something or have a block open.
type sessions struct {
	mu    sync.Mutex
	limit int
	full  atomic.Uint64 // how often there was no place
	byID  map[rpcclient.SessionID]*session
	// leaving: sessions that have nothing here are refused. idle is closed when no
	// session has anything here any more.
	leaving bool
	idle    chan struct{}
}

// session is what a gateway knows of a client session while it has to.
type session struct {
	id    rpcclient.SessionID
	visit uint64 // that it is here for
	users int    // executions that have it; guarded by sessions.mu
	// remote: its frontend is another process, which has not named it for so many seconds;
	// guarded by sessions.mu.
	remote  bool
	unheard int

	mu      sync.Mutex
	over    bool // it was dropped: nothing begins any more
	block   *block
	copy    *copyIn
	running map[*running]struct{}
}

// running is a statement that runs.
type running struct {
	cancel context.CancelCauseFunc
	// waits is how many of its calls wait in the Sink, for a client that may
	// never ask for more: Cancel does not mean those.
	waits int
	// locks are those of the session, once the statement has to do with them.
	locks *locks.Session
}

func (g *sessions) init(limit int) {
	g.limit = limit
	g.byID = map[rpcclient.SessionID]*session{}
}

// enter finds or makes a session; leave must follow. What an earlier visit has left behind
// is for the caller to end.
func (g *sessions) enter(ctx context.Context, info *rpcclient.Session) (s *session, left remains, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s = g.byID[info.ID]; s != nil && s.visit > info.Visit {
		return nil, left, errLate
	} else if s != nil && s.visit < info.Visit {
		left = g.take(s)
		s = nil
	}
	if s == nil {
		if g.leaving && rpcclient.IsRemote(ctx) { // the frontend beside this gateway has no other
			return nil, left, errLeaving
		}
		if len(g.byID) >= g.limit {
			g.full.Add(1)
			return nil, left, dberr.New(dberr.ConfigurationLimitExceeded, "too many sessions have statements or transactions open").
				WithHint("This gateway takes %d; end transactions sooner.", g.limit)
		}
		s = &session{id: info.ID, visit: info.Visit, running: map[*running]struct{}{}, remote: rpcclient.IsRemote(ctx)}
		g.byID[info.ID] = s
	}
	s.users++
	s.unheard = 0
	return s, left, nil
}

var errLate = dberr.New(dberr.TooOld, "the session has gone on without this request")

// leave forgets a session that has nothing open. It returns what has begun in one that was
// dropped before, for the caller to end.
func (g *sessions) leave(s *session) (left remains) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.users--; s.users > 0 {
		return left
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.over:
		left = s.empty()
	case s.block == nil && s.copy == nil:
		delete(g.byID, s.id)
		g.emptied()
	}
	return left
}

// keep notes that sessions have their frontend.
func (g *sessions) keep(ids []rpcclient.SessionID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range ids {
		if s := g.byID[id]; s != nil {
			s.unheard = 0
		}
	}
}

// keepFor is how often a frontend may fail to name a session.
const keepFor = 5

// abandoned counts how long sessions were not named, and returns those for which it is too
// long. It counts calls, not time: after a pause of this process others need a moment.
func (g *sessions) abandoned() (ids []rpcclient.SessionID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, s := range g.byID {
		if !s.remote {
			continue
		}
		if s.unheard++; s.unheard > keepFor {
			ids = append(ids, id)
		}
	}
	return ids
}

// emptied tells Leave when the last session is gone. Caller holds g.mu.
func (g *sessions) emptied() {
	if g.leaving && len(g.byID) == 0 {
		select {
		case <-g.idle:
		default:
			close(g.idle)
		}
	}
}

// leaveAll refuses new sessions from now on, and waits until those that have
// something here are through, or ctx ends.
func (g *sessions) leaveAll(ctx context.Context) error {
	g.mu.Lock()
	if !g.leaving {
		g.leaving, g.idle = true, make(chan struct{})
	}
	idle := g.idle
	g.emptied()
	g.mu.Unlock()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		all, _ := g.count()
		return dberr.New(dberr.AdminShutdown, "%d sessions still have a statement or a transaction open", all)
	}
}

var errLeaving = dberr.New(dberr.Draining, "this gateway is stopping")

// drop forgets a session whatever it has, which is for the caller to end.
func (g *sessions) drop(id rpcclient.SessionID) (left remains) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.byID[id]
	if s == nil {
		return left
	}
	return g.take(s)
}

// take takes a session from those that are known, and what it has from it. Caller holds
// g.mu.
func (g *sessions) take(s *session) remains {
	delete(g.byID, s.id)
	g.emptied()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	for r := range s.running {
		r.cancel(errClosed)
	}
	return s.empty()
}

// empty takes what the session has. Caller holds s.mu.
func (s *session) empty() remains {
	left := remains{s.block, s.copy}
	s.block, s.copy = nil, nil
	return left
}

// remains are what a session has left behind. To end them takes as long as shards do, and
// must not be waited for under a mutex.
type remains struct {
	block *block
	copy  *copyIn
}

func (r remains) end(ctx context.Context) error {
	if r.copy != nil {
		r.copy.abandon()
	}
	if r.block == nil {
		return nil
	}
	r.block.mu.Lock()
	r.block.over = true
	r.block.mu.Unlock()
	return r.block.rollback(ctx)
}

var (
	errClosed   = dberr.New(dberr.QueryCanceled, "canceling statement because the session has ended")
	errCanceled = dberr.New(dberr.QueryCanceled, "canceling statement due to user request")
)

func (g *sessions) cancel(id rpcclient.SessionID) {
	g.mu.Lock()
	s := g.byID[id]
	g.mu.Unlock()
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.running {
		if r.waits == 0 {
			r.cancel(errCanceled)
		}
	}
	if s.copy != nil {
		s.copy.cancel(errCanceled) // if it waits for rows
	}
}

// count returns how many sessions are known, and how many have a block open.
func (g *sessions) count() (all, open int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.byID {
		s.mu.Lock()
		if s.block != nil {
			open++
		}
		s.mu.Unlock()
	}
	return len(g.byID), open
}

// copied returns how many batches of COPY wait to be inserted.
func (g *sessions) copied() (n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.byID {
		s.mu.Lock()
		if s.copy != nil {
			n += int64(len(s.copy.rows))
		}
		s.mu.Unlock()
	}
	return n
}

// run makes the context of a statement, which Cancel ends.
func (s *session) run(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	r := &running{cancel: cancel}
	s.mu.Lock()
	s.running[r] = struct{}{}
	if s.over {
		cancel(errClosed)
	}
	s.mu.Unlock()
	return context.WithValue(ctx, runningKey{}, r), func() {
		s.mu.Lock()
		delete(s.running, r)
		s.mu.Unlock()
		cancel(nil)
	}
}

type runningKey struct{}

// waiting notes that a statement waits in its Sink until the returned function is
// called.
func (s *session) waiting(ctx context.Context) func() {
	r, _ := ctx.Value(runningKey{}).(*running)
	if r == nil {
		return func() {}
	}
	s.mu.Lock()
	r.waits++
	s.mu.Unlock()
	return func() {
		s.mu.Lock()
		r.waits--
		s.mu.Unlock()
	}
}

// block is a transaction block: from BEGIN on, or an implicit one.
type block struct {
	implicit bool
	began    time.Time
	drafted  atomic.Bool // it has changed the catalog
	locks    locks.Holder

	mu       sync.Mutex
	options  beginOptions
	txn      *txn.Txn            // nil until a statement needs it
	bad      bool                // a statement failed
	ran      int                 // planned statements that ended well
	wrote    int                 // those of them that wrote
	locked   bool                // one of them locked rows
	tables   map[catalog.ID]bool // that those were about which wrote or locked
	rows     int64               // that they have added or removed
	changes  []settingChange
	counters []counter // of one sequence the last one counts
	saved    []savepoint
	raised   *notify.Pending
	trail    *trail // nil: the audit log has nothing of its rows
	cursor   string // the query of the last DECLARE
	over     bool   // its session is gone
}

// beginOptions are how a block is to be.
type beginOptions struct {
	level    txn.Level
	readOnly bool
	// uncommitted is set if the client asked for READ UNCOMMITTED, which runs as READ COMMITTED.
	uncommitted bool
}

const readUncommitted = "read uncommitted"

// levelName returns the isolation level as the client named it.
func (o beginOptions) levelName() string {
	if o.uncommitted {
		return readUncommitted
	}
	return o.level.String()
}

// savepoint is where ROLLBACK TO leads.
type savepoint struct {
	name     string
	mark     *txn.Mark
	wrote    int
	changes  int
	counters int
	raised   int
	locks    locks.Mark
	audited  int
	readOnly bool // the block's mode, which both ROLLBACK TO and RELEASE restore
}

// current returns the block that a statement runs in: the open one, a new
// implicit one, or none. A failed block takes no statements.
func (s *session) current(implicit bool, options func() beginOptions) (*block, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.block == nil && implicit {
		s.block = &block{implicit: true, began: clock.Now(), options: options()}
	}
	if s.block != nil && s.block.failed() {
		return nil, errInFailed
	}
	return s.block, nil
}

// lost reports that the session has no block here although it should have one,
// and gives it one, which failed, with the changes of settings that are to be undone.
func (s *session) lost(was *rpcclient.Session) bool {
	if was.Block == rpcclient.NoBlock {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.block != nil {
		return false
	}
	s.block = &block{implicit: was.Block == rpcclient.ImplicitBlock, began: clock.Now(), bad: true}
	for _, c := range was.Changes {
		s.block.changes = append(s.block.changes, settingChange{c.Name, c.Before, c.After, false})
	}
	return true
}

var errLost = dberr.New(dberr.SerializationFailure, "the gateway that had the transaction is gone; nothing of it was kept").
	WithHint("Run the transaction again.")

var errInFailed = dberr.New(dberr.InFailedTransaction,
	"current transaction is aborted, commands ignored until end of transaction block")

// fail makes the open block a failed one.
func (s *session) fail() {
	s.mu.Lock()
	b := s.block
	s.mu.Unlock()
	if b != nil {
		b.mu.Lock()
		b.bad = true
		b.mu.Unlock()
	}
}

// status tells how the transaction stands after a statement that ended with err.
func (s *session) status(err error) (rpcclient.TxnStatus, bool) {
	if err != nil && !errors.As(err, new(errAhead)) {
		s.fail()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.block == nil:
		return rpcclient.Idle, false
	case s.block.failed():
		return rpcclient.Failed, s.block.implicit
	}
	return rpcclient.Open, s.block.implicit
}

// transaction returns the block's transaction, and begins it the first time.
func (b *block) transaction(c *txn.Coordinator) *txn.Txn {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.txn == nil {
		b.begin(c)
	}
	return b.txn
}

// begin gives the block a transaction. Caller holds b.mu.
func (b *block) begin(c *txn.Coordinator) {
	readOnly := b.options.readOnly
	if len(b.saved) > 0 { // a mode that was set after a savepoint does not last
		readOnly = b.saved[0].readOnly
	}
	b.txn = c.Begin(b.options.level, readOnly)
	if b.over { // a statement that goes on for a moment has nobody who would end another one
		_ = b.txn.Rollback(context.Background())
	}
}

func (b *block) failed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bad
}

// undone tells whether a rollback takes anything back that a client was told of.
func (b *block) undone() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.wrote > 0 || b.drafted.Load() || len(b.changes) > 0
}

// rollback ends the block's transaction.
func (b *block) rollback(ctx context.Context) error {
	b.mu.Lock()
	t, trail := b.txn, b.trail
	b.txn, b.trail = nil, nil
	b.mu.Unlock()
	defer trail.end(ctx, 0, audit.RolledBack)
	if t == nil {
		return nil
	}
	return t.Rollback(context.WithoutCancel(ctx))
}
