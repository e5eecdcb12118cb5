package shard

import (
	"context"
	"errors"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/engines"
)

// query runs an engine-specific read.
func (rd *reads) query(ctx context.Context, req *wire.ExecuteRequest, a *plan.About, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	q, err := rd.newQuery(ctx, req, a)
	if err != nil {
		return nil, err
	}
	return rd.runQuery(ctx, req, a, q, sink)
}

// newQuery asks the engine to prepare the request's operation, which a describes.
func (rd *reads) newQuery(ctx context.Context, req *wire.ExecuteRequest, a *plan.About) (engine.Query, error) {
	t, err := rd.s.tableFor(ctx, a.Table)
	if err != nil {
		return nil, err
	}
	if err := engines.Check(a, t.Desc()); err != nil {
		return nil, err
	}
	return t.Query(req.Op, rd.s.id, req.Now)
}

// runQuery pins the view that q needs and passes q's batches to sink.
func (rd *reads) runQuery(ctx context.Context, req *wire.ExecuteRequest, a *plan.About, q engine.Query,
	sink func(*value.Batch) error) (reply *wire.ExecuteReply, err error) {
	s := rd.s
	sc := scope{coll: a.Table.ID, keys: q.Keys()}
	if sc.keys == nil {
		sc.span = engine.SpanOf(a, s.id)
	}
	view, err := rd.view(ctx, req, a.Table, sc)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, q.Close(), view.Close()) }()
	for seen := (engine.Shard{ID: s.id, View: view, Span: sc.span, Last: catalog.VShards - 1}); ; {
		b, err := q.Next(ctx, seen)
		switch {
		case err != nil:
			return nil, err
		case b == nil:
			return s.newReply(), nil
		case sink != nil:
			if err := sink(b); err != nil {
				return nil, err
			}
		}
	}
}
