package executor

import (
	"context"
	"errors"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// This file has the duties of a statement inside which other statements run.

// runningPlan is a statement that has begun and can enclose others.
type runningPlan struct {
	x         *execution
	user      string // the current user when the statement began
	outer     *runningPlan
	plan      *physical.Prepared
	stmt      *txn.Stmt
	nesting   *physical.Nesting // nil unless the plan nests
	readGroup bool              // it has read a consumer group
}

// beforeNested prepares all enclosing statements for a nested statement that sees the newest data.
// p is as for physical.Nesting.BeforeNested. r may be nil.
func (r *runningPlan) beforeNested(ctx context.Context, p *physical.Prepared) error {
	for ; r != nil; r = r.outer {
		if err := r.stmt.FixTimestamp(ctx); err != nil {
			return err
		}
		if err := r.nesting.BeforeNested(ctx, p); err != nil {
			return r.concealValues(err)
		}
	}
	return nil
}

// concealValues removes from an error of the statement's own rows the values that its user may not read.
// The routine through which the error passes may run as another role.
func (r *runningPlan) concealValues(err error) error {
	x := r.x
	defer func(as string, plan *physical.Prepared) { x.view.as, x.plan = as, plan }(x.view.as, x.plan)
	x.view.as, x.plan = r.user, r.plan
	return x.concealValues(err)
}

// writes reports whether one of the enclosing statements writes. r may be nil.
func (r *runningPlan) writes() bool {
	for ; r != nil; r = r.outer {
		if r.plan.Shape.Writes != physical.None {
			return true
		}
	}
	return false
}

// nests reports whether a plan can fire a trigger or call a VOLATILE function. A trigger on the child
// of a foreign key does not change the version of the parent, so the registry is asked each time.
func (x *execution) nests(p *physical.Prepared) bool {
	return p.Shape.Nests || slices.ContainsFunc(p.Cascades, func(c physical.Cascade) bool {
		return x.privileges().Triggers(c.Table).Cascading&c.Event != 0
	})
}

// checkNestedPlan rejects a plan that a routine cannot run. Inside a STABLE or IMMUTABLE function, that
// is every plan with side effects.
func (x *execution) checkNestedPlan(p *physical.Prepared) error {
	switch {
	case p.ReadsSessionObjects:
		return unsupportedError("reading pg_cursors or pg_prepared_statements in a routine")
	case !x.inStableRoutine():
		return nil
	case p.Call != nil:
		return notInStableFunction("CALL")
	case p.Shape.Writes != physical.None || p.Root == nil:
		return notInStableFunction(p.Command)
	case p.Shape.Locks:
		return notInStableFunction("SELECT FOR UPDATE")
	case p.Once:
		return notInStableFunction("a function with side effects")
	}
	return nil
}

func notInStableFunction(what string) error {
	return dberr.New(dberr.FeatureNotSupported, "%s is not allowed in a non-volatile function", what)
}

// runEnclosingPlan runs a client's plan that can call routines.
func (x *execution) runEnclosingPlan(ctx context.Context, p *physical.Prepared, params []value.Value) error {
	nests, hold := x.nests(p), 0
	switch {
	case x.req.Operation != nil: // The operation collects the rows itself, and may reject them.
	case p.Shape.Writes != physical.None, nests && x.mayBeFetchedLater():
		hold = holdAllRows
	case nests:
		hold = holdSomeRows
	}
	return x.runEnclosing(ctx, nests, hold, func() error { return x.runPlan(ctx, p, params) })
}

// mayBeFetchedLater reports whether the statement may be the query of a cursor or a portal. Its client
// could then end the transaction without ever receiving the statement's error.
func (x *execution) mayBeFetchedLater() bool {
	b := x.block
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return x.req.Implicit || x.req.SQL == b.cursor
}

// runEnclosing runs a client's statement that can call routines, in a transaction of its own if it
// nests and there is none. It holds back up to hold bytes of rows until the statement has ended.
func (x *execution) runEnclosing(ctx context.Context, nests bool, hold int, run func() error) (err error) {
	x.output = newRoutineOutput(x, hold)
	defer func() {
		out := x.output
		x.output = nil
		err = out.finish(err)
	}()
	if !nests || x.block != nil {
		return run()
	}
	x.block = newOwnBlock(x.view.beginOptions())
	defer func() { x.block = nil }()
	if err = panics.Catch(run); err == nil {
		err = x.checkCommitIsRecorded()
	}
	if err != nil { // A procedure may have replaced the block.
		x.raised = nil
		return errors.Join(x.concealValues(err), x.rollbackBlock(ctx, x.block))
	}
	return x.commitBlock(ctx, x.block)
}

// newOwnBlock returns the block of an autocommit statement. The session does not know it, because it
// ends before the statement does.
func newOwnBlock(options beginOptions) *block {
	return &block{implicit: true, began: clock.Now(), options: options}
}

// mayBeResent reports whether the frontend would send the statement to another gateway if it lost
// this one.
func (x *execution) mayBeResent() bool {
	return x.req.Session.Block == wire.NoBlock && wire.AnyEffect.Exceeds(x.req.Expected)
}

// forbidRetry must be called before an effect that a rollback does not undo. If the frontend does not
// expect such an effect from a routine, it stops the statement, which the frontend then sends again
// without an idempotency key.
func (x *execution) forbidRetry() error {
	if x.inStableRoutine() { // The caller may have sent rows already, so it cannot be sent again.
		return notInStableFunction("a function with side effects")
	}
	if x.inRoutine() && x.mayBeResent() {
		return errUnexpected
	}
	x.sets = true
	return nil
}

// checkCommitIsRecorded stops a statement with an idempotency key if its commit record would not
// prove to another gateway that all of its work is done.
func (x *execution) checkCommitIsRecorded() error {
	if err := x.moveNotificationsToBlock(); err != nil || !x.mayBeResent() {
		return err
	}
	if x.block.onlyNotifies() || len(x.block.counterStates()) > 0 {
		return errUnexpected
	}
	return nil
}
