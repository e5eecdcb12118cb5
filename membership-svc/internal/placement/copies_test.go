package placement

import (
	"slices"
	"testing"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// intake simulates a cluster in which copies take time, and stall on some nodes.
type intake struct {
	*world
	copies *CopyTracker
	now    time.Time
	// took returns the progress of a copy after the given time, and whether the copy is complete.
	took  func(shard uint32, node string, after time.Duration) (copied uint64, done bool)
	begun map[uint32]time.Time // start of each shard's copy
	taken map[string]int       // abandoned copies, by node
}

func newIntake(g Goal, has, joined int, took func(shard uint32, node string, after time.Duration) (uint64, bool)) *intake {
	x := &intake{
		world:  &world{goal: g, nodes: nodes(has), down: map[string]bool{}, gone: map[string]bool{}},
		copies: NewCopies(), now: time.Now(), took: took, begun: map[uint32]time.Time{}, taken: map[string]int{},
	}
	x.shards = First(g, x.nodes)
	for range joined {
		x.join()
	}
	return x
}

// run advances the simulated time, and attempts every step as soon as it is proposed.
func (x *intake) run(d time.Duration) {
	for end := x.now.Add(d); x.now.Before(end); x.now = x.now.Add(5 * time.Second) {
		v := x.view()
		v.Stuck, v.Avoid = x.copies.FindStalled(x.shards, x.now)
		for _, s := range Next(v) {
			switch s.Do {
			case Begin:
				x.begun[s.Shard] = x.now
			case Abandon:
				x.taken[s.Node]++
			case Finish:
				copied, done := x.took(s.Shard, s.Node, x.now.Sub(x.begun[s.Shard]))
				x.copies.RecordProgress(s.Shard, s.Node, 0, copied)
				if !done {
					continue
				}
			}
			if next, ok := Apply(x.shards, s); ok {
				x.shards = next
			}
		}
	}
}

// full simulates disks that have space for only part of a copy, so every attempt stops at the same
// point.
func full(broken ...string) func(uint32, string, time.Duration) (uint64, bool) {
	return func(_ uint32, node string, after time.Duration) (uint64, bool) {
		if slices.Contains(broken, node) {
			return uint64(after/time.Second) % 20, false
		}
		return 1, after > 10*time.Second
	}
}

// Live nodes that cannot receive copies do not block repair or balancing, however many of them
// there are.
func TestRepairBesideNodesThatTakeNoCopies(t *testing.T) {
	broken := []string{"s02", "s03", "s04"}
	x := newIntake(Goal{Shards: 12, Replication: 3, StorageNodes: 2}, 2, 5, full(broken...))
	x.run(20 * time.Minute)
	replicas := map[string]int{}
	for _, sh := range x.shards {
		if len(sh.Replicas) != 3 {
			t.Errorf("shard %d is not repaired: %v, %s is to get one", sh.ID, sh.Replicas, sh.Learner)
		}
		for _, r := range sh.Replicas {
			replicas[r]++
		}
	}
	able := slices.DeleteFunc(slices.Clone(x.nodes), func(n *catalog.Node) bool { return slices.Contains(broken, n.Name) })
	if d := spread(able, replicas); d > 1 {
		t.Errorf("replicas differ by %d: %v", d, replicas)
	}
	for _, node := range broken {
		if n := x.taken[node]; n == 0 || n > 2*MaxMoves {
			t.Errorf("%d copies were abandoned on %s", n, node)
		}
	}
}

// A stalled copy stays in place if no other node can take it, and resumes when there is free space.
// Unrelated balancing continues in the meantime.
func TestACopyThatHasNowhereElseToGo(t *testing.T) {
	room := false
	x := newIntake(Goal{Shards: 4, Replication: 3, StorageNodes: 2}, 2, 1, func(shard uint32, node string, after time.Duration) (uint64, bool) {
		if room {
			return 100, true
		}
		return full("s02")(shard, node, after)
	})
	x.run(time.Hour)
	if n := x.taken["s02"]; n > 0 {
		t.Errorf("%d copies were abandoned, although no other node can receive them", n)
	}
	for i := range x.shards { // Make one node the leader of all shards.
		x.shards[i].Replicas = []string{"s00", "s01"}
	}
	x.run(time.Minute)
	leads := map[string]int{}
	for _, sh := range x.shards {
		leads[sh.Replicas[0]]++
	}
	if leads["s01"] == 0 {
		t.Errorf("leaders are not balanced: %v", leads)
	}
	room = true
	x.run(time.Minute)
	if err := check(x.goal, x.nodes, x.shards); err != nil {
		t.Errorf("after freeing space: %v", err)
	}
}

// A copy that makes progress is never abandoned, however long it takes, even if it has to start
// over at a late stage.
func TestCopiesThatGetFurtherStay(t *testing.T) {
	x := newIntake(Goal{Shards: 1, Replication: 3, StorageNodes: 2}, 2, 2, func(_ uint32, _ string, after time.Duration) (uint64, bool) {
		if after > 8*time.Hour {
			after -= 8 * time.Hour
			return uint64(after / time.Minute), after > 9*time.Hour
		}
		return uint64(after / time.Minute), false
	})
	x.run(20 * time.Hour)
	if len(x.shards[0].Replicas) != 3 || len(x.taken) > 0 {
		t.Errorf("replicas %v, abandoned: %v", x.shards[0].Replicas, x.taken)
	}
}

// Copies run one at a time, and a queued copy is not abandoned.
func TestCopiesWaitForTheirTurn(t *testing.T) {
	turn, copied := uint32(0), map[uint32]uint64{}
	x := newIntake(Goal{Shards: 6, Replication: 3, StorageNodes: 2}, 2, 2, func(shard uint32, _ string, _ time.Duration) (uint64, bool) {
		if turn == 0 {
			turn = shard
		}
		if turn != shard {
			return 0, false
		}
		copied[shard]++
		done := copied[shard]%500 == 0
		if done {
			turn = 0
		}
		return copied[shard], done
	})
	x.run(10 * time.Hour)
	for _, sh := range x.shards {
		if len(sh.Replicas) != 3 {
			t.Errorf("shard %d has replicas %v", sh.ID, sh.Replicas)
		}
	}
	if len(x.taken) > 0 {
		t.Errorf("abandoned: %v", x.taken)
	}
}
