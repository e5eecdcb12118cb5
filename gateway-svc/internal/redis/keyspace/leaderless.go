package keyspace

import (
	"slices"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// electionTimeout is how long a shared batch of a spread keyspace waits for a leader when it cannot be
// deferred: to resolve the outcome of a write, or to fill a gap.
const electionTimeout = 5 * time.Second

// errDeferred means that a shard had no leader, or no capacity, until the deadline. Nothing was
// executed.
var errDeferred error = dberr.New(dberr.NoLeader, "the shard has no leader")

// leaderless is the set of shards whose last batch was deferred or had an unknown outcome. Commands
// for these shards are left out of shared batches and sent unbatched. A concurrent update of the
// set may be lost, which the next batch corrects.
type leaderless struct{ ids atomic.Pointer[[]uint32] }

func (l *leaderless) shardIDs() []uint32 {
	if ids := l.ids.Load(); ids != nil {
		return *ids
	}
	return nil
}

func (l *leaderless) has(d *catalog.Shard) bool {
	return d != nil && slices.Contains(l.shardIDs(), d.ID)
}

// recordResult updates the set with the result of a batch.
func (l *leaderless) recordResult(d *catalog.Shard, err error) {
	switch has := l.has(d); {
	case (err == errDeferred || isOutcomeUnknown(err)) && !has:
		l.ids.Store(new(append(slices.Clone(l.shardIDs()), d.ID)))
	case err == nil && has:
		l.ids.Store(new(slices.DeleteFunc(slices.Clone(l.shardIDs()), func(id uint32) bool { return id == d.ID })))
	}
}
