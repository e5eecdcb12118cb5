package rpcclient

import (
	"context"

	"nodedb.internal/services/schema/catalog"
)

// Membership is the metadata group, which provides the catalog, the shard map and the timestamp
// oracle.
type Membership interface {
	// Watch calls f with the current catalog snapshot and then with later ones, in order. It may
	// skip versions, but never the newest. It returns when ctx ends or f fails.
	Watch(ctx context.Context, f func(*catalog.Snapshot) error) error
	// Change applies one catalog change and returns the first version that contains it. It returns
	// when the change is complete, which for a multi-step change is when the last step is public.
	// The caller must then wait for its own snapshot to reach that version.
	Change(ctx context.Context, c *catalog.Change) (version uint64, err error)
	// Timestamps returns the first of n fresh timestamps. They are consecutive multiples of 4096, and
	// greater than all timestamps issued before. oldest is the lowest timestamp at which the caller
	// still reads, or 0 if there is none.
	Timestamps(ctx context.Context, n int, oldest uint64) (first uint64, err error)
}

// Horizon is an optional interface of Membership that returns the garbage collection horizon. Row
// versions that no read at or above the horizon needs may be removed. The horizon is at or below
// every timestamp that was reported as oldest in the last 30 s, and at least gc_window in the past.
// Zero means that the horizon is unknown and nothing may be removed.
type Horizon interface {
	Horizon(ctx context.Context) (ts uint64, err error)
}
