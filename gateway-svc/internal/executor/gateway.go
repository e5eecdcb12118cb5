package executor

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/webhook"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/locks"
	"nodedb.internal/gateway-svc/internal/notify"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/plancache"
	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/gateway-svc/internal/redis/keyspace"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/statcache"
	"nodedb.internal/gateway-svc/internal/stmtstats"
	"nodedb.internal/gateway-svc/internal/streamview"
	"nodedb.internal/gateway-svc/internal/textstats"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// Config has the Gateway's tunables.
type Config struct {
	// Plans is the maximum number of cached plans.
	Plans int
	// OpenSessions limits the sessions that have a transaction block open.
	OpenSessions int
	// Text limits the length of a statement in bytes.
	Text int
	// Replans is the maximum number of times that a statement is planned again because the catalog
	// or a shard's leader changed while it ran.
	Replans int
	// CopyMemory limits the buffered, unparsed bytes of a COPY FROM.
	CopyMemory int
	// Slow is the log_min_duration_statement of sessions that have not set it. Zero disables the
	// logging.
	Slow time.Duration
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{Plans: 4096, OpenSessions: 10_000, Text: 16 << 20, Replans: 10, CopyMemory: 16 << 20}
}

// Deps are the dependencies of a Gateway.
type Deps struct {
	Catalog       *catalog.Follower
	Registries    *security.Registries // if nil, the Gateway creates its own
	Members       rpcclient.Membership
	SecurityAdmin rpcclient.SecurityAdmin // if nil, privilege changes are not confirmed
	Lease         *security.Lease
	Coordinator   *txn.Coordinator
	Feed          *feed.Feed // if nil, a Feed that cannot wait for changes
	Plans         *plancache.Cache
	Stats         *statcache.Cache // if nil, there are no statistics
	// Virtual provides the tables of pg_catalog and information_schema. It may be nil.
	Virtual physical.VirtualSchema
	// Objects implements the SQL functions that inspect schema objects. It may be nil.
	Objects   func(snap *catalog.Snapshot, s expr.Session) expr.Catalog
	Sequences Sequences
	Locks     *locks.Client // if nil, a standalone client whose leases are not renewed
	// Peers lists the processes of a role, and Notifier sends notifications. Both may be nil.
	Peers    func(catalog.Role) []rpcclient.Peer
	Notifier *notify.Notifier
	// Secrets returns the catalog including its secrets, for a superuser. If it is nil, Catalog
	// already contains them.
	Secrets func(ctx context.Context, superuser string) (*catalog.Snapshot, error)
	// Memory is the pool that all statements of the process share. If it is nil, memory is
	// unlimited.
	Memory  *exec.Pool
	Metrics *Metrics
	Logger  *slog.Logger
	// WebhookAllow lists the destinations that this gateway allows, for the warning of CREATE CONSUMER GROUP.
	WebhookAllow webhook.AllowList
}

// Gateway is the implementation of rpcclient.Gateway.
type Gateway struct {
	cfg  Config
	deps Deps
	log  *slog.Logger
	open sessions
	took atomic.Int64 // see TotalTime

	onCommitTables atomic.Pointer[onCommitTables]

	statementStats stmtstats.Collector
	textStats      textstats.Cache

	columnAdders columnAdders
	programs     programCache

	keyspaces   *keyspace.Runner
	sessionless sessionlessRequests
	tasks       *event.Runner // nil until UseTasks is called
	// streamingViews is nil until UseStreamingViews is called.
	streamingViews *streamview.Maintainer
}

var (
	_ rpcclient.Gateway        = (*Gateway)(nil)
	_ rpcclient.SessionRenewer = (*Gateway)(nil)
)

// New returns a Gateway.
func New(cfg Config, deps Deps) *Gateway {
	if deps.Logger == nil {
		deps.Logger = slog.New(slog.DiscardHandler)
	}
	if deps.Metrics == nil {
		deps.Metrics = NewMetrics(nil)
	}
	if deps.Registries == nil {
		deps.Registries = security.NewRegistries()
	}
	if deps.Locks == nil {
		deps.Locks = locks.New(deps.Coordinator.Router(), "", false)
	}
	if deps.Feed == nil {
		deps.Feed = feed.New(feed.Deps{Shards: deps.Coordinator.Router(), Timestamps: deps.Coordinator, Catalog: deps.Catalog})
	}
	g := &Gateway{cfg: cfg, deps: deps, log: deps.Logger}
	g.open.init(cfg.OpenSessions)
	g.keyspaces = keyspace.New(deps.Coordinator, deps.Catalog, deps.Registries, deps.Memory)
	g.sessionless.init()
	g.columnAdders.init()
	return g
}

// execution is the state of one running statement.
type execution struct {
	g    *Gateway
	s    *session
	req  *rpcclient.GatewayRequest
	res  *rpcclient.Result
	sink rpcclient.Sink
	// text is the SQL that the statement's positions and spans refer to.
	text string
	view sessionView
	// meter counts the memory for parsing and planning. It is nil for the gateway's own statements.
	meter *planmem.Meter
	// statsDeadline is the deadline for waiting for statistics. It is set when they are first needed.
	statsDeadline time.Time
	// block is the transaction block that the statement runs in, or nil.
	block *block
	// locks holds the locks of a statement outside a block.
	locks locks.Holder
	// input yields the rows of COPY FROM.
	input physical.Input
	// raised collects the statement's notifications until it ends.
	raised *notify.Pending
	sets   bool // the statement has had an effect that a rollback does not undo, so it must not be retried
	// definesTasks is set while the statement may create the first background task.
	definesTasks bool
	// restoresTasks is set while the statement creates objects from a backup.
	restoresTasks bool
	statementState

	// runner is nil until the statement needs a routine. output is set while it can call one.
	runner *routineRunner
	output *routineOutput
	// running is the innermost plan that can enclose other statements, or nil.
	running        *runningPlan
	definer        definerCall
	ranRoutine     bool
	noticeBytes    int  // of the notices that routines have added to the result
	noticesOmitted bool // a routine has raised more notices than the result can hold
}

// statementState is the part of an execution that each statement of a routine has for itself.
type statementState struct {
	nested *nestedStatement // nil for the client's statement
	// readAt is the statement's read timestamp. It is set when a plan turns out to use an index that
	// is newer than that timestamp, so that the next plan avoids the index. Zero puts no restriction
	// on the plan.
	readAt uint64
	within *txn.Txn // the statement's transaction
	waited bool     // the statement had to wait for a table lock
	// plan is the plan being run, and by is the authorization that its storage requests carry.
	plan *physical.Prepared
	by   wire.Principal
	// logged is what the audit log contains about that plan.
	logged auditedPlan
	// described is set once the columns have been sent to the sink.
	described bool
	columns   []rpcclient.Column
	delivered bool  // rows have been sent to the sink
	refused   bool  // the sink accepts no more rows because the client is gone
	affected  int64 // the row count of the last plan
}

// Execute runs one statement.
func (g *Gateway) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if req.LockVerb != 0 {
		return g.maintainSessionLocks(ctx, req), nil
	}
	begin := time.Now()
	s, err := g.enterSession(ctx, req.Session)
	if err != nil {
		block := req.Session.Block
		if req.Idempotency.Tried() { // It is a COMMIT, which ends its block whatever the outcome.
			block = rpcclient.NoBlock
		}
		return rejectRequest(unknownIfTried(req, err), block)
	}
	defer g.leaveSession(ctx, s)
	ctx, end := s.registerStatement(ctx)
	defer end()
	x := &execution{g: g, s: s, req: req, res: &rpcclient.Result{}, sink: sink, text: req.SQL, meter: g.newMeter(ctx)}
	defer x.meter.Close()
	err = g.catalogAt(ctx, req.Catalog)
	if (errors.Is(err, error(errStaleCatalog)) || errors.Is(err, error(security.ErrLeaseOver))) && !req.Idempotency.Tried() {
		return nil, err // The frontend can try another gateway.
	}
	err = unknownIfTried(req, err)
	x.view.init(x)
	if err == nil {
		err = x.flagUnexpected(x.containPanic(ctx, func() error { return x.run(ctx) }))
	}
	x.completeResult(ctx, err)
	took := time.Since(begin)
	g.took.Add(int64(took))
	g.deps.Metrics.observeStatement(x.res, took)
	x.recordStatement(x.text, took)
	return x.res, nil
}

// enterSession finds or creates the gateway's state for a session. The caller must call leave afterwards.
func (g *Gateway) enterSession(ctx context.Context, info *rpcclient.Session) (*session, error) {
	if err := g.checkDenyList(info); err != nil {
		return nil, err
	}
	s, left, err := g.open.enter(ctx, info)
	// Roll back the old transaction first, because the new statement may need the rows that it has
	// locked.
	g.rollbackLeftovers(ctx, left)
	return s, err
}

func (g *Gateway) leaveSession(ctx context.Context, s *session) {
	g.rollbackLeftovers(ctx, g.open.leave(s))
}

// rollbackLeftovers ends the transaction and COPY that a session has left open. If that fails, the shards
// abort the transaction because it is no longer renewed.
func (g *Gateway) rollbackLeftovers(ctx context.Context, left leftovers) {
	if err := g.rollbackAndUnlock(ctx, left); err != nil {
		g.log.Warn("cannot roll back the open transaction of an ended session", "error", err)
	}
}

// TotalTime returns the total time spent on all statements and command batches.
func (g *Gateway) TotalTime() time.Duration { return time.Duration(g.took.Load()) }

// catalogTimeout is how long a gateway waits for its catalog to catch up with the version that a
// client has seen.
const catalogTimeout = 2 * time.Second

// catalogAt waits until the gateway has the catalog version that the client has seen through
// another gateway. It fails if that takes too long or if the privilege lease has expired. The
// frontend should then try another gateway.
func (g *Gateway) catalogAt(ctx context.Context, version uint64) error {
	if err := g.deps.Lease.Check(); err != nil {
		return err
	}
	if version <= g.deps.Catalog.Current().Version {
		return nil
	}
	soon, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	_, err := g.deps.Catalog.AtLeast(soon, version)
	if err != nil && ctx.Err() == nil {
		return errStaleCatalog
	}
	return err
}

var errStaleCatalog = dberr.New(dberr.CannotConnectNow, "this gateway is not receiving catalog updates")

// rejectRequest builds the response to a request that was not admitted. A draining gateway returns a call
// error, so that the frontend tries another gateway. Otherwise, a block that the client believes to
// be open is reported as failed.
func rejectRequest(err error, block rpcclient.TxnBlock) (*rpcclient.Result, error) {
	if dberr.CodeOf(err) == dberr.Draining {
		return nil, err
	}
	status := rpcclient.Idle
	if block == rpcclient.ExplicitBlock {
		status = rpcclient.Failed
	}
	return &rpcclient.Result{Err: err, TxnStatus: status}, nil
}

// unknownIfTried adapts an error that prevented a statement from starting. If the statement was
// already attempted on a gateway that has failed, its outcome is unknown.
func unknownIfTried(req *rpcclient.GatewayRequest, err error) error {
	if err == nil || !req.Idempotency.Tried() || dberr.CodeOf(err) == dberr.Draining {
		return err
	}
	return dberr.Wrap(err, dberr.StatementCompletionUnknown, "the outcome of the statement is not known: the gateway could not check its earlier attempt")
}

// RenewSessions records that the frontend of these sessions is still alive.
func (g *Gateway) RenewSessions(ids []rpcclient.SessionID) { g.open.keepAlive(ids) }

// Sweep periodically closes the sessions whose frontend has stopped renewing them, until ctx ends.
func (g *Gateway) Sweep(ctx context.Context) error {
	for {
		select {
		case <-time.After(clock.Until(rpcclient.SessionRenewInterval)):
		case <-ctx.Done():
			return nil
		}
		var wg sync.WaitGroup
		ids := g.open.findAbandoned()
		if len(ids) > 0 {
			g.log.Info("closing sessions whose frontend is gone", "sessions", len(ids))
		}
		for _, id := range ids {
			wg.Go(func() {
				if err := g.Close(ctx, id); err != nil {
					g.log.Warn("cannot roll back the transaction of an abandoned session", "error", err)
				}
			})
		}
		wg.Wait()
	}
}

// completeResult completes the result with the error that the client should see and with the transaction
// status.
func (x *execution) completeResult(ctx context.Context, err error) {
	if err != nil {
		x.res.Err = x.resolveTypeNames(x.concealValues(explainCancellation(ctx, err)))
		x.res.Tag = ""
	}
	if err != nil || x.refused {
		x.setReceipts("")
	}
	x.warnOfOmittedNotices()
	x.handOverLocks(ctx)
	x.view.reportSettings()
	x.res.Catalog = x.g.deps.Catalog.Current().Schema
	x.res.TxnStatus, x.res.ImplicitOpen = x.s.statusAfter(x.res.Err)
	if x.res.TxnStatus == rpcclient.Failed {
		x.unlockFailed()
	}
}

// explainCancellation returns the error to report for a statement. If the context has ended, that is usually
// the reason for the cancellation.
func explainCancellation(ctx context.Context, err error) error {
	if e, ok := dberr.As(err); ok && e.Code != dberr.Internal {
		// A final error or an unknown outcome is more informative than the cancellation. A client
		// that only closed a query has not canceled anything.
		closed := errors.Is(context.Cause(ctx), rpcclient.ErrEnough)
		if s := e.Code.Safety(); ctx.Err() == nil || closed || s == dberr.Final || s == dberr.Unknown {
			return err
		}
	}
	if ctx.Err() == nil {
		if _, ok := dberr.As(err); !ok && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)) {
			return dberr.Wrap(err, dberr.QueryCanceled, "canceling statement due to user request")
		}
		return dberr.From(err)
	}
	cause := context.Cause(ctx)
	if e, ok := dberr.As(cause); ok {
		return e
	}
	if errors.Is(cause, context.DeadlineExceeded) {
		return dberr.Wrap(err, dberr.StatementTimeout, "canceling statement due to statement timeout")
	}
	return dberr.Wrap(err, dberr.QueryCanceled, "canceling statement due to user request")
}

// run executes the request from a cached plan if there is one, and otherwise parses and dispatches
// it.
func (x *execution) run(ctx context.Context) error {
	lost := x.s.adoptLostBlock(x.req.Session)
	if x.req.Idempotency.Tried() && !x.isIngest() { // An ingestion resolves its outcome shard by shard.
		if done, err := x.resolveEarlierAttempt(ctx); done || err != nil {
			return err
		}
	}
	if x.req.Session.Failed {
		x.s.failBlock()
	} else if lost {
		return x.reportLost(ctx)
	}
	if err := x.onCommit(ctx); err != nil {
		return err
	}
	if len(x.req.SQL) > x.g.cfg.Text {
		return dberr.New(dberr.ProgramLimitExceeded, "the statement is %d bytes long, which exceeds the limit of %d bytes",
			len(x.req.SQL), x.g.cfg.Text)
	}
	if x.req.Operation != nil {
		return x.runOperation(ctx, nil)
	}
	if err := x.readArguments(ctx); err != nil {
		return err
	}
	if ok, err := x.runCached(ctx); ok {
		return err
	}
	if ok, err := x.runParameterized(ctx); ok {
		return err
	}
	switch stmt, spans, err := x.parseRequest(); {
	case err != nil:
		return err
	case stmt != nil:
		return x.runParsedStatement(ctx, stmt)
	default:
		x.res.Statements, x.res.Empty = spans, spans == nil
		return nil
	}
}

// newMeter returns the meter of a statement. Only the memory of the process limits it, because
// work_mem limits the rows that a statement keeps.
func (g *Gateway) newMeter(ctx context.Context) *planmem.Meter {
	return planmem.New(ctx, g.deps.Memory.Budget(math.MaxInt64))
}

// reportLost responds to the first statement after a transaction was lost with its gateway.
// ROLLBACK succeeds. Every other statement fails, and COMMIT also ends the block.
func (x *execution) reportLost(ctx context.Context) error {
	if len(x.req.SQL) < 1024 { // COMMIT and ROLLBACK are short.
		if all, err := sql.Parse(x.req.SQL); err == nil && len(all) == 1 {
			switch t, _ := all[0].Stmt.(*ast.Transaction); {
			case t == nil:
			case t.Kind == ast.Rollback:
				return x.runTransactionControl(ctx, t)
			case t.Kind == ast.Commit:
				b := x.s.block
				x.detachBlock(b)
				x.view.finalizeSettings(b, false)
			}
		}
	}
	return errLost
}

// runParsedStatement runs a parsed statement.
func (x *execution) runParsedStatement(ctx context.Context, stmt ast.Stmt) error {
	h := handlerOf(stmt)
	if h.effectOf(x, stmt).Exceeds(x.req.Expected) {
		return errUnexpected
	}
	if t, ok := stmt.(*ast.Transaction); ok {
		return x.runTransactionControl(ctx, t)
	}
	if err := x.enterBlock(); err != nil {
		return err
	}
	if !h.runsWithoutRole() {
		if err := x.requireRole(); err != nil {
			return err
		}
	}
	return h.runStatement(ctx, x, stmt)
}

// enterBlock finds the block that the statement runs in. It begins an implicit block if the request asks
// for one.
func (x *execution) enterBlock() error {
	b, err := x.s.currentBlock(x.req.Implicit, x.view.beginOptions)
	x.block = b
	return err
}

// Learn implements rpcclient.Router.
func (g *Gateway) Learn(l *wire.Leaderships) { g.deps.Coordinator.Router().Learn(l) }

// Cancel cancels the statements that the session is running.
func (g *Gateway) Cancel(_ context.Context, id rpcclient.SessionID) error {
	g.open.cancel(id)
	return nil
}

// Close removes the session and rolls back its open transaction, if any.
func (g *Gateway) Close(ctx context.Context, id rpcclient.SessionID) error {
	return g.rollbackAndUnlock(ctx, g.open.drop(id))
}

// End commits or rolls back the implicit transaction block of a session.
func (g *Gateway) End(ctx context.Context, session *rpcclient.Session, commit bool) (*rpcclient.Result, error) {
	s, err := g.enterSession(ctx, session)
	if err != nil {
		return rejectRequest(err, rpcclient.NoBlock) // An implicit block ends here in any case.
	}
	defer g.leaveSession(ctx, s)
	ctx, end := s.registerStatement(ctx)
	defer end()
	x := &execution{g: g, s: s, req: &rpcclient.GatewayRequest{Session: session}, res: &rpcclient.Result{}}
	x.view.init(x)
	if session.Failed {
		s.failBlock()
	}
	if s.adoptLostBlock(session) && commit {
		err := errLost
		if failed := x.rollbackBlock(ctx, s.block); failed != nil {
			err = dberr.From(failed)
		}
		x.completeResult(ctx, err)
		return x.res, nil
	}
	s.mu.Lock()
	b := s.block
	if b == nil || !b.implicit {
		s.mu.Unlock()
		x.completeResult(ctx, nil)
		return x.res, nil
	}
	s.mu.Unlock()
	switch {
	case !b.hasFailed() && commit:
		err = x.containPanic(ctx, func() error { return x.commitBlock(ctx, b) })
	default:
		undone := b.hasAcknowledgedChanges()
		if err = x.rollbackBlock(ctx, b); err == nil && commit && undone {
			err = errInFailed // Neither the frontend nor the client knows of the failure yet.
		}
	}
	x.completeResult(ctx, err)
	return x.res, nil
}
