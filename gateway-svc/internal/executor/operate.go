package executor

import (
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/operation"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// errCollectionAltered means that the SQL of an operation was generated for an older version of its
// collection.
var errCollectionAltered = dberr.New(dberr.SchemaChanged, "the collection was altered")

// runOperation runs the request's operation. If an earlier attempt executed it, settled is the outcome.
func (x *execution) runOperation(ctx context.Context, settled *txn.ResolvedOutcome) (err error) {
	if err := x.enterBlock(); err != nil {
		return err
	}
	if x.isIngest() {
		return x.runIngest(ctx)
	}
	for range x.g.cfg.Replans + 1 {
		if err = x.operateOnce(ctx, settled); !errors.Is(err, error(errCollectionAltered)) {
			break
		}
	}
	return withoutPosition(err)
}

// withoutPosition removes the position from an error in a statement that the client has not seen.
func withoutPosition(err error) error {
	if e, ok := dberr.As(err); ok && e.Position > 0 {
		bare := *e
		bare.Position = 0
		return &bare
	}
	return err
}

func (x *execution) operateOnce(ctx context.Context, settled *txn.ResolvedOutcome) error {
	c, err := x.view.resolveTable(ctx, ast.Name{Schema: x.req.Operation.Schema, Name: x.req.Operation.Collection})
	if err != nil {
		return err
	}
	st, err := operation.New(x.req.Operation, c)
	if err != nil {
		return err
	}
	var params []value.Value
	plan := func() (*physical.Prepared, error) {
		p, err := x.view.planFor(ctx, st.SQL, nil, nil, params)
		if now := x.view.snap.Collection(c.ID); now == nil || now.Version != c.Version {
			return nil, errCollectionAltered
		} else if err != nil {
			return nil, err
		}
		return st.Plan(p)
	}
	p, err := plan()
	if err != nil {
		return err
	}
	env := x.evalContext(ctx, nil).TextEnv()
	if params, err = st.Params(p.Params, env); err != nil {
		return err
	}
	answer := st.Response(x.sink, env)
	x.text, x.sink, x.described = st.SQL, answer, false
	if settled != nil {
		err = x.replayPlan(ctx, p, params, settled)
	} else {
		err = x.planAndRun(ctx, plan, params)
	}
	if x.sink = answer.Sink; err == nil {
		x.res.Tag, err = answer.Send(x.res.Tag)
	}
	return err
}
