package shard

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// backfillRows is the number of rows that a backfill processes if the request sets no limit.
const backfillRows = 1000

// backfillBytes limits the size of the rows in one batch. Their entries in an inverted index can be
// ten times as large.
const backfillBytes = 1 << 20

// backfill adds index entries for one batch of existing rows. If the request names a transaction,
// that transaction has exclusive use of the table, and the backfill uses the rows that it sees.
func (s *Shard) backfill(ctx context.Context, req *wire.ExecuteRequest, op *plan.BackfillIndex, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	t, err := s.tableFor(ctx, op.Table)
	if err != nil {
		return nil, err
	}
	sc := scopeOf(op, s.id)
	view, err := s.reads.view(ctx, req, op.Table, sc)
	if err != nil {
		return nil, err
	}
	most := op.Rows
	if most <= 0 {
		most = backfillRows
	}
	var prefixes [][]byte
	var vshards []uint16
	var own []mvcc.Version
	more, size := false, 0
	err = engine.Walk(ctx, view, sc.span, s.id, op.Table.ID, func(prefix []byte, v mvcc.Version) (bool, error) {
		if int64(len(prefixes)) == most {
			more = true
			return false, nil
		}
		prefixes = append(prefixes, append([]byte(nil), prefix...))
		vshards = append(vshards, v.VShard())
		if req.Txn.ID != (plan.TxnID{}) {
			own = append(own, mvcc.Version{Value: append([]byte(nil), v.Value...)})
		}
		if size += len(v.Value); size > backfillBytes {
			most = int64(len(prefixes))
		}
		return true, nil
	})
	if closeErr := view.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return nil, err
	}
	c := s.newExprContext(ctx, req)
	w, err := t.Writer(op, s.id, c, req.Now)
	if err != nil {
		return nil, err
	}
	w.(engine.RowWriter).SetRows(prefixes, vshards, own)
	st := &statement{s: s, req: req, table: op.Table, w: w, result: w.Result(), versioned: true}
	reply, err := st.autocommit(ctx)
	if isBlocked(err) {
		reply, err = s.backfillEach(ctx, req, t, op, prefixes, vshards)
	}
	if err != nil {
		return nil, err
	}
	if sink != nil {
		b := value.NewBatch([]value.Type{value.Of(value.Bytea), value.Of(value.Int8)}, 1)
		after := value.Value{}
		if more {
			after = value.NewString(value.Bytea, string(mvcc.UserKey(prefixes[len(prefixes)-1])))
		}
		b.AppendRow([]value.Value{after, value.NewInt(value.Int8, int64(len(prefixes)))})
		if err := sink(b); err != nil {
			return nil, err
		}
	}
	return reply, nil
}

// backfillEach adds index entries one row at a time. It is used when a row of the batch is locked,
// because waiting for that row while holding locks on others could deadlock.
func (s *Shard) backfillEach(ctx context.Context, req *wire.ExecuteRequest, t engine.Table, op *plan.BackfillIndex,
	prefixes [][]byte, vshards []uint16) (reply *wire.ExecuteReply, err error) {
	c := s.newExprContext(ctx, req)
	for i := range prefixes {
		w, err := t.Writer(op, s.id, c, req.Now)
		if err != nil {
			return nil, err
		}
		w.(engine.RowWriter).SetRows(prefixes[i:i+1], vshards[i:i+1], nil)
		st := &statement{s: s, req: req, table: op.Table, w: w, result: w.Result(), versioned: true}
		if reply, err = st.autocommit(ctx); isBlocked(err) {
			reply, err = st.run(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return reply, nil
}
