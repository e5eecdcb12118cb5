package jobs

import (
	"context"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// sequenceAllocator implements nextval() for a job. It allocates values from the shards as a gateway does, and
// never sets a sequence. A repeated attempt or a deposed leader therefore leaves at most a gap.
type sequenceAllocator struct {
	e      *Engine
	wanted int64 // number of values to allocate when none is left
	left   map[uint32]sequence.Range
}

var _ expr.Sequences = (*sequenceAllocator)(nil)

func newSequenceAllocator(e *Engine) sequenceAllocator {
	return sequenceAllocator{e: e, left: map[uint32]sequence.Range{}}
}

// Next returns the next value of a sequence.
func (d *sequenceAllocator) Next(ctx context.Context, oid uint32) (v int64, err error) {
	r := d.left[oid]
	for pause := (retryDelay{}); r.Count == 0; {
		if r, err = d.allocateRange(ctx, catalog.ID(oid)); errors.Is(err, dberr.ShardMoved) || errors.Is(err, dberr.SchemaChanged) {
			pause.wait(ctx)
		} else if err != nil {
			return 0, err
		}
	}
	v = r.Cut(1).First
	d.left[oid] = r
	return v, nil
}

func (d *sequenceAllocator) allocateRange(ctx context.Context, id catalog.ID) (r sequence.Range, err error) {
	s := d.e.deps.Group.State().Catalog
	c, sh := s.Collection(id), s.ShardOf(plan.SequenceVShard(id))
	switch {
	case c == nil || c.Life == catalog.Dropping:
		return r, dberr.New(dberr.UndefinedTable, "could not open relation with OID %d", id)
	case !c.IsSequence():
		return r, dberr.New(dberr.WrongObjectType, "%q is not a sequence", c.Name)
	case sh == nil:
		return r, dberr.New(dberr.NoLeader, "there is no shard map yet")
	}
	err = d.e.executeOnShard(ctx, *sh, &plan.DrawValues{Table: planTable(c), Count: d.wanted}, 0, nil, func(b *value.Batch) error {
		if b.Len() > 0 {
			row := b.Row(nil, 0)
			r = sequence.Range{First: row[0].Int(), Step: row[1].Int(), Count: row[2].Int()}
		}
		return nil
	})
	if err == nil && r.Count == 0 {
		err = c.Sequence.Exhausted(c.Name)
	}
	return r, err
}

var errNoSession = dberr.New(dberr.FeatureNotSupported, "nextval() is the only sequence function that can fill a new column")

// Current always fails, because a job has no session.
func (*sequenceAllocator) Current(uint32) (int64, error) { return 0, errNoSession }

// Last always fails, because a job has no session.
func (*sequenceAllocator) Last() (int64, error) { return 0, errNoSession }

// Set always fails, because a job must not set a sequence.
func (*sequenceAllocator) Set(context.Context, uint32, int64, bool) error { return errNoSession }

// LastAllocated always fails, because a job supports only nextval().
func (*sequenceAllocator) LastAllocated(context.Context, uint32) (int64, bool, error) {
	return 0, false, errNoSession
}
