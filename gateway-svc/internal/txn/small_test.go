package txn

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// leaders is a set of fake storage processes. Each shard has one row, which contains the shard's
// ID.
type leaders struct {
	rpcclient.Directory
	of    map[uint32]string
	node  string
	asked *atomic.Int64
}

func (l leaders) Fetch(context.Context) (uint64, error) { return 4096, nil }

func (l leaders) Storage(node string) rpcclient.Storage {
	l.node = node
	return l
}

func (l leaders) Execute(_ context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	l.asked.Add(1)
	parts := req.Together
	if parts == nil {
		parts = []wire.ReadPart{{Shard: req.Shard}}
	}
	b := value.NewBatch([]value.Type{value.Of(value.Int8)}, 0)
	for _, p := range parts {
		if l.of[p.Shard] != l.node {
			e := dberr.New(dberr.NotLeader, "another one leads")
			e.Leader = l.of[p.Shard]
			return nil, e
		}
		b.AppendRow([]value.Value{value.NewInt(value.Int8, int64(p.Shard))})
	}
	return &wire.ExecuteReply{}, sink(b)
}

func TestSmallReadsAskEachNodeOnce(t *testing.T) {
	l := leaders{of: map[uint32]string{1: "a", 2: "a", 3: "a", 4: "a"}, asked: new(atomic.Int64)}
	shards := catalog.EvenShards(4, "a")
	for i := range shards {
		shards[i].Replicas = []string{"a", "b"}
	}
	follower := &catalog.Follower{}
	snap := catalog.Edit(catalog.Build()).SetShards(shards).Snapshot(2)
	follower.Put(snap)
	c := New(Deps{Directory: l, Catalog: follower, Oracle: l})
	read := func(when string, requests int64, want ...int64) {
		t.Helper()
		ctx := t.Context()
		x, err := c.Begin(ReadCommitted, true).Statement(ctx, Statement{Snapshot: snap})
		if err != nil {
			t.Fatal(err)
		}
		rows, err := x.Read(ctx, &physical.Request{Op: &plan.Scan{Source: plan.Source{Limit: 20}}})
		if err != nil {
			t.Fatal(err)
		}
		var got []int64
		err = x.Finish(ctx, 0, exec.Drain(ctx, rows, func(b *value.Batch) error {
			for i := range b.N {
				got = append(got, b.Cols[0].At(i).Int())
			}
			return nil
		}))
		slices.Sort(got)
		if n := l.asked.Swap(0); err != nil || n != requests || !slices.Equal(got, want) {
			t.Errorf("%s: %v by %d requests, %v; want %v by %d", when, got, n, err, want, requests)
		}
	}
	read("one node", 1, 1, 2, 3, 4)
	l.of[2], l.of[4] = "b", "b"
	read("two leaders have moved", 1+4+2, 1, 2, 3, 4)
	read("two nodes", 2, 1, 2, 3, 4)

	low, high := shards[3], shards[3]
	low.ID, low.Last, high.ID, high.First = 5, 899, 6, 900
	l.of[4], l.of[5], l.of[6] = "", "a", "a"
	follower.Put(catalog.Edit(snap).SetShards(append(shards[:3:3], low, high)).Snapshot(3))
	read("a shard was split", 2+4+2, 1, 2, 3, 5, 6)
	snap = follower.Current()
	read("planned after the split", 2, 1, 2, 3, 5, 6)
}
