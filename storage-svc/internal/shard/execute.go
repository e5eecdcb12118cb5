package shard

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// withRequestTimeout applies the request's timeout to ctx, unless ctx already has a deadline that is about as
// early. The check is worthwhile because a timer costs as much as a point read. With MaxTimeoutMS,
// only the transport's deadline applies.
func withRequestTimeout(ctx context.Context, req *wire.ExecuteRequest) (context.Context, context.CancelFunc) {
	if req.TimeoutMS > 0 && req.TimeoutMS < wire.MaxTimeoutMS {
		limit := time.Duration(req.TimeoutMS) * time.Millisecond
		if t, ok := ctx.Deadline(); !ok || time.Until(t) > limit+time.Second {
			return context.WithTimeout(ctx, limit)
		}
	}
	return ctx, func() {}
}

// Execute executes one operation.
func (s *Shard) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	return s.ExecuteInterruptible(ctx, req, sink, nil)
}

// sendUnless passes a batch to sink, unless interrupted returns an error. interrupted may be nil.
func sendUnless(interrupted func() error, sink func(*value.Batch) error, b *value.Batch) error {
	if interrupted != nil {
		if err := interrupted(); err != nil {
			return err
		}
	}
	return sink(b)
}

// ExecuteInterruptible is Execute, except that it calls interrupted before each batch and fails with its
// error. A caller should use it instead of wrapping client in a closure: client is passed to stateful
// engines through an interface, so such a closure would cost every request an allocation.
func (s *Shard) ExecuteInterruptible(ctx context.Context, req *wire.ExecuteRequest, client func(*value.Batch) error, interrupted func() error) (*wire.ExecuteReply, error) {
	ctx, cancel := withRequestTimeout(ctx, req)
	defer cancel()
	var sink func(*value.Batch) error
	if client != nil {
		sink = func(b *value.Batch) error { return sendUnless(interrupted, client, b) }
	}
	switch op := req.Op.(type) {
	case *plan.Truncate:
		t, err := s.tableFor(ctx, op.Table)
		if err != nil {
			return nil, err
		}
		lower, upper := mvcc.CollectionSpan(s.id, op.Table.ID)
		switch t.Desc().Life {
		case catalog.Dropping:
			return s.cleaner.purge(ctx, req, lower, upper, plan.Table{})
		case catalog.Building:
			return s.cleaner.purge(ctx, req, lower, upper, op.Table)
		}
		return s.executeWrite(ctx, req, sink)
	case *plan.DropIndex:
		if err := s.cleaner.checkIndexUnused(ctx, op.Collection, op.Index); err != nil {
			return nil, err
		}
		lower, upper := mvcc.IndexSpan(s.id, op.Collection, op.Index, nil, nil)
		return s.cleaner.purge(ctx, req, lower, upper, plan.Table{})
	case *plan.Owners:
		return s.reads.readKeyOwners(ctx, req, op, sink)
	case *plan.DropKeys:
		if err := s.cleaner.checkKeysUnused(op.Keys); err != nil {
			return nil, err
		}
		lower, upper := mvcc.CollectionSpan(s.id, op.Keys)
		return s.cleaner.purge(ctx, req, lower, upper, plan.Table{})
	case *plan.DrawValues:
		s.leases.grant(op.Table.ID, op.Gateway)
		return s.executeWrite(ctx, req, sink)
	case *plan.ReadSequence:
		return s.leases.readSequence(ctx, req, op, sink)
	case *plan.SetSequence:
		return s.leases.setSequence(ctx, req, op, sink)
	case *plan.Size:
		return s.serveSize(ctx, req, op, sink)
	case *plan.Statistics:
		return s.statistics.serve(ctx, req, op, sink)
	case *plan.BackfillKeys:
		return s.executeWrite(ctx, req, sink)
	case *plan.BackfillIndex:
		return s.backfill(ctx, req, op, sink)
	case *plan.AwaitShadow:
		return s.awaitShadow(ctx, req, op, sink)
	case *plan.ReadChanges:
		return s.changes.read(ctx, req, op)
	case *plan.AwaitChanges:
		return s.changes.await(ctx, req, op)
	case *plan.TrimChanges:
		return s.changes.serveTrim(ctx, req, op)
	case *plan.Prepare:
		return s.prepared.prepare(ctx, req, op)
	case *plan.Commit:
		return s.txns.commitOp(ctx, req, op)
	case *plan.Decide:
		return s.records.decide(ctx, req, op)
	case *plan.Resolve:
		return s.prepared.resolve(ctx, req, op)
	case *plan.Inquire:
		return s.records.inquire(ctx, req, op)
	case *plan.Settle:
		return s.outcomes.resolveOutcome(ctx, req, op, sink)
	case *plan.Locking:
		return s.executeLocking(ctx, req, op, sink)
	case *plan.Renew:
		return s.txns.renew(req, op)
	case *plan.Release:
		return s.txns.release(req, op)
	case *plan.Floor:
		return s.floors.raise(ctx, req, op)
	}
	a := req.Op.About()
	if e := s.engines.stateFor(a.Engine); e != nil {
		return e.execute(ctx, req, &a, client, interrupted)
	}
	switch a.Class {
	case plan.Reads:
		if engine.Own(&a) {
			return s.reads.query(ctx, req, &a, sink)
		}
		return s.reads.read(ctx, req, sink)
	case plan.Locks, plan.Writes, plan.Removes:
		return s.executeWrite(ctx, req, sink)
	}
	return nil, dberr.New(dberr.FeatureNotSupported, "operation %T is not supported by storage", req.Op)
}
