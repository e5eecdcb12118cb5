package rpcclient

import (
	"context"
	"log/slog"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/schema/catalog"
)

// Follow keeps f at the catalog's newest snapshot until ctx ends, whatever
// happens to the connection: a watch that fails is begun again, after 10 ms at
// first and 1 s at the most.
func Follow(ctx context.Context, m Membership, f *catalog.Follower, log *slog.Logger) {
	const firstWait, maxWait = 10 * time.Millisecond, time.Second
	for attempt := 0; ; attempt++ {
		err := m.Watch(ctx, func(s *catalog.Snapshot) error {
			attempt = 0
			return f.Put(s)
		})
		if ctx.Err() != nil {
			return
		}
		log.Warn("watching the catalog failed; trying again", "error", err)
		if !backoff.Sleep(ctx, backoff.Delay(attempt, firstWait, maxWait)) {
			return
		}
	}
}
