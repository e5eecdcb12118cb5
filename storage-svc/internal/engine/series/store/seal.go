package store

import (
	"bytes"
	"context"
	"math"

	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

// step is the state of one call of Seal, Merge or ApplyMarker.
type step struct {
	blockWriter
	markers markers
	block   block
	// loaded is about the number of bytes that the step has decoded or added to its change.
	loaded int
}

// newStep loads the markers. The view must show only applied writes.
func (s Source) newStep() (*step, error) {
	list, err := s.loadMarkers(math.MinInt64, math.MaxInt64)
	st := &step{blockWriter: blockWriter{source: &s}, markers: list, block: block{source: &s}}
	if len(list) > 0 {
		st.markerStamp = list[len(list)-1].stamp
	}
	return st, err
}

// finish returns the change of the step, or nil if it is empty.
func (st *step) finish(err error) (*Change, error) {
	if err != nil || len(st.change.Delete) == 0 {
		return nil, err
	}
	change := st.change // The copy lets the collector free the buffers of the step.
	return &change, nil
}

// keyBytes is about what one key adds to a change, apart from its payload.
const keyBytes = 64

// Seal turns the oldest batches of a slice into a new run. It returns nil if the slice has no batches.
func (s Source) Seal(ctx context.Context, slice uint32) (*Change, error) {
	st, err := s.newStep()
	if err == nil {
		err = st.seal(ctx, slice)
	}
	return st.finish(err)
}

func (st *step) seal(ctx context.Context, slice uint32) error {
	var (
		s     = st.source
		rows  table
		batch batchDecoder
		run   uint64
	)
	err := s.walk(s.batchSpan(slice), func(prefix, payload []byte) (bool, error) {
		_, stamp, ok := ParseBatchKey(prefix)
		if !ok || batch.readHeader(payload) != nil {
			return false, codec.ErrCorrupt
		}
		fields := len(rows.fields)
		for _, f := range batch.fields {
			if _, found := findField(rows.fields, f.Column); !found {
				fields++
			}
		}
		taken := len(st.change.Delete)
		if taken == 0 {
			run = stamp
		} else if (rows.len()+batch.rows)*rowBytes(fields)+rows.cellBytes+taken*keyBytes > s.memoryLimit() {
			return false, nil
		}
		st.change.Delete = append(st.change.Delete, bytes.Clone(prefix))
		rows.addFields(batch.fields)
		if err := rows.appendBatch(&batch, s.ownsSeries, func(point) bool { return true }, st.markers.newerThan(stamp)); err != nil {
			return false, err
		}
		return true, ctx.Err()
	})
	if err != nil {
		return err
	}
	rows.normalize()
	st.writeRows(slice, run, &rows, 0, rows.len())
	return nil
}

// consumeBlock appends the rows of a block that no marker deletes to a table, and removes the block.
func (st *step) consumeBlock(t *table, h *blockHeader) error {
	b := &st.block
	prefix := st.source.blockKey(nil, h.blockID, directoryColumn)
	v, err := st.source.View.Get(prefix)
	if err != nil {
		return err
	}
	if !v.Exists() || b.open(prefix, v.Payload()) != nil || b.readChunks() != nil {
		return codec.ErrCorrupt
	}
	b.selectFields(b.fields)
	t.addFields(b.fields)
	before, deleted := t.bytes(), st.markers.newerThan(b.markerStamp)
	for chunk := range b.chunks {
		if err := t.appendChunk(b, chunk, math.MinInt64, math.MaxInt64, deleted); err != nil {
			return err
		}
	}
	st.removeBlock(h)
	st.loaded += t.bytes() - before + keyBytes*(1+len(h.fields))
	return nil
}
