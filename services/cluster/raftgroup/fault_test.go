package raftgroup

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/memnet"
)

// crash takes the power from a process: what its disk had not synced is gone in
// part, and what its state machines had not made durable is gone. It returns what
// is left.
func (s *sim) crash(name string, percent int) (*testkit.Disk, []*ledger) {
	s.mu.Lock()
	n := s.nodes[name]
	delete(s.nodes, name)
	s.mu.Unlock()
	s.wires.Serve(name, nil)
	for _, f := range n.fsms {
		f.mu.Lock()
	}
	disk := n.disk.Crash(percent)
	var left []*ledger
	for _, f := range n.fsms {
		left = append(left, newLedger(maps.Clone(f.durable), f.saved))
		f.mu.Unlock()
	}
	n.stop(s.t) // in the dark
	return disk, left
}

// cutAt has the log cut at that size.
func cutAt(size int64) func(*sim) { return func(s *sim) { s.snapshots = size } }

// agree waits until all replicas have applied the same, and compares it with what
// was acknowledged.
func (s *sim) agree() (received int) {
	s.t.Helper()
	for g := range s.groups {
		last := s.settle(g)
		var first map[uint64]int
		for _, name := range s.names {
			s.await(name, g, last)
			f := s.nodes[name].fsms[g]
			f.mu.Lock()
			received += f.received
			for _, p := range f.problems(s.acked[g]) {
				s.t.Errorf("group %d at %s: %s", g+1, name, p)
			}
			if first == nil {
				first = maps.Clone(f.applied)
			} else if !maps.Equal(first, f.applied) {
				s.t.Errorf("group %d: %s has other commands than %s", g+1, name, s.names[0])
			}
			f.mu.Unlock()
		}
	}
	return received
}

// await waits, in virtual time, until a replica has applied the log up to an index, and
// knows who leads.
func (s *sim) await(name string, group int, index uint64) {
	s.t.Helper()
	g := s.nodes[name].groups[group]
	for began := time.Now(); g.AppliedIndex() < index || g.Leader().Leader == ""; time.Sleep(time.Millisecond) {
		if time.Since(began) > 5*time.Minute {
			s.t.Fatalf("%s does not catch up with group %d: %+v", name, group+1, g.Status())
		}
	}
}

// settle returns the index of an entry behind all those that were proposed before, also
// where nobody waits for them any more.
func (s *sim) settle(group int) uint64 {
	for {
		s.led(nil)
		name, _ := s.leader(group, nil)
		s.mu.Lock()
		s.next++
		id, n := s.next, s.nodes[name]
		s.mu.Unlock()
		if n == nil {
			continue
		}
		if _, index, err := n.groups[group].Propose(add(id)).Wait(s.t.Context()); err == nil {
			return index
		}
	}
}

// problems compares what is applied with what was acknowledged. Caller holds mu.
func (l *ledger) problems(acked map[uint64]bool) (found []string) {
	for id := range acked {
		if l.applied[id] == 0 {
			found = append(found, fmt.Sprintf("command %d was acknowledged and is lost", id))
		}
	}
	for id, n := range l.applied {
		if n != 1 {
			found = append(found, fmt.Sprintf("command %d is applied %d times", id, n))
		}
	}
	return found
}

// Disks that lie about a sync lose what a majority had acknowledged: the check
// must see that, and a command that is applied twice.
func TestFaultsThatArePlantedAreFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 1, func(s *sim) { s.forgets = true }, "n1", "n2", "n3")
		s.gather("n1")
		for _, n := range s.nodes {
			n.disk.SkipSync(func(op testkit.Op) bool { return true })
		}
		end := s.load()
		time.Sleep(2 * time.Second)
		end()
		var starts []func()
		for _, n := range s.names { // all at once
			disk, fsms := s.crash(n, 0)
			starts = append(starts, func() { s.start(n, disk, fsms) })
		}
		for _, start := range starts {
			start()
		}
		s.led(nil)
		time.Sleep(2 * time.Second)
		f := s.nodes["n1"].fsms[0]
		f.mu.Lock()
		if len(f.problems(s.acked[0])) == 0 {
			t.Errorf("of %d commands on disks that lie none was found lost", len(s.acked[0]))
		}
		f.mu.Unlock()
		s.stop()
	})
	if l := newLedger(map[uint64]int{7: 2}, position{}); len(l.problems(nil)) != 1 {
		t.Error("a command that is applied twice was not found")
	}
}

// trial runs a cluster under load while things go wrong, a few seconds each.
func trial(t *testing.T, seed uint64, nodes int) {
	rng := rand.New(rand.NewPCG(seed, 11))
	var names []string
	for i := range nodes {
		names = append(names, fmt.Sprintf("n%d", i+1))
	}
	s := newSimWith(t, 2, func(s *sim) {
		s.forgets, s.segment, s.snapshots = true, 128<<10, 24<<10
		if testing.Short() { // as the load is thinner
			s.snapshots /= 4
		}
	}, names...)
	end := s.load()
	any := func() string { return names[rng.IntN(len(names))] }
	for range 8 {
		switch rng.IntN(5) {
		case 0:
			s.wires.Cut(any(), any())
		case 1:
			s.wires.Isolate(any(), names...)
		case 2:
			s.wires.Faults(0.05*rng.Float64(), 0, time.Duration(1+rng.IntN(60))*time.Millisecond)
		case 3: // a pause: nothing reaches it, and it reaches nobody
			n := any()
			s.wires.Isolate(n, names...)
			time.Sleep(700 * time.Millisecond)
			s.wires.Heal()
		case 4:
			n := any()
			disk, fsms := s.crash(n, []int{0, 30, 70}[rng.IntN(3)])
			time.Sleep(time.Duration(rng.IntN(4000)) * time.Millisecond)
			s.start(n, disk, fsms)
		}
		time.Sleep(time.Duration(500+rng.IntN(3000)) * time.Millisecond)
		s.wires.Heal()
		s.wires.Faults(0, 0, 2*time.Millisecond)
		time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
	}
	end()
	s.led(nil)
	received := s.agree()
	acked := 0
	for _, a := range s.acked {
		acked += len(a)
	}
	t.Logf("seed %d, %d processes: %d commands acknowledged, %d states received", seed, nodes, acked, received)
	if acked == 0 {
		t.Error("nothing was acknowledged")
	}
	s.stop()
}

// With -short there is a group of one, and one of three or of five.
func TestNothingIsLostUnderFaults(t *testing.T) {
	spared := 3 + 2*rand.IntN(2)
	for _, c := range []struct{ nodes, seeds int }{{1, 1}, {3, 2}, {5, 1}} {
		if testing.Short() && c.nodes == spared {
			continue
		}
		for seed := range seeds(t, c.seeds, 100, 1) {
			t.Run(fmt.Sprintf("%d processes, seed %d", c.nodes, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { trial(t, seed, c.nodes) })
			})
		}
	}
}

// A follower that was away while the log was cut catches up by a state, while
// proposals go on; then it votes again.
func TestLaggingFollowerCatchesUpUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 2, cutAt(16<<10), "n1", "n2", "n3")
		s.gather("n1")
		end := s.load()
		s.wires.Isolate("n3", s.names...)
		time.Sleep(20 * time.Second)
		s.wires.Heal()
		time.Sleep(10 * time.Second)
		for g, n := range s.nodes["n1"].groups {
			for _, r := range n.Status().Replicas {
				if r.Lag > 64 {
					t.Errorf("group %d: %s lacks %d entries still", g+1, r.Node, r.Lag)
				}
			}
		}
		end()
		if received := s.agree(); received == 0 {
			t.Error("no state was sent: the log was not cut")
		}
		// It takes over.
		s.kill("n1")
		if took := s.led(map[string]bool{"n1": true}); took > time.Second {
			t.Errorf("led again after %v", took)
		}
		s.stop()
	})
}

// A follower that was cut off for long has everything soon after it is heard again, although
// its leader had no luck with it many times.
func TestFollowerThatIsBackIsServedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 2, "n1", "n2", "n3")
		s.gather("n1")
		s.wires.Refuse(true)
		end := s.load()
		for _, away := range []time.Duration{3 * time.Second, time.Minute} {
			s.wires.Isolate("n3", s.names...)
			time.Sleep(away)
			s.wires.Heal()
			healed := time.Now()
			for g, leader := range s.nodes["n1"].groups {
				s.await("n3", g, leader.AppliedIndex())
			}
			if took := time.Since(healed); took > time.Second {
				t.Errorf("away for %v, served %v after that", away, took)
			}
		}
		end()
		s.stop()
	})
}

// A leader that is cut off for a moment, in which nobody misses it, goes on with what it was
// asked for before, although nothing follows that would have raft send entries again.
func TestLostEntriesAreSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, "n1", "n2", "n3")
		s.gather("n1")
		s.wires.Refuse(true)
		for range 5 {
			time.Sleep(3 * time.Second)
			if _, _, err := s.nodes["n1"].groups[0].Propose(add(1)).Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			s.wires.Isolate("n1", s.names...)
			began := time.Now()
			p := s.nodes["n1"].groups[0].Propose(add(1))
			time.Sleep(200 * time.Millisecond)
			s.wires.Heal()
			if _, _, err := p.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took > time.Second {
				t.Errorf("committed after %v", took)
			}
		}
		s.stop()
	})
}

// A leader whose heartbeats are lost once leads on: the next ones would come when its time is
// over.
func TestLostHeartbeatDeposesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 2, "n1", "n2", "n3")
		s.gather("n1")
		s.wires.Refuse(true)
		before := s.terms()
		var lost atomic.Int64
		for range 5 {
			time.Sleep(clock.Until(4*time.Second) - time.Millisecond) // then they are sent
			s.wires.Hook(func(l memnet.Leg) bool {
				if l.Method != wire.RaftHeartbeat {
					return false
				}
				lost.Add(1)
				return true
			})
			time.Sleep(50 * time.Millisecond)
			s.wires.Hook(nil)
			time.Sleep(9 * time.Second)
		}
		if after := s.terms(); !slices.Equal(before, after) || lost.Load() == 0 {
			t.Errorf("%d heartbeats were lost; terms %v became %v", lost.Load(), before, after)
		}
		s.stop()
	})
}

// Followers of many groups need states at once, and take one after the other: nobody waits
// for raft, which offers what was refused after long pauses only.
func TestRefusedStatesAreOfferedAgainSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 6, cutAt(16<<10), "n1", "n2", "n3")
		s.gather("n1")
		end := s.load()
		s.wires.Isolate("n3", s.names...)
		time.Sleep(20 * time.Second)
		end()
		s.wires.Heal()
		healed := time.Now()
		for g, leader := range s.nodes["n1"].groups {
			s.await("n3", g, leader.AppliedIndex())
		}
		if took := time.Since(healed); took > 3*time.Second {
			t.Errorf("all were there after %v", took)
		}
		if received := s.agree(); received < s.groups {
			t.Errorf("%d states were received, want one for each of %d groups", received, s.groups)
		}
		s.stop()
	})
}

// A follower of a group at rest is started anew: it knows soon who leads, and has
// applied everything, although there is nothing to send.
func TestFollowerAtRestIsStartedAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 2, func(s *sim) { s.forgets = true }, "n1", "n2", "n3")
		s.gather("n1")
		if _, _, err := s.nodes["n1"].groups[0].Propose(add(1)).Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			time.Sleep(3 * time.Second)
			disk, fsms := s.crash("n3", 0)
			s.start("n3", disk, fsms)
			began := time.Now()
			for g, leader := range s.nodes["n1"].groups {
				s.await("n3", g, leader.AppliedIndex())
			}
			if took := time.Since(began); took > 500*time.Millisecond {
				t.Errorf("back after %v", took)
			}
		}
		s.stop()
	})
}

// One member becomes three under load, and one again.
func TestMembersChangeUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 2, cutAt(16<<10), "n1")
		end := s.load()
		time.Sleep(5 * time.Second)
		for i, n := range []string{"n2", "n3"} {
			var fsms []*ledger
			for range s.groups {
				fsms = append(fsms, newLedger(map[uint64]int{}, position{}))
			}
			s.join = true
			s.start(n, s.newDisk(uint64(10+i)), fsms)
			s.are([]string{"n1", "n2", "n3"}[:i+2]...)
			for g := range s.groups {
				leader := s.nodes["n1"].groups[g]
				if err := leader.AddLearner(t.Context(), n); err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				if err := leader.Promote(ctx, n); err != nil {
					t.Fatalf("promote %s in group %d: %v", n, g+1, err)
				}
				cancel()
			}
		}
		time.Sleep(2 * time.Second)
		for g := range s.groups {
			st := s.nodes["n1"].groups[g].Status()
			for _, r := range st.Replicas {
				if !r.Voter || r.Lag > 64 {
					t.Errorf("group %d: got %+v, want three voters that keep up", g+1, r)
				}
			}
			if len(st.Replicas) != 3 || s.nodes["n1"].groups[g].Sole() {
				t.Errorf("group %d: got %d replicas, want 3", g+1, len(st.Replicas))
			}
		}
		s.agreeLater(end)
		end = s.load()
		for g := range s.groups {
			if err := s.nodes["n1"].groups[g].Transfer(t.Context(), "n2"); err != nil {
				t.Fatal(err)
			}
			next := s.nodes["n2"].groups[g]
			if _, err := next.WaitLeading(t.Context()); err != nil {
				t.Fatal(err)
			}
			for _, n := range []string{"n1", "n3"} {
				if err := next.Remove(t.Context(), n); err != nil {
					t.Fatal(err)
				}
			}
			if !next.Sole() {
				t.Errorf("group %d: n2 is not the only voter", g+1)
			}
			if err := next.Confirm(t.Context()); err != nil {
				t.Errorf("group %d: %v", g+1, err)
			}
		}
		time.Sleep(2 * time.Second)
		end()
		s.are("n2")
		s.agree()
		s.stop()
	})
}

// agreeLater ends the load and compares.
func (s *sim) agreeLater(end func()) {
	s.t.Helper()
	end()
	s.agree()
}

// A graceful stop hands the lead over: others serve at once.
func TestStoppingLeaderHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 4, "n1", "n2", "n3")
		s.gather("n1")
		end := s.load()
		time.Sleep(time.Second)
		n := s.nodes["n1"]
		began := time.Now()
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			for _, g := range n.groups {
				if err := g.Shutdown(context.Background()); err != nil {
					t.Error(err)
				}
			}
		}()
		s.led(map[string]bool{"n1": true})
		took := time.Since(began)
		<-stopped
		t.Logf("led again after %v", took)
		if took > 200*time.Millisecond {
			t.Errorf("led again after %v, want 200 ms at most", took)
		}
		time.Sleep(time.Second)
		end()
		s.check()
		s.stop()
	})
}

// Entries that are longer than a message travel in chunks, and many long ones in
// several messages; a follower gets all of them.
func TestLongEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 1, func(s *sim) {
			s.segment = 32 << 20
			if testing.Short() || length.Sample() { // which makes the longest entries shorter
				s.segment = 8 << 20
			}
		}, "n1", "n2", "n3")
		s.gather("n1")
		g := s.nodes["n1"].groups[0]
		s.wires.Isolate("n3", s.names...)
		var ids []uint64
		put := func(size int) {
			id := uint64(1000 + len(ids))
			ids = append(ids, id)
			data := make([]byte, size)
			binary.LittleEndian.PutUint64(data, id)
			if _, _, err := g.Propose(data).Wait(t.Context()); err != nil {
				t.Fatalf("an entry of %d bytes: %v", size, err)
			}
		}
		limit := g.cfg.Log.Log().MaxEntry()
		for _, size := range []int{100, 700 << 10, limit, limit - 1, 8} {
			put(size)
		}
		for range 40 {
			put(300 << 10)
		}
		s.wires.Heal()
		time.Sleep(10 * time.Second)
		for _, n := range s.names {
			f := s.nodes[n].fsms[0]
			f.mu.Lock()
			for _, id := range ids {
				if f.applied[id] != 1 {
					t.Errorf("%s has command %d %d times", n, id, f.applied[id])
				}
			}
			f.mu.Unlock()
		}
		s.stop()
	})
}
