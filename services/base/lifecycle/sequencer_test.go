package lifecycle

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestPhasesPassInOrderWhenTheirGatesFire(t *testing.T) {
	s := NewSequencer(nil)
	wal := s.Register(WALRecovery, "replay")
	second := s.Register(WALRecovery, "validate")
	bind := s.Register(ClientBind, "pgwire")
	if s.Passed(Boot) {
		t.Fatal("Boot passed before Start")
	}
	s.Start()
	s.Start()
	if !s.Passed(Boot) || s.Phase() != WALRecovery {
		t.Fatalf("after Start: phase %v, want WALRecovery", s.Phase())
	}
	bind.Fire() // fired early, so its phase must wait for the earlier phases
	wal.Fire()
	wal.Fire()
	if s.Passed(WALRecovery) {
		t.Fatal("WALRecovery passed with an open gate")
	}
	second.Fire()
	if !s.Ready() || s.Phase() != GatewayEnable {
		t.Fatalf("after all gates: phase %v, ready %v", s.Phase(), s.Ready())
	}
}

func TestWaitersAreWokenAndNobodyPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSequencer(nil)
		gate := s.Register(CatalogOpen, "bbolt")
		var woken atomic.Int32
		for range 50 {
			go func() {
				if err := s.Await(t.Context(), CatalogOpen); err != nil {
					t.Error(err)
				}
				woken.Add(1)
			}()
		}
		s.Start()
		// Wait returns only when every goroutine is durably blocked: a poller,
		// which sleeps on a timer, would be woken by the sleep below.
		synctest.Wait()
		start := time.Now()
		time.Sleep(time.Hour)
		synctest.Wait()
		if woken.Load() != 0 {
			t.Fatalf("%d waiters woke before the gate fired", woken.Load())
		}
		gate.Fire()
		synctest.Wait()
		if woken.Load() != 50 {
			t.Fatalf("%d of 50 waiters woke", woken.Load())
		}
		if took := time.Since(start); took != time.Hour {
			t.Fatalf("waking took %v of virtual time", took-time.Hour)
		}
	})
}

func TestAFailedGateFailsEveryWaiterWithItsNameAndCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSequencer(nil)
		bad := s.Register(WALRecovery, "replay log")
		errs := make(chan error, 3)
		for _, p := range []Phase{WALRecovery, ShardReplay, GatewayEnable} {
			go func() { errs <- s.Await(t.Context(), p) }()
		}
		s.Start()
		synctest.Wait()
		cause := errors.New("segment 7 is damaged")
		bad.Fail(cause)
		for range 3 {
			err := <-errs
			var g *GateError
			if !errors.As(err, &g) || g.Gate != "replay log" || g.Phase != WALRecovery || !errors.Is(err, cause) {
				t.Errorf("waiter got %v, want the gate's name and cause", err)
			}
		}
		if err := s.Await(t.Context(), Boot); err != nil {
			t.Errorf("Boot had passed: Await = %v, want nil", err)
		}
		if s.Phase() != Failed {
			t.Errorf("phase %v, want Failed", s.Phase())
		}
		s.Register(SanityCheck, "late").Fail(errors.New("second"))
		if err := s.Err(); !errors.Is(err, cause) {
			t.Errorf("a later failure replaced the first: %v", err)
		}
	})
}

func TestADroppedGateFailsStartup(t *testing.T) {
	s := NewSequencer(nil)
	func() {
		gate := s.Register(InternalBind, "listener")
		defer gate.Drop()
	}()
	s.Start()
	if err := s.Err(); !errors.Is(err, ErrDropped) {
		t.Fatalf("after Drop: %v, want ErrDropped", err)
	}

	fired := NewSequencer(nil)
	gate := fired.Register(InternalBind, "listener")
	gate.Fire()
	gate.Drop()
	fired.Start()
	if !fired.Ready() {
		t.Fatalf("Drop after Fire failed startup: %v", fired.Err())
	}
}

func TestAForgottenGateFailsStartup(t *testing.T) {
	s := NewSequencer(nil)
	forget(s)
	for s.Err() == nil { // The loop ends when the garbage collector runs the gate's cleanup.
		runtime.GC()
		runtime.Gosched()
	}
	if err := s.Err(); !errors.Is(err, ErrDropped) || !strings.Contains(err.Error(), "forgotten") {
		t.Fatalf("error %v, want ErrDropped and the gate's name", err)
	}
}

//go:noinline
func forget(s *Sequencer) { s.Register(HealthLoop, "forgotten") }

func TestALateGateCountsAsFired(t *testing.T) {
	s := NewSequencer(nil)
	s.Start()
	gate := s.Register(MetadataReplay, "late")
	gate.Fail(errors.New("ignored"))
	if !s.Ready() || s.Err() != nil {
		t.Fatalf("a late gate undid a passed phase: %v", s.Err())
	}
	snap := s.Snapshot()
	if g := snap.Phases[MetadataReplay].Gates; len(g) != 1 || g[0].State != "fired" {
		t.Fatalf("snapshot shows %+v, want the late gate as fired", g)
	}
}

func TestAwaitEndsWithItsContext(t *testing.T) {
	s := NewSequencer(nil)
	s.Register(Boot, "never").Fail(nil)
	if err := s.Err(); err == nil || !strings.Contains(err.Error(), "without a cause") {
		t.Fatalf("Fail(nil) = %v", err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	why := errors.New("enough")
	cancel(why)
	blocked := NewSequencer(nil)
	if err := blocked.Await(ctx, Boot); !errors.Is(err, why) {
		t.Fatalf("Await = %v, want the context's cause", err)
	}
}

func TestSnapshotTellsPhasesAndGates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		passed := 0
		s := NewSequencer(func() { passed++ })
		a := s.Register(WALRecovery, "a")
		b := s.Register(ShardReplay, "b")
		s.Start()
		time.Sleep(20 * time.Millisecond)
		a.Fire()
		time.Sleep(5 * time.Millisecond)
		snap := s.Snapshot()
		if got := snap.OpenGates(); len(got) != 1 || got[0] != "ShardReplay: b" {
			t.Errorf("open gates %v, want ShardReplay: b", got)
		}
		wal := snap.Phases[WALRecovery]
		if wal.State != "passed" || wal.Milliseconds != 20 || wal.Gates[0].Milliseconds != 20 {
			t.Errorf("WALRecovery is %+v, want passed after 20 ms", wal)
		}
		if sr := snap.Phases[ShardReplay]; sr.State != "open" || sr.Milliseconds != 5 || sr.Gates[0].Milliseconds != 25 {
			t.Errorf("ShardReplay is %+v, want open for 5 ms, its gate for 25", sr)
		}
		if snap.Ready || snap.Phase != "ShardReplay" || snap.Phases[ClientBind].State != "ahead" {
			t.Errorf("snapshot %+v", snap)
		}
		b.Fire()
		if !s.Snapshot().Ready || passed != 3 {
			t.Errorf("ready %v after %d notices, want true after 3", s.Snapshot().Ready, passed)
		}
	})
}
