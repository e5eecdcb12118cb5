package feed

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// CurrentCatalog returns the committed catalog once it has all DDL that affects readers and has committed
// before the call.
func (f *Feed) CurrentCatalog(ctx context.Context) (*catalog.Snapshot, error) {
	if _, err := f.beginRead(ctx, change.Beginning, 0); err != nil {
		return nil, err
	}
	return f.deps.Catalog.Current().Committed(), nil
}

// syncCatalog waits until this gateway's committed catalog has all DDL that affects readers and has
// committed up to ts.
//
// Such DDL commits in a shard first, and reaches the catalog a moment later. Its transaction therefore
// leaves a record in the schema log, which names its draft and a catalog version that has the draft.
// A catalog that is at least that new and lacks the draft has the transaction's outcome. All readers of
// a gateway share the progress, so each record is handled about once.
func (f *Feed) syncCatalog(ctx context.Context, ts uint64) error {
	from := f.catalogThrough.Load()
	if from >= ts {
		return nil
	}
	err := f.awaitBarriers(ctx, change.End(from), ts)
	if dberr.CodeOf(err) == dberr.SnapshotTooOld {
		// The records that were trimmed are far older than the lag that the privilege lease permits.
		err = f.awaitBarriers(ctx, change.Beginning, ts)
	}
	for err == nil && from < ts && !f.catalogThrough.CompareAndSwap(from, ts) {
		from = f.catalogThrough.Load()
	}
	return err
}

// awaitBarriers waits for the DDL that the schema log has after a position and up to a timestamp.
func (f *Feed) awaitBarriers(ctx context.Context, after change.Position, upTo uint64) error {
	snap := f.deps.Catalog.Current()
	shard := snap.ShardOf(change.SchemaVShard)
	if shard == nil {
		return errNoShards
	}
	m := f.newMerger([]catalog.Shard{*shard}, after, upTo, &logPages{f, []catalog.ID{change.SchemaLog}, upTo}, change.PageBytes, nil)
	for !m.done() {
		records, err := m.next(ctx)
		if err != nil {
			return err
		}
		for _, r := range records {
			barrier, err := r.Marker()
			for err == nil && (snap.Version < barrier.Catalog || catalog.Drafts.Get(snap, barrier.Draft.Key()) != nil) {
				snap, err = f.deps.Catalog.Newer(ctx, snap.Version)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
