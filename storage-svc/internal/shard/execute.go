package shard

import (
	"context"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/value"
	"nodedb.internal/services/wire"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// within adds the request's deadline where ctx has none that is about as early: a timer
// costs as much as a point read. At MaxTimeoutMS there is none but the transport's.
func within(ctx context.Context, req *wire.ExecuteRequest) (context.Context, context.CancelFunc) {
	if req.TimeoutMS > 0 && req.TimeoutMS < wire.MaxTimeoutMS {
		limit := time.Duration(req.TimeoutMS) * time.Millisecond
		if t, ok := ctx.Deadline(); !ok || time.Until(t) > limit+time.Second {
			return context.WithTimeout(ctx, limit)
		}
	}
	return ctx, func() {}
}

// Execute carries out one operation.
func (s *Shard) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	ctx, cancel := within(ctx, req)
	defer cancel()
	switch op := req.Op.(type) {
	case *plan.Truncate:
		t, err := s.table(ctx, op.Table)
		if err != nil {
			return nil, err
		}
		lower, upper := mvcc.CollectionSpan(s.id, op.Table.ID)
		switch t.Desc().Life {
		case catalog.Dropping:
			return s.purge(ctx, req, lower, upper, plan.Table{})
		case catalog.Building:
			return s.purge(ctx, req, lower, upper, op.Table)
		}
		return s.write(ctx, req, sink)
	case *plan.DropIndex:
		if err := s.unused(ctx, op.Collection, op.Index); err != nil {
			return nil, err
		}
		lower, upper := mvcc.IndexSpan(s.id, op.Collection, op.Index, nil, nil)
		return s.purge(ctx, req, lower, upper, plan.Table{})
	case *plan.Owners:
		return s.owners(ctx, req, op, sink)
	case *plan.DropKeys:
		if err := s.unclaimed(op.Keys); err != nil {
			return nil, err
		}
		lower, upper := mvcc.CollectionSpan(s.id, op.Keys)
		return s.purge(ctx, req, lower, upper, plan.Table{})
	case *plan.DrawValues:
		s.grant(op.Table.ID, op.Gateway)
		return s.write(ctx, req, sink)
	case *plan.ReadSequence:
		return s.readSequence(ctx, req, op, sink)
	case *plan.SetSequence:
		return s.setSequence(ctx, req, op, sink)
	case *plan.Size:
		return s.size(ctx, req, op, sink)
	case *plan.Statistics:
		return s.statistics(ctx, req, op, sink)
	case *plan.BackfillKeys:
		return s.write(ctx, req, sink)
	case *plan.BackfillIndex:
		return s.backfill(ctx, req, op, sink)
	case *plan.Prepare:
		return s.prepare(ctx, req, op)
	case *plan.Commit:
		return s.commitOp(ctx, req, op)
	case *plan.Decide:
		return s.decide(ctx, req, op)
	case *plan.Resolve:
		return s.resolve(ctx, req, op)
	case *plan.Inquire:
		return s.inquire(ctx, req, op)
	case *plan.Settle:
		return s.settle(ctx, req, op, sink)
	case *plan.Locking:
		return s.locking(ctx, req, op, sink)
	case *plan.Renew:
		return s.renew(req, op)
	case *plan.Release:
		return s.release(req, op)
	case *plan.Floor:
		return s.raiseFloor(ctx, req, op)
	}
	switch a := req.Op.About(); a.Class {
	case plan.Reads:
		if engine.Own(&a) {
			return s.query(ctx, req, &a, sink)
		}
		return s.read(ctx, req, sink)
	case plan.Locks, plan.Writes, plan.Removes:
		return s.write(ctx, req, sink)
	}
	return nil, dberr.New(dberr.FeatureNotSupported, "operation %T is not supported by storage", req.Op)
}

// unused refuses to purge what is no index, or one that is read. It waits a
// little for the catalog, which may be behind.
func (s *Shard) unused(ctx context.Context, coll, index catalog.ID) error {
	if coll == 0 || index == 0 || index+1 == 0 {
		return dberr.New(dberr.Internal, "%d of collection %d is no index", index, coll)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for snap := s.opts.Catalog.Current(); ; {
		d := snap.Collection(coll)
		if d == nil {
			return nil
		}
		x := d.Index(index)
		if x == nil || x.State != catalog.Public {
			return nil
		}
		var err error
		if snap, err = s.opts.Catalog.Newer(ctx, snap.Version); err != nil {
			return dberr.New(dberr.ObjectInUse, "index %q is in use", x.Name)
		}
	}
}

// unclaimed refuses to remove claims that an index still uses.
func (s *Shard) unclaimed(keys catalog.ID) error {
	for _, c := range s.opts.Catalog.Current().AllCollections() {
		if c.ID == keys {
			return dberr.New(dberr.Internal, "%d is no index's keys", keys)
		}
		for i := range c.Indexes {
			if x := &c.Indexes[i]; x.Keys == keys && c.Life == catalog.InUse && x.State == catalog.Public {
				return dberr.New(dberr.ObjectInUse, "index %q is in use", x.Name)
			}
		}
	}
	return nil
}

// purge removes a span for good, of a collection or an index that nothing reads
// or writes any more. A table that is being built is given as building: the same
// entry makes its version the floor, so that nothing comes after it that was written
// by a version before. Each version purges once: a request that is late, or repeated,
// must not remove what was written since.
func (s *Shard) purge(ctx context.Context, req *wire.ExecuteRequest, lower, upper []byte, building plan.Table) (*wire.ExecuteReply, error) {
	cmd, removed, err := s.tryPurge(req, lower, upper, building)
	for removed != nil {
		select {
		case <-removed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		cmd, removed, err = s.tryPurge(req, lower, upper, building)
	}
	if err != nil {
		return nil, err
	}
	if err := s.waitFor(ctx, cmd, true); err != nil {
		return nil, err
	}
	return s.reply(), nil
}

// tryPurge queues the removal, or returns what is closed once it can be tried again.
func (s *Shard) tryPurge(req *wire.ExecuteRequest, lower, upper []byte, building plan.Table) (*command, <-chan struct{}, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(req); err != nil {
		return nil, nil, err
	}
	if building.ID != 0 {
		if err := s.checkFloor(building.ID, building.Version); err != nil {
			return nil, nil, err
		}
		if s.floors[building.ID] == building.Version {
			return s.settled(s.number), nil, nil
		}
	}
	// What a large transaction has written would come back as versions.
	if removed := s.moving(mvcc.CollectionOf(lower)); removed != nil {
		return nil, removed, nil
	}
	ent, err := s.open()
	if err != nil {
		return nil, nil, err
	}
	if building.ID != 0 {
		s.setFloor(ent, building.ID, building.Version)
	}
	before := len(ent.data)
	ent.data = appendDeleteRange(ent.data, mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper))
	s.queued += int64(len(ent.data) - before)
	cmd := newCommand()
	s.submit(ent, cmd)
	return cmd, nil, nil
}

// backfillRows is how many rows a backfill looks at if the request does not say.
const backfillRows = 1000

// backfillBytes bounds the rows that a backfill keeps.
const backfillBytes = 4 << 20

// backfill adds the entries of some old rows to an index. A transaction that the request names has
// the table to itself: the rows are those that it sees.
func (s *Shard) backfill(ctx context.Context, req *wire.ExecuteRequest, op *plan.BackfillIndex, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	t, err := s.table(ctx, op.Table)
	if err != nil {
		return nil, err
	}
	sc := scopeOf(op, s.id)
	view, err := s.view(ctx, req, op.Table, sc)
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
			if size += len(v.Value); size > backfillBytes {
				most = int64(len(prefixes))
			}
		}
		return true, nil
	})
	if closeErr := view.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return nil, err
	}
	c := s.env(ctx, req)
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

// backfillEach adds entries row by row, where some row is locked: waiting for it
// while holding others could end in a deadlock.
func (s *Shard) backfillEach(ctx context.Context, req *wire.ExecuteRequest, t engine.Table, op *plan.BackfillIndex,
	prefixes [][]byte, vshards []uint16) (reply *wire.ExecuteReply, err error) {
	c := s.env(ctx, req)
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
