package store

import "nodedb.internal/storage-svc/internal/engine/series/codec"

// Segment is one or more consecutive rows of one series, with all overwrites and deletions applied.
// It decodes its times and fields only on request. It and its results are valid until the Reader moves on.
type Segment struct {
	// Series is the position of the series in Selection.Series.
	Series int
	Rows   int
	// First and Last are the times of the first row and the last row.
	First, Last int64

	// The rows start at the row from, either of a table or of a chunk of a block.
	from  int
	table *table
	block *block
	chunk int
}

// Times returns the times of the rows, which ascend.
func (s *Segment) Times() ([]int64, error) {
	if s.table != nil {
		return s.table.times[s.from : s.from+s.Rows], nil
	}
	times, err := s.block.readTimes(s.chunk)
	if err != nil {
		return nil, err
	}
	return times[s.from : s.from+s.Rows], nil
}

// Column returns the values of the field at a position in Selection.Fields. Its strings stay valid.
func (s *Segment) Column(field int) (codec.Column, error) {
	if s.table != nil {
		return s.table.columns[field].Slice(s.from, s.from+s.Rows), nil
	}
	c, err := s.block.readColumn(s.chunk, field)
	if err != nil {
		return codec.Column{}, err
	}
	return c.Slice(s.from, s.from+s.Rows), nil
}

// Header returns the stored summary of a field, if there is one for exactly the rows of the segment.
func (s *Segment) Header(field int) (codec.Header, bool, error) {
	if s.table != nil || s.Rows != int(s.block.counts[s.chunk]) {
		return codec.Header{}, false, nil
	}
	part, err := s.block.readPart(s.chunk, field)
	header, ok := codec.ReadHeader(part, s.block.wanted[field].Class, s.Rows)
	return header, ok, err
}
