package store

import (
	"encoding/binary"
	"math"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// formatVersion is the first byte of every batch, block value and marker.
const formatVersion = 1

// The indexes of a time-series collection. This package does not use SeriesIndex.
const (
	BatchIndex  catalog.ID = 0
	BlockIndex  catalog.ID = 1
	SeriesIndex catalog.ID = 2
	MarkerIndex catalog.ID = 3
)

// SeriesID identifies a series within a collection. IDs are ordered by vshard.
type SeriesID uint64

// NewSeriesID returns the ID of the series with the given number in a vshard.
func NewSeriesID(vshard uint16, number uint32) SeriesID {
	return SeriesID(vshard)<<32 | SeriesID(number)
}

// VShard returns the vshard that holds the series.
func (id SeriesID) VShard() uint16 { return uint16(id >> 32) }

// Number returns the number of the series within its vshard.
func (id SeriesID) Number() uint32 { return uint32(id) }

// point is a position in the order of sealed rows.
type point struct {
	series SeriesID
	time   int64
}

var (
	beforeAllPoints = point{0, math.MinInt64}
	afterAllPoints  = point{math.MaxUint64, math.MaxInt64}
)

func (p point) less(q point) bool {
	return p.series < q.series || p.series == q.series && p.time < q.time
}

// Layout builds the keys of one collection in one shard. All keys are mvcc prefixes.
type Layout struct {
	Shard      uint32
	Collection catalog.ID
	// Slice is the length of a slice in nanoseconds. From 5 seconds on, every time has a slice number.
	Slice int64
}

// NewLayout returns the layout of a time-series collection.
func NewLayout(shard uint32, desc *catalog.Collection) Layout {
	return Layout{Shard: shard, Collection: desc.ID, Slice: desc.Series.Slice * int64(time.Second)}
}

const epochSlice = 1 << 31

// SliceOf returns the slice that contains a time.
func (l Layout) SliceOf(nanos int64) uint32 { return uint32(floorDiv(nanos, l.Slice) + epochSlice) }

// SliceRange returns the times [from, to) of a slice, limited to the range of an int64.
func (l Layout) SliceRange(slice uint32) (from, to int64) {
	start := func(n int64) int64 {
		switch {
		case n < math.MinInt64/l.Slice:
			return math.MinInt64
		case n > math.MaxInt64/l.Slice:
			return math.MaxInt64
		}
		return n * l.Slice
	}
	return start(int64(slice) - epochSlice), start(int64(slice) - epochSlice + 1)
}

func floorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}
	return a / b
}

// Span is the range [Lower, Upper) of prefixes.
type Span struct{ Lower, Upper []byte }

// SlicesBelow returns the spans of the batches and of the blocks in all slices before the given one.
func (l Layout) SlicesBelow(slice uint32) [2]Span {
	return [2]Span{
		{l.indexKey(nil, BatchIndex), l.sliceKey(nil, BatchIndex, slice)},
		{l.indexKey(nil, BlockIndex), l.sliceKey(nil, BlockIndex, slice)},
	}
}

// BatchKey appends the prefix of a batch.
func (l Layout) BatchKey(dst []byte, slice uint32, stamp uint64) []byte {
	return binary.BigEndian.AppendUint64(l.sliceKey(dst, BatchIndex, slice), stamp)
}

// ParseBatchKey returns the parts of a batch's prefix, and false for a prefix of any other kind.
func ParseBatchKey(prefix []byte) (slice uint32, stamp uint64, ok bool) {
	key := mvcc.UserKey(prefix)
	if mvcc.IndexOf(prefix) != BatchIndex || len(key) != 12 {
		return 0, 0, false
	}
	return binary.BigEndian.Uint32(key), binary.BigEndian.Uint64(key[4:]), true
}

// MarkerKey appends the prefix of a marker.
func (l Layout) MarkerKey(dst []byte, stamp uint64) []byte {
	return binary.BigEndian.AppendUint64(l.indexKey(dst, MarkerIndex), stamp)
}

func (l Layout) indexKey(dst []byte, index catalog.ID) []byte {
	return mvcc.AppendHeader(dst, l.Shard, l.Collection, index)
}

func (l Layout) sliceKey(dst []byte, index catalog.ID, slice uint32) []byte {
	return binary.BigEndian.AppendUint32(l.indexKey(dst, index), slice)
}

// blockID is the part of a block's keys that all its columns share.
type blockID struct {
	slice uint32
	run   uint64
	last  point
}

// directoryColumn takes the place of a column ID in the key of a block's directory.
const directoryColumn = 0

const (
	blockKeyBytes    = 30
	blockPrefixBytes = 12 + blockKeyBytes
)

func (l Layout) columnKey(dst []byte, slice, column uint32) []byte {
	return binary.BigEndian.AppendUint32(l.sliceKey(dst, BlockIndex, slice), column)
}

func (l Layout) blockKey(dst []byte, id blockID, column uint32) []byte {
	dst = binary.BigEndian.AppendUint16(l.columnKey(dst, id.slice, column), id.last.series.VShard())
	dst = binary.BigEndian.AppendUint64(dst, id.run)
	dst = binary.BigEndian.AppendUint32(dst, id.last.series.Number())
	return binary.BigEndian.AppendUint64(dst, uint64(id.last.time)^1<<63)
}

func parseBlockKey(prefix []byte) (blockID, bool) {
	key := mvcc.UserKey(prefix)
	if len(key) != blockKeyBytes {
		return blockID{}, false
	}
	series := NewSeriesID(binary.BigEndian.Uint16(key[8:]), binary.BigEndian.Uint32(key[18:]))
	return blockID{
		slice: binary.BigEndian.Uint32(key), run: binary.BigEndian.Uint64(key[10:]),
		last: point{series, int64(binary.BigEndian.Uint64(key[22:]) ^ 1<<63)},
	}, true
}
