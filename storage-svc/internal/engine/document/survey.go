package document

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// effort holds the sampling parameters for one engine.Depth.
type effort struct {
	width   int // number of key ranges that are followed at a time
	stretch int // rows read from each range
	sample  int // rows from which common values and bounds are computed
}

var efforts = [...]effort{
	// A table of 500 rows is read completely. Each doubling of its size adds about 250 rows.
	engine.QuickSample: {width: 16, stretch: 16, sample: 256},
	// A table of 250,000 rows is read completely. Each doubling of its size adds about 130,000 rows.
	engine.FullSample: {width: 512, stretch: 256, sample: 2048},
}

const (
	firstStretch = 512       // rows; this counts small tables exactly, whatever their keys
	stretchBytes = 256 << 10 // A stretch also ends after this many bytes.
	maxRounds    = 64
)

// keyRange is a range of row prefixes. In the estimate it represents weight such ranges.
type keyRange struct {
	lower, upper []byte
	weight       float64
}

// Summarize computes statistics of a table's rows in a shard. The same rows always give the same
// result.
//
// It reads a stretch of rows at the start of a key range, and halves the rest between its first and
// last key. When there are too many ranges, it keeps one of two neighbors to represent both. This
// is Knuth's estimate of the size of a tree (1975, "Estimating the efficiency of backtrack
// programs") along many paths. File sizes would not work, because they omit the rows in memory and
// include old versions.
func (t *Table) Summarize(ctx context.Context, view *mvcc.View, shard uint32, depth engine.Depth) (*stats.Summary, error) {
	d := efforts[depth]
	r := rand.New(rand.NewPCG(uint64(shard), 0))
	s := &sampler{table: t, view: view}
	if t.opaque != nil {
		s.table = &Table{desc: &catalog.Collection{}}
	}
	s.into = stats.NewCollector(s.table.desc, d.sample, r)
	lower, upper := mvcc.IndexSpan(shard, t.desc.ID, 0, nil, nil)
	ranges, rows := []keyRange{{lower, upper, 1}}, firstStretch
	for range maxRounds {
		var halves []keyRange
		for _, k := range ranges {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			var err error
			if k.lower, err = s.sampleRange(k, rows); err == nil && k.lower != nil {
				halves, err = s.splitRange(halves, k)
			}
			if err != nil {
				return nil, err
			}
		}
		ranges, rows = thinRanges(halves, d.width, r), d.stretch
	}
	return s.into.Summary(), nil
}

type sampler struct {
	table *Table
	view  *mvcc.View
	into  *stats.Collector
	row   []value.Value
}

// sampleRange samples the first rows of a range. It returns the prefix of the next row, or nil if there
// is none.
func (s *sampler) sampleRange(k keyRange, rows int) (next []byte, err error) {
	c, err := s.view.Scan(k.lower, k.upper, false)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	s.into.Stretch(k.weight)
	for read := 0; c.Next(); rows-- {
		if rows == 0 || read > stretchBytes {
			return bytes.Clone(c.Prefix()), nil
		}
		tuple := c.Version().Payload()
		if len(s.table.ids) > 0 {
			if s.row, err = s.table.decode(s.row, tuple); err != nil {
				return nil, err
			}
		}
		s.into.Add(s.row, len(tuple))
		read += len(tuple)
	}
	return nil, c.Err()
}

// splitRange splits a range, whose lower bound is a row, into two halves and appends them to dst. A
// range with only one row is appended unchanged.
func (s *sampler) splitRange(dst []keyRange, k keyRange) ([]keyRange, error) {
	c, err := s.view.Scan(k.lower, k.upper, true)
	if err != nil {
		return nil, err
	}
	if c.Next() && !bytes.Equal(c.Prefix(), k.lower) {
		mid := middleKey(k.lower, c.Prefix())
		dst = append(dst, keyRange{k.lower, mid, k.weight})
		k.lower, k.upper = mid, append(bytes.Clone(c.Prefix()), 0)
	}
	return append(dst, k), errors.Join(c.Err(), c.Close())
}

// middleKey returns a key about halfway between low and high. The key is greater than low and not
// greater than high.
func middleKey(low, high []byte) []byte {
	same := 0
	for same < len(low) && low[same] == high[same] {
		same++
	}
	var a, b [8]byte
	copy(a[:], low[same:])
	copy(b[:], high[same:])
	from, to := binary.BigEndian.Uint64(a[:]), binary.BigEndian.Uint64(b[:])
	if to-from < 2 {
		return bytes.Clone(high)
	}
	return binary.BigEndian.AppendUint64(bytes.Clone(low[:same]), from+(to-from)/2)
}

// thinRanges reduces the number of ranges to width. It repeatedly takes the two neighbors with the lowest
// weight and keeps one, chosen at random by weight, to represent both.
func thinRanges(ranges []keyRange, width int, r *rand.Rand) []keyRange {
	both := func(i int) float64 { return ranges[i].weight + ranges[i+1].weight }
	for len(ranges) > width {
		at := 0
		for i := range len(ranges) - 1 {
			if both(i) < both(at) {
				at = i
			}
		}
		weight := both(at)
		if r.Float64()*weight >= ranges[at].weight {
			ranges[at] = ranges[at+1]
		}
		ranges[at].weight = weight
		ranges = slices.Delete(ranges, at+1, at+2)
	}
	return ranges
}
