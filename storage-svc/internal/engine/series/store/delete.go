package store

import (
	"context"

	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

// ApplyMarker takes one step toward removing the oldest marker, and returns nil if there is none.
// It first seals the batches that are older than the marker, then rewrites the blocks from which
// the marker deletes rows, and finally deletes the marker.
func (s Source) ApplyMarker(ctx context.Context) (*Change, error) {
	st, err := s.newStep()
	if err == nil && len(st.markers) > 0 {
		err = st.applyMarker(ctx, st.markers[0])
	}
	return st.finish(err)
}

func (st *step) applyMarker(ctx context.Context, m *stampedMarker) error {
	s := st.source
	first, last := s.SliceOf(m.From), s.SliceOf(m.To)
	backlogs, err := s.Unsealed(ctx)
	if err != nil {
		return err
	}
	for _, b := range backlogs {
		if from, to := s.SliceRange(b.Slice); m.overlaps(from, to-1) && b.OldestStamp < m.stamp {
			return st.seal(ctx, b.Slice)
		}
	}
	sealed, err := s.listSlices(BlockIndex, first, last)
	for i := 0; err == nil && i < len(sealed) && st.loaded < s.memoryLimit()/2; i++ {
		err = st.rewriteBlocks(ctx, sealed[i], m)
	}
	if len(st.change.Delete) == 0 {
		st.change.Delete = [][]byte{s.MarkerKey(nil, m.stamp)}
	}
	return err
}

// rewriteBlocks rewrites the blocks of a slice to which a marker has not been applied, until the step is full.
func (st *step) rewriteBlocks(ctx context.Context, slice uint32, m *stampedMarker) error {
	var (
		s    = st.source
		b    block
		rows table
	)
	return s.walk(s.directorySpan(slice, s.First), func(prefix, payload []byte) (bool, error) {
		if b.open(prefix, payload) != nil {
			return false, codec.ErrCorrupt
		}
		if b.markerStamp >= m.stamp || !m.overlaps(b.minTime, b.maxTime) {
			return true, ctx.Err()
		}
		if err := b.readChunks(); err != nil {
			return false, err
		}
		for chunk := range b.chunks {
			if m.overlaps(b.firsts[chunk], b.lastOf(chunk)) && m.selects(b.seriesOf(chunk)) {
				rows.reset(nil)
				if err := st.consumeBlock(&rows, &b.blockHeader); err != nil {
					return false, err
				}
				rows.normalize()
				st.writeRows(slice, b.run, &rows, 0, rows.len())
				break
			}
		}
		return st.loaded < s.memoryLimit()/2, ctx.Err()
	})
}
