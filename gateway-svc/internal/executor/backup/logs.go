package backup

import (
	"context"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// feedLogs implements engine.Logs.
type feedLogs struct{ *feed.Feed }

// AwaitWrites reads the present end of the log, which each shard serves only when it has applied all
// earlier commits.
func (l feedLogs) AwaitWrites(ctx context.Context, log catalog.ID) error {
	now, err := l.Now(ctx)
	if err == nil {
		_, err = l.Read(ctx, log, change.End(now-1), now)
	}
	return err
}

func (l feedLogs) Read(ctx context.Context, log catalog.ID, after change.Position, upTo uint64) ([]*change.Record, error) {
	for {
		batch, err := l.Feed.Read(ctx, feed.Request{Logs: []catalog.ID{log}, After: after, UpTo: upTo})
		if err != nil {
			return nil, err
		}
		if after = batch.Next; len(batch.Changes) == 0 && !batch.CaughtUp {
			continue
		}
		records := make([]*change.Record, len(batch.Changes))
		for i := range batch.Changes {
			records[i] = batch.Changes[i].Record
		}
		return records, nil
	}
}
