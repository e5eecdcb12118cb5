package object

import (
	"math/rand/v2"
	"slices"
	"testing"

	"nodedb.internal/services/testkit/seed"
)

// checkNode verifies a subtree and returns its number of items and its depth.
func checkNode(t *testing.T, n *treeNode[int], root bool) (count, depth int) {
	if len(n.items) > fanout || !root && len(n.items) < fanout/4 {
		t.Fatalf("a node has %d items", len(n.items))
	}
	if n.branches == nil {
		return len(n.items), 1
	}
	for i, b := range n.branches {
		below, d := checkNode(t, b.treeNode, false)
		if below != b.len || n.items[i] != b.items[0] || i > 0 && d != depth {
			t.Fatalf("branch %d says %d items from %d on; it has %d from %d on, in %d levels beside %d", i, b.len, n.items[i], below, b.items[0], d, depth)
		}
		count, depth = count+below, d
	}
	return count, depth + 1
}

func TestTreeIsASortedSlice(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t, 0), 0))
	var tr tree[int]
	var model []int
	deepest := 0
	for step := 0; step < 12_000 || len(model) > 0; step++ {
		x := r.IntN(1 << 20)
		want, there := slices.BinarySearch(model, x)
		if _, rank, found := tr.find(func(y int) int { return y - x }); rank != want || found != there {
			t.Fatalf("%d is at %d, %v; want %d, %v", x, rank, found, want, there)
		}
		if grows := step < 12_000; len(model) == 0 || grows == (r.IntN(8) > 0) {
			tr.insert(want, x)
			model = slices.Insert(model, want, x)
		} else {
			rank := []int{0, len(model) - 1, r.IntN(len(model))}[r.IntN(3)]
			if got := tr.remove(rank); got != model[rank] {
				t.Fatalf("removed %d, want %d", got, model[rank])
			}
			model = slices.Delete(model, rank, rank+1)
		}
		if step%97 > 0 {
			continue
		}
		count, depth := checkNode(t, &tr.root, true)
		deepest = max(deepest, depth)
		from, reverse := r.IntN(len(model)+1), r.IntN(2) == 0
		to := from + r.IntN(len(model)-from+1)
		got := slices.Collect(func(yield func(int) bool) { tr.walk(from, to, reverse, yield) })
		if reverse {
			slices.Reverse(got)
		}
		if count != len(model) || tr.len != count || !slices.Equal(got, model[from:to]) {
			t.Fatalf("%d items, want %d; or those from %d to %d differ", count, len(model), from, to)
		}
	}
	if deepest < 3 {
		t.Errorf("the tree had %d levels: no inner node was split", deepest)
	}
}
