package store

import (
	"context"
	"slices"

	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

// Selection says what a Reader reads.
type Selection struct {
	// Series is in ascending order. The Reader never returns rows of other series.
	Series []SeriesID
	// Fields is in ascending order of column ID.
	Fields []Field
	// From and To are the range of times [From, To).
	From, To int64
}

// Reader returns the selected rows of a slice in the order of series and time.
//
// It holds one block of each run, and decodes the selected rows of all batches into one table.
// If those rows do not fit its memory, it reads the slice in several rounds, each of which
// covers a range of points and visits the batches again.
type Reader struct {
	source    Source
	selection Selection
	markers   markers
	runs      runSet
	slice     uint32

	// The current round ends before the point end.
	end      point
	unsealed table
	batch    batchDecoder

	// The Reader has returned the rows before the time next of the series at position.
	position int
	next     int64
	entered  bool    // whether the fields below are set for that series
	vshard   int     // of the open runs, or -1
	deleted  markers // the markers that select the series
	row, to  int     // the remaining rows of the series in unsealed

	heads    []*runCursor
	combined table
	segment  Segment
}

// NewReader returns a Reader, which must be closed before the view.
func (s Source) NewReader(selection Selection) (*Reader, error) {
	r := &Reader{source: s, selection: selection, position: len(selection.Series)}
	r.runs.source, r.runs.fields = &r.source, selection.Fields
	var err error
	if r.markers, err = s.loadMarkers(selection.From, selection.To); err != nil {
		return nil, err
	}
	if r.runs.cursor, err = s.View.Scan(s.indexKey(nil, BlockIndex), s.indexKey(nil, BlockIndex+1), false); err != nil {
		return nil, err
	}
	return r, nil
}

// Close frees the Reader.
func (r *Reader) Close() error { return r.runs.close() }

// Slices returns the slices that may have selected rows, in ascending order.
func (r *Reader) Slices() ([]uint32, error) {
	s, sel := r.source, &r.selection
	if len(sel.Series) == 0 || sel.From >= sel.To {
		return nil, nil
	}
	first, last := s.SliceOf(sel.From), s.SliceOf(sel.To-1)
	if first == last {
		return []uint32{first}, nil
	}
	unsealed, err := s.listSlices(BatchIndex, first, last)
	if err != nil {
		return nil, err
	}
	list, err := s.listSlices(BlockIndex, first, last)
	list = append(list, unsealed...)
	slices.Sort(list)
	return slices.Compact(list), err
}

// Start begins reading a slice.
func (r *Reader) Start(ctx context.Context, slice uint32) error {
	r.slice, r.vshard = slice, -1
	r.runs.startSlice(slice)
	r.position, _ = slices.BinarySearch(r.selection.Series, NewSeriesID(r.source.First, 0))
	r.next = r.selection.From
	return r.startRound(ctx, beforeAllPoints)
}

// startRound loads the unsealed rows from a point on, as far as they fit.
func (r *Reader) startRound(ctx context.Context, start point) error {
	s, sel, t := r.source, &r.selection, &r.unsealed
	r.end, r.entered, r.row = afterAllPoints, false, 0
	t.reset(sel.Fields)
	wanted := func(id SeriesID) bool {
		if id < start.series || id > r.end.series || !s.ownsSeries(id) {
			return false
		}
		_, found := slices.BinarySearch(sel.Series, id)
		return found
	}
	accept := func(p point) bool { return sel.From <= p.time && p.time < sel.To && !p.less(start) && p.less(r.end) }
	err := s.walk(s.batchSpan(r.slice), func(prefix, payload []byte) (bool, error) {
		_, stamp, ok := ParseBatchKey(prefix)
		if !ok || r.batch.readHeader(payload) != nil {
			return false, codec.ErrCorrupt
		}
		if r.batch.maxTime < sel.From || r.batch.minTime >= sel.To {
			return true, nil
		}
		if err := t.appendBatch(&r.batch, wanted, accept, r.markers.newerThan(stamp)); err != nil {
			return false, err
		}
		if t.bytes() > s.memoryLimit() {
			t.normalize()
			for t.truncate(t.len()); t.len() > 1 && t.bytes() > s.memoryLimit()*3/4; {
				kept := t.len() * 2 / 3
				r.end = t.point(kept)
				t.truncate(kept)
			}
		}
		return true, ctx.Err()
	})
	t.normalize()
	return err
}

// Next returns the next segment of the slice, or nil at its end.
func (r *Reader) Next(ctx context.Context) (*Segment, error) {
	for ids := r.selection.Series; r.position < len(ids) && r.source.ownsSeries(ids[r.position]); {
		id, limit := ids[r.position], r.selection.To
		if !r.entered {
			if err := r.enterSeries(ctx, id); err != nil {
				return nil, err
			}
		}
		// A round ends at a selected row, so the Reader cannot step over the series of its end.
		if id == r.end.series {
			limit = r.end.time
		}
		for r.next < limit {
			if found, err := r.readSegment(id, limit); err != nil {
				return nil, err
			} else if found {
				r.segment.Series = r.position
				return &r.segment, nil
			}
		}
		if id == r.end.series {
			r.next = limit
			if err := r.startRound(ctx, r.end); err != nil {
				return nil, err
			}
			continue
		}
		r.position, r.next, r.entered = r.position+1, r.selection.From, false
	}
	r.runs.closeRuns()
	return nil, nil
}

func (r *Reader) enterSeries(ctx context.Context, id SeriesID) error {
	r.entered, r.deleted = true, r.deleted[:0]
	for _, m := range r.markers {
		if m.selects(id) {
			r.deleted = append(r.deleted, m)
		}
	}
	for r.to = r.row; r.to < r.unsealed.len() && r.unsealed.series[r.to] == id; {
		r.to++
	}
	if int(id.VShard()) == r.vshard {
		return nil
	}
	r.vshard = int(id.VShard())
	if err := ctx.Err(); err != nil {
		return err
	}
	return r.runs.openVShard(id.VShard())
}

// readSegment reads the next rows of a series before the time limit, and moves r.next past
// them. It returns false if it found none, for example because markers deleted them.
//
// Each run offers its next chunk, and the unsealed rows count as one more chunk. The segment ends
// with the chunk that ends first, because until then no source needs another chunk. If only that
// chunk starts so early and no marker meets it, the segment refers to it. Otherwise the rows of all
// these chunks are combined.
func (r *Reader) readSegment(id SeriesID, limit int64) (bool, error) {
	first, last := r.next, limit-1
	r.heads = r.heads[:0]
	for _, run := range r.runs.open {
		if found, err := r.runs.advance(run, point{id, first}, limit); err != nil {
			return false, err
		} else if found {
			r.heads, last = append(r.heads, run), min(last, run.lastOf(run.chunk))
		}
	}
	if r.row < r.to {
		last = min(last, r.unsealed.times[r.to-1])
	}
	r.heads = slices.DeleteFunc(r.heads, func(run *runCursor) bool { return run.firsts[run.chunk] > last })
	from := r.row
	unsealed, _ := slices.BinarySearch(r.unsealed.times[from:r.to], last+1)
	r.next, r.row = last+1, from+unsealed

	if len(r.heads) == 0 {
		return r.useTable(&r.unsealed, from, r.row), nil
	}
	if run := r.heads[0]; len(r.heads) == 1 && unsealed == 0 &&
		!r.deleted.newerThan(run.markerStamp).mayDelete(id, max(first, run.firsts[run.chunk]), last) {
		return r.useChunk(run, first, last)
	}
	r.combined.reset(r.selection.Fields)
	for _, run := range r.heads {
		if err := r.combined.appendChunk(&run.block, run.chunk, first, last, r.deleted.newerThan(run.markerStamp)); err != nil {
			return false, err
		}
	}
	if err := r.combined.appendTable(&r.unsealed, from, r.row); err != nil {
		return false, err
	}
	r.combined.normalize()
	return r.useTable(&r.combined, 0, r.combined.len()), nil
}

func (r *Reader) useTable(t *table, from, to int) bool {
	if from < to {
		r.segment = Segment{Rows: to - from, First: t.times[from], Last: t.times[to-1], from: from, table: t}
	}
	return from < to
}

// useChunk makes the rows in [first, last] of a run's current chunk the segment.
func (r *Reader) useChunk(run *runCursor, first, last int64) (bool, error) {
	s := &r.segment
	*s = Segment{Rows: int(run.counts[run.chunk]), First: run.firsts[run.chunk], Last: run.lastOf(run.chunk), block: &run.block, chunk: run.chunk}
	run.used = true
	if first <= s.First && s.Last <= last {
		return true, nil
	}
	times, err := s.Times()
	if err != nil {
		return false, err
	}
	from, _ := slices.BinarySearch(times, first)
	to, _ := slices.BinarySearch(times, last+1)
	if from == to {
		return false, nil
	}
	s.from, s.Rows, s.First, s.Last = from, to-from, times[from], times[to-1]
	return true, nil
}

// Counts returns the blocks that have been read. It ends the reading of the current slice.
func (r *Reader) Counts() BlockCounts {
	r.runs.closeRuns()
	r.position = len(r.selection.Series)
	return r.runs.counts
}

// CountBlocks returns the number of blocks in the collection. It visits every directory.
func (s Source) CountBlocks(ctx context.Context) (n int64, err error) {
	sealed, err := s.SealedSlices()
	for i := 0; err == nil && i < len(sealed); i++ {
		err = s.walk(s.directorySpan(sealed[i], s.First), func(_, _ []byte) (bool, error) {
			n++
			return true, ctx.Err()
		})
	}
	return n, err
}
