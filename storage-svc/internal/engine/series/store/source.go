package store

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine/series/codec"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Source is one collection in a view of one shard. Like the view, it belongs to one goroutine.
type Source struct {
	Layout
	View *mvcc.View
	// First and Last are the vshards that the shard owns. After a split, its batches also have
	// rows of other vshards, which are ignored.
	First, Last uint16
	// Memory is about the number of bytes of decoded rows that a read or a maintenance step
	// holds at once. Zero means 16 MiB.
	Memory int
}

func (s Source) memoryLimit() int {
	if s.Memory > 0 {
		return s.Memory
	}
	return 16 << 20
}

func (s Source) ownsSeries(id SeriesID) bool { return s.First <= id.VShard() && id.VShard() <= s.Last }

// walk calls visit for each entry of a span until it returns false. Its arguments are valid during the call.
func (s Source) walk(span Span, visit func(prefix, payload []byte) (bool, error)) (err error) {
	c, err := s.View.Scan(span.Lower, span.Upper, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	for c.Next() {
		if more, err := visit(c.Prefix(), c.Version().Payload()); err != nil || !more {
			return err
		}
	}
	return c.Err()
}

// batchSpan returns the span of the batches of one slice.
func (s Source) batchSpan(slice uint32) Span {
	return Span{s.sliceKey(nil, BatchIndex, slice), append(s.BatchKey(nil, slice, math.MaxUint64), 0xff)}
}

// directorySpan returns the span of the directories of one slice, from one vshard to the last that the shard owns.
func (s Source) directorySpan(slice uint32, first uint16) Span {
	return Span{
		binary.BigEndian.AppendUint16(s.columnKey(nil, slice, directoryColumn), first),
		binary.BigEndian.AppendUint16(s.columnKey(nil, slice, directoryColumn), s.Last+1),
	}
}

// listSlices returns the slices from first to last in which an index has entries, in ascending order.
func (s Source) listSlices(index catalog.ID, first, last uint32) (list []uint32, err error) {
	lower, upper := s.sliceKey(nil, index, first), s.indexKey(nil, index+1)
	c, err := s.View.Scan(lower, upper, false)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	for c.Next() {
		key := mvcc.UserKey(c.Prefix())
		if len(key) < 4 {
			return nil, codec.ErrCorrupt
		}
		slice := binary.BigEndian.Uint32(key)
		if slice <= last {
			list = append(list, slice)
		}
		if slice >= last {
			break
		}
		lower = s.sliceKey(lower[:0], index, slice+1)
		c.Narrow(lower, upper)
	}
	return list, c.Err()
}

// SealedSlices returns the slices that have blocks, in ascending order.
func (s Source) SealedSlices() ([]uint32, error) { return s.listSlices(BlockIndex, 0, math.MaxUint32) }

// Backlog describes the batches of one slice.
type Backlog struct {
	Slice                    uint32
	Batches, Bytes           int
	OldestStamp, NewestStamp uint64
}

// Unsealed returns the backlog of each slice that has batches, in ascending order of slice.
func (s Source) Unsealed(ctx context.Context) (list []Backlog, err error) {
	err = s.walk(Span{s.indexKey(nil, BatchIndex), s.indexKey(nil, BatchIndex+1)}, func(prefix, payload []byte) (bool, error) {
		slice, stamp, ok := ParseBatchKey(prefix)
		if !ok {
			return false, codec.ErrCorrupt
		}
		if len(list) == 0 || list[len(list)-1].Slice != slice {
			list = append(list, Backlog{Slice: slice, OldestStamp: stamp})
		}
		b := &list[len(list)-1]
		b.Batches, b.Bytes, b.NewestStamp = b.Batches+1, b.Bytes+len(payload), stamp
		return true, ctx.Err()
	})
	return list, err
}
