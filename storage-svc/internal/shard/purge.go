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

// checkIndexUnused returns an error unless the ID is a valid index ID that queries no longer use. It waits
// briefly for the local catalog, which may be stale.
func (cl *cleaner) checkIndexUnused(ctx context.Context, coll, index catalog.ID) error {
	if coll == 0 || index == 0 || index+1 == 0 {
		return dberr.New(dberr.Internal, "ID %d of collection %d is not an index", index, coll)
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

// checkKeysUnused returns an error if an index still uses these unique-key entries.
func (cl *cleaner) checkKeysUnused(keys catalog.ID) error {
	for _, c := range cl.s.opts.Catalog.Current().AllCollections() {
		if c.ID == keys {
			return dberr.New(dberr.Internal, "ID %d is a collection, not the unique-key entries of an index", keys)
		}
		for i := range c.Indexes {
			if x := &c.Indexes[i]; x.Keys == keys && c.Life == catalog.InUse && x.State == catalog.Public {
				return dberr.New(dberr.ObjectInUse, "index %q is in use", x.Name)
			}
		}
	}
	return nil
}

// purge permanently removes the key range of a collection or index that is no longer read or
// written.
//
// For a table that is being built, the caller passes building. The same entry then makes that
// version the minimum schema version, so that no write under an earlier version can follow the
// purge. Each version is purged only once, because a delayed or repeated request must not remove
// rows that were written since.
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
	return cl.s.newReply(), nil
}

// tryPurge queues the removal, or returns a channel that is closed when it can be retried.
func (cl *cleaner) tryPurge(req *wire.ExecuteRequest, lower, upper []byte, building plan.Table) (*command, <-chan struct{}, error) {
	s := cl.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, err
	}
	if building.ID != 0 {
		if err := s.floors.checkPlanVersion(building.ID, building.Version); err != nil {
			return nil, nil, err
		}
		if s.floors.of[building.ID] == building.Version {
			return s.proposer.whenAllApplied(), nil, nil
		}
	}
	// The conversion of a committed spill area would restore its rows after the purge.
	if removed := s.areas.moveDone(mvcc.CollectionOf(lower)); removed != nil {
		return nil, removed, nil
	}
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return nil, nil, err
	}
	if building.ID != 0 {
		s.floors.set(ent, building.ID, building.Version)
	}
	s.engines.forgetCollection(mvcc.CollectionOf(lower))
	s.proposer.deleteRange(ent, mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper))
	ent.then = append(ent.then, s.changes.recordShrinking) // The collection may be a topic.
	cmd := newCommand()
	s.proposer.submit(ent, cmd)
	return cmd, nil, nil
}
