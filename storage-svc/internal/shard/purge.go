package shard

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// unused refuses to purge what is no index, or one that is read. It waits a
// little for the catalog, which may be behind.
func (cl *cleaner) unused(ctx context.Context, coll, index catalog.ID) error {
	if coll == 0 || index == 0 || index+1 == 0 {
		return dberr.New(dberr.Internal, "%d of collection %d is no index", index, coll)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for snap := cl.s.opts.Catalog.Current(); ; {
		d := snap.Collection(coll)
		if d == nil {
			return nil
		}
		x := d.Index(index)
		if x == nil || x.State != catalog.Public {
			return nil
		}
		var err error
		if snap, err = cl.s.opts.Catalog.Newer(ctx, snap.Version); err != nil {
			return dberr.New(dberr.ObjectInUse, "index %q is in use", x.Name)
		}
	}
}

// unclaimed refuses to remove claims that an index still uses.
func (cl *cleaner) unclaimed(keys catalog.ID) error {
	for _, c := range cl.s.opts.Catalog.Current().AllCollections() {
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
func (cl *cleaner) purge(ctx context.Context, req *wire.ExecuteRequest, lower, upper []byte, building plan.Table) (*wire.ExecuteReply, error) {
	cmd, removed, err := cl.tryPurge(req, lower, upper, building)
	for removed != nil {
		select {
		case <-removed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		cmd, removed, err = cl.tryPurge(req, lower, upper, building)
	}
	if err != nil {
		return nil, err
	}
	if err := cl.s.proposer.waitFor(ctx, cmd, true); err != nil {
		return nil, err
	}
	return cl.s.reply(), nil
}

// tryPurge queues the removal, or returns what is closed once it can be tried again.
func (cl *cleaner) tryPurge(req *wire.ExecuteRequest, lower, upper []byte, building plan.Table) (*command, <-chan struct{}, error) {
	s := cl.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.check(req); err != nil {
		return nil, nil, err
	}
	if building.ID != 0 {
		if err := s.floors.check(building.ID, building.Version); err != nil {
			return nil, nil, err
		}
		if s.floors.of[building.ID] == building.Version {
			return s.proposer.allSettled(), nil, nil
		}
	}
	// What a large transaction has written would come back as versions.
	if removed := s.areas.moving(mvcc.CollectionOf(lower)); removed != nil {
		return nil, removed, nil
	}
	ent, err := s.proposer.open()
	if err != nil {
		return nil, nil, err
	}
	if building.ID != 0 {
		s.floors.set(ent, building.ID, building.Version)
	}
	s.engines.forget(mvcc.CollectionOf(lower))
	s.proposer.deleteRange(ent, mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper))
	cmd := newCommand()
	s.proposer.submit(ent, cmd)
	return cmd, nil, nil
}
