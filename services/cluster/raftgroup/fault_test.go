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

// crash simulates a power failure of a node. The node loses part of its unsynced writes and all FSM
// state that was not durable. The function returns what survives.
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
	n.stop(s.t) // the node is already disconnected
	return disk, left
}

// cutAt makes the groups truncate their logs at the given size.
func cutAt(size int64) func(*sim) { return func(s *sim) { s.snapshots = size } }

// agree waits until all replicas have applied the same entries, and compares those with the
// acknowledged commands.
func (s *sim) agree() (received int) {
	s.t.Helper()
	for g := range s.groups {
		last := s.commitMarker(g)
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

// await waits, in virtual time, until a replica has applied the log up to an index and knows the
// leader.
func (s *sim) await(name string, group int, index uint64) {
	s.t.Helper()
	g := s.nodes[name].groups[group]
	for began := time.Now(); g.AppliedIndex() < index || g.Leader().Leader == ""; time.Sleep(time.Millisecond) {
		if time.Since(began) > 5*time.Minute {
			s.t.Fatalf("%s does not catch up with group %d: %+v", name, group+1, g.Status())
		}
	}
}

// commitMarker commits a new entry and returns its index. The entry follows all earlier proposals,
// including abandoned ones.
func (s *sim) commitMarker(group int) uint64 {
	for {
		s.waitForLeaders(nil)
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

// problems compares the applied commands with the acknowledged ones. Caller holds mu.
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

// Disks that skip syncs lose commands that a majority acknowledged. The checker must detect that,
// and must also detect a command that is applied twice.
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
		for _, n := range s.names { // crash all nodes before restarting any
			disk, fsms := s.crash(n, 0)
			starts = append(starts, func() { s.start(n, disk, fsms) })
		}
		for _, start := range starts {
			start()
		}
		s.waitForLeaders(nil)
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

// trial runs a cluster under load and injects faults that last a few seconds each.
func trial(t *testing.T, seed uint64, nodes int) {
	rng := rand.New(rand.NewPCG(seed, 11))
	var names []string
	for i := range nodes {
		names = append(names, fmt.Sprintf("n%d", i+1))
	}
	s := newSimWith(t, 2, func(s *sim) {
		s.forgets, s.segment, s.snapshots = true, 128<<10, 24<<10
		if testing.Short() { // because the load is lighter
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
		case 3: // simulate a pause by isolating the node briefly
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
	s.waitForLeaders(nil)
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

// With -short, the test runs a group of one node and a group of either three or five nodes.
func TestNothingIsLostUnderFaults(t *testing.T) {
	length.Long(t)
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

// A follower that was partitioned while the log was truncated catches up from a snapshot while
// proposals continue, and then votes again.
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
		// The follower is needed to elect the next leader.
		s.kill("n1")
		if took := s.waitForLeaders(map[string]bool{"n1": true}); took > time.Second {
			t.Errorf("led again after %v", took)
		}
		s.stop()
	})
}

// A follower catches up promptly after a long partition, even though the leader has failed to reach
// it many times.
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

// After a partition that is too short to be detected, the leader resends the lost entries, even
// though no new proposal prompts raft to do so.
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

// A leader survives the loss of one round of heartbeats, even though the next regular round would
// come after its lease expires.
func TestLostHeartbeatDeposesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 2, "n1", "n2", "n3")
		s.gather("n1")
		s.wires.Refuse(true)
		before := s.terms()
		var lost atomic.Int64
		for range 5 {
			time.Sleep(clock.Until(4*time.Second) - time.Millisecond) // just before heartbeats are sent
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

// A node needs snapshots for many groups at once and accepts them one at a time. Rejected snapshots
// must be offered again without waiting for raft's long backoff.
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

// A restarted follower of an idle group promptly learns the leader and applies all entries, even
// though the leader has nothing to send.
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

// A group grows from one member to three under load, and shrinks back to one.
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
			s.setMembers([]string{"n1", "n2", "n3"}[:i+2]...)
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
			if len(st.Replicas) != 3 || s.nodes["n1"].groups[g].IsOnlyVoter() {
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
			if !next.IsOnlyVoter() {
				t.Errorf("group %d: n2 is not the only voter", g+1)
			}
			if err := next.Confirm(t.Context()); err != nil {
				t.Errorf("group %d: %v", g+1, err)
			}
		}
		time.Sleep(2 * time.Second)
		end()
		s.setMembers("n2")
		s.agree()
		s.stop()
	})
}

// agreeLater stops the load and compares the replicas.
func (s *sim) agreeLater(end func()) {
	s.t.Helper()
	end()
	s.agree()
}

// A graceful stop transfers leadership, so other nodes can serve immediately.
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
		s.waitForLeaders(map[string]bool{"n1": true})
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

// An entry that exceeds the message size is sent in chunks, and a batch of large entries is split
// across messages. The follower must receive all of them.
func TestLongEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 1, func(s *sim) {
			s.segment = 32 << 20
			if testing.Short() || length.Sample() { // in these modes the longest entries are shorter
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
