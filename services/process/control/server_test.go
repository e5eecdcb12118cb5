package control

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	lifecyclev1 "nodedb.internal/proto/gen/nodedb/lifecycle/v1"
	"nodedb.internal/services/base/lifecycle"
)

func TestHealthAndPhasesOverGRPC(t *testing.T) {
	var draining atomic.Bool
	var s *Server
	seq := lifecycle.NewSequencer(func() { s.Changed() })
	s = New(Config{Addr: "127.0.0.1:0"}, Probes{Startup: seq.Snapshot, Draining: draining.Load, Services: []string{"storage-svc"}})
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	conn, err := grpc.NewClient(s.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	gate := seq.Register(lifecycle.WALRecovery, "storage-svc: log")
	seq.Start()
	client := lifecyclev1.NewLifecycleServiceClient(conn)
	r, err := client.Get(ctx, &lifecyclev1.GetRequest{})
	if err != nil {
		t.Fatal(err)
	}
	wal := r.Phases[lifecycle.WALRecovery]
	if r.Ready || r.Phase != "WALRecovery" || wal.State != lifecyclev1.State_STATE_OPEN || wal.Gates[0].Name != "storage-svc: log" {
		t.Errorf("while it starts: %v", r)
	}

	watch, err := healthpb.NewHealthClient(conn).Watch(ctx, &healthpb.HealthCheckRequest{Service: "storage-svc"})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(want healthpb.HealthCheckResponse_ServingStatus) {
		t.Helper()
		got, err := watch.Recv()
		if err != nil || got.Status != want {
			t.Fatalf("health %v, %v; want %v", got, err, want)
		}
	}
	expect(healthpb.HealthCheckResponse_NOT_SERVING)
	gate.Fire()
	expect(healthpb.HealthCheckResponse_SERVING)
	draining.Store(true)
	s.Changed()
	expect(healthpb.HealthCheckResponse_NOT_SERVING)

	failed := lifecycle.NewSequencer(nil)
	failed.Register(lifecycle.Boot, "x").Fail(errors.New("no"))
	s2 := New(Config{}, Probes{Startup: failed.Snapshot, Draining: draining.Load})
	if r, _ := s2.Get(ctx, nil); r.Error == "" || r.Phases[0].Gates[0].State != lifecyclev1.State_STATE_FAILED {
		t.Errorf("after a failure: %v", r)
	}
}
