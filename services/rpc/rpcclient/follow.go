package rpcclient

import (
	"context"
	"log/slog"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// Follow keeps f at the catalog's newest snapshot until ctx ends, whatever
// happens to the connection: a watch that fails is begun again, after 10 ms at
// first and 1 s at the most.
func Follow(ctx context.Context, m Membership, f *catalog.Follower, log *slog.Logger) {
	const firstWait, maxWait = 10 * time.Millisecond, time.Second
	for wait := firstWait; ; wait = min(2*wait, maxWait) {
		err := m.Watch(ctx, func(s *catalog.Snapshot) error {
			wait = firstWait
			return f.Put(s)
		})
		if ctx.Err() != nil {
			return
		}
		log.Warn("watching the catalog failed; trying again", "error", err)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}
