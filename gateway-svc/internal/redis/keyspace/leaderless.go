package keyspace

import (
	"slices"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// election is how long a shared batch of a spread keyspace waits for a leader where it cannot be put off:
// for the outcome of a write, or to fill a gap.
const election = 5 * time.Second

// errPutOff says that a shard has had no leader for as long as it was asked, or no room. Nothing was done.
var errPutOff error = dberr.New(dberr.NoLeader, "the shard has no leader")

// leaderless are the shards that have put a batch off or left its outcome open, and answered none since.
// Shared batches leave them to clients that come Alone. An update may be lost, which the next batch makes up for.
type leaderless struct{ ids atomic.Pointer[[]uint32] }

func (l *leaderless) all() []uint32 {
	if ids := l.ids.Load(); ids != nil {
		return *ids
	}
	return nil
}

func (l *leaderless) has(d *catalog.Shard) bool { return d != nil && slices.Contains(l.all(), d.ID) }

// note takes what came of a batch.
func (l *leaderless) note(d *catalog.Shard, err error) {
	switch has := l.has(d); {
	case (err == errPutOff || lost(err)) && !has:
		l.ids.Store(new(append(slices.Clone(l.all()), d.ID)))
	case err == nil && has:
		l.ids.Store(new(slices.DeleteFunc(slices.Clone(l.all()), func(id uint32) bool { return id == d.ID })))
	}
}
