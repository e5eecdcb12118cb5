package rpcclient

import (
	"context"
	"log/slog"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/schema/catalog"
)

// Follow keeps f at the newest catalog snapshot until ctx ends. It restarts a failed watch with a
// backoff from 10 ms to 1 s.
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
