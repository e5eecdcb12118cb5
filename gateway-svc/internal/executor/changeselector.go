package executor

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// changeSelector implements feed.Selector. It plans and evaluates privileges, row policies and filters in
// an execution that is outside any transaction block, so they always follow the newest committed catalog
// and rows, however long the reader's own statement and transaction last.
type changeSelector struct {
	x      *execution
	plan   func(*planner.Context) (*physical.ChangeSelection, error)
	params []value.Value
	sel    *physical.ChangeSelection
	logged bool // the audit log has this read
	// member, unless it is nil, is the statement that receives what x reads. The audit log names its user.
	member *execution
}

// evaluatingKey marks the context in which a changeSelector evaluates row policies.
type evaluatingKey struct{}

// newReaderExecution returns the execution for a changeSelector. It has the identity and the settings of
// info, but none of that session's state, and cannot create any. If role is set, it is the current user.
func (g *Gateway) newReaderExecution(info rpcclient.Session, role, text string) *execution {
	info.Block, info.Failed, info.Changes = wire.NoBlock, false, nil
	rand.Read(info.ID[:])
	x := &execution{g: g, s: &session{id: info.ID}, req: &rpcclient.GatewayRequest{Session: &info, SQL: text}, res: &rpcclient.Result{}, text: text}
	x.view.init(x)
	x.view.as, x.view.restricted = role, true
	return x
}

// selectSource returns the selector for a change stream or a topic.
func selectSource(x *execution, source catalog.ID) *changeSelector {
	return &changeSelector{x: x, plan: func(c *planner.Context) (*physical.ChangeSelection, error) { return planner.SelectChanges(c, source) }}
}

// readEventsAs returns the next events of a change stream or a topic as a role sees them with its default
// settings. It does not wait for new events.
func (x *execution) readEventsAs(ctx context.Context, role string, req feed.EventRequest) (*feed.Events, error) {
	info := rpcclient.Session{User: role, Settings: backgroundSettings(x.g.deps.Catalog.Current().Committed().User(role))}
	selector := selectSource(x.g.newReaderExecution(info, "", ""), req.Source)
	selector.member = x
	return x.g.deps.Feed.ReadEvents(ctx, selector, req)
}

// Select implements feed.Selector.
func (s *changeSelector) Select(ctx context.Context) (*physical.ChangeSelection, error) {
	x := s.x
	if ctx.Value(evaluatingKey{}) != nil {
		return nil, dberr.New(dberr.FeatureNotSupported, "a function that is applied to changes cannot itself read changes")
	}
	if err := x.g.deps.Lease.Check(); err != nil {
		return nil, err
	}
	x.view.useSnapshot(x.g.deps.Catalog.Current())
	if s.sel != nil && s.sel.Snapshot == x.view.snap {
		return s.sel, nil
	}
	if err := x.requireRole(); err != nil {
		return nil, err
	}
	var sel *physical.ChangeSelection
	p, _, err := x.view.planBy(ctx, func(c *planner.Context) (_ *physical.Prepared, err error) {
		if sel, err = s.plan(c); err != nil {
			return nil, err
		}
		return sel.Plan, nil
	})
	if err == nil {
		err = x.authorizePlan(p)
	}
	if err == nil && !s.logged {
		s.logged, err = true, cmp.Or(s.member, x).logUse(ctx, p.Command, x.auditedTables(sourceTables(sel), false), false)
	}
	if err != nil {
		return nil, err
	}
	s.sel = sel
	return sel, nil
}

// sourceTables returns the tables or the topic whose data a selection returns.
func sourceTables(sel *physical.ChangeSelection) (tables []plan.Table) {
	if sel.Topic != nil {
		return []plan.Table{{ID: sel.Topic.ID}}
	}
	for _, t := range sel.Tables {
		if t.Table != nil {
			tables = append(tables, plan.Table{ID: t.Table.ID})
		}
	}
	return tables
}

// Evaluate implements feed.Selector.
func (s *changeSelector) Evaluate(ctx context.Context, do func(*expr.Ctx) error) error {
	x, p := s.x, s.sel.Plan
	// The context has no running statement, so that session-level advisory locks are refused.
	ctx = context.WithValue(context.WithValue(ctx, runningKey{}, (*running)(nil)), evaluatingKey{}, true)
	if len(p.Subplans) == 0 && !p.Shape.Calls && !p.Shape.Nests { // The expressions need no transaction.
		params, err := x.bindParams(p, s.params)
		if err != nil {
			return err
		}
		return do(x.evalContext(ctx, params))
	}
	s.sel.Evaluator.Do = do
	err := x.runPlan(ctx, p, s.params)
	if errors.Is(err, error(errReplan)) || errors.Is(err, error(errIndexTooNew)) {
		return dberr.Wrap(err, dberr.SerializationFailure, "could not serialize access: a table that a row policy reads was altered")
	}
	return err
}
