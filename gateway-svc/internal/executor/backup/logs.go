package backup

import (
	"context"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
)

// feedLogs implements engine.Logs.
type feedLogs struct{ *statement }

func (l feedLogs) Earliest(ctx context.Context, log catalog.ID) (change.Position, error) {
	return l.Feed.Earliest(ctx, log)
}

func (l feedLogs) Trim(ctx context.Context, log catalog.ID, upTo uint64) error {
	for _, shard := range l.Catalog.Current().Shards() {
		part := &router.Part{Shard: shard, VShard: shard.First, Op: &plan.TrimChanges{Log: log, UpTo: upTo}}
		if _, err := l.Coordinator.Router().Send(ctx, part, &wire.ExecuteRequest{By: l.session.Principal()}, nil); err != nil {
			return err
		}
	}
	return nil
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
