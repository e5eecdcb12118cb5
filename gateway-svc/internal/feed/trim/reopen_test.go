package trim

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// shardWithDDL stands for the oracle and for a shard whose schema log has one marker.
type shardWithDDL struct {
	feed.Timestamps
	marker      change.Marker
	at, trimmed uint64
}

func (*shardWithDDL) Timestamp(context.Context) (uint64, error) { return tso.FromTime(time.Now()), nil }

func (s *shardWithDDL) Send(_ context.Context, p *router.Part, _ *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
	read, ok := p.Op.(*plan.ReadChanges)
	if !ok {
		s.trimmed = p.Op.(*plan.TrimChanges).UpTo
		return &wire.ExecuteReply{}, nil
	}
	body, page := s.marker.Body(), change.Page{Resolved: read.UpTo, Through: change.End(read.UpTo)}
	data := change.AppendRecord(nil, change.SchemaLog, []byte(change.NewPosition(s.at, 0, change.Mark, s.marker.Key())), body.Append(nil))
	return &wire.ExecuteReply{Data: page.AppendEnd(data)}, nil
}

// The capture of a table ended long ago. It has just been turned on again, but the gateway's catalog lags.
func TestReopenedLogIsNotEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const log, table = 20000, 20001
		var follower catalog.Follower
		var markers []catalog.Marker
		addMarker := func(kind catalog.MarkerKind, at uint64) {
			markers = append(markers, catalog.Marker{At: at, Kind: kind, Collection: table})
			record := catalog.ChangeLogs.Put(&catalog.ChangeLog{ID: log, Table: table, Markers: markers, Layouts: []*catalog.Collection{{}}})
			snap := follower.Current()
			_ = follower.Put(catalog.Edit(snap).SetShards(catalog.EvenShards(1, "n1")).Put(record).Snapshot(snap.Version + 1))
		}
		time.Sleep(time.Until(tso.Time(0)) + time.Hour)
		addMarker(catalog.StopMarker, 1)
		shard := &shardWithDDL{marker: change.Marker{Log: log, Catalog: follower.Current().Version + 1}, at: before(time.Now(), time.Second)}
		trimmer := &Trimmer{
			Feed: feed.New(feed.Deps{Shards: shard, Timestamps: shard, Catalog: &follower}), Catalog: &follower,
			Change: func(context.Context, *catalog.Change) (uint64, error) { return 0, nil },
		}
		done := make(chan error, 1)
		go func() { done <- trimmer.trimTable(t.Context(), table, time.Now()) }()
		synctest.Wait()
		addMarker(catalog.StartMarker, shard.at)
		if err := <-done; err != nil || shard.trimmed == 0 || shard.trimmed >= shard.at {
			t.Errorf("capture began at %d, and the log was trimmed up to %d with error %v", shard.at, shard.trimmed, err)
		}
	})
}
