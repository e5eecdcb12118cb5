package executor

import (
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/plancache"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var _ interp.Host = (*routineRunner)(nil)

// environments numbers the combinations of catalog and session state under which routines have
// prepared their statements. A routine with a SET clause or another owner finds the same number in
// each call, so its statements stay prepared.
type environments struct {
	seen        environmentInputs
	environment int
	key         plancache.Key // of the current environment, without a statement
	numbers     map[environmentKey]int
	numbered    int
	// catalogChanges counts the snapshots that seen has had.
	catalogChanges int
}

// environmentInputs changes whenever the environment may have.
type environmentInputs struct {
	snap     *catalog.Snapshot
	as       string
	edits    int
	readOnly bool
}

type environmentKey struct {
	snap     *catalog.Snapshot
	key      plancache.Key
	conflict string
	readOnly bool
}

const maxEnvironments = 256

// Environment implements interp.Host. It also brings the evaluation context up to date.
func (r *routineRunner) Environment() int {
	v := &r.x.view
	if s := &r.seen; s.snap != v.snap || s.edits != v.edits || s.readOnly != r.readOnly || s.as != v.as {
		r.updateEnvironment()
	}
	return r.environment
}

func (r *routineRunner) updateEnvironment() {
	x, v := r.x, &r.x.view
	if r.seen.snap != v.snap {
		r.catalogChanges++
	}
	r.seen = environmentInputs{v.snap, v.as, v.edits, r.readOnly}
	r.key = v.planCacheKey("", nil)
	k := environmentKey{v.snap, r.key, v.getSetting("plpgsql.variable_conflict"), r.readOnly}
	if r.environment = r.numbers[k]; r.environment == 0 {
		if r.numbers == nil || len(r.numbers) == maxEnvironments {
			r.numbers = map[environmentKey]int{}
		}
		r.numbered++
		r.environment, r.numbers[k] = r.numbered, r.numbered
	}
	r.memory.Limit = v.memorySetting("work_mem")
	now := x.evalContext(r.c.Context, nil)
	r.c.Env, r.c.Types, r.c.Catalog, r.c.TxnTime = now.Env, now.Types, now.Catalog, now.TxnTime
	r.c.Session, r.c.Sequences, r.c.Routines = now.Session, now.Sequences, now.Routines
}

// CatalogChanges implements interp.Host.
func (r *routineRunner) CatalogChanges() int { return r.catalogChanges }

// Setting implements interp.Host.
func (r *routineRunner) Setting(name string) string { return r.x.view.getSetting(name) }

// withPlanner calls f with the planner's context for the current environment.
func (r *routineRunner) withPlanner(f func(*planner.Context) error) error {
	_, _, err := r.x.view.planBy(r.c.Context, func(c *planner.Context) (*physical.Prepared, error) { return &physical.Prepared{}, f(c) })
	return err
}

// ResolveType implements interp.Host.
func (r *routineRunner) ResolveType(ref *syntax.TypeRef) (t *interp.Type, err error) {
	err = r.withPlanner(func(c *planner.Context) (err error) {
		t, err = planner.DeclaredType(c, ref)
		return err
	})
	return t, err
}

// TypeOf implements interp.Host.
func (r *routineRunner) TypeOf(t value.Type, oid uint32) *interp.Type {
	return planner.TypeOf(r.x.view.snap, t, oid)
}

// Cast implements interp.Host.
func (r *routineRunner) Cast(from value.Type, to *interp.Type) (expr.Func, error) {
	return planner.CompileCast(&planner.Context{Snapshot: r.x.view.snap, Privileges: r.x.privileges(), User: r.x.view.User()}, from, to)
}

// Reveal implements interp.Host.
func (r *routineRunner) Reveal(e *dberr.Error) *dberr.Error {
	return dberr.From(r.x.resolveTypeNames(e))
}

// Cursors implements interp.Host.
func (r *routineRunner) Cursors() *interp.Cursors {
	x, cursors := r.x, &r.cursors
	if b := x.block; b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		cursors = &b.cursors
	}
	if *cursors == nil {
		*cursors = interp.NewCursors(x.g.deps.Memory.Budget(r.memory.Limit))
	}
	return *cursors
}

// Protect implements interp.Host.
func (r *routineRunner) Protect(body func() error, catches func(*dberr.Error) bool) (*dberr.Error, error) {
	x, ctx, b := r.x, r.c.Context, r.x.block
	defer func(mayEnd bool) { r.mayEnd = mayEnd }(r.mayEnd)
	if r.mayEnd = false; r.readOnly { // There is nothing to undo.
		return r.catch(body(), catches)
	}
	// The rows and notifications of the enclosing statements must survive the rollback.
	if err := errors.Join(x.running.beforeNested(ctx, nil), x.moveNotificationsToBlock()); err != nil {
		return nil, err
	}
	savepoint := x.pushSavepoint(b, "")
	defer b.popSavepoints(savepoint)
	caught, err := r.catch(body(), catches)
	if caught == nil {
		return nil, err
	}
	x.raised = nil
	switch err := x.rollbackToSavepoint(ctx, b, savepoint); {
	case dberr.CodeOf(err) == dberr.InFailedTransaction: // The error has ended the whole transaction.
		return nil, caught
	case err != nil:
		return nil, err
	}
	return caught, nil
}

// catch returns err as its first result if a handler may and will catch it, and else as its second.
func (r *routineRunner) catch(err error, catches func(*dberr.Error) bool) (*dberr.Error, error) {
	e, ok := dberr.As(err)
	if !ok || e.Code.SQLState() == dberr.QueryCanceled.SQLState() {
		return nil, err
	}
	if !txn.LeavesIntact(e) && e.Code != dberr.ObjectInUse || !catches(e) {
		return nil, err
	}
	if err := r.c.Context.Err(); err != nil { // The cancellation may have caused the error.
		return nil, err
	}
	r.caught++
	return e, nil
}

// MayEndTransaction implements interp.Host.
func (r *routineRunner) MayEndTransaction() bool { return r.mayEnd }

// EndTransaction implements interp.Host.
func (r *routineRunner) EndTransaction(commit, chain bool) (err error) {
	x, ctx, b := r.x, r.c.Context, r.x.block
	options := b.options
	if commit {
		x.sets = true // A retry would repeat the work that is about to be committed.
		err = x.commitBlock(ctx, b)
	} else {
		x.raised = nil
		err = x.rollbackBlock(ctx, b)
	}
	if x.block = nil; err == nil {
		err = x.onCommit(ctx)
	}
	if !chain {
		options = x.view.beginOptions()
	}
	x.block, r.seen = newOwnBlock(options), environmentInputs{}
	return err
}

// shareSnapshot makes a statement of a STABLE function read what the function's caller reads. It
// returns the transaction of the caller.
func (r *routineRunner) shareSnapshot(ctx context.Context, st *txn.Statement) (_ *txn.Txn, err error) {
	if st.Passive = true; r.snapshot == nil { // The caller is an expression without a query.
		holder := txn.Statement{Snapshot: st.Snapshot, By: st.By, Session: st.Session, Passive: true, Shape: physical.Shape{Calls: true}}
		if r.snapshot, err = r.x.txn().Statement(ctx, holder); err != nil {
			return nil, err
		}
		r.ownsSnapshot = true
	}
	st.Within = r.snapshot
	return r.snapshot.Txn(), nil
}
