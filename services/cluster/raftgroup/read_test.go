package raftgroup

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/memnet"
)

// A leader is paused while heartbeat responses are in flight, and is deposed. When it resumes, it
// still considers itself the leader and receives responses that were sent before the read began.
// Raft's VerifyLeader accepts them and allows a stale read. Confirm must not.
func TestDeposedLeaderServesNoStaleRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, "n1", "n2", "n3")
		s.gather("n1")
		old, next := s.nodes["n1"].groups[0], s.nodes["n2"].groups[0]
		if _, _, err := old.Propose(add(1)).Wait(t.Context()); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second) // let the commit announcements, which look like heartbeats, pass

		// Hold back the responses to n1's heartbeats, and drop all its other traffic except read
		// confirmations.
		held, release := make(chan struct{}, 64), make(chan struct{})
		var released atomic.Bool
		s.wires.Hook(func(l memnet.Leg) (lost bool) {
			switch {
			case l.From != "n1" && l.To != "n1" || l.Method == wire.RaftConfirm:
				return false
			case l.Method != wire.RaftHeartbeat || released.Load():
				return true
			case l.To == "n1":
				held <- struct{}{}
				<-release
			}
			return false
		})
		<-held
		<-held
		next.trans.Campaign()
		if _, err := next.WaitLeading(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, _, err := next.Propose(add(2)).Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		verify := old.Raft().VerifyLeader()
		time.Sleep(time.Millisecond)
		released.Store(true)
		close(release)
		leading, _ := old.Leadership()
		if err := verify.Error(); err != nil || !leading || s.nodes["n1"].fsms[0].applied[2] != 0 {
			t.Errorf("the old leader has stepped down, so there is no stale read to refuse: %v", err)
		}
		if err := old.Confirm(t.Context()); err == nil || dberr.CodeOf(err).Safety() != dberr.Safe {
			t.Errorf("a stale read: got %v, want an error that is safe to retry", err)
		}
		s.wires.Hook(nil)
		time.Sleep(5 * time.Second)
		if err := next.Confirm(t.Context()); err != nil {
			t.Errorf("the new leader: %v", err)
		}
		s.stop()
	})
}

// A leader asks only as many voters as it needs. If one does not respond, it asks the others, and
// prefers them until that voter responds or its call ends.
func TestConfirmAsksOthersInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, "n1", "n2", "n3")
		s.gather("n1")
		g := s.nodes["n1"].groups[0]
		asked := map[string]int{}
		var mu sync.Mutex
		silent := ""
		s.wires.Hook(func(l memnet.Leg) (lost bool) {
			if l.Method != wire.RaftConfirm || l.From != "n1" {
				return false
			}
			mu.Lock()
			defer mu.Unlock()
			asked[l.To]++
			return l.To == silent
		})
		confirm := func(atLeast, atMost time.Duration, n2, n3 int) {
			t.Helper()
			begun := time.Now()
			if err := g.Confirm(t.Context()); err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			if d := time.Since(begun); d < atLeast || d > atMost || asked["n2"] != n2 || asked["n3"] != n3 {
				t.Errorf("confirmed after %v with %v asked, want %v to %v with n2 %d and n3 %d times", d, asked, atLeast, atMost, n2, n3)
			}
			clear(asked)
		}
		confirm(0, 9*time.Millisecond, 1, 0)
		mu.Lock()
		silent = "n2"
		mu.Unlock()
		confirm(10*time.Millisecond, 19*time.Millisecond, 1, 1)
		time.Sleep(20 * time.Millisecond)
		confirm(0, 9*time.Millisecond, 0, 1)
		s.wires.Hook(nil)
		s.stop()
	})
}

// Concurrent readers share one round of leadership confirmation.
func TestConfirmingReadersShareRounds(t *testing.T) {
	all := network(t, "n1", "n2", "n3")
	for _, m := range all {
		m.start(t, "n1", "n2", "n3")
	}
	all[0].lead(t)
	propose(t, all[0].group, 1)
	all[0].wires.Faults(0, time.Millisecond, time.Millisecond)
	before := all[0].wires.Calls(wire.RaftConfirm)
	const readers, reads = 64, 20
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() {
			for range reads {
				if err := all[0].group.Confirm(context.Background()); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	calls := all[0].wires.Calls(wire.RaftConfirm) - before
	if calls > readers*reads/8 {
		t.Errorf("%d reads took %d calls, want a fraction", readers*reads, calls)
	}
	t.Logf("%d reads took %d calls", readers*reads, calls)
	all[0].wires.Faults(0, 0, 0)

	// Without a quorum no read is confirmed, and the error is safe to retry.
	all[0].wires.Isolate("n1", "n2", "n3")
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := all[0].group.Confirm(ctx); err == nil || dberr.CodeOf(err).Safety() != dberr.Safe {
		t.Errorf("without a quorum: got %v", err)
	}
	all[0].wires.Heal()
	for _, m := range all {
		m.stop(t)
	}
}

// BenchmarkConfirmAlone measures the cost of a read in a group with a single voter.
func BenchmarkConfirmAlone(b *testing.B) {
	l, err := raftlog.Open("/log", raftlog.Options{FS: vfs.NewMem(), SegmentSize: 16 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	g := startAlone(b, l, 1, &counter{})
	defer shutdown(b, g)
	propose(b, g, 1)
	b.ReportAllocs()
	for b.Loop() {
		if err := g.Confirm(context.Background()); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkConfirm measures leadership confirmation with 128 readers in a group of three members
// that communicate in memory.
func BenchmarkConfirm(b *testing.B) {
	for _, how := range []string{"rounds", "VerifyLeader"} {
		b.Run(how, func(b *testing.B) {
			all := network(b, "n1", "n2", "n3")
			for _, m := range all {
				m.start(b, "n1", "n2", "n3")
			}
			all[0].lead(b)
			propose(b, all[0].group, 1)
			var failed atomic.Int64
			b.SetParallelism(64)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					var err error
					if how == "rounds" {
						err = all[0].group.Confirm(context.Background())
					} else {
						err = all[0].group.Raft().VerifyLeader().Error()
					}
					if err != nil {
						failed.Add(1)
					}
				}
			})
			if failed.Load() > 0 {
				b.Errorf("%d reads failed", failed.Load())
			}
			for _, m := range all {
				m.stop(b)
			}
		})
	}
}

// A follower read sees every acknowledged write, without waiting for the leader to announce its
// commit index. A follower rejects the read if it is partitioned or does not form a quorum with the
// leader.
func TestFollowersReadTheNewest(t *testing.T) {
	refuses := func(t *testing.T, g *Group, who string) {
		t.Helper()
		if err := g.Follow(t.Context()); err == nil || dberr.CodeOf(err).Safety() != dberr.Safe {
			t.Errorf("%s: got %v, want an error that is safe to retry", who, err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, "n1", "n2", "n3")
		s.gather("n1")
		write := func() {
			if _, _, err := s.nodes["n1"].groups[0].Propose(add(1)).Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		for i := 1; i <= 20; i++ {
			write()
			begun := time.Now()
			for _, n := range []string{"n2", "n3"} {
				if err := s.nodes[n].groups[0].Follow(t.Context()); err != nil {
					t.Fatalf("read %d at %s: %v", i, n, err)
				}
				if got := s.nodes[n].fsms[0].applied[1]; got != i {
					t.Errorf("%s has %d of %d writes", n, got, i)
				}
			}
			if d := time.Since(begun); d > 50*time.Millisecond {
				t.Errorf("reads at followers took %v", d)
			}
		}
		s.wires.Isolate("n3", "n1", "n2")
		write()
		refuses(t, s.nodes["n3"].groups[0], "a follower that is cut off")
		s.wires.Heal()
		s.stop()
	})
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, "n1", "n2", "n3", "n4", "n5")
		s.gather("n1")
		refuses(t, s.nodes["n2"].groups[0], "one of five")
		s.stop()
	})
}

// A sole voter acknowledges writes before raft counts them as committed, so a read at its learner
// could be stale.
func TestALearnerOfASoleVoterDoesNotRead(t *testing.T) {
	all := network(t, "n1", "n2")
	all[0].start(t, "n1")
	if _, err := all[0].group.WaitLeading(t.Context()); err != nil {
		t.Fatal(err)
	}
	learner, err := Start(Config{ID: 1, Node: "n2", Log: all[1].log.Group(1), FSM: all[1].fsm, Network: all[1].net, Join: true})
	if err != nil {
		t.Fatal(err)
	}
	all[1].group = learner
	if err := all[0].group.AddLearner(t.Context(), "n2"); err != nil {
		t.Fatal(err)
	}
	await(t, "the learner hears the leader", func() bool { return learner.Leader().Leader == "n1" })
	if err := learner.Follow(t.Context()); err == nil || dberr.CodeOf(err) != dberr.NotLeader {
		t.Errorf("got %v, want an error that names the leader", err)
	}
	for _, m := range all {
		m.stop(t)
	}
}

// committer counts entries that could be acknowledged before the group reports them as committed.
type committer struct {
	counter
	group  atomic.Pointer[Group]
	behind atomic.Int64
}

func (c *committer) Committed(entries []*raft.Log) {
	if g := c.group.Load(); g != nil && (peer{g}).Committed() < entries[len(entries)-1].Index {
		c.behind.Add(1)
	}
}

// A sole voter acknowledges writes as soon as they are stored. The commit index that it reports
// must include them, because a replica that is promoted at that moment may serve reads immediately.
func TestWhatASoleVoterAnswersIsCommitted(t *testing.T) {
	l := openLog(t, t.TempDir())
	defer l.Close()
	fsm := &committer{}
	g := startAlone(t, l, 1, fsm)
	fsm.group.Store(g)
	for range 100 {
		propose(t, g, 1)
	}
	if n := fsm.behind.Load(); n > 0 {
		t.Errorf("%d of 100 entries were not committed when they could be answered", n)
	}
	shutdown(t, g)
}

// A waiter wakes up when its entry is applied, even if the two race and no later entry is applied.
func TestAwaitedEntryIsAppliedMeanwhile(t *testing.T) {
	entries := uint64(200_000)
	if testing.Short() {
		entries /= 10
	}
	m := &machine{store: &snapshots{}}
	var asked atomic.Uint64
	go func() {
		for index := range entries {
			for asked.Load() <= index {
				runtime.Gosched()
			}
			m.recordDelivered(position{index + 1, 1})
		}
	}()
	for index := uint64(1); index <= entries; index++ {
		asked.Store(index)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		err := m.awaitApplied(ctx, index, raft.NewInmemStore(), func() uint64 { return index })
		cancel()
		if err != nil {
			t.Fatalf("entry %d: %v", index, err)
		}
	}
}
