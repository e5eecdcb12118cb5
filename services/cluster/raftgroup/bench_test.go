package raftgroup

import (
	"context"
	"io"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/cluster/raftlog"
)

// discard is an FSM without state.
type discard struct{ last atomic.Uint64 }

func (d *discard) ApplyBatch(e []*raft.Log) []any {
	d.last.Store(e[len(e)-1].Index)
	return make([]any, len(e))
}

func (d *discard) Persisted(context.Context) (uint64, uint64, error) { return d.last.Load(), 0, nil }

func (d *discard) Restore(io.Reader) error { return nil }

// BenchmarkPropose measures the cost of an entry without the sync, by using an in-memory file
// system.
func BenchmarkPropose(b *testing.B) {
	l, err := raftlog.Open("/log", raftlog.Options{FS: vfs.NewMem(), SegmentSize: 16 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	g, err := Start(Config{ID: 1, Node: "n1", Log: l.Group(1), FSM: &discard{}, SnapshotBytes: 4 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer g.Shutdown(context.Background())
	if _, err := g.WaitLeading(context.Background()); err != nil {
		b.Fatal(err)
	}
	data := make([]byte, 200)
	b.ReportAllocs()
	b.SetParallelism(16)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, _, err := g.Propose(data).Wait(context.Background()); err != nil {
				b.Error(err)
				return
			}
		}
	})
}
