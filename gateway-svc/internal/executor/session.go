package executor

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/gateway-svc/internal/locks"
	"nodedb.internal/gateway-svc/internal/notify"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// sessions is the set of sessions that are running a statement or have a block open.
type sessions struct {
	mu    sync.Mutex
	limit int
	full  atomic.Uint64 // number of sessions rejected because of limit
	byID  map[rpcclient.SessionID]*session
	// leaving is set while the gateway drains and refuses new sessions. idle is closed when the last
	// session is gone.
	leaving bool
	idle    chan struct{}
}

// session is the gateway's state for a client session. It exists only while the session has
// something open.
type session struct {
	id         rpcclient.SessionID
	generation uint64 // counts the session's bindings to gateways
	users      int    // executions that are using the session; guarded by sessions.mu
	// remote is set if the frontend is another process. unheard counts the sweeps since that
	// frontend last renewed the session. Both are guarded by sessions.mu.
	remote         bool
	missedRenewals int

	mu      sync.Mutex
	over    bool // the session was dropped, so nothing new may begin
	block   *block
	copy    *copyIn
	running map[*running]struct{}
}

// running represents a running statement.
type running struct {
	cancel context.CancelCauseFunc
	// waits counts the statement's calls that are blocked in the Sink, waiting for a client that may
	// never fetch more rows. Cancel skips such a statement.
	waits int
	// locks holds the session's advisory locks, once the statement has used them.
	locks *locks.Session
}

func (g *sessions) init(limit int) {
	g.limit = limit
	g.byID = map[rpcclient.SessionID]*session{}
}

// enter finds or creates a session. The caller must call leave afterwards, and must end whatever an
// earlier binding of the session has left open.
func (g *sessions) enter(ctx context.Context, info *rpcclient.Session) (s *session, left leftovers, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s = g.byID[info.ID]; s != nil && s.generation > info.Generation {
		return nil, left, errLate
	} else if s != nil && s.generation < info.Generation {
		left = g.removeLocked(s)
		s = nil
	}
	if s == nil {
		if g.leaving && rpcclient.IsRemote(ctx) { // A frontend in this process has no other gateway.
			return nil, left, errDraining
		}
		if len(g.byID) >= g.limit {
			g.full.Add(1)
			return nil, left, dberr.New(dberr.ConfigurationLimitExceeded, "too many sessions have statements or transactions open").
				WithHint("This gateway allows %d. End transactions sooner, or raise --gateway-sessions.", g.limit)
		}
		s = &session{id: info.ID, generation: info.Generation, running: map[*running]struct{}{}, remote: rpcclient.IsRemote(ctx)}
		g.byID[info.ID] = s
	}
	s.users++
	s.missedRenewals = 0
	return s, left, nil
}

var errLate = dberr.New(dberr.TooOld, "the request is outdated because the session has reconnected to the gateway")

// leave forgets a session that has nothing open. If the session was already dropped, it returns
// anything that has begun since, which the caller must end.
func (g *sessions) leave(s *session) (left leftovers) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.users--; s.users > 0 {
		return left
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.over:
		left = s.detachOpenWork()
	case s.block == nil && s.copy == nil:
		delete(g.byID, s.id)
		g.signalIfIdle()
	}
	return left
}

// keepAlive records that the frontend of these sessions is still alive.
func (g *sessions) keepAlive(ids []rpcclient.SessionID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range ids {
		if s := g.byID[id]; s != nil {
			s.missedRenewals = 0
		}
	}
}

// keepFor is the number of sweeps that a session survives without being renewed by its frontend.
const keepFor = 5

// findAbandoned returns the sessions that have not been renewed for too long. It counts calls instead
// of time, so that frontends get a chance to renew after this process has been paused.
func (g *sessions) findAbandoned() (ids []rpcclient.SessionID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, s := range g.byID {
		if !s.remote {
			continue
		}
		if s.missedRenewals++; s.missedRenewals > keepFor {
			ids = append(ids, id)
		}
	}
	return ids
}

// signalIfIdle wakes Leave if the last session is gone. The caller holds g.mu.
func (g *sessions) signalIfIdle() {
	if g.leaving && len(g.byID) == 0 {
		select {
		case <-g.idle:
		default:
			close(g.idle)
		}
	}
}

// leaveAll refuses new sessions from now on, and waits until the existing ones have finished or ctx
// ends.
func (g *sessions) leaveAll(ctx context.Context) error {
	g.mu.Lock()
	if !g.leaving {
		g.leaving, g.idle = true, make(chan struct{})
	}
	idle := g.idle
	g.signalIfIdle()
	g.mu.Unlock()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		all, _ := g.count()
		return dberr.New(dberr.AdminShutdown, "%d sessions still have a statement or a transaction open", all)
	}
}

var errDraining = dberr.New(dberr.Draining, "this gateway is stopping")

// drop removes a session and returns what it has open, which the caller must end.
func (g *sessions) drop(id rpcclient.SessionID) (left leftovers) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.byID[id]
	if s == nil {
		return left
	}
	return g.removeLocked(s)
}

// removeLocked removes a session, cancels its statements and returns what it has open. The caller holds
// g.mu.
func (g *sessions) removeLocked(s *session) leftovers {
	delete(g.byID, s.id)
	g.signalIfIdle()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	for r := range s.running {
		r.cancel(errClosed)
	}
	return s.detachOpenWork()
}

// detachOpenWork detaches and returns the session's block and COPY. The caller holds s.mu.
func (s *session) detachOpenWork() leftovers {
	left := leftovers{s.block, s.copy}
	s.block, s.copy = nil, nil
	return left
}

// leftovers holds the block and COPY that a session has left open. Ending them waits for shards, so
// it must not happen under a mutex.
type leftovers struct {
	block *block
	copy  *copyIn
}

func (r leftovers) end(ctx context.Context) error {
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
		s.copy.cancel(errCanceled) // It may be waiting for rows.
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

// queuedCopyBatches returns the number of COPY batches that are waiting to be inserted.
func (g *sessions) queuedCopyBatches() (n int64) {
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

// registerStatement registers a statement and returns its context, which Cancel can end, and a function that
// unregisters it.
func (s *session) registerStatement(ctx context.Context) (context.Context, func()) {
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

// markWaiting marks a statement as blocked in its Sink until the returned function is called.
func (s *session) markWaiting(ctx context.Context) func() {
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

// block is a transaction block, either started by BEGIN or implicit.
type block struct {
	implicit bool
	began    time.Time
	drafted  atomic.Bool // the block has changed the catalog
	locks    locks.Holder

	mu       sync.Mutex
	options  beginOptions
	txn      *txn.Txn            // nil until a statement needs it
	bad      bool                // a statement failed
	ran      int                 // number of planned statements that succeeded
	wrote    int                 // how many of those wrote
	locked   bool                // one of them locked rows
	tables   map[catalog.ID]bool // tables used by the statements that wrote or locked
	rows     int64               // rows that those statements added or removed
	changes  []settingChange
	counters []counter // the last entry for a sequence is the current one
	saved    []savepoint
	raised   *notify.Pending
	trail    *auditTrail     // nil if the block has no data access entries in the audit log
	cursor   string          // the query of the last DECLARE
	issued   group.Token     // the receipts of the block's reads of consumer groups
	cursors  *interp.Cursors // the cursors that routines have opened, or nil
	// stoppedLogs lists the change logs that the block has closed after it had written to their tables.
	stoppedLogs []catalog.ID
	// settingBytes is the size of all changes of settings so far, including those that were undone.
	settingBytes int
	over         bool // the session has ended
}

// beginOptions are the transaction modes of a block.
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

// savepoint is the state that ROLLBACK TO restores.
type savepoint struct {
	name     string
	mark     *txn.Savepoint
	wrote    int
	changes  int
	counters int
	raised   int
	locks    locks.Savepoint
	audited  int
	cursors  int
	// issued and held are the receipts of the block and of the client.
	issued, held group.Token
	readOnly     bool // the block's mode, which both ROLLBACK TO and RELEASE restore
}

// currentBlock returns the block that a statement runs in: the open one, a new implicit one, or nil. It
// fails if the block has failed.
func (s *session) currentBlock(implicit bool, options func() beginOptions) (*block, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.block == nil && implicit {
		s.block = &block{implicit: true, began: clock.Now(), options: options()}
	}
	if s.block != nil && s.block.hasFailed() {
		return nil, errInFailed
	}
	return s.block, nil
}

// adoptLostBlock reports whether the frontend expects a block that this gateway does not have. If so, it
// creates a failed block that carries the setting changes to undo.
func (s *session) adoptLostBlock(was *rpcclient.Session) bool {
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

var errLost = dberr.New(dberr.SerializationFailure, "the transaction was rolled back because its gateway is gone").
	WithHint("Run the transaction again.")

var errInFailed = dberr.New(dberr.InFailedTransaction,
	"current transaction is aborted, commands ignored until end of transaction block")

// failBlock marks the open block as failed.
func (s *session) failBlock() {
	s.mu.Lock()
	b := s.block
	s.mu.Unlock()
	if b != nil {
		b.mu.Lock()
		b.bad = true
		b.mu.Unlock()
	}
}

// statusAfter returns the transaction status after a statement that ended with err, and whether an
// implicit block is open. An error fails the block.
func (s *session) statusAfter(err error) (rpcclient.TxnStatus, bool) {
	if err != nil && !errors.As(err, new(errAhead)) {
		s.failBlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.block == nil:
		return rpcclient.Idle, false
	case s.block.hasFailed():
		return rpcclient.Failed, s.block.implicit
	}
	return rpcclient.Open, s.block.implicit
}

// transaction returns the block's transaction, which it begins on the first call.
func (b *block) transaction(c *txn.Coordinator) *txn.Txn {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.txn == nil {
		b.beginTxn(c)
	}
	return b.txn
}

// beginTxn starts the block's transaction. The caller holds b.mu.
func (b *block) beginTxn(c *txn.Coordinator) {
	readOnly := b.options.readOnly
	if len(b.saved) > 0 { // A mode that was set after a savepoint does not last.
		readOnly = b.saved[0].readOnly
	}
	b.txn = c.Begin(b.options.level, readOnly)
	if b.over { // The session is gone, so nothing would end this transaction later.
		_ = b.txn.Rollback(context.Background())
	}
}

func (b *block) hasFailed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bad
}

// hasAcknowledgedChanges reports whether a rollback would undo anything that was acknowledged to the client.
func (b *block) hasAcknowledgedChanges() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.wrote > 0 || b.drafted.Load() || len(b.changes) > 0
}

// rollback ends the block's transaction.
func (b *block) rollback(ctx context.Context) error {
	b.mu.Lock()
	t, trail := b.txn, b.trail
	b.txn, b.trail = nil, nil
	b.cursors.CloseSince(0)
	b.mu.Unlock()
	defer trail.recordOutcomeAfter(ctx, 0, audit.RolledBack)
	if t == nil {
		return nil
	}
	return t.Rollback(context.WithoutCancel(ctx))
}
