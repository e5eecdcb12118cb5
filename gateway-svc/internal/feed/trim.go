package feed

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// trimTimeout is how long Trim waits for one shard before it goes on to the others.
const trimTimeout = 10 * time.Second

// Trim removes the records of a log with timestamps up to upTo from all shards. If it fails for some
// shards, it still trims the others.
func (f *Feed) Trim(ctx context.Context, log catalog.ID, upTo uint64) (err error) {
	defer f.backlog.clear()
	for _, shard := range f.deps.Catalog.Current().Shards() {
		limited, cancel := context.WithTimeout(ctx, trimTimeout)
		_, failed := f.send(limited, shard, &plan.TrimChanges{Log: log, UpTo: upTo})
		cancel()
		if failed != nil {
			err = cmp.Or(err, fmt.Errorf("trim change log %d on shard %d: %w", log, shard.ID, failed))
		}
	}
	return err
}
