package isolation

import (
	"context"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
)

func workloads() []workload {
	return []workload{
		&registers{}, bank{}, &counters{}, &counters{readFirst: true}, &fork{}, &causality{}, indexes{}, &lists{}, &sessions{}, &names{}, &families{},
		&skew{}, &skew{locked: true},
	}
}

// duration returns how long the clients of a history test run.
func duration(t *testing.T) time.Duration {
	return time.Duration(length.Setting(t, "NODEDB_TEST_SECONDS", length.Of(6, 6, 300))) * time.Second
}

// Clients of a running server get the guarantees in docs/guides/transactions.md.
func TestHistories(t *testing.T) {
	db := cluster.Open(t, embedded.Config{Shards: 4})
	h := &history{dsn: db.DSN(), works: workloads()}
	if err := h.setup(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), duration(t))
	defer cancel()
	h.run(ctx, seed.Of(t, 1))
	for name, err := range h.check(t.Context()) {
		t.Errorf("%s: %v", name, err)
	}
	t.Logf("%d operations", h.done.Load())
}

// Every checker detects an injected error, such as a stale read or a duplicated write.
func TestCheckersFindFlaws(t *testing.T) {
	length.Long(t)
	db := cluster.Open(t, embedded.Config{Shards: 4})
	for i := range workloads() {
		h := &history{dsn: db.DSN(), works: workloads()[i : i+1], plant: true}
		name := h.works[0].name()
		t.Run(name, func(t *testing.T) {
			if err := h.setup(t.Context()); err != nil {
				t.Fatal(err)
			}
			// The first round usually detects the error, but an unlucky run needs more.
			for round := range 15 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				h.run(ctx, uint64(1000*round))
				cancel()
				if err := h.check(t.Context())[name]; err != nil {
					t.Log(err)
					return
				}
			}
			t.Errorf("the flaw was not found in %d operations", h.done.Load())
		})
	}
}

// A server that is killed and restarted keeps all acknowledged writes, and its clients see no
// anomalies.
func TestHistoriesUnderKills(t *testing.T) {
	length.Long(t)
	kills := length.Setting(t, "NODEDB_TEST_KILLS", length.Of(3, 3, 200))
	between := duration(t) / time.Duration(kills+1)
	dir, addr := t.TempDir(), freeAddr(t)
	s := serve(t, dir, addr)
	defer func() { s.kill() }()
	h := &history{dsn: s.dsn(), works: workloads()}
	if err := h.setup(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		h.run(ctx, seed.Of(t, 1))
	}()
	for range kills {
		work(t, between)
		s.kill()
		s = serve(t, dir, addr)
	}
	work(t, between)
	cancel()
	<-done
	for name, err := range h.check(t.Context()) {
		t.Errorf("%s: %v", name, err)
	}
	t.Logf("%d operations", h.done.Load())
}

// work lets the clients run for d.
func work(t *testing.T, d time.Duration) {
	t.Helper()
	select {
	case <-time.After(d):
	case <-t.Context().Done():
	}
}
