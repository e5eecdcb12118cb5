package hnsw

import (
	"math"
	"slices"
	"sync/atomic"

	"nodedb.internal/services/schema/index/kind"
)

// walker finds the nodes that are nearest to a record. It belongs to one goroutine, which reuses
// its buffers. That goroutine holds the read lock, or is one of those that change the graph.
type walker struct {
	g      *graph
	query  []byte
	accept func(kind.RowNumber) bool // selects the nodes that can be results
	ef     int                       // the number of results

	frontier minHeap // the nodes whose links have not been followed yet
	best     minHeap // the complements of the results, so that the farthest is first
	// bound is the distance of the farthest result once there are ef results, and infinite before.
	bound float32

	seen      []uint64 // a bit for each node in visited
	visited   []uint32
	distances []float32
}

// reset starts a search for ef results.
func (w *walker) reset(ef int) {
	for _, node := range w.visited {
		w.seen[node/64] = 0
	}
	if words := len(w.g.states)/64 + 1; len(w.seen) < words {
		w.seen = make([]uint64, words+words/4)
	}
	w.ef, w.bound, w.visited, w.frontier, w.best = ef, float32(math.Inf(1)), w.visited[:0], w.frontier[:0], w.best[:0]
}

func (w *walker) hasSeen(node uint32) bool { return w.seen[node/64]>>(node%64)&1 != 0 }

// compare returns the distances of nodes from the query. They are valid until the next call.
func (w *walker) compare(nodes []uint32) []float32 {
	if cap(w.distances) < len(nodes) {
		w.distances = make([]float32, 2*len(nodes))
	}
	out := w.distances[:len(nodes)]
	w.g.enc.compare(w.query, nodes, out)
	return out
}

// keep adds a node that is within the bound to the results.
func (w *walker) keep(n neighbor) {
	if len(w.best) < w.ef {
		w.best.push(^n)
	} else {
		w.best.replaceFirst(^n)
	}
	if len(w.best) == w.ef {
		w.bound = (^w.best[0]).distance()
	}
}

// visit compares the nodes that were appended to w.visited from position start on.
func (w *walker) visit(start int) {
	nodes := w.visited[start:]
	for i, d := range w.compare(nodes) {
		if d < w.bound {
			n := newNeighbor(nodes[i], d)
			if w.frontier.push(n); w.accept == nil || w.accept(kind.RowNumber(nodes[i])) {
				w.keep(n)
			}
		}
	}
}

// startAt makes a search start at a node.
func (w *walker) startAt(node uint32) {
	w.seen[node/64] |= 1 << (node % 64)
	w.visited = append(w.visited, node)
	w.visit(len(w.visited) - 1)
}

// explore follows links on a layer until no node can improve the results. It returns false if it
// stopped earlier, because it had visited more than limit nodes.
func (w *walker) explore(layer, limit int) bool {
	for len(w.frontier) > 0 {
		nearest := w.frontier.pop()
		if nearest.distance() > w.bound {
			break
		}
		start := len(w.visited)
		if start > limit {
			return false
		}
		list := w.g.links(nearest.node(), layer)
		links := list[1 : 1+atomic.LoadUint32(&list[0])]
		visited, seen, end := slices.Grow(w.visited, len(links))[:start+len(links)], w.seen, start
		for i := range links { // This loop has no branch, because a processor could not predict it.
			node := atomic.LoadUint32(&links[i])
			word := seen[node/64]
			visited[end], seen[node/64] = node, word|1<<(node%64)
			end += int(^word >> (node % 64) & 1)
		}
		w.visited = visited[:end]
		w.visit(start)
	}
	return true
}

// descend returns the node at which a search of the given layer should start. The graph must have
// an entry.
func (w *walker) descend(layer int) uint32 {
	node, accept := w.g.entry, w.accept
	w.accept = nil
	for above := w.g.topLayer(node); above > layer; above-- {
		w.reset(1)
		w.startAt(node)
		if w.explore(above, math.MaxInt); len(w.best) > 0 {
			node = (^w.best[0]).node()
		}
	}
	w.accept = accept
	return node
}

// appendResults appends the results to dst, nearest first.
func (w *walker) appendResults(dst []neighbor) []neighbor {
	start := len(dst)
	for _, n := range w.best {
		dst = append(dst, ^n)
	}
	slices.Sort(dst[start:])
	return dst
}
