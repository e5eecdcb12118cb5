package object

import "slices"

// fanout is the maximum number of items in a node. A node with less than a quarter of that is
// merged with a neighbour.
const fanout = 64

// tree is a counted B+ tree: a sequence with O(log n) access, insertion and removal by rank.
// Callers are responsible for keeping it sorted. The zero tree is empty.
type tree[T any] struct {
	root treeNode[T]
	len  int
}

// treeNode is a leaf or an inner node. In an inner node, items holds the first item of each branch.
type treeNode[T any] struct {
	items    []T
	branches []treeBranch[T]
}

type treeBranch[T any] struct {
	*treeNode[T]
	len int
}

// search returns the rank of the first item for which reached is true. It must also be true for all
// later items.
func (t *tree[T]) search(reached func(T) bool) (rank int) {
	for n := &t.root; ; {
		i, end := 0, len(n.items)
		for i < end {
			if mid := (i + end) / 2; reached(n.items[mid]) {
				end = mid
			} else {
				i = mid + 1
			}
		}
		if n.branches == nil || i == 0 {
			return rank + i
		}
		for _, b := range n.branches[:i-1] {
			rank += b.len
		}
		n = n.branches[i-1].treeNode
	}
}

// find returns the item for which compare returns 0, and its rank. If there is no such item, rank
// is where it would be inserted.
func (t *tree[T]) find(compare func(T) int) (item T, rank int, found bool) {
	if rank = t.search(func(x T) bool { return compare(x) >= 0 }); rank < t.len {
		if x := t.at(rank); compare(x) == 0 {
			return x, rank, true
		}
	}
	return item, rank, false
}

func (t *tree[T]) at(rank int) T {
	n := &t.root
	for n.branches != nil {
		var i int
		i, rank = n.findBranch(rank)
		n = n.branches[i].treeNode
	}
	return n.items[rank]
}

// findBranch returns the branch that contains a rank, and the rank within that branch.
func (n *treeNode[T]) findBranch(rank int) (i, within int) {
	for ; i < len(n.branches)-1 && rank >= n.branches[i].len; i++ {
		rank -= n.branches[i].len
	}
	return i, rank
}

func (t *tree[T]) insert(rank int, item T) {
	t.len++
	if t.root.insert(rank, item); len(t.root.items) > fanout {
		below := t.root
		t.root = treeNode[T]{[]T{below.items[0]}, []treeBranch[T]{{&below, t.len}}}
		t.root.splitBranch(0)
	}
}

func (n *treeNode[T]) insert(rank int, item T) {
	if n.branches == nil {
		n.items = slices.Insert(n.items, rank, item)
		return
	}
	i, rank := n.findBranch(rank)
	b := &n.branches[i]
	b.insert(rank, item)
	b.len++
	n.items[i] = b.items[0]
	n.splitBranch(i)
}

// splitBranch halves branch i if it has too many items. Both halves are copied without spare capacity,
// which an append-only workload would never use.
func (n *treeNode[T]) splitBranch(i int) {
	left := &n.branches[i]
	if len(left.items) <= fanout {
		return
	}
	half := len(left.items) / 2
	right := treeBranch[T]{&treeNode[T]{items: slices.Clone(left.items[half:])}, len(left.items) - half}
	left.items = slices.Clone(left.items[:half])
	if left.branches != nil {
		right.branches, left.branches, right.len = slices.Clone(left.branches[half:]), slices.Clone(left.branches[:half]), 0
		for _, b := range right.branches {
			right.len += b.len
		}
	}
	left.len -= right.len
	n.items, n.branches = slices.Insert(n.items, i+1, right.items[0]), slices.Insert(n.branches, i+1, right)
}

func (t *tree[T]) remove(rank int) T {
	t.len--
	item := t.root.remove(rank)
	if len(t.root.branches) == 1 {
		t.root = *t.root.branches[0].treeNode
	}
	return item
}

func (n *treeNode[T]) remove(rank int) (item T) {
	if n.branches == nil {
		item = n.items[rank]
		n.items = slices.Delete(n.items, rank, rank+1)
		return item
	}
	i, rank := n.findBranch(rank)
	b := &n.branches[i]
	item = b.remove(rank)
	b.len--
	if n.items[i] = b.items[0]; len(b.items) < fanout/4 {
		n.mergeBranches(max(i-1, 0))
	}
	return item
}

// mergeBranches merges branch i with the next one, and splits the result evenly if it is too large.
func (n *treeNode[T]) mergeBranches(i int) {
	left, right := &n.branches[i], n.branches[i+1]
	left.items, left.branches = append(left.items, right.items...), append(left.branches, right.branches...)
	left.len += right.len
	n.items, n.branches = slices.Delete(n.items, i+1, i+2), slices.Delete(n.branches, i+1, i+2)
	n.splitBranch(i)
}

// walk yields the items with ranks in [from, to). yield must not modify the tree.
func (t *tree[T]) walk(from, to int, reverse bool, yield func(T) bool) {
	t.root.walk(from, to, t.len, reverse, yield)
}

func (t *tree[T]) all(yield func(T) bool) { t.walk(0, t.len, false, yield) }

// walk visits the subtree n, which has below items. from and to may be outside the subtree.
func (n *treeNode[T]) walk(from, to, below int, reverse bool, yield func(T) bool) bool {
	if n.branches == nil {
		from, to = max(from, 0), min(to, below)
		for i := from; i < to; i++ {
			at := i
			if reverse {
				at = from + to - 1 - i
			}
			if !yield(n.items[at]) {
				return false
			}
		}
		return true
	}
	passed := 0
	for i, b := range n.branches {
		first := passed
		if reverse {
			b = n.branches[len(n.branches)-1-i]
			first = below - passed - b.len
		}
		if first < to && first+b.len > from && !b.walk(from-first, to-first, b.len, reverse, yield) {
			return false
		}
		passed += b.len
	}
	return true
}
