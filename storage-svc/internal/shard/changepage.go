package shard

import (
	"bytes"
	"container/heap"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// readPage returns the encoded page for a read of the state that store has pinned. page holds the
// resolved timestamp and the catalog version.
func readPage(store *pebble.Iterator, shard uint32, op *plan.ReadChanges, page *change.Page) (data []byte, err error) {
	end := change.End(page.Resolved)
	var cursors logCursors
	defer func() {
		for _, it := range cursors {
			err = errors.Join(err, it.Close())
		}
	}()
	for _, log := range op.Logs {
		trimmed, err := readTrimPoint(store, shard, log)
		if err != nil {
			return nil, err
		}
		if op.After != change.Beginning && op.After < trimmed {
			return nil, dberr.New(dberr.SnapshotTooOld, "the changes after this position have been removed").
				WithDetail("They were older than the retention period, or the change logs had reached their size limit.").
				WithHint("Continue from a later position, or start again with a snapshot.")
		}
		page.Trimmed = max(page.Trimmed, trimmed.Timestamp())
		it, err := openLog(store, shard, log, op.After, end)
		if err != nil {
			return nil, err
		}
		if it != nil {
			cursors = append(cursors, it)
		}
	}
	limit := change.PageBytes
	if op.MaxBytes != 0 {
		limit = int(min(op.MaxBytes, change.PageBytes))
	}
	page.Through = max(op.After, end)
	for heap.Init(&cursors); len(cursors) > 0; {
		it := cursors[0]
		body, err := storedPayload(it)
		if err != nil {
			return nil, err
		}
		position := mvcc.PositionOf(it.Key())
		if data = change.AppendRecord(data, mvcc.CollectionOf(it.Key()), position, body); len(data) >= limit {
			page.Through = change.Position(position)
			break
		}
		if it.Next() {
			heap.Fix(&cursors, 0)
		} else if err := heap.Pop(&cursors).(*pebble.Iterator).Close(); err != nil {
			return nil, err
		}
	}
	return page.AppendEnd(data), nil
}

// openLog returns an iterator at the first of a log's records in (after, end], or nil if there is none.
// It sees the same state as store.
func openLog(store *pebble.Iterator, shard uint32, log catalog.ID, after, end change.Position) (*pebble.Iterator, error) {
	if after >= end {
		return nil, nil
	}
	lower, upper := mvcc.ChangeBounds(shard, log, after, end)
	if store.SetBounds(lower, upper); !store.First() { // Most logs have nothing new, and need no clone.
		return nil, store.Error()
	}
	it, err := store.Clone(pebble.CloneOptions{IterOptions: &pebble.IterOptions{LowerBound: lower, UpperBound: upper}})
	if err != nil {
		return nil, err
	}
	if !it.First() {
		return nil, it.Close()
	}
	return it, nil
}

// lastPosition returns the position of the last of a log's records in (after, end], or change.Beginning
// if there is none.
func lastPosition(store *pebble.Iterator, shard uint32, log catalog.ID, after, end change.Position) (change.Position, error) {
	if after >= end {
		return change.Beginning, nil
	}
	if store.SetBounds(mvcc.ChangeBounds(shard, log, after, end)); !store.Last() {
		return change.Beginning, store.Error()
	}
	return change.Position(mvcc.PositionOf(store.Key())), nil
}

// readTrimPoint returns the position of the last record that was removed from a log, or change.Beginning.
func readTrimPoint(store *pebble.Iterator, shard uint32, log catalog.ID) (change.Position, error) {
	key := mvcc.ChangeKey(shard, log, change.Beginning)
	if store.SetBounds(key, mvcc.AppendBare(nil, key)); !store.First() {
		return change.Beginning, store.Error()
	}
	payload, err := storedPayload(store)
	return change.Position(payload), err
}

// storedPayload returns the payload of a record or a trim point.
func storedPayload(it *pebble.Iterator) ([]byte, error) {
	val, err := it.ValueAndErr()
	if err != nil {
		return nil, err
	}
	if mvcc.CheckValue(val) != nil || len(mvcc.Version{Value: val}.Payload()) == 0 {
		return nil, dberr.New(dberr.DataCorrupted, "change log %d has a value of an unknown form", mvcc.CollectionOf(it.Key()))
	}
	return mvcc.Version{Value: val}.Payload(), nil
}

// logCursors is a heap of iterators over different logs, ordered by their positions.
type logCursors []*pebble.Iterator

func (h logCursors) Len() int      { return len(h) }
func (h logCursors) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *logCursors) Push(x any)   { *h = append(*h, x.(*pebble.Iterator)) }

func (h logCursors) Less(i, j int) bool {
	return bytes.Compare(mvcc.PositionOf(h[i].Key()), mvcc.PositionOf(h[j].Key())) < 0
}

func (h *logCursors) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
