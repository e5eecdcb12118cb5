package executor

import (
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	state "nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// Sequences gives a gateway access to sequences: to its cache of allocated values, and to the
// shards that store each sequence's state.
type Sequences struct {
	Cache   *sequence.Cache
	Storage *SequenceStorage
}

// Set sets the value of a sequence. Values that were cached earlier are no longer issued.
func (s Sequences) Set(ctx context.Context, by wire.Principal, id catalog.ID, last int64, called bool) error {
	return s.invalidateCache(ctx, id, s.Storage.Set(ctx, by, id, last, called))
}

// Keep applies a sequence's new options at its current value. Like Set, it invalidates cached
// values.
func (s Sequences) Keep(ctx context.Context, id catalog.ID) error {
	return s.invalidateCache(ctx, id, s.Storage.Keep(ctx, id))
}

// invalidateCache discards the cached values of older epochs, unless the change failed with err.
func (s Sequences) invalidateCache(ctx context.Context, id catalog.ID, err error) error {
	if err != nil {
		return err
	}
	at, err := s.Storage.State(ctx, id)
	if err != nil {
		return err
	}
	s.Cache.Learn(id, at.Epoch)
	return nil
}

// SequenceStorage sends a gateway's requests to the shards that store sequences.
type SequenceStorage struct {
	Router  *router.Router
	Catalog *catalog.Follower
	Gateway string
}

var _ sequence.Allocator = (*SequenceStorage)(nil)

// Allocate reserves count values. With a count of 0, it only confirms that the gateway's cached
// values are still valid.
func (s *SequenceStorage) Allocate(ctx context.Context, id catalog.ID, count int64) (r sequence.Range, err error) {
	if count == 0 {
		st, err := s.readState(ctx, id, s.Gateway)
		return sequence.Range{Epoch: st.Epoch, Stamp: st.Stamp}, err
	}
	err = s.send(ctx, wire.Principal{}, id, func(t plan.Table) plan.Op {
		return &plan.DrawValues{Table: t, Gateway: s.Gateway, Count: count}
	}, func(row []value.Value) {
		r = sequence.Range{First: row[0].Int(), Step: row[1].Int(), Count: row[2].Int(), Epoch: uint64(row[3].Int()), Stamp: uint64(row[4].Int())}
	})
	return r, err
}

// ReturnUnused returns the unused values of the most recently allocated range.
func (s *SequenceStorage) ReturnUnused(ctx context.Context, id catalog.ID, rest sequence.Unused) error {
	return s.send(ctx, wire.Principal{}, id, func(t plan.Table) plan.Op { return &plan.ReturnValues{Table: t, Unused: rest} }, nil)
}

// State returns the current state of a sequence.
func (s *SequenceStorage) State(ctx context.Context, id catalog.ID) (state.State, error) {
	return s.readState(ctx, id, "")
}

func (s *SequenceStorage) readState(ctx context.Context, id catalog.ID, gateway string) (st state.State, err error) {
	err = s.send(ctx, wire.Principal{}, id, func(t plan.Table) plan.Op { return &plan.ReadSequence{Table: t, Gateway: gateway} }, func(row []value.Value) {
		st = state.State{Last: row[0].Int(), Called: row[1].Bool(), Epoch: uint64(row[2].Int()), Stamp: uint64(row[3].Int())}
	})
	return st, err
}

// Set sets the value of a sequence. If the response is lost, the outcome is unknown. The request
// must not be repeated, because other gateways may have allocated values in between.
func (s *SequenceStorage) Set(ctx context.Context, by wire.Principal, id catalog.ID, last int64, called bool) error {
	return s.send(ctx, by, id, func(t plan.Table) plan.Op {
		return &plan.SetSequence{Table: t, Gateway: s.Gateway, Last: last, Called: called}
	}, nil)
}

// Keep makes the new options of a sequence apply from its current value.
func (s *SequenceStorage) Keep(ctx context.Context, id catalog.ID) error {
	return s.send(ctx, wire.Principal{}, id, func(t plan.Table) plan.Op { return &plan.SetSequence{Table: t, Gateway: s.Gateway, Keep: true} }, nil)
}

// send sends an operation for the newest known version of a sequence, and retries if the schema has
// changed.
func (s *SequenceStorage) send(ctx context.Context, by wire.Principal, id catalog.ID, make func(plan.Table) plan.Op, row func([]value.Value)) error {
	for snap := s.Catalog.Current(); ; {
		c := snap.Collection(id)
		if c == nil || c.Life != catalog.InUse {
			return dberr.New(dberr.UndefinedTable, "could not open relation with OID %d", id)
		}
		op := make(plan.Table{ID: id, Version: c.Version})
		parts, err := router.Split(snap, op, nil)
		if err != nil {
			return err
		}
		_, err = s.Router.Send(ctx, &parts[0], &wire.ExecuteRequest{By: by}, func(b *value.Batch) error {
			if row != nil && b.N > 0 {
				row(b.Row(nil, 0))
			}
			return nil
		})
		if !errors.Is(err, dberr.SchemaChanged) {
			return err
		}
		if snap, err = s.Catalog.Newer(ctx, snap.Version); err != nil {
			return err
		}
	}
}
