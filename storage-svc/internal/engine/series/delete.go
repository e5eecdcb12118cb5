package series

import (
	"context"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/scan"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// deleteRows counts the selected rows and writes a marker that hides them. The marker also hides
// matching rows that are written between the count and its commit.
func (c *collection) deleteRows(ctx context.Context, r engine.Request, op *plan.SeriesDelete) (*wire.ExecuteReply, error) {
	var result engine.Result
	marker := store.Marker{From: op.From, To: op.To, All: op.Policy == nil && op.Tags == nil}
	err := c.withSelection(ctx, r, &op.Source, &op.SeriesSelection, func(s *selection) (err error) {
		if err := c.checkMarkers(s.source.View, r.Collection()); err != nil {
			return err
		}
		if !marker.All {
			marker.Series = make([]store.SeriesID, len(s.series))
			for i := range s.series {
				marker.Series[i] = s.series[i].ID
			}
		}
		result.Affected, err = scan.Count(ctx, s.source, s.series, op.From, op.To)
		return err
	})
	if err != nil {
		return nil, err
	}
	var writes []engine.Write
	if result.Affected > 0 {
		writes = append(writes, c.stampedWrite(c.layout.MarkerKey(nil, 0), marker.Append(nil)))
		writes = c.appendChange(writes, r.Collection(), timeRange{op.From, op.To - 1})
	}
	defer c.backlog.changed.Store(true)
	return c.commit(ctx, r, writes, result)
}

// maxMarkers limits the committed markers of a collection in a shard, because every scan reads them.
const maxMarkers = 4096

// checkMarkers refuses a DELETE while too many earlier ones wait for maintenance.
func (c *collection) checkMarkers(view *mvcc.View, desc *catalog.Collection) error {
	cursor, err := view.Scan(c.layout.MarkerKey(nil, 0), c.layout.MarkerKey(nil, firstProvisionalStamp), false)
	if err != nil {
		return err
	}
	count := 0
	for count < maxMarkers && cursor.Next() {
		count++
	}
	if err := errors.Join(cursor.Err(), cursor.Close()); err != nil || count < maxMarkers {
		return err
	}
	return dberr.New(dberr.Overloaded, "shard %d has %d deletes from %q waiting to be applied", c.layout.Shard, count, desc.Name)
}

// dropExpiredSlices drops the slices that end at or before a time, and the series that have rows only in
// those slices. It is safe to repeat, so it uses no idempotency key.
func (c *collection) dropExpiredSlices(ctx context.Context, r engine.Request, before int64) (*wire.ExecuteReply, error) {
	if inTransaction(r) {
		return nil, dberr.New(dberr.FeatureNotSupported, "expiring time slices is not supported in a transaction")
	}
	if err := r.ResolveCommitted(ctx); err != nil {
		return nil, err
	}
	firstKept := c.layout.SliceOf(before)
	if err := r.Confirm(ctx, c.dropSlices(ctx, r, firstKept)); err != nil {
		return nil, err
	}
	cut, _ := c.layout.SliceRange(firstKept)
	if err := r.Confirm(ctx, c.dropSeries(ctx, r, minuteOf(min(cut, before)))); err != nil {
		return nil, err
	}
	return r.Reply(), nil
}

// dropSlices proposes range deletes for the slices below firstKept. It writes nothing if they are
// empty, because range deletes slow down reads until they are compacted.
func (c *collection) dropSlices(ctx context.Context, r engine.Request, firstKept uint32) (err error) {
	view, err := c.leader.appliedView(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	var writes []engine.Write
	empty := true
	for _, span := range c.layout.SlicesBelow(firstKept) {
		writes = append(writes, engine.Write{Prefix: span.Lower, End: span.Upper})
		found, err := hasKeys(view, span.Lower, span.Upper)
		if err != nil {
			return err
		}
		empty = empty && !found
	}
	if empty {
		return nil
	}
	p := c.newProposal(writes) // Both spans are deleted, because maintenance may have sealed batches since the view.
	p.Check = func() error {
		c.expiries.Add(1)
		return c.checkCurrent()
	}
	return r.Propose(p)
}

func hasKeys(view *mvcc.View, lower, upper []byte) (bool, error) {
	cursor, err := view.Scan(lower, upper, false)
	if err != nil {
		return false, err
	}
	found := cursor.Next()
	return found, errors.Join(cursor.Err(), cursor.Close())
}

// maxDroppedBytes limits the keys of the series records that one log entry deletes.
const maxDroppedBytes = 1 << 20

// dropSeries deletes the records whose range ends at or before a minute. A concurrent write that
// has already looked up such a series has only expired rows, which the next expiry removes.
func (c *collection) dropSeries(ctx context.Context, r engine.Request, cut int32) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if x, err := c.loadIndex(); err != nil || x.earliestEnd > cut {
		return err
	}
	view, err := c.leader.appliedView(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	c.unloadIndex() // The next request loads the remaining records.
	var writes []engine.Write
	var failed error
	size := 0
	flush := func() {
		failed = r.Confirm(ctx, r.Propose(c.newProposal(writes)))
		writes, size = writes[:0], 0
	}
	err = eachRecord(ctx, c.layout, view, func(rec record) bool {
		if rec.to <= cut {
			key := recordKey(c.layout, rec.Tags)
			if writes, size = append(writes, engine.Write{Prefix: key}), size+len(key); size >= maxDroppedBytes {
				flush()
			}
		}
		return failed == nil
	})
	if err == nil && len(writes) > 0 {
		flush()
	}
	return errors.Join(err, failed)
}
