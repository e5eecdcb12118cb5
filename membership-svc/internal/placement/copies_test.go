package placement

import (
	"slices"
	"testing"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// intake is a cluster in which copies take time, and some nodes get no further with theirs.
type intake struct {
	*world
	copies *Copies
	now    time.Time
	// took returns how far a copy is after so long; done: all of it is there.
	took  func(shard uint32, node string, after time.Duration) (copied uint64, done bool)
	begun map[uint32]time.Time // copies, by shard
	taken map[string]int       // copies that were taken back, by node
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

// run lets time pass, in which every step is tried at once.
func (x *intake) run(d time.Duration) {
	for end := x.now.Add(d); x.now.Before(end); x.now = x.now.Add(5 * time.Second) {
		v := x.view()
		v.Stuck, v.Avoid = x.copies.Look(x.shards, x.now)
		for _, s := range Next(v) {
			switch s.Do {
			case Begin:
				x.begun[s.Shard] = x.now
			case Abandon:
				x.taken[s.Node]++
			case Finish:
				copied, done := x.took(s.Shard, s.Node, x.now.Sub(x.begun[s.Shard]))
				x.copies.Saw(s.Shard, s.Node, 0, copied)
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

// full is a disk that has room for a part of a copy only: each attempt ends there.
func full(broken ...string) func(uint32, string, time.Duration) (uint64, bool) {
	return func(_ uint32, node string, after time.Duration) (uint64, bool) {
		if slices.Contains(broken, node) {
			return uint64(after/time.Second) % 20, false
		}
		return 1, after > 10*time.Second
	}
}

// Nodes that run and take no copies keep none of the others from being repaired or evened
// out, however many they are.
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
			t.Errorf("%d copies were taken back from %s", n, node)
		}
	}
}

// Where no other node can take a copy it stays where it is, and goes on when there is room.
// What has nothing to do with it is evened out meanwhile.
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
		t.Errorf("%d copies were taken back, and nobody else can take them", n)
	}
	for i := range x.shards { // one node leads all
		x.shards[i].Replicas = []string{"s00", "s01"}
	}
	x.run(time.Minute)
	leads := map[string]int{}
	for _, sh := range x.shards {
		leads[sh.Replicas[0]]++
	}
	if leads["s01"] == 0 {
		t.Errorf("leads are not evened out: %v", leads)
	}
	room = true
	x.run(time.Minute)
	if err := check(x.goal, x.nodes, x.shards); err != nil {
		t.Errorf("when there is room: %v", err)
	}
}

// A copy that gets further is never taken back, however long it takes, nor is one that has
// to begin anew when it was far.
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
		t.Errorf("replicas %v, taken back: %v", x.shards[0].Replicas, x.taken)
	}
}

// Copies are made one after the other: who waits for his turn is not taken back.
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
		t.Errorf("taken back: %v", x.taken)
	}
}
