package executor

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// runCached runs the request from the plan cache, and reports whether a plan was found.
func (x *execution) runCached(ctx context.Context) (bool, error) {
	e := x.g.deps.Plans.Get(x.view.planCacheKey(x.req.SQL, x.req.ParamTypes), x.view.snap)
	if e == nil {
		return false, nil
	}
	if err := x.enterBlock(); err != nil {
		return true, err
	}
	return true, x.planAndRun(ctx, func() (*physical.Prepared, error) {
		return x.view.planFrom(ctx, e, x.text, x.req.ParamTypes, nil, x.req.Params)
	}, x.req.Params)
}

// runParameterized replaces the integer constants of the request by parameters and runs the shared plan of
// the resulting text. It returns false if the text cannot be parameterized, or if its parameterized
// form is seen for the first time.
func (x *execution) runParameterized(ctx context.Context) (bool, error) {
	if len(x.req.Params)+len(x.req.ParamTypes) > 0 {
		return false, nil
	}
	text, ints, ok := sql.Lift(x.req.SQL)
	if !ok {
		return false, nil
	}
	types, params := make([]uint32, len(ints)), make([]value.Value, len(ints))
	for i, n := range ints {
		t := value.Int4
		if n > math.MaxInt32 || n < math.MinInt32 {
			t = value.Int8
		}
		types[i], params[i] = value.Type{Kind: t}.OID(), value.NewInt(t, n)
	}
	cache, k := x.g.deps.Plans, x.view.planCacheKey(text, types)
	e := cache.Get(k, x.view.snap)
	plan := func() (*physical.Prepared, error) { return x.view.planFrom(ctx, e, text, types, nil, params) }
	if e == nil {
		if !cache.SeenRecently(k) {
			return false, nil
		}
		if _, err := plan(); err != nil {
			return false, nil // The original text fails too, with the correct error position.
		}
		e = cache.Get(k, x.view.snap)
	}
	if err := x.enterBlock(); err != nil {
		return true, err
	}
	return true, x.planAndRun(ctx, plan, params)
}

// runPlanned plans and runs the request's statement.
func (x *execution) runPlanned(ctx context.Context, stmt ast.Stmt) error {
	return x.planAndRun(ctx, func() (*physical.Prepared, error) {
		return x.view.planFor(ctx, x.text, x.req.ParamTypes, stmt, x.req.Params)
	}, x.req.Params)
}

// planAndRun plans and runs a statement. It retries if the catalog or a leader changed and the
// statement has had no effect yet.
func (x *execution) planAndRun(ctx context.Context, plan func() (*physical.Prepared, error), params []value.Value) error {
	for attempt, notices := 0, len(x.res.Notices); ; attempt++ {
		p, err := plan()
		if err != nil {
			return err
		}
		if err = x.runPlan(ctx, p, params); errors.Is(err, error(errIndexTooNew)) || errors.Is(err, error(errReplan)) {
			continue // x.readAt is now set, or the catalog snapshot is newer.
		}
		if err == nil {
			return nil
		}
		if again, err := x.awaitRetry(ctx, p, err, attempt); !again {
			return err
		}
		x.res.Notices = x.res.Notices[:notices]
	}
}

// awaitRetry waits until a statement that failed with err can be retried. If it must not be, awaitRetry
// returns false and the error to report.
func (x *execution) awaitRetry(ctx context.Context, p *physical.Prepared, err error, attempt int) (bool, error) {
	if !x.retryWithRewrite(p, err) && !x.prepareRetry(ctx, p, err, attempt) {
		return false, err
	}
	if id, held := catalog.HeldBy(err); held {
		if err := x.view.awaitDDL(ctx, id); err != nil {
			return false, err
		}
	}
	return true, nil
}

// errIndexTooNew means that a plan uses an index that was built after the statement's snapshot, and so
// lacks row versions that the statement must see. x.readAt is set to the snapshot's timestamp.
var errIndexTooNew = dberr.New(dberr.SchemaChanged, "an index is newer than the statement's snapshot")

// prepareRetry reports whether a statement that failed with err should be retried. If so, it backs off and
// refreshes the catalog snapshot.
func (x *execution) prepareRetry(ctx context.Context, p *physical.Prepared, err error, attempt int) bool {
	copied := errors.Is(err, error(catalog.ErrRewriting)) // from a name lookup while the plan was running
	_, held := catalog.HeldBy(err)
	if attempt >= x.g.cfg.Replans && !copied && !held || x.delivered || x.sets || ctx.Err() != nil {
		return false
	}
	if touchesTxn := p.Root != nil || x.view.altered; touchesTxn && (x.nested != nil || x.ranRoutine && x.block != nil) {
		return false // A new transaction would lack the work of the enclosing statements and of the routine.
	}
	changed := false
	switch dberr.CodeOf(err) {
	case dberr.SchemaChanged, dberr.ShardMoved:
		changed = true
	case dberr.SerializationFailure, dberr.NotLeader:
		// Only an autocommit statement can restart with a newer snapshot.
		if x.block != nil {
			return false
		}
	default:
		return false
	}
	if b := x.block; b != nil && (p.Root != nil || x.view.altered) {
		b.mu.Lock()
		fresh := !b.txn.Drafted() && b.wrote == 0 && !b.locked && (b.ran == 0 || b.options.level == txn.ReadCommitted)
		if fresh {
			b.restartTransaction(x.g.deps.Coordinator) // The failure ended the transaction, which was still empty.
		}
		b.mu.Unlock()
		if !fresh {
			return false
		}
	}
	wait := backoff.Delay(attempt, time.Millisecond, 100*time.Millisecond)
	if changed { // The catalog update may take as long as the slowest member.
		wait = backoff.Delay(attempt, 100*time.Millisecond, 2*time.Second)
	}
	pause, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	switch {
	case held: // The caller waits.
	case copied:
		x.g.deps.Catalog.Newer(ctx, x.view.snap.Version) //nolint: cancellation is detected through ctx below
	case changed:
		x.g.deps.Catalog.Newer(pause, x.view.snap.Version) //nolint: the next attempt shows whether the change has arrived
	default:
		<-pause.Done()
	}
	x.view.useSnapshot(x.g.deps.Catalog.Current())
	return ctx.Err() == nil
}

// runPlan authorizes a plan, takes its locks and runs it, without retrying.
func (x *execution) runPlan(ctx context.Context, p *physical.Prepared, params []value.Value) error {
	switch {
	case x.nested != nil:
		if err := x.checkNestedPlan(p); err != nil {
			return err
		}
	case x.output != nil: // runEnclosingPlan has checked the effect.
	case x.effectOfPlan(p).Exceeds(x.req.Expected):
		return errUnexpected
	case p.Root != nil && (p.Shape.Calls || x.nests(p)):
		return x.runEnclosingPlan(ctx, p, params)
	}
	if err := x.checkReadOnly(p); err != nil {
		return err
	}
	if err := x.authorizePlan(p); err != nil {
		return err
	}
	if err := x.checkTablesNotInUse(p); err != nil {
		return err
	}
	if x.block == nil && x.nested == nil {
		defer x.g.deps.Locks.RollbackTo(&x.locks, 0)
	}
	if p.Root == nil {
		return x.changeAll(ctx, p)
	}
	if _, empties := p.Root.(*physical.Truncate); empties {
		if err := x.lockAltered(ctx, p); err != nil {
			return err
		}
	}
	if err := x.useTables(ctx, p); err != nil {
		return err
	}
	if p.ReadsSessionObjects && x.req.SessionObjects == nil {
		x.res.NeedsSessionObjects = true
		return nil
	}
	if len(p.Variables) > 0 {
		params = p.VariableValues(x.nested.values)
	}
	params, err := x.bindParams(p, params)
	if err != nil {
		return err
	}
	writes := p.Shape.Writes != physical.None
	if err := x.logUse(ctx, p.Command, x.auditedTables(p.Tables, writes), writes); err != nil {
		return err
	}
	return x.logEnd(ctx, x.runBoundPlan(ctx, p, params, nil))
}

// runBoundPlan runs a plan with parameters that are already bound. If an earlier attempt executed the
// statement, s is its outcome.
func (x *execution) runBoundPlan(ctx context.Context, p *physical.Prepared, params []value.Value, s *txn.ResolvedOutcome) (err error) {
	c := x.evalContext(ctx, params)
	st := txn.Statement{
		Snapshot: x.view.snap, Shape: p.Shape, By: x.by, TimeZone: x.view.timeZoneName(), Now: microsSinceEpoch(c.TxnTime),
		LockTimeout: x.view.durationSetting("lock_timeout"), Key: x.idempotencyKey(), Resolved: s, Session: x.req.Session.ID.Short(), Tables: keyTables{x},
		Replica: x.view.isReplica(),
	}
	st.Shape.Nests = p.Shape.Nests || x.block != nil && x.nests(p) // The registry may have changed since runPlan asked it.
	st.Encloses = st.Shape.Nests || x.nested != nil && x.nested.streams
	st.ReadAhead = x.nested == nil && !st.Shape.Nests && p.Shape.Writes == physical.None && !p.Shape.Locks && x.mayRunAhead()
	if p.Shape.Calls { // The functions read too.
		st.Shape.Reads = physical.Many
	}
	if st.AsOf = p.AsOfTimestamp; p.AsOf != nil {
		if st.AsOf, err = asOf(c, p.AsOf); err != nil {
			return err
		}
	}
	t := x.txn()
	switch {
	case x.block != nil || x.view.defaultLevel() != txn.Serializable:
	case p.Shape.Writes != physical.None:
		t = x.g.deps.Coordinator.AutoSerializable()
	default: // Read at a timestamp: the newest state may lack a transaction that is serialized earlier.
		st.Shape.Reads = physical.Many
	}
	if p.Once && p.Shape.Writes != physical.None { // No shard may commit before the notifications are announced.
		st.Shape.Writes = physical.Many
	}
	if x.inStableRoutine() {
		t, err = x.runner.shareSnapshot(ctx, &st)
	} else {
		err = x.running.beforeNested(ctx, p)
	}
	if err != nil {
		return err
	}
	x.within = t
	at := st.AsOf
	if at == 0 {
		at = cmp.Or(st.Within.Timestamp(), t.Snapshot())
	}
	if c := p.Replaced(x.view.snap, at); c != nil {
		if st.AsOf != 0 {
			return dberr.New(dberr.SnapshotTooOld, "table \"%s\" was truncated or rewritten after the requested time", c.Name)
		}
		if x.view.snap.Viewer() != "" && x.g.deps.Catalog.Current().Committed().Collection(c.ID) == nil { // A retry would not help.
			return dberr.New(dberr.FeatureNotSupported, "table \"%s\" cannot be used: the transaction has rewritten it after taking its snapshot", c.Name).
				WithHint("Use READ COMMITTED, or alter the table before the first query.")
		}
		return dberr.New(dberr.SchemaChanged, "table \"%s\" was truncated or rewritten after the transaction's snapshot", c.Name)
	}
	if p.UsesIndexNewerThan(x.view.snap, at) {
		x.readAt = at
		return errIndexTooNew
	}
	memory := x.g.deps.Memory.Budget(x.view.memorySetting("work_mem"))
	defer memory.Close()
	if st.C, st.Memory = c, memory; st.Shape.Nests {
		st.Nesting = &physical.Nesting{Triggers: trigger.NewQueue(c, memory, triggerSession{x})}
	}
	remote, err := t.Statement(ctx, st)
	if err != nil {
		return err
	}
	if st.Encloses || p.Shape.Calls {
		x.running = &runningPlan{x: x, user: st.By.User, outer: x.running, plan: p, stmt: remote, nesting: st.Nesting}
		defer func() { x.running = x.running.outer }()
	}
	input := x.input
	if x.nested != nil { // The rows of COPY belong to the client's statement.
		input = nil
	}
	n, err := x.runIntoSink(ctx, p, remote, &physical.Execution{
		Nesting: st.Nesting, C: c, Remote: remote, Snapshot: x.view.snap, Memory: memory,
		Input: input, BufferInput: x.readsNeedIsolation(p), SessionObjects: x.req.SessionObjects, Sizes: x.g.deps.Stats,
		TextStats: &x.g.textStats, OldSnapshot: at != 0, Nested: x.nested != nil, Changes: statementChanges{x},
	})
	if x.nested != nil && errors.Is(err, errLoopLeft) ||
		x.nested == nil && !st.Shape.Nests && closedByClient(ctx, p.Shape, err) || x.refused && remote.Committed() {
		err = nil
	}
	if x.affected = n; st.Passive {
		return remote.Finish(ctx, n, err)
	}
	if err == nil && !remote.Committed() {
		err = x.g.deps.Locks.Check(ctx, x.lockHolder())
	}
	if err = x.finishStatement(ctx, remote, n, err); err != nil && st.ReadAhead && !t.Failed() {
		return errAhead{err}
	} else if err != nil {
		x.block.rollBackToLastSavepoint(ctx)
		return err
	}
	x.recordSuccess(p)
	x.reportWrittenRows(p, n)
	x.res.Tag = p.Tag(n)
	x.res.Notices = append(x.res.Notices, p.Notices...)
	return nil
}

// closedByClient reports whether a statement ended with err only because its client wants no more rows.
func closedByClient(ctx context.Context, s physical.Shape, err error) bool {
	if errors.Is(err, rpcclient.ErrEnough) || !errors.Is(context.Cause(ctx), rpcclient.ErrEnough) {
		return errors.Is(err, rpcclient.ErrEnough)
	}
	// The query was closed while it was waiting. Any error that a plain read met at that point, such
	// as an unresponsive shard, is irrelevant.
	return errors.Is(err, context.Canceled) || s.Writes == physical.None && !s.Locks
}

// readsNeedIsolation reports whether the statement's reads must be isolated from its own writes.
func (x *execution) readsNeedIsolation(p *physical.Prepared) bool {
	b := x.block
	if b == nil || p.Shape.Writes == physical.None || p.Shape.Reads == physical.None {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.wrote > 0 || x.running.writes()
}

// runIntoSink runs the plan and sends its rows to the sink.
func (x *execution) runIntoSink(ctx context.Context, p *physical.Prepared, remote *txn.Stmt, run *physical.Execution) (int64, error) {
	if p.Columns == nil {
		return p.Run(ctx, run, nil)
	}
	if x.output != nil && x.nested == nil {
		return x.output.run(ctx, p, run)
	}
	if r, ok := x.sink.(rpcclient.Reader); ok && x.block == nil && p.Shape.Writes == physical.None {
		r.Reads()
	}
	if err := x.sendColumns(p.Columns); err != nil {
		return 0, err
	}
	rows := x.rowSender(ctx, p.Columns, run.C)
	if p.Shape.Writes == physical.None {
		return p.Run(ctx, run, rows)
	}
	return p.Run(ctx, run, func(b *value.Batch) error {
		if err := remote.EnforceKeys(ctx); err != nil {
			return err
		}
		return rows(b)
	})
}

// sendColumns sends the result columns to the sink. On a retry, it only checks that they are
// unchanged.
func (x *execution) sendColumns(cols []rpcclient.Column) error {
	if x.described {
		same := slices.EqualFunc(cols, x.columns, func(a, b rpcclient.Column) bool { return a.Name == b.Name && a.Type == b.Type })
		if !same {
			return dberr.New(dberr.FeatureNotSupported, "cached plan must not change result type")
		}
		return nil
	}
	x.described, x.columns = true, cols
	return x.sink.Columns(cols)
}

// rowSender returns a function that sends batches of result rows to the sink.
func (x *execution) rowSender(ctx context.Context, cols []rpcclient.Column, c *expr.Ctx) func(*value.Batch) error {
	if x.nested != nil {
		return x.nested.Batch
	}
	names := newNameResolver(cols, x.resultFormats(), c)
	if x.req.Operation != nil {
		names.keepDefined()
	}
	return func(b *value.Batch) error {
		b, err := names.convertBatch(b)
		if err != nil {
			return err
		}
		done := x.s.markWaiting(ctx)
		defer done()
		x.delivered = true
		err = x.sink.Batch(b)
		x.refused = x.refused || err != nil
		return err
	}
}

// txn returns the transaction that the statement runs in.
func (x *execution) txn() *txn.Txn {
	c := x.g.deps.Coordinator
	if x.block == nil {
		return c.Auto()
	}
	return x.block.transaction(c)
}

// recordSuccess records a successful statement in its block.
func (x *execution) recordSuccess(p *physical.Prepared) {
	b := x.block
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ran++
	b.locked = b.locked || p.Shape.Locks
	if p.Shape.Writes != physical.None {
		b.wrote++
	}
	if p.Shape.Writes != physical.None || p.Shape.Locks {
		if b.tables == nil {
			b.tables = map[catalog.ID]bool{}
		}
		for _, t := range p.Tables {
			b.tables[t.ID] = true
		}
	}
}

// checkReadOnly rejects a plan that writes or locks rows in a read-only transaction.
func (x *execution) checkReadOnly(p *physical.Prepared) error {
	if p.Root != nil && (p.ReadOnly || p.Shape.Writes == physical.None && !p.Shape.Locks) {
		return nil
	}
	return x.requireWritable(p.Command)
}

// requireWritable rejects a command or function if the transaction is read-only.
func (x *execution) requireWritable(command string) error {
	if x.view.transactionOptions().readOnly {
		return dberr.New(dberr.ReadOnlyTransaction, "cannot execute %s in a read-only transaction", command)
	}
	return nil
}

// bindParams checks the number of parameters, and parses those whose types need the catalog.
func (x *execution) bindParams(p *physical.Prepared, params []value.Value) ([]value.Value, error) {
	if len(params) == 0 && p.NoParams != nil {
		return nil, p.NoParams
	}
	if len(params) == 0 && len(p.Params) > 0 {
		return nil, dberr.New(dberr.UndefinedParameter, "there is no parameter $1")
	}
	if len(params) != len(p.Params) {
		return nil, dberr.New(dberr.ProtocolViolation, "bind message supplies %d parameters, but prepared statement \"\" requires %d",
			len(params), len(p.Params))
	}
	var own []value.Value
	for i, t := range p.Params {
		if !isUnparsed(t, params[i]) {
			continue
		}
		if own == nil {
			own = slices.Clone(params)
		}
		v, err := x.readParam(t, params[i])
		if err != nil {
			return nil, err
		}
		own[i] = v
	}
	if own != nil {
		return own, nil
	}
	return params, nil
}

func (x *execution) objects() expr.Catalog {
	if f := x.g.deps.Objects; f != nil {
		return f(x.view.snap, &x.view)
	}
	return nil
}

// evalContext returns the evaluation context for expressions.
func (x *execution) evalContext(ctx context.Context, params []value.Value) *expr.Ctx {
	now := clock.Now()
	c := &expr.Ctx{
		Context: ctx, Env: x.view.valueEnv(), Params: params, TxnTime: now, StmtTime: now,
		Session: &x.view, Catalog: x.objects(), Sequences: sequenceFuncs{x}, Routines: routineCalls{x}, Types: x.typesFor(ctx),
	}
	if x.inRoutine() {
		c.TxnTime, c.StmtTime = x.runner.c.TxnTime, x.runner.c.StmtTime
	}
	if b := x.block; b != nil {
		c.TxnTime = b.began
	}
	return c
}

// timeZoneName returns the name of the session's time zone for storage requests. The empty string means
// UTC.
func (v *sessionView) timeZoneName() string {
	if z := v.current["timezone"]; z != "UTC" {
		return z
	}
	return ""
}

// epoch is the origin of PostgreSQL's timestamps.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func microsSinceEpoch(t time.Time) int64 { return t.Sub(epoch).Microseconds() }

// asOf evaluates AS OF SYSTEM TIME, which is either a timestamp or a negative interval from now.
func asOf(c *expr.Ctx, e *exec.Compiled) (uint64, error) {
	v, err := e.Eval(c, nil, 0)
	if err != nil {
		return 0, err
	}
	if v.IsNull() {
		return 0, dberr.New(dberr.NullValueNotAllowed, "AS OF SYSTEM TIME must not be NULL")
	}
	env := value.Env{}
	if c.Env != nil {
		env = *c.Env
	}
	env.Now = c.StmtTime
	t := value.Of(value.Timestamptz)
	if e.Type.Kind == value.Text {
		if at, perr := value.Parse(t, v.Str(), &env); perr == nil {
			v = at
		} else if v, err = value.Parse(value.Of(value.Interval), v.Str(), &env); err != nil {
			return 0, perr
		}
	}
	var us int64
	switch v.Type().Kind {
	case value.Interval:
		months, days, usec := value.IntervalParts(v)
		us = microsSinceEpoch(c.StmtTime.AddDate(0, int(months), int(days)).Add(time.Duration(usec) * time.Microsecond))
	case value.Date:
		us = v.Int() * 24 * time.Hour.Microseconds()
	default:
		us = v.Int()
	}
	if us <= 0 || us > microsSinceEpoch(c.StmtTime) {
		return 0, dberr.New(dberr.InvalidParameterValue, "AS OF SYSTEM TIME must be in the past")
	}
	return uint64(us) * tso.Step, nil
}
