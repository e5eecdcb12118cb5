package api

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// BenchmarkKeyspaceRun measures a Redis command from the API to the keyspace engine and back.
func BenchmarkKeyspaceRun(b *testing.B) {
	n := start(b, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	c := &catalog.Collection{
		ID: 30000, Version: 1, Schema: "public", Name: "db0", Engine: catalog.Keyspace,
		Columns: catalog.KeyspaceColumns(), PrimaryKey: []uint32{catalog.KeyColumn},
	}
	snap := catalog.Edit(catalog.Build(c)).SetShards(catalog.EvenShards(shardCount, "n1")).Snapshot(3)
	n.catalog.Put(snap)
	home := snap.ShardOf(keyspace.Home)
	sink := func(*value.Batch) error { return nil }
	for _, command := range [][]string{{"set", "k", "v"}, {"get", "k"}} {
		b.Run(command[0], func(b *testing.B) {
			turn := keyspace.Segment{Commands: keyspace.AppendCommand(nil, command...)}
			req := &wire.ExecuteRequest{Shard: home.ID, Epoch: home.Epoch, Op: &plan.KeyspaceRun{
				Table: plan.Table{ID: c.ID, Version: c.Version}, Batch: turn.Append(nil),
				Privileges: ^catalog.Privileges(0), Writes: command[0] == "set", Last: home.Last,
			}}
			b.ReportAllocs()
			for b.Loop() {
				if _, err := n.api.Execute(b.Context(), req, sink); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
