package scan

import (
	"context"
	"io"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/codec"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// rowSource is the operator that turns segments into batches of rows.
type rowSource struct {
	layout *layout
	input  *segments
	top    *topByTime // nil unless the scan keeps the first rows by time

	current  decodedSegment
	row, end int // the rows of current that have not been returned
}

// Next fills b with the next rows. A batch has rows of only one slice.
func (s *rowSource) Next(ctx context.Context, b *value.Batch) error {
	b.Reset(s.layout.types)
	for bytes := 0; b.N < exec.BatchRows && bytes < exec.BatchBytes; {
		if s.row == s.end {
			if more, err := s.nextSegment(ctx, b.N == 0); err != nil || !more {
				return err
			}
		}
		from, limit := s.row, min(s.end, s.row+exec.BatchRows-b.N)
		rowBytes := 8*len(s.layout.columns) + len(s.current.series.Tags)
		for ; s.row < limit && bytes < exec.BatchBytes; s.row++ {
			bytes += rowBytes
			for i := range s.current.fields {
				if f := &s.current.fields[i]; f.Class == codec.Text {
					bytes += len(f.Cells[s.row])
				}
			}
		}
		s.layout.appendRows(b, &s.current, from, s.row)
	}
	return ctx.Err()
}

// nextSegment decodes the next segment. At the end of a slice it returns false, unless it may
// start another slice. At the end of the scan it returns io.EOF.
func (s *rowSource) nextSegment(ctx context.Context, mayStartSlice bool) (bool, error) {
	for {
		segment, err := s.input.reader.Next(ctx)
		switch {
		case err != nil:
			return false, err
		case segment != nil && s.top != nil && s.top.excludes(segment):
			continue
		case segment != nil:
			s.row, s.end = 0, segment.Rows
			return true, s.layout.decode(&s.current, segment, s.input.selected[segment.Series])
		case !mayStartSlice:
			return false, nil
		case s.top != nil && s.top.passed >= s.top.limit:
			return false, io.EOF
		}
		if more, err := s.input.startSlice(ctx); err != nil {
			return false, err
		} else if !more {
			return false, io.EOF
		}
	}
}

// topByTime cuts short a scan with ORDER BY time and LIMIT. It sits below the sort and counts the
// rows that passed the filter. Slices are read in the order of the sort, so once there are
// enough rows, no further slice can change the result.
type topByTime struct {
	input            exec.Operator
	limit, passed    int64
	newest, filtered bool

	// With bounded, enough rows are known to sort at or before the timestamp bound.
	bounded bool
	bound   int64
}

// Next passes on the next rows.
func (t *topByTime) Next(ctx context.Context, b *value.Batch) error {
	err := t.input.Next(ctx, b)
	if err == nil {
		t.passed += int64(b.N)
	}
	return err
}

// excludes reports whether all rows of a segment sort after enough other rows.
func (t *topByTime) excludes(segment *store.Segment) bool {
	best, worst := series.ToSQL(segment.First), series.ToSQL(segment.Last)
	if t.newest {
		best, worst = -worst, -best
	}
	if t.bounded && best > t.bound {
		return true
	}
	if !t.filtered && int64(segment.Rows) >= t.limit && (!t.bounded || worst < t.bound) {
		t.bounded, t.bound = true, worst
	}
	return false
}
