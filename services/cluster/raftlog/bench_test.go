package raftlog

import (
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// BenchmarkStoreLogs measures the cost of storing entries without the sync, by using an in-memory
// file system.
func BenchmarkStoreLogs(b *testing.B) {
	l, err := Open("/log", Options{FS: vfs.NewMem(), SegmentSize: 16 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	var groups atomic.Uint64
	data := make([]byte, 200)
	b.ReportAllocs()
	b.SetParallelism(8)
	b.RunParallel(func(pb *testing.PB) {
		g := l.Group(groups.Add(1))
		logs := make([]*raft.Log, 16)
		for i := range logs {
			logs[i] = &raft.Log{Term: 1, Data: data}
		}
		next := uint64(1)
		for pb.Next() {
			for _, e := range logs {
				e.Index = next
				next++
			}
			if err := g.StoreLogs(logs); err != nil {
				b.Error(err)
				return
			}
			if next%4096 < 16 {
				if err := g.DeleteRange(1, next-1); err != nil {
					b.Error(err)
					return
				}
			}
		}
	})
}

// BenchmarkGetLog reads cached entries and entries on the disk.
func BenchmarkGetLog(b *testing.B) {
	for name, cache := range map[string]int64{"cached": 64 << 20, "disk": 1} {
		b.Run(name, func(b *testing.B) {
			l, err := Open("/log", Options{FS: vfs.NewMem(), SegmentSize: 4 << 20, CacheBytes: cache})
			if err != nil {
				b.Fatal(err)
			}
			defer l.Close()
			fill(b, l, 1, 1, 1000, 200)
			g := l.Group(1)
			b.ReportAllocs()
			i := uint64(0)
			for b.Loop() {
				var e raft.Log
				if err := g.GetLog(1+i%1000, &e); err != nil {
					b.Fatal(err)
				}
				i++
			}
		})
	}
}
