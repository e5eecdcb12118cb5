package shard

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// serveSize responds with the size in bytes of an index, a table's rows, or the whole shard.
func (s *Shard) serveSize(ctx context.Context, req *wire.ExecuteRequest, op *plan.Size, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s.mu.Lock()
	err := s.lead.checkRequest(req)
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	lower, upper := mvcc.ShardSpan(s.id)
	switch d := s.opts.Catalog.Current().Collection(op.Collection); {
	case op.Collection == 0:
		err = s.writeBehind(ctx)
	case d != nil && op.Index == 0 && engines.Stateful(d) != nil:
		lower, upper = engines.Stateful(d).Bounds(s.id, op.Collection)
		err = s.writeBehind(ctx)
	default:
		lower, upper = mvcc.IndexSpan(s.id, op.Collection, op.Index, nil, nil)
		lower, upper = mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper)
	}
	if err != nil {
		return nil, err
	}
	n, err := s.db.Size(ctx, lower, upper)
	if op.Index != 0 {
		n += s.feed.Share(op.Collection, op.Index)
	}
	if err == nil && sink != nil {
		b := value.NewBatch([]value.Type{value.Of(value.Int8)}, 1)
		b.AppendRow([]value.Value{value.NewInt(value.Int8, n)})
		err = sink(b)
	}
	if err != nil {
		return nil, err
	}
	return s.newReply(), nil
}
