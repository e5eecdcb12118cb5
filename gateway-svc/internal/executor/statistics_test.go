package executor

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/statcache"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/value"
)

// counted is a fake set of shards that each report the same row count.
type counted struct {
	snap *catalog.Snapshot
	rows int64
}

func (c *counted) Snapshot() *catalog.Snapshot { return c.snap }

func (c *counted) Try(_ context.Context, _ *catalog.Shard, _ *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	rows := stats.NewCollector(&catalog.Collection{}, 1, rand.New(rand.NewPCG(1, 1)))
	rows.Stretch(float64(c.rows))
	rows.Add(nil, 8)
	b := value.NewBatch([]value.Type{value.Of(value.Int8), value.Of(value.Int8), value.Of(value.Bytea)}, 1)
	b.AppendRow([]value.Value{value.NewInt(value.Int8, c.rows), {}, value.NewString(value.Bytea, string(rows.Summary().Append(nil)))})
	return &wire.ExecuteReply{}, sink(b)
}

func TestCachedPlansFollowTheirTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		shards := &counted{rows: 100, snap: catalog.Edit(h.c.follower.Current()).PutCollection(&catalog.Collection{
			ID: catalog.FirstID, Version: 1, Schema: "public", Name: "t", Engine: catalog.Document, PrimaryKey: []uint32{1},
			Columns: []catalog.Column{
				{ID: 1, Name: "id", Type: value.Of(value.Int4), NotNull: true, State: catalog.Public},
				{ID: 2, Name: "v", Type: value.Of(value.Int4), State: catalog.Public},
			},
		}).Snapshot(2)}
		h.c.follower.Put(shards.snap)
		h.g.deps.Stats = statcache.New(shards, h.g.log)
		session := &h.client("a").session
		x := &execution{g: h.g, req: &rpcclient.GatewayRequest{Session: session}}
		plan := func(text string) *physical.Prepared {
			x.view.init(x)
			p, err := x.view.planFor(t.Context(), text, nil, nil, []value.Value{value.NewInt(value.Int4, 1)})
			if err != nil {
				t.Fatal(err)
			}
			return p
		}
		const join, point = "SELECT 1 FROM t a JOIN t b ON b.id = a.v WHERE a.id > $1", "SELECT v FROM t WHERE id = $1"
		insert, joined, pointed := plan("INSERT INTO t VALUES ($1)"), plan(join), plan(point)

		shards.rows = 300
		if x.reportWrittenRows(insert, 400); plan(join) != joined {
			t.Error("the query was planned again after the table grew only threefold")
		}
		shards.rows, x.block = 1000, &block{}
		x.recordSuccess(insert)
		x.reportWrittenRows(insert, 1400)
		if x.reportBlockRows(x.block); plan(join) == joined {
			t.Error("the plan was kept after the table grew tenfold")
		}
		if plan(point) != pointed {
			t.Error("the plan of a point read depends on statistics")
		}
		for name, v := range map[string]string{"lookup_join_keys": "-1", "join_collapse_limit": "1"} {
			if session.Settings = map[string]string{name: v}; plan(point) == pointed {
				t.Errorf("%s is not part of a plan's key", name)
			}
		}
	})
}
