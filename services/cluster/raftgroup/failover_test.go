package raftgroup

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/memnet"
)

// sim is a simulated cluster that runs in virtual time.
type sim struct {
	t      *testing.T
	names  []string
	groups int
	// snapshots is the log size that triggers truncation. Zero disables truncation.
	snapshots int64
	trailing  int64         // bytes of log that truncation keeps
	join      bool          // new nodes wait to be added
	segment   int64         // segment size of the logs
	forgets   bool          // disks can crash, which makes their syncs slow
	syncs     time.Duration // duration of a sync
	wires     *memnet.Net
	quiet     *slog.Logger
	ctx       context.Context
	cancel    context.CancelFunc
	tasks     sync.WaitGroup

	mu    sync.Mutex
	nodes map[string]*simNode // guarded by mu; the running nodes
	acked []map[uint64]bool   // acknowledged commands by group; guarded by mu
	next  uint64              // guarded by mu
}

// simNode is one process.
type simNode struct {
	name   string
	disk   *testkit.Disk
	log    *raftlog.Log
	net    *raftnet.Network
	groups []*Group
	fsms   []*ledger
}

func newSim(t *testing.T, groups int, names ...string) *sim {
	return newSimWith(t, groups, func(*sim) {}, names...)
}

func newSimWith(t *testing.T, groups int, tune func(*sim), names ...string) *sim {
	s := &sim{
		t: t, names: names, groups: groups, segment: 1 << 20, trailing: 1 << 10, wires: memnet.New(1), nodes: map[string]*simNode{},
		quiet: slog.New(slog.NewTextHandler(io.Discard, nil)),
	}
	tune(s)
	s.ctx, s.cancel = context.WithCancel(t.Context())
	s.wires.Faults(0, 100*time.Microsecond, 2*time.Millisecond)
	for range groups {
		s.acked = append(s.acked, map[uint64]bool{})
	}
	for i, n := range names {
		var fsms []*ledger
		for range groups {
			fsms = append(fsms, newLedger(map[uint64]int{}, position{}))
		}
		s.start(n, s.newDisk(uint64(i)), fsms)
	}
	s.waitForLeaders(nil)
	return s
}

func (s *sim) newDisk(seed uint64) *testkit.Disk {
	if !s.forgets {
		return nil
	}
	return testkit.NewDisk(seed)
}

// start starts a node from the given disk and state machines.
func (s *sim) start(name string, disk *testkit.Disk, fsms []*ledger) {
	n := &simNode{name: name, disk: disk, fsms: fsms}
	var fs vfs.FS = vfs.NewMem()
	if disk != nil {
		fs = disk.FS()
	}
	if s.syncs > 0 {
		fs = errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo {
				time.Sleep(s.syncs)
			}
			return nil
		}))
	}
	var err error
	if n.log, err = raftlog.Open("/log", raftlog.Options{FS: fs, SegmentSize: s.segment, CacheBytes: 64 << 10, Logger: s.quiet}); err != nil {
		s.t.Fatal(err)
	}
	n.net = raftnet.New(raftnet.Config{Node: name, Peers: s.wires.From(name), Logger: s.quiet})
	s.wires.Serve(name, n.net.Handle)
	s.tasks.Go(func() {
		s.wires.Beats(s.ctx, name, func(other string, since time.Time) {
			n.net.Observe(raftnet.PeerEvent{Node: other, Unresponsive: !since.IsZero(), Since: since})
		})
	})
	for id := uint64(1); id <= uint64(s.groups); id++ {
		g, err := Start(Config{
			ID: id, Node: name, Log: n.log.Group(id), FSM: fsms[id-1], Network: n.net, Voters: s.names, Join: s.join, Logger: s.quiet,
			SnapshotBytes: s.snapshots, TrailingBytes: s.trailing,
		})
		if err != nil {
			s.t.Fatal(err)
		}
		n.groups = append(n.groups, g)
	}
	s.mu.Lock()
	s.nodes[name] = n
	s.mu.Unlock()
}

// leader returns the leader of a group and its term, ignoring the nodes in without.
func (s *sim) leader(group int, without map[string]bool) (string, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, highest := "", uint64(0)
	for _, n := range s.nodes {
		if leading, term := n.groups[group].Leadership(); leading && term > highest && !without[n.name] {
			name, highest = n.name, term
		}
	}
	return name, highest
}

// waitForLeaders waits until every group has a leader that is not in without, and returns how long that took.
func (s *sim) waitForLeaders(without map[string]bool) time.Duration {
	s.t.Helper()
	began := time.Now()
	for g := 0; g < s.groups; {
		if name, _ := s.leader(g, without); name != "" {
			g++
			continue
		}
		if time.Since(began) > time.Minute {
			s.t.Fatalf("group %d has no leader after a minute", g+1)
		}
		time.Sleep(time.Millisecond)
	}
	return time.Since(began)
}

func (s *sim) terms() []uint64 {
	var all []uint64
	for g := range s.groups {
		_, term := s.leader(g, nil)
		all = append(all, term)
	}
	return all
}

// gather makes one node the leader of all groups.
func (s *sim) gather(name string) {
	s.t.Helper()
	var wg sync.WaitGroup
	for g := range s.groups {
		wg.Go(func() {
			for range 1000 {
				at, _ := s.leader(g, nil)
				if at == name {
					return
				}
				if at != "" {
					_ = s.nodes[at].groups[g].Transfer(s.ctx, name)
				}
				time.Sleep(10 * time.Millisecond)
			}
			s.t.Errorf("%s does not lead group %d", name, g+1)
		})
	}
	wg.Wait()
	time.Sleep(2 * time.Second) // let all nodes learn the new leader
}

// load sends proposals to the current leaders until stop is called. With -short it uses a lower
// rate.
func (s *sim) load() (stop func()) {
	pause := 5 * time.Millisecond
	if testing.Short() {
		pause *= 4
	}
	ctx, cancel := context.WithCancel(s.ctx)
	var wg sync.WaitGroup
	for g := range s.groups {
		wg.Go(func() {
			for ctx.Err() == nil {
				name, _ := s.leader(g, nil)
				s.mu.Lock()
				s.next++
				id, n := s.next, s.nodes[name]
				s.mu.Unlock()
				if n != nil {
					wait, end := context.WithTimeout(ctx, time.Second)
					_, _, err := n.groups[g].Propose(add(id)).Wait(wait)
					end()
					s.mu.Lock()
					// A crashed node keeps running in isolation, so its acknowledgements do not count.
					if err == nil && s.nodes[name] == n {
						s.acked[g][id] = true
					}
					s.mu.Unlock()
				}
				time.Sleep(pause)
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

// check compares what was acknowledged with what the leaders have applied.
func (s *sim) check() {
	s.t.Helper()
	n := 0
	for g := range s.groups {
		name, _ := s.leader(g, nil)
		f := s.nodes[name].fsms[g]
		f.mu.Lock()
		n += len(s.acked[g])
		for _, p := range f.problems(s.acked[g]) {
			s.t.Errorf("group %d: %s", g+1, p)
		}
		f.mu.Unlock()
	}
	s.t.Logf("%d commands were acknowledged", n)
}

func (s *sim) stop() {
	s.cancel()
	s.tasks.Wait()
	s.wires.Refuse(true)
	s.mu.Lock()
	nodes := slices.Collect(maps.Values(s.nodes))
	s.mu.Unlock()
	for _, n := range nodes {
		n.stop(s.t)
	}
}

func (n *simNode) stop(t *testing.T) {
	var wg sync.WaitGroup
	for _, g := range n.groups {
		wg.Go(func() { g.Shutdown(context.Background()) })
	}
	wg.Wait()
	n.net.Close()
	if err := n.log.Close(); err != nil {
		t.Error(err)
	}
}

// setMembers sets the names of the nodes that belong to the cluster.
func (s *sim) setMembers(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names = names
}

// kill disconnects a node. The node keeps running in isolation until stop is called.
func (s *sim) kill(name string) { s.wires.Serve(name, nil) }

// When the node that leads all groups dies, every group has a new leader within a second, and no
// acknowledged command is lost.
func TestDeathOfALeaderIsHealedWithinASecond(t *testing.T) {
	for _, c := range []struct {
		groups int
		names  []string
		load   bool
	}{
		{64, []string{"n1", "n2", "n3"}, false},
		{4, []string{"n1", "n2", "n3"}, true},
		{2, []string{"n1", "n2", "n3", "n4", "n5"}, true},
	} {
		t.Run(fmt.Sprintf("%d groups, %d processes, load %v", c.groups, len(c.names), c.load), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSim(t, c.groups, c.names...)
				s.gather("n1")
				before := s.terms()
				end := func() {}
				if c.load {
					end = s.load()
					time.Sleep(time.Second)
				}
				s.kill("n1")
				took := s.waitForLeaders(map[string]bool{"n1": true})
				t.Logf("led again after %v", took)
				if took > time.Second {
					t.Errorf("led again after %v, want 1 s at most", took)
				}
				for g, term := range s.terms() {
					if term > before[g]+2 {
						t.Errorf("group %d burned terms: %d after %d", g+1, term, before[g])
					}
				}
				time.Sleep(time.Second)
				end()
				s.check()
				s.stop()
			})
		})
	}
}

// Only one follower loses contact with the leader's node, for example through a one-way partition.
// No other node confirms the failure, so no group changes its leader.
func TestAlarmOfAMinorityChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 2, "n1", "n2", "n3")
		s.gather("n1")
		before := s.terms()
		end := s.load()
		s.wires.Cut("n1", "n2") // node heartbeats, entries and Raft heartbeats are lost
		time.Sleep(5 * time.Second)
		s.wires.Heal()
		time.Sleep(5 * time.Second)
		end()
		if after := s.terms(); !slices.Equal(before, after) {
			t.Errorf("terms went from %v to %v", before, after)
		}
		// Now only the node heartbeats are lost, or a failure is reported by mistake.
		s.nodes["n3"].net.Observe(raftnet.PeerEvent{Node: "n1", Unresponsive: true, Since: time.Now().Add(-time.Second)})
		time.Sleep(5 * time.Second)
		if after := s.terms(); !slices.Equal(before, after) {
			t.Errorf("a false alarm: terms went from %v to %v", before, after)
		}
		s.check()
		s.stop()
	})
}

// Followers promptly apply the last committed entry, even though no later entry carries the commit
// index to them.
func TestFollowersHearHowFarIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 2, "n1", "n2", "n3")
		s.gather("n1")
		time.Sleep(5 * time.Second)
		for range 3 {
			_, index, err := s.nodes["n1"].groups[1].Propose(add(1)).Wait(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(200 * time.Millisecond)
			for _, n := range []string{"n2", "n3"} {
				if got := s.nodes[n].groups[1].machine.applied.Load(); got < index {
					t.Errorf("%s has applied %d of %d", n, got, index)
				}
			}
		}
		s.stop()
	})
}

// A leader restarts before its failure is detected. It announces that it is no longer the leader,
// so the followers do not wait for raft's timeouts.
func TestLeaderThatIsBackLeadsNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 3, func(s *sim) { s.forgets = true }, "n1", "n2", "n3")
		s.gather("n1")
		disk, fsms := s.crash("n1", 0)
		s.start("n1", disk, fsms)
		if took := s.waitForLeaders(nil); took > 2*time.Second {
			t.Errorf("led again after %v", took)
		}
		s.stop()
	})
}

// The leader dies after promoting a learner that does not know about its promotion yet. That node
// is needed for a majority that reports the leader as failed.
func TestVoterThatDoesNotKnowItsVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, "n1", "n2", "n3")
		s.gather("n1")
		leader := s.nodes["n1"].groups[0]
		s.join = true
		s.start("n4", nil, []*ledger{newLedger(map[uint64]int{}, position{})})
		if err := leader.AddLearner(t.Context(), "n4"); err != nil {
			t.Fatal(err)
		}
		_, index, err := leader.Propose(add(1)).Wait(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s.await("n4", 0, index)
		time.Sleep(time.Second)
		s.wires.Cut("n1", "n4")
		if err := leader.Promote(t.Context(), "n4"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(300 * time.Millisecond) // the other nodes learn about the promotion
		s.kill("n1")
		if took := s.waitForLeaders(map[string]bool{"n1": true}); took > time.Second {
			t.Errorf("led again after %v", took)
		}
		s.stop()
	})
}

// A node's report that it has no leader arrives late, after that node was itself elected. The
// report must not end its leadership.
func TestLateReportDeposesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, "n1", "n2", "n3")
		s.gather("n1")
		before := s.terms()
		late := wire.RaftOrphans{Groups: []wire.RaftOrphan{{Group: 1, LastIndex: 1, LastTerm: before[0] - 1}}}
		for range 5 {
			time.Sleep(3 * time.Second)
			for _, n := range []string{"n2", "n3"} {
				if _, err := s.nodes[n].net.Handle(t.Context(), "n1", wire.RaftReport, late.Append(nil), nil); err != nil {
					t.Fatal(err)
				}
			}
		}
		if after := s.terms(); !slices.Equal(before, after) {
			t.Errorf("terms went from %v to %v", before, after)
		}
		s.stop()
	})
}

// Both followers of a dead leader campaign at the same moment and vote for themselves. They retry
// without waiting for raft's timeouts.
func TestSplitVotesAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 8, "n1", "n2", "n3")
		s.gather("n1")
		before := s.terms()
		s.kill("n1")
		dead := map[string]bool{"n1": true}
		for g := range s.groups {
			s.nodes["n2"].groups[g].trans.Campaign()
			s.nodes["n3"].groups[g].trans.Campaign()
		}
		if took := s.waitForLeaders(dead); took > 3*time.Second {
			t.Errorf("led again after %v", took)
		}
		split := 0
		for g := range s.groups {
			if _, term := s.leader(g, dead); term > before[g]+1 {
				split++
			}
		}
		if split == 0 {
			t.Error("no election was split")
		}
		s.wires.Heal()
		s.stop()
	})
}

// The leader of all groups is partitioned and considers itself the leader for a while longer. Its
// reads must fail, and its writes must not be acknowledged.
func TestLeaderThatIsCutOffServesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 3, "n1", "n2", "n3")
		s.gather("n1")
		end := s.load()
		time.Sleep(clock.Until(4*time.Second) + 100*time.Millisecond) // its heartbeats were just answered
		s.wires.Isolate("n1", s.names...)
		cut := time.Now()
		took := s.waitForLeaders(map[string]bool{"n1": true})
		if took > time.Second {
			t.Errorf("led again after %v", took)
		}
		believed := 0
		old := s.nodes["n1"]
		for g := range s.groups {
			if leading, _ := old.groups[g].Leadership(); !leading {
				continue
			}
			believed++
			ctx, cancel := context.WithTimeout(s.ctx, 300*time.Millisecond)
			if err := old.groups[g].Confirm(ctx); err == nil {
				t.Errorf("group %d: a read was confirmed %v after the cut", g+1, time.Since(cut))
			}
			cancel()
		}
		t.Logf("the old leader believed in itself in %d of %d groups", believed, s.groups)
		time.Sleep(time.Until(cut.Add(2500 * time.Millisecond)))
		for g := range s.groups {
			if leading, _ := old.groups[g].Leadership(); leading {
				t.Errorf("group %d: the old leader believes in itself still, %v after the cut", g+1, time.Since(cut))
			}
		}
		time.Sleep(time.Second)
		s.wires.Heal()
		time.Sleep(4 * time.Second)
		end()
		s.check()
		s.stop()
	})
}

// No member campaigns against the target of a leadership transfer, however long the election takes.
func TestTransferredLeadIsNotContested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 8, func(s *sim) { s.syncs = 20 * time.Millisecond }, "n1", "n2", "n3")
		s.gather("n1")
		before := s.terms()
		for _, to := range []string{"n2", "n3", "n1"} {
			s.gather(to)
		}
		for g, term := range s.terms() {
			if term != before[g]+3 {
				t.Errorf("group %d: term %d after %d and three transfers", g+1, term, before[g])
			}
		}
		s.stop()
	})
}

// A starting cluster elects leaders before raft's own timeouts expire.
func TestStartingClusterIsLedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s := newSim(t, 8, "n1", "n2", "n3")
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("led after %v", took)
		}
		s.stop()
	})
}

// A stopping node transfers leadership of all its groups within the drain timeout, even with a
// thousand groups on one disk.
func TestAThousandLeadsAreHandedOver(t *testing.T) {
	groups := 1000
	if testing.Short() || length.Sample() {
		groups = 50
	}
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, groups, func(s *sim) { s.syncs = time.Millisecond }, "n1", "n2", "n3")
		s.gather("n1")
		began := time.Now()
		var wg sync.WaitGroup
		for _, g := range s.nodes["n1"].groups {
			wg.Go(func() { g.HandOver(t.Context()) })
		}
		wg.Wait()
		s.waitForLeaders(map[string]bool{"n1": true})
		took := time.Since(began)
		t.Logf("others lead after %v", took)
		if took > 2*time.Second {
			t.Errorf("others lead after %v, want 2 s at most", took)
		}
		s.stop()
	})
}
