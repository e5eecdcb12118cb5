package shard

import (
	"context"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// readKeyOwners reads unique-key entries, with the same visibility rules as a read of rows.
func (rd *reads) readKeyOwners(ctx context.Context, req *wire.ExecuteRequest, op *plan.Owners, sink func(*value.Batch) error) (reply *wire.ExecuteReply, err error) {
	s := rd.s
	t, err := s.tableFor(ctx, op.Table)
	if err != nil {
		return nil, err
	}
	x := t.Desc().Index(op.Index)
	if x == nil || !x.Unique {
		return nil, dberr.New(dberr.SchemaChanged, "unique index %d is gone", op.Index)
	}
	sc := keyScope(x.Keys, op.Keys, s.id)
	view, err := rd.view(ctx, req, op.Table, sc)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	b := value.NewBatch([]value.Type{value.Of(value.Bytea), value.Of(value.Bytea)}, len(op.Keys))
	for i, prefix := range sc.keys {
		v, err := view.Get(prefix)
		if err != nil {
			return nil, err
		}
		if v.Exists() {
			b.AppendRow([]value.Value{value.NewString(value.Bytea, string(op.Keys[i].Key)), value.NewString(value.Bytea, string(v.Payload()))})
		}
	}
	if b.N > 0 {
		if err := sink(b); err != nil {
			return nil, err
		}
	}
	return s.newReply(), nil
}
