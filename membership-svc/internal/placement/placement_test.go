package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nodedb.internal/services/schema/catalog"
)

func nodes(n int) []*catalog.Node {
	var all []*catalog.Node
	for i := range n {
		all = append(all, &catalog.Node{Name: fmt.Sprintf("s%02d", i), Role: catalog.RoleStorage})
	}
	return all
}

// show formats a shard map. It lists each shard's replicas, the leader first, followed by "+" and
// the learner.
func show(shards []catalog.Shard) string {
	var parts []string
	for _, sh := range shards {
		s := strings.Join(sh.Replicas, ",")
		if sh.Learner != "" {
			s += "+" + sh.Learner
		}
		parts = append(parts, s)
	}
	return strings.Join(parts, " ")
}

func TestTheFirstMap(t *testing.T) {
	for _, x := range []struct {
		name  string
		goal  Goal
		nodes []*catalog.Node
		want  string
	}{
		{"one process has all", Goal{4, 3, 1}, []*catalog.Node{{Name: "n1", Role: catalog.RoleAll}}, "n1 n1 n1 n1"},
		{"too few for now", Goal{4, 3, 3}, nodes(2), ""},
		{"nobody stores", Goal{4, 3, 0}, []*catalog.Node{{Name: "g1", Role: catalog.RoleGateway}}, ""},
		{"draining and departed nodes get no replicas", Goal{2, 3, 1}, []*catalog.Node{
			{Name: "a", Role: catalog.RoleStorage, State: catalog.Draining}, {Name: "b", Role: catalog.RoleStorage, State: catalog.Left},
			{Name: "c", Role: catalog.RoleStorage},
		}, "c c"},
		{"two nodes, two replicas", Goal{3, 3, 1}, nodes(2), "s00,s01 s01,s00 s00,s01"},
		{"three nodes lead in turn", Goal{4, 3, 3}, nodes(3), "s00,s01,s02 s01,s00,s02 s02,s01,s00 s00,s01,s02"},
		{"more nodes than replicas", Goal{4, 3, 3}, nodes(5), "s00,s01,s02 s03,s04,s00 s01,s02,s03 s04,s00,s01"},
	} {
		t.Run(x.name, func(t *testing.T) {
			if got := show(First(x.goal, x.nodes)); got != x.want {
				t.Errorf("got  %q\nwant %q", got, x.want)
			}
		})
	}
}

// spread returns the difference between the highest and the lowest count.
func spread(nodes []*catalog.Node, count map[string]int) int {
	low, high := 1<<30, 0
	for _, n := range nodes {
		low, high = min(low, count[n.Name]), max(high, count[n.Name])
	}
	return high - low
}

// check returns an error if a shard map is invalid or unbalanced.
func check(g Goal, all []*catalog.Node, shards []catalog.Shard) error {
	if err := catalog.CheckShards(shards); err != nil {
		return err
	}
	replicas, leads := map[string]int{}, map[string]int{}
	for _, sh := range shards {
		if want := min(g.Replication, len(all)); len(sh.Replicas) != want {
			return fmt.Errorf("shard %d has %d replicas, want %d", sh.ID, len(sh.Replicas), want)
		}
		sorted := slices.Sorted(slices.Values(sh.Replicas))
		if len(slices.Compact(sorted)) != len(sh.Replicas) {
			return fmt.Errorf("shard %d has two replicas on one node: %v", sh.ID, sh.Replicas)
		}
		for _, r := range sh.Replicas {
			replicas[r]++
		}
		leads[sh.Replicas[0]]++
	}
	if d := spread(all, replicas); d > 1 {
		return fmt.Errorf("replicas differ by %d: %v", d, replicas)
	}
	if d := spread(all, leads); d > 1 {
		return fmt.Errorf("first leaders differ by %d: %v", d, leads)
	}
	return nil
}

func TestTheFirstMapIsEven(t *testing.T) {
	for n := 1; n <= 20; n++ {
		for _, r := range []int{1, 2, 3, 4, 5, 7} {
			for _, s := range []int{1, 2, 3, 7, 8, 16, 31, 64, 1024} {
				g := Goal{Shards: s, Replication: r, StorageNodes: 1}
				if err := check(g, nodes(n), First(g, nodes(n))); err != nil {
					t.Errorf("%d nodes, %d replicas, %d shards: %v", n, r, s, err)
				}
			}
		}
	}
}

// world is a simulated cluster.
type world struct {
	goal       Goal
	shards     []catalog.Shard
	nodes      []*catalog.Node
	down, gone map[string]bool
	full       map[string]bool // nodes on which copies stall
}

func (w *world) view() View {
	stuck := map[uint32]bool{}
	for _, sh := range w.shards {
		stuck[sh.ID] = w.full[sh.Learner]
	}
	return View{
		Goal: w.goal, Shards: w.shards, Nodes: w.nodes, Stuck: stuck, Avoid: w.full,
		Down: func(n string) bool { return w.down[n] }, Gone: func(n string) bool { return w.gone[n] },
	}
}

func (w *world) join() {
	w.nodes = append(w.nodes, nodes(len(w.nodes) + 1)[len(w.nodes)])
}

// step executes one of the next steps, and reports whether there was one.
func (w *world) step(t interface{ Fatalf(string, ...any) }, pick func(n int) int) bool {
	steps := Next(w.view())
	seen := map[uint32]bool{}
	for _, s := range steps {
		if seen[s.Shard] || (s.Do == Begin || s.Do == Finish) && w.down[s.Node] {
			t.Fatalf("%s: steps %+v", show(w.shards), steps)
		}
		seen[s.Shard] = true
	}
	if len(steps) == 0 {
		return false
	}
	s := steps[pick(len(steps))]
	before := w.shards
	next, ok := Apply(w.shards, s)
	if !ok {
		t.Fatalf("step %+v does not fit %s", s, show(w.shards))
	}
	if _, again := Apply(next, s); again {
		t.Fatalf("step %+v fits twice", s)
	}
	w.shards = next
	for i := range next {
		if err := w.safe(&before[i], &next[i]); err != nil {
			t.Fatalf("step %+v of %s: %v", s, show(before), err)
		}
	}
	return true
}

// safe returns an error if a step changed a shard in an unsafe way.
func (w *world) safe(before, after *catalog.Shard) error {
	alive := func(sh *catalog.Shard) (n int) {
		for _, r := range sh.Replicas {
			if !w.down[r] {
				n++
			}
		}
		return n
	}
	switch n := len(before.Replicas); {
	case len(after.Replicas) < n && alive(after) <= len(after.Replicas)/2:
		return fmt.Errorf("it lost its quorum")
	case len(after.Replicas) < n && (before.Leaving == "" || after.On(before.Leaving)):
		return fmt.Errorf("it lost a replica other than the leaving one")
	case len(after.Replicas) > n+1 || len(after.Replicas) < n-1:
		return fmt.Errorf("two at once")
	case len(after.Replicas) > w.goal.Replication+1:
		return fmt.Errorf("too many")
	}
	return nil
}

// Nodes join, die temporarily or permanently, fill up and are decommissioned, and moves are
// interrupted at every step. A shard must change one replica at a time and never lose its quorum
// through a move. In the end, every shard has the right number of replicas on eligible nodes, and
// the counts of replicas and leaders per node differ by at most one.
func TestShardsMoveWhateverHappens(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := &world{
			goal:  Goal{Shards: rapid.IntRange(1, 12).Draw(rt, "shards"), Replication: rapid.SampledFrom([]int{1, 3, 5}).Draw(rt, "replication"), StorageNodes: 1},
			nodes: nodes(rapid.IntRange(1, 4).Draw(rt, "nodes")), down: map[string]bool{}, gone: map[string]bool{}, full: map[string]bool{},
		}
		w.shards = First(w.goal, w.nodes)
		pick := func(n int) int { return rapid.IntRange(0, n-1).Draw(rt, "step") }
		for range rapid.IntRange(0, 80).Draw(rt, "events") {
			node := *w.nodes[rapid.IntRange(0, len(w.nodes)-1).Draw(rt, "node")]
			switch rapid.IntRange(0, 9).Draw(rt, "event") {
			case 0:
				if len(w.nodes) < 8 {
					w.join()
				}
			case 1:
				w.down[node.Name] = !w.down[node.Name]
				delete(w.gone, node.Name)
			case 2:
				if w.down[node.Name] {
					w.gone[node.Name] = true
				}
			case 3:
				i := slices.IndexFunc(w.nodes, func(n *catalog.Node) bool { return n.Name == node.Name })
				if node.Decommissioning || CheckDecommission(w.view(), node.Name) == nil {
					node.Decommissioning = !node.Decommissioning
					w.nodes = slices.Clone(w.nodes)
					w.nodes[i] = &node
				}
			case 4:
				sh := w.shards[rapid.IntRange(0, len(w.shards)-1).Draw(rt, "shard")]
				if CheckMove(w.view(), sh.ID, sh.Replicas[0], node.Name) == nil {
					w.shards, _ = Apply(w.shards, Step{Shard: sh.ID, Node: node.Name, Do: Begin, From: sh.Replicas[0]})
				}
			case 5:
				w.full[node.Name] = !w.full[node.Name]
			default:
				w.step(rt, pick)
			}
		}
		clear(w.down)
		clear(w.gone)
		clear(w.full)
		for n := 0; w.step(rt, pick); n++ {
			if n > 1000 {
				rt.Fatalf("placement does not converge: %s, %+v", show(w.shards), Next(w.view()))
			}
		}
		var able []*catalog.Node
		for _, n := range w.nodes {
			if !n.Decommissioning {
				able = append(able, n)
			}
		}
		if len(able) < w.goal.Replication {
			return // Some replicas have nowhere to go.
		}
		if err := check(w.goal, able, w.shards); err != nil {
			rt.Fatalf("%s: %v", show(w.shards), err)
		}
		for _, sh := range w.shards {
			for _, r := range sh.Replicas {
				if slices.ContainsFunc(w.nodes, func(n *catalog.Node) bool { return n.Name == r && n.Decommissioning }) || isMovingOrSplitting(&sh) {
					rt.Fatalf("%s: %s is to be empty", show(w.shards), r)
				}
			}
		}
	})
}

// A cluster grows from three to five processes and shrinks back, without unnecessary moves.
func TestPlacementFollowsTheProcesses(t *testing.T) {
	w := &world{goal: Goal{8, 3, 3}, nodes: nodes(3), down: map[string]bool{}, gone: map[string]bool{}}
	w.shards = First(w.goal, w.nodes)
	settle := func() (begun int) {
		t.Helper()
		for n := 0; ; n++ {
			if steps := Next(w.view()); len(steps) > 0 && steps[0].Do == Begin {
				begun++
			}
			if !w.step(t, func(int) int { return 0 }) {
				return begun
			}
			if n > 500 {
				t.Fatalf("placement does not converge: %s", show(w.shards))
			}
		}
	}
	w.join()
	w.join()
	if begun := settle(); begun > 10 {
		t.Errorf("%d replicas moved, 9 are enough", begun)
	}
	if err := check(w.goal, w.nodes, w.shards); err != nil {
		t.Errorf("with five: %v", err)
	}
	// A node that is briefly down or draining keeps its replicas.
	before := show(w.shards)
	w.down["s01"] = true
	w.nodes[2].State = catalog.Draining
	settle()
	if after := show(w.shards); after != before {
		t.Errorf("%s became %s", before, after)
	}
	clear(w.down)
	w.nodes[2].State = catalog.Serving
	w.nodes[3].Role = catalog.RoleAll // A cluster's first node can also be decommissioned.
	for _, n := range []int{3, 4} {
		if err := CheckDecommission(w.view(), w.nodes[n].Name); err != nil {
			t.Fatal(err)
		}
		w.nodes[n].Decommissioning = true
	}
	settle()
	if err := check(w.goal, w.nodes[:3], w.shards); err != nil {
		t.Errorf("with three again: %v", err)
	}
}

func TestWhatIsDeadForLongIsReplaced(t *testing.T) {
	w := &world{goal: Goal{1, 3, 3}, nodes: nodes(4), down: map[string]bool{"s00": true}, gone: map[string]bool{}}
	w.shards = First(w.goal, w.nodes[:3])
	if steps := Next(w.view()); len(steps) != 0 {
		t.Fatalf("it may come back: %v", steps)
	}
	w.gone["s00"] = true
	for _, want := range []string{"s01,s00,s02", "s01,s00,s02+s03", "s01,s00,s02,s03", "s01,s02,s03"} {
		if !w.step(t, func(int) int { return 0 }) || show(w.shards) != want {
			t.Fatalf("got %s, want %s", show(w.shards), want)
		}
	}
	w.down["s01"], w.gone["s01"], w.down["s02"], w.gone["s02"] = true, true, true, true
	clear(w.nodes[0:1])
	w.nodes = w.nodes[1:]
	if steps := Next(w.view()); len(steps) != 0 {
		t.Errorf("without a quorum: %v", steps)
	}
}

// A node joins that cannot receive copies. The replicas of a dead node and of a decommissioned node
// are still replaced, whether the stalled copies began before the repair or as part of it.
func TestRepairGoesOnWhereOneNodeTakesNoCopies(t *testing.T) {
	for _, joinsFirst := range []bool{true, false} {
		t.Run(fmt.Sprintf("it joins first: %v", joinsFirst), func(t *testing.T) {
			w := &world{goal: Goal{12, 3, 3}, nodes: nodes(6), down: map[string]bool{}, gone: map[string]bool{}}
			w.shards = First(w.goal, w.nodes)
			w.join()
			const broken = "s06"
			lose := func() {
				w.down["s00"], w.gone["s00"] = true, true
				w.nodes[1].Decommissioning = true
			}
			if !joinsFirst {
				lose()
			}
			settle := func() {
				t.Helper()
				for n := 0; ; n++ {
					steps := slices.DeleteFunc(Next(w.view()), func(s Step) bool { return s.Do == Finish && s.Node == broken })
					if len(steps) == 0 {
						return
					}
					if w.shards, _ = Apply(w.shards, steps[0]); n > 500 {
						t.Fatalf("placement does not converge: %s", show(w.shards))
					}
				}
			}
			settle()
			lose()
			settle()
			stuck := 0
			for _, sh := range w.shards {
				if sh.Learner == broken {
					stuck++
				} else if sh.On("s00") || sh.On("s01") || len(sh.Replicas) != 3 {
					t.Errorf("shard %d is not repaired: %v", sh.ID, sh.Replicas)
				}
			}
			if stuck != MaxMoves {
				t.Errorf("%s is to get %d replicas, want %d", broken, stuck, MaxMoves)
			}
		})
	}
}

func TestUnsafeRequestsAreRefused(t *testing.T) {
	w := &world{goal: Goal{2, 3, 3}, nodes: append(nodes(4), &catalog.Node{Name: "g1", Role: catalog.RoleGateway}), down: map[string]bool{}, gone: map[string]bool{}}
	w.shards = First(w.goal, w.nodes[:3])
	for _, x := range []struct {
		name string
		make func()
		err  func() error
		want string
	}{
		{"a gateway", nil, func() error { return CheckDecommission(w.view(), "g1") }, "has no replicas"},
		{"nobody", nil, func() error { return CheckDecommission(w.view(), "s09") }, "there is no node"},
		{"to itself", nil, func() error { return CheckMove(w.view(), 1, "s00", "s01") }, "has a replica"},
		{"from nowhere", nil, func() error { return CheckMove(w.view(), 1, "s03", "s01") }, "has no replica"},
		{"no shard", nil, func() error { return CheckMove(w.view(), 7, "s00", "s03") }, "there is no shard"},
		{"to a gateway", nil, func() error { return CheckMove(w.view(), 1, "s00", "g1") }, "cannot receive replicas"},
		{"too few are left", func() { w.down["s03"] = true }, func() error { return CheckDecommission(w.view(), "s00") }, "there are 2 storage processes"},
		{"no quorum", func() { w.down["s03"], w.down["s01"], w.down["s02"] = false, true, true }, func() error { return CheckDecommission(w.view(), "s00") }, "no quorum: of its 3 replicas those on s01, s02 are dead"},
		{"no quorum to move", nil, func() error { return CheckMove(w.view(), 1, "s00", "s03") }, "no quorum"},
	} {
		if x.make != nil {
			x.make()
		}
		if err := x.err(); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%s: %v, want %q", x.name, err, x.want)
		}
	}
}

func TestALearnerThatDiesIsGivenUp(t *testing.T) {
	w := &world{goal: Goal{1, 3, 1}, nodes: nodes(2), down: map[string]bool{}, gone: map[string]bool{}}
	w.shards = First(w.goal, nodes(1))
	for _, x := range []struct {
		down bool
		want string
	}{{false, "s00+s01"}, {true, "s00"}, {false, "s00+s01"}, {false, "s00,s01"}} {
		w.down["s01"] = x.down
		if !w.step(t, func(int) int { return 0 }) || show(w.shards) != x.want {
			t.Fatalf("got %s, want %s", show(w.shards), x.want)
		}
	}
	if steps := Next(w.view()); len(steps) != 0 {
		t.Errorf("got steps %v, want none without a third node", steps)
	}
	if _, ok := Apply(w.shards, Step{Shard: 9, Node: "s01", Do: Begin}); ok {
		t.Error("a shard that is not there begins a move")
	}
}
