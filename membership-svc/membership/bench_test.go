package membership_test

import (
	"context"
	"fmt"
	"testing"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/process"
	"nodedb.internal/services/schema/catalog"
)

func start(b *testing.B) (*membership.Service, func()) {
	b.Helper()
	m := membership.New(membership.Config{Password: "x"})
	p, err := process.Start(process.Options{Name: "bench", DataDir: b.TempDir()}, m, &storage{})
	if err != nil {
		b.Fatal(err)
	}
	if err := p.Ready(b.Context()); err != nil {
		b.Fatal(err)
	}
	return m, func() { _ = p.Stop(context.Background()) }
}

// BenchmarkTimestamps measures requests for 1 and for 1000 timestamps from a single voter,
// including the leadership confirmation.
func BenchmarkTimestamps(b *testing.B) {
	m, stop := start(b)
	defer stop()
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if _, err := m.Timestamps(context.Background(), n, 0); err != nil {
						b.Error(err)
					}
				}
			})
		})
	}
}

// BenchmarkCreateDrop measures a durable CREATE TABLE followed by DROP TABLE.
func BenchmarkCreateDrop(b *testing.B) {
	m, stop := start(b)
	defer stop()
	for i := 0; b.Loop(); i++ {
		if _, err := m.Change(context.Background(), create(fmt.Sprint("t", i))); err != nil {
			b.Fatal(err)
		}
		var id catalog.ID
		_ = m.Watch(context.Background(), func(s *catalog.Snapshot) error {
			id = s.Lookup("public", fmt.Sprint("t", i)).ID
			return errEnough
		})
		if _, err := m.Change(context.Background(), &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{id}}}); err != nil {
			b.Fatal(err)
		}
	}
}
