package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// idempotencyKey returns the statement's idempotency key, or nil if it has none. Each evaluation of the
// statement advances the key's counter.
func (x *execution) idempotencyKey() *wire.Idempotency {
	if !x.req.Idempotency.Given() {
		return nil
	}
	return &x.req.Idempotency
}

// resolveEarlierAttempt resolves an earlier attempt at the statement, on this gateway or on one that has failed.
// If that attempt was executed, it produces the response and returns true. Otherwise the attempt is
// guaranteed never to take effect.
func (x *execution) resolveEarlierAttempt(ctx context.Context) (done bool, err error) {
	s, err := x.g.deps.Coordinator.ResolveOutcome(ctx, x.req.Idempotency)
	if s == nil || err != nil {
		return false, err
	}
	if x.req.Operation != nil {
		if err = x.runOperation(ctx, s); err != nil && dberr.CodeOf(err) != dberr.PreconditionFailed {
			err = dberr.Wrap(err, dberr.StatementCompletionUnknown, "the operation was executed, but its response was lost")
		}
		return true, err
	}
	if rpcclient.TakesLocks(x.req.SQL) { // Only the other gateway knew which locks the statement took.
		return true, rpcclient.ErrLocksLost
	}
	all, err := sql.Parse(x.req.SQL)
	if err != nil || len(all) != 1 {
		return true, dberr.New(dberr.Internal, "an outcome is recorded for a request that is not a single valid statement")
	}
	if t, ok := all[0].Stmt.(*ast.Transaction); ok && t.Kind == ast.Commit {
		x.res.Tag = "COMMIT"
		b := x.s.block
		x.detachBlock(b)
		x.view.finalizeSettings(b, true)
		return true, nil
	}
	if err := x.replayOutcome(ctx, all[0].Stmt, s); err != nil {
		return true, dberr.Wrap(err, dberr.StatementCompletionUnknown, "the statement was executed, but its response was lost")
	}
	return true, nil
}

// replayOutcome produces the response to a statement that an earlier attempt executed.
func (x *execution) replayOutcome(ctx context.Context, stmt ast.Stmt, s *txn.ResolvedOutcome) error {
	if err := x.readArguments(ctx); err != nil {
		return err
	}
	p, err := x.view.planFor(ctx, x.text, x.req.ParamTypes, stmt, x.req.Params)
	if err != nil {
		return err
	}
	return x.replayPlan(ctx, p, x.req.Params, s)
}

// replayPlan is like replay, for a caller that already has the plan.
func (x *execution) replayPlan(ctx context.Context, p *physical.Prepared, params []value.Value, s *txn.ResolvedOutcome) error {
	switch err := x.authorizePlan(p); {
	case err != nil:
		return err
	case p.Root == nil:
		return dberr.New(dberr.Internal, "cannot replay the outcome of a schema change")
	case p.Columns == nil:
		x.res.Tag = p.Tag(s.Affected)
		return nil
	case x.nests(p) && s.Affected == 0 && !p.Shape.Parts: // Running the plan would fire its triggers again.
		x.res.Tag = p.Tag(0)
		return x.sendColumns(p.Columns)
	case x.nests(p) || s.Affected > 0 && !s.HasRows() || p.Shape.Parts:
		return dberr.New(dberr.FeatureNotSupported, "the rows that this statement returned were not stored")
	}
	params, err := x.bindParams(p, params)
	if err != nil {
		return err
	}
	return x.runBoundPlan(ctx, p, params, s)
}
