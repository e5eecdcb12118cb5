package retention

import (
	"context"
	"slices"
	"testing"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// shards records the cuts that it is asked for. The shard named broken refuses them.
type shards struct {
	rpcclient.Directory
	broken uint32
	cuts   []time.Time
}

func (s *shards) Storage(string) rpcclient.Storage { return s }

func (s *shards) Execute(_ context.Context, req *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
	op := req.Op.(*plan.SeriesDelete)
	if req.Shard == s.broken || !op.Expire || op.Source.Table.Version != 7 {
		return nil, dberr.New(dberr.SchemaChanged, "refused")
	}
	s.cuts = append(s.cuts, time.Unix(0, op.To))
	return &wire.ExecuteReply{}, nil
}

func TestCutIsTheLastSliceBoundaryByTheEarlierClock(t *testing.T) {
	now := time.Date(2030, 5, 10, 12, 30, 0, 0, time.UTC)
	ahead, cut := now.AddDate(10, 0, 0), time.Date(2030, 5, 9, 12, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		name           string
		clock, oracle  time.Time
		paused, broken bool
		want           []time.Time
	}{
		{name: "the clocks agree", clock: now, oracle: now, want: []time.Time{cut, cut, cut}},
		{name: "the gateway is ten years ahead", clock: ahead, oracle: now, want: []time.Time{cut, cut, cut}},
		{name: "the oracle is ten years ahead", clock: now, oracle: ahead, want: []time.Time{cut, cut, cut}},
		{name: "the first shard fails", clock: now, oracle: now, broken: true, want: []time.Time{cut, cut}},
		{name: "the policy is paused", clock: now, oracle: now, paused: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			layout, storage := catalog.EvenShards(3, "n1"), &shards{}
			if tt.broken {
				storage.broken = layout[0].ID
			}
			snap := catalog.Edit(nil).Put(catalog.ShardMap.Put(&layout)).Put(catalog.Collections.Put(&catalog.Collection{
				ID: catalog.FirstID, Version: 7, Schema: "public", Name: "cpu", Engine: catalog.TimeSeries,
				Series:    &catalog.SeriesOptions{Slice: 3600},
				Retention: &catalog.RetentionPolicy{Name: "keep", DropAfter: 24 * 3600, Paused: tt.paused},
			})).Snapshot(1)
			var follower catalog.Follower
			follower.Put(snap)
			e := &Enforcer{
				Router: router.New(storage, &follower), Registries: security.NewRegistries(), Clock: func() time.Time { return tt.clock },
				Timestamp: func(context.Context) (uint64, error) { return tso.FromTime(tt.oracle), nil },
				Release:   func(_ context.Context, _ *catalog.Snapshot, _ catalog.ID, cut int64) (int64, error) { return cut, nil },
			}
			if err := e.dropExpired(t.Context(), catalog.FirstID); (err != nil) != tt.broken {
				t.Errorf("the step returned %v", err)
			}
			if !slices.EqualFunc(storage.cuts, tt.want, time.Time.Equal) {
				t.Errorf("got cuts %v, want %v", storage.cuts, tt.want)
			}
		})
	}
}
