package shard

import (
	"cmp"
	"context"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// ReadTogether executes a small read across the shards in req.Together. This process must be the
// leader of all of them.
func ReadTogether(ctx context.Context, shards []*Shard, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	if req.ReadTS == 0 {
		return nil, dberr.New(dberr.Internal, "a read of %d shards has no timestamp", len(shards))
	}
	ctx, cancel := withRequestTimeout(ctx, req)
	defer cancel()
	return shards[0].reads.read(ctx, req, sink, shards...)
}

// openViews calls reads.view for each of the shards that are read together. The caller must close the
// views in seen, even after an error.
func openViews(ctx context.Context, shards []*Shard, req *wire.ExecuteRequest, seen []engine.Shard) (err error) {
	if err := confirmAll(ctx, shards, req.ReadTS); err != nil {
		return err
	}
	a := req.Op.About()
	for i, s := range shards {
		p, one := &req.Together[i], *req
		one.Shard, one.Epoch, one.Txn.Statement = p.Shard, p.Epoch, p.Statement
		if p.Statement == 0 {
			one.Txn = wire.Txn{}
		}
		sc := scope{coll: a.Table.ID, confirmed: true, query: true, allRows: req.Op.Kind() == plan.KindSearch}
		if a.Scans {
			sc.span = engine.SpanOf(&a, s.id)
		}
		for _, k := range a.Keys {
			if p.First <= k.VShard && k.VShard <= p.Last {
				sc.keys = append(sc.keys, mvcc.AppendRow(nil, s.id, sc.coll, k.Key))
			}
		}
		seen[i] = engine.Shard{ID: s.id, Span: sc.span, First: p.First, Last: p.Last}
		if seen[i].View, err = s.reads.view(ctx, &one, a.Table, sc); err != nil {
			return err
		}
	}
	return nil
}

// confirmAll confirms the leadership of all shards and checks that ts was issued, within one round
// trip. The gateway got ts from the oracle before it sent the request, so ts predates the
// confirmations.
func confirmAll(ctx context.Context, shards []*Shard, ts uint64) error {
	errs := make([]error, len(shards)+1)
	var wg sync.WaitGroup
	for i, s := range shards {
		if s.group.IsOnlyVoter() {
			errs[i] = s.group.Confirm(ctx)
		} else {
			wg.Go(func() { errs[i] = s.group.Confirm(ctx) })
		}
	}
	errs[len(shards)] = shards[0].reads.checkIssued(ctx, ts)
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	var issued uint64 // A timestamp that the first shard knows to be issued is issued for all shards.
	for _, s := range shards {
		s.mu.Lock()
		s.stamps.recordIssued(issued)
		issued = s.stamps.issued
		s.mu.Unlock()
	}
	return nil
}
