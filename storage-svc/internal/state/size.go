package state

import (
	"bytes"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// counted is the estimated size up to which a key range is scanned for its exact size. The estimate
// covers only files, and a small table may be entirely in memory.
const counted = 8 << 20

// Size returns the uncompressed size of the keys and values in [lower, upper). For a large range it
// is estimated from the files.
func (s *Store) Size(ctx context.Context, lower, upper []byte) (int64, error) {
	if bytes.Compare(lower, upper) >= 0 {
		return 0, nil
	}
	if n, err := s.estimateFromFiles(lower, upper); err != nil || n > counted {
		return n, err
	}
	it, err := s.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return 0, err
	}
	var n int64
	for ok := it.First(); ok && ctx.Err() == nil; ok = it.Next() {
		v := it.LazyValue()
		n += int64(len(it.Key()) + v.Len())
	}
	return n, errors.Join(ctx.Err(), it.Close())
}

// estimateFromFiles estimates the size of a range by its share of each file.
func (s *Store) estimateFromFiles(lower, upper []byte) (n int64, err error) {
	const trailer = 8 // bytes that Pebble adds to a key
	levels, err := s.SSTables(pebble.WithProperties(), pebble.WithKeyRangeFilter(lower, upper), pebble.WithApproximateSpanBytes())
	for _, files := range levels {
		for _, f := range files {
			p := f.Properties
			raw := float64(p.RawKeySize+p.RawValueSize) - trailer*float64(p.NumEntries)
			n += int64(raw * float64(f.ApproximateSpanBytes) / float64(max(f.Size, 1)))
		}
	}
	return n, err
}
