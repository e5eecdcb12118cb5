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

// effort is what a depth comes to.
type effort struct {
	width   int // ranges that are followed at a time
	stretch int // rows that are read of each
	sample  int // rows that common values and bounds come of
}

var efforts = [...]effort{
	// All of 500 rows are read, and some 250 more each time that they double.
	engine.Glance: {width: 16, stretch: 16, sample: 256},
	// All of 250,000 rows are read, and some 130,000 more each time that they double.
	engine.Survey: {width: 512, stretch: 256, sample: 2048},
}

const (
	firstStretch = 512       // rows: small tables are counted, however their keys lie
	stretchBytes = 256 << 10 // end a stretch, too
	maxRounds    = 64
)

// keyRange is prefixes of rows. It stands for weight such ranges.
type keyRange struct {
	lower, upper []byte
	weight       float64
}

// Summarize makes the statistics of a table's rows in a shard; the same of the same rows.
//
// It reads a stretch at the beginning of a range of keys, and halves the rest between its first
// key and its last. Where that makes too many ranges, one of two neighbours goes on for both:
// Knuth's estimate of a tree (1975, "Estimating the efficiency of backtrack programs") along many
// paths. Sizes of files would not do: they know nothing of rows in memory, and count old versions.
func (t *Table) Summarize(ctx context.Context, view *mvcc.View, shard uint32, depth engine.Depth) (*stats.Summary, error) {
	d := efforts[depth]
	r := rand.New(rand.NewPCG(uint64(shard), 0))
	s := &surveyor{table: t, view: view}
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
			if k.lower, err = s.stretch(k, rows); err == nil && k.lower != nil {
				halves, err = s.halve(halves, k)
			}
			if err != nil {
				return nil, err
			}
		}
		ranges, rows = thin(halves, d.width, r), d.stretch
	}
	return s.into.Summary(), nil
}

type surveyor struct {
	table *Table
	view  *mvcc.View
	into  *stats.Collector
	row   []value.Value
}

// stretch collects the first rows of a range. It returns the prefix of the next; nil if there is none.
func (s *surveyor) stretch(k keyRange, rows int) (next []byte, err error) {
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

// halve appends the halves of a range that begins with a row.
func (s *surveyor) halve(dst []keyRange, k keyRange) ([]keyRange, error) {
	c, err := s.view.Scan(k.lower, k.upper, true)
	if err != nil {
		return nil, err
	}
	if c.Next() && !bytes.Equal(c.Prefix(), k.lower) {
		mid := middle(k.lower, c.Prefix())
		dst = append(dst, keyRange{k.lower, mid, k.weight})
		k.lower, k.upper = mid, append(bytes.Clone(c.Prefix()), 0)
	}
	return append(dst, k), errors.Join(c.Err(), c.Close())
}

// middle returns a key about half way between two: above low, and not above high.
func middle(low, high []byte) []byte {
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

// thin leaves width ranges: of the lightest neighbours one stands for both.
func thin(ranges []keyRange, width int, r *rand.Rand) []keyRange {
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
