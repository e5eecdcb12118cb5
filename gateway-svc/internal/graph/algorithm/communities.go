package algorithm

import (
	"cmp"
	"context"
	"slices"
)

// Communities needs this much memory for each vertex, and for each edge in addition to the EdgeList.
const (
	CommunitiesBytes     = 2*8 + 5*4
	CommunitiesEdgeBytes = 2 * 4
)

// Communities returns the number of each vertex's community, counted from 1 in the order of the
// communities' first vertices. It ignores directions, weights, self-loops and parallel edges.
//
// It uses semi-synchronous label propagation (Cordasco and Gargano, 2010), which is deterministic and
// cannot oscillate. Each vertex starts with its own label. In each round, the vertices take the label
// that most of their neighbors have, one color of a vertex coloring after the other. In a tie, a vertex
// keeps its label if that is among the most frequent ones, and otherwise takes the greatest.
func Communities(ctx context.Context, l *EdgeList, rounds int) ([]int32, error) {
	g, err := newUndirected(ctx, l)
	if err != nil {
		return nil, err
	}
	order, err := g.orderByColor(ctx)
	if err != nil {
		return nil, err
	}
	labels, counts := allVertices(l.vertices), make([]int32, l.vertices)
	for changed := true; changed && rounds > 0; rounds-- {
		changed = false
		err := eachVertex(ctx, order, func(v int32) {
			label := mostFrequentLabel(labels, counts, labels[v], g.neighborsOf(v))
			changed, labels[v] = changed || label != labels[v], label
		})
		if err != nil {
			return nil, err
		}
	}
	return numberGroups(labels), nil
}

// mostFrequentLabel returns the new label of a vertex. counts is all zero before and after the call.
func mostFrequentLabel(labels, counts []int32, own int32, neighbors []int32) int32 {
	for _, w := range neighbors {
		counts[labels[w]]++
	}
	best := own
	for _, w := range neighbors {
		if label := labels[w]; counts[label] > counts[best] || counts[label] == counts[best] && best != own && label > best {
			best = label
		}
	}
	for _, w := range neighbors {
		counts[labels[w]] = 0
	}
	return best
}

// undirected holds the distinct neighbors of each vertex v in neighbors[begin[v]:end[v]].
type undirected struct {
	begin, end []int
	neighbors  []int32
}

func (g *undirected) neighborsOf(v int32) []int32 { return g.neighbors[g.begin[v]:g.end[v]] }

func newUndirected(ctx context.Context, l *EdgeList) (*undirected, error) {
	g := &undirected{begin: make([]int, l.vertices), end: make([]int, l.vertices), neighbors: make([]int32, 2*l.n)}
	eachEnd := func(visit func(v, w int32)) error {
		return l.eachChunk(ctx, func(c *chunk) {
			for _, e := range c.edges {
				if e.from != e.to {
					visit(e.from, e.to)
					visit(e.to, e.from)
				}
			}
		})
	}
	if err := eachEnd(func(v, _ int32) { g.end[v]++ }); err != nil {
		return nil, err
	}
	total := 0
	for v, degree := range g.end {
		g.begin[v], g.end[v], total = total, total, total+degree
	}
	if err := eachEnd(func(v, w int32) { g.neighbors[g.end[v]], g.end[v] = w, g.end[v]+1 }); err != nil {
		return nil, err
	}
	return g, eachVertex(ctx, allVertices(l.vertices), func(v int32) {
		list := g.neighborsOf(v)
		slices.Sort(list)
		g.end[v] = g.begin[v] + len(slices.Compact(list))
	})
}

// orderByColor colors the vertices greedily, those with the most neighbors first, and returns them in
// the order of their colors. Neighbors never have the same color.
func (g *undirected) orderByColor(ctx context.Context) ([]int32, error) {
	order := allVertices(len(g.begin))
	slices.SortFunc(order, func(v, w int32) int {
		return cmp.Or(cmp.Compare(len(g.neighborsOf(w)), len(g.neighborsOf(v))), cmp.Compare(v, w))
	})
	// Colors start at 1. takenFor holds for each color the last vertex that had a neighbor with it, plus 1.
	colors, takenFor := make([]int32, len(order)), make([]int32, len(order)+2)
	err := eachVertex(ctx, order, func(v int32) {
		for _, w := range g.neighborsOf(v) {
			takenFor[colors[w]] = v + 1
		}
		for colors[v] = 1; takenFor[colors[v]] == v+1; {
			colors[v]++
		}
	})
	slices.SortFunc(order, func(v, w int32) int { return cmp.Compare(colors[v], colors[w]) })
	return order, err
}

func allVertices(n int) []int32 {
	all := make([]int32, n)
	for v := range all {
		all[v] = int32(v)
	}
	return all
}

// eachVertex calls visit for each vertex of a list, until ctx is canceled.
func eachVertex(ctx context.Context, vertices []int32, visit func(v int32)) error {
	for i, v := range vertices {
		if i%1024 == 0 && ctx.Err() != nil {
			break
		}
		visit(v)
	}
	return ctx.Err()
}
