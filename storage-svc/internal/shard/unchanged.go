package shard

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// unchanged validates a read of a SERIALIZABLE transaction. It fails unless the read finds the same
// versions at the transaction's snapshot and at req.ReadTS, its intended commit timestamp. Like any
// read, it forces later writes above that timestamp. It needs no state that a leader change or a
// split would lose.
//
// If two prepared transactions have each written what the other has read, the older one waits and
// the younger one fails.
func (rd *reads) unchanged(ctx context.Context, req *wire.ExecuteRequest) (*wire.ExecuteReply, error) {
	s := rd.s
	for {
		p, err := rd.compare(ctx, req)
		if err != nil {
			return nil, err
		}
		if p == nil {
			return s.newReply(), nil
		}
		if _, err := s.prepared.fetchOutcome(ctx, p, bytes.Compare(req.Txn.ID[:], p.id[:]) < 0); err != nil {
			return nil, err
		}
		s.mu.Lock()
		undecided := p.ending == 0 && s.prepared.byID[p.id] == p
		s.mu.Unlock()
		if undecided {
			return nil, errReadChanged()
		}
	}
}

func errReadChanged() error {
	return dberr.New(dberr.SerializationFailure, "could not serialize access due to read/write dependencies among transactions").
		WithDetail("Another transaction has changed rows that this one has read.").
		WithHint("The transaction might succeed if retried.")
}

// compare performs the check of unchanged against the decided transactions. If the result depends
// on an undecided transaction, compare returns that transaction.
func (rd *reads) compare(ctx context.Context, req *wire.ExecuteRequest) (_ *prepared, err error) {
	s := rd.s
	table := req.Op.About().Table
	t, err := s.tableFor(ctx, table)
	if err != nil {
		return nil, err
	}
	r, err := t.Reader(req.Op, s.newExprContext(ctx, req), req.Now)
	if err != nil {
		return nil, err
	}
	var undecided []doubt
	var seen [2]engine.Shard
	sc := scopeOf(req.Op, s.id)
	sc.doubts = &undecided
	for i, ts := range [...]uint64{req.Txn.Snapshot, req.ReadTS} {
		seen[i] = engine.Shard{ID: s.id, Span: sc.span}
		if seen[i].View, err = rd.view(ctx, &wire.ExecuteRequest{Shard: req.Shard, Epoch: req.Epoch, ReadTS: ts}, table, sc); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, seen[i].View.Close()) }()
		sc.confirmed = true
	}
	if row, err := r.Differs(ctx, seen); err != nil {
		return nil, err
	} else if row != nil {
		return nil, errReadChanged()
	}
	undecided = slices.DeleteFunc(undecided, func(d doubt) bool { return d.id == req.Txn.ID })
	if len(undecided) == 0 {
		return nil, nil
	}
	// No two undecided transactions have written the same row. So if all their intents together do
	// not change the result, no subset does.
	intents, writer := &mvcc.Layer{}, map[string]*prepared{}
	for _, d := range undecided {
		if d.large {
			return d.prepared, nil
		}
		for _, w := range d.writes {
			if w.val != nil {
				intents.Put(w.prefix, mvcc.Version{TS: mvcc.Newest, Value: w.val})
				writer[string(w.prefix)] = d.prepared
			}
		}
	}
	seen[1].View.Under(intents)
	row, err := r.Differs(ctx, seen)
	if row != nil && writer[string(row)] == nil {
		return nil, errReadChanged()
	}
	return writer[string(row)], err
}

// doubt is an undecided transaction that a view omits, although it may commit below the view's
// timestamp.
type doubt struct {
	*prepared
	large bool // It has spilled writes in addition to its intents.
}

// recordUndecided records the transactions that a read would otherwise have to inquire about. Caller holds
// Shard.mu.
func (sc *scope) recordUndecided(ps []*prepared) {
	*sc.doubts = nil
	for _, p := range ps {
		*sc.doubts = append(*sc.doubts, doubt{p, p.tx.area != nil})
	}
}
