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

// A leader is paused while answers to its heartbeats are on their way, and
// deposed. When it wakes it believes in itself, and finds answers that were given
// before the read came. raft's VerifyLeader takes them for a confirmation and lets
// the read be stale; Confirm does not.
func TestDeposedLeaderServesNoStaleRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, "n1", "n2", "n3")
		s.gather("n1")
		old, next := s.nodes["n1"].groups[0], s.nodes["n2"].groups[0]
		if _, _, err := old.Propose(add(1)).Wait(t.Context()); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second) // what is committed has been told, in messages that look like heartbeats

		// Answers to n1's heartbeats are given and held back; else it is cut off, but
		// for the questions of readers.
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
			t.Errorf("the old leader does not believe in itself, so there is no stale read to refuse: %v", err)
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

// A leader asks as many voters as must agree; others when one of these is silent, and
// then those first until it has answered or its call has ended.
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

// Readers share rounds.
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

	// Without a quorum nobody is confirmed, and the error says that it is safe.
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

// BenchmarkConfirmAlone is what a sole voter's reads cost.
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

// BenchmarkConfirm is 128 readers of a group of three, over calls in memory.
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

// A follower has what was acknowledged before it is read, long before the leader tells of
// itself how far is committed. One that is cut off, or whose leader is no quorum with it,
// refuses.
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

// A sole voter answers writes before raft counts them as committed: who learns from it
// would read too little.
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

// committer compares what it may answer with what the group says is committed.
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

// A sole voter answers writes as soon as they are stored. A replica that gets a vote just
// then learns of them, whatever raft counts: it may read from the change on.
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

// Who waits for an entry goes on when it is applied, however close the two are, although
// nothing is applied after it.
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
			m.deliver(position{index + 1, 1})
		}
	}()
	for index := uint64(1); index <= entries; index++ {
		asked.Store(index)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		err := m.await(ctx, index, raft.NewInmemStore(), func() uint64 { return index })
		cancel()
		if err != nil {
			t.Fatalf("entry %d: %v", index, err)
		}
	}
}
