package scan

import (
	"context"
	"errors"

	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// segments reads the segments of the selected series, one slice after another.
type segments struct {
	reader   *store.Reader
	selected []Series
	slices   []uint32 // those that have not been started
}

func openSegments(src store.Source, selected []Series, fields []store.Field, from, to int64) (*segments, error) {
	ids := make([]store.SeriesID, len(selected))
	for i, s := range selected {
		ids[i] = s.ID
	}
	reader, err := src.NewReader(store.Selection{Series: ids, Fields: fields, From: from, To: to})
	if err != nil {
		return nil, err
	}
	slices, err := reader.Slices()
	if err != nil {
		return nil, errors.Join(err, reader.Close())
	}
	return &segments{reader: reader, selected: selected, slices: slices}, nil
}

// startSlice starts the next slice, and returns false if there is none.
func (s *segments) startSlice(ctx context.Context) (bool, error) {
	if len(s.slices) == 0 {
		return false, nil
	}
	slice := s.slices[0]
	s.slices = s.slices[1:]
	return true, s.reader.Start(ctx, slice)
}

// next returns the next segment, or nil after the last slice.
func (s *segments) next(ctx context.Context) (*store.Segment, error) {
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if segment, err := s.reader.Next(ctx); segment != nil || err != nil {
			return segment, err
		}
		if more, err := s.startSlice(ctx); !more || err != nil {
			return nil, err
		}
	}
}

// countRemainingRows returns the number of remaining rows.
func (s *segments) countRemainingRows(ctx context.Context) (rows int64, _ error) {
	for {
		segment, err := s.next(ctx)
		if segment == nil {
			return rows, err
		}
		rows += int64(segment.Rows)
	}
}
