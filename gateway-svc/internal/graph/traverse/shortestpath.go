package traverse

import (
	"context"
	"io"
	"math"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// ShortestPath returns the vertices of one shortest path in order. It searches from both ends.
var ShortestPath = &FunctionKind{
	Name: "shortest_path", Ends: []string{"source", "target"}, Weighted: true, Directed: true,
	Results: []Result{{"step", value.Of(value.Int4)}, {"cost", value.Of(value.Float8)}},
	run:     findShortestPath,
}

// neighbors returns the vertices near one vertex, ordered by their distance and then by their key.
var neighbors = &FunctionKind{
	Name: "neighbors", Ends: []string{"source"}, Directed: true,
	Options: []Option{{"hops", value.NewInt(value.Int4, 1), 0, math.MaxInt32}},
	Results: []Result{{"distance", value.Of(value.Int4)}},
	run:     findNeighbors,
}

func invalidArgument(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InvalidParameterValue, format, args...)
}

// maxWeight is small enough that no sum of weights overflows.
const maxWeight = 1e290

// checkWeight returns an error unless w is a valid weight.
func checkWeight(w float64) error {
	if !(0 <= w && w <= maxWeight) {
		return invalidArgument("the weight of an edge must be between 0 and %g", maxWeight)
	}
	return nil
}

// side is a search from one vertex.
type side struct {
	*call
	set *edgeSet
	// degree and work are the results of Edges.estimateStep.
	degree, work float64
	// via holds the vertex from which each vertex was reached, plus 1, or 0. The root has itself.
	via      byNumber[int32]
	frontier []int32
	// The remaining fields are for weighted searches. weight is the weight of the edge from via.
	distance, weight byNumber[float64]
	queue            queue
	held             int
}

func (c *call) newSide(edges *Edges, root int32) *side {
	s := &side{call: c, set: c.addEdgeSet(edges), frontier: []int32{root}}
	s.degree, s.work = edges.estimateStep()
	s.via.set(root, root+1)
	return s
}

func (s *side) check(ctx context.Context) error {
	return s.checkProgress(ctx, &s.held, 4*(cap(s.via)+cap(s.frontier))+8*(cap(s.distance)+cap(s.weight))+16*cap(s.queue))
}

// expand adds the new vertices that are one edge away from the given ones to the frontier, and returns
// them. It does not check that they exist, because the search may end before it needs most of them.
func (s *side) expand(ctx context.Context, from []int32) (added []int32, err error) {
	if from, err = s.keepExisting(ctx, from); err == nil {
		err = s.loadEdges(ctx, s.set, from)
	}
	if err != nil {
		return nil, err
	}
	before := len(s.frontier)
	for _, v := range from {
		for e := s.set.first.get(v); e != 0; e = s.set.edges[e-1].next {
			if w := s.set.edges[e-1].to; s.via.get(w) == 0 {
				s.via.set(w, v+1)
				s.frontier = append(s.frontier, w)
			}
		}
	}
	return s.frontier[before:], s.check(ctx)
}

// takeFrontier returns the frontier and begins an empty one.
func (s *side) takeFrontier() (level []int32) {
	level, s.frontier = s.frontier, nil
	return level
}

// isCheaper reports whether s should advance before other. Without an index, each level costs a scan.
func (s *side) isCheaper(other *side) bool {
	if s.set.isIndexed() != other.set.isIndexed() {
		return s.set.isIndexed()
	}
	return s.levelCost() <= other.levelCost()
}

func (s *side) levelCost() float64 { return float64(len(s.frontier)+len(s.queue)) * max(1, s.work) }

// firstPart returns how many vertices of a level s should expand before it looks for a meeting with a
// frontier of the given size. In a random graph, that many would meet it about every second time.
func (s *side) firstPart(other int) int {
	vertices := 0.0
	for i := range s.existing.Reads {
		vertices += s.existing.Reads[i].Rows
	}
	if s.degree == 0 || vertices == 0 {
		return maxElements
	}
	return int(min(maxElements, max(4, vertices/(2*s.degree*float64(other)))))
}

// pathToRoot returns the vertices from v to the root.
func (s *side) pathToRoot(v int32) []int32 {
	path := []int32{v}
	for s.via[v]-1 != v {
		v = s.via[v] - 1
		path = append(path, v)
	}
	return path
}

func findShortestPath(ctx context.Context, c *call) (rowSource, error) {
	forward, backward := c.newSide(c.fn.Forward, c.ends[0]), c.newSide(c.fn.Backward, c.ends[1])
	weighted, meet := len(c.fn.Forward.Values) > 0, meetByLevels
	if weighted {
		meet = meetByWeight
	}
	middle := c.ends[0]
	if middle != c.ends[1] {
		var err error
		if middle, err = meet(ctx, forward, backward); err != nil {
			return nil, err
		}
	}
	path := forward.pathToRoot(middle)
	slices.Reverse(path)
	half, cost := len(path), 0.0
	path = append(path, backward.pathToRoot(middle)[1:]...)
	return eachVertex(path, func(i int, results []value.Value) {
		switch {
		case !weighted:
			cost = float64(i)
		case i < half:
			cost += forward.weight.get(path[i])
		default:
			cost += backward.weight.get(path[i-1])
		}
		results[0], results[1] = value.NewInt(value.Int4, int64(i)), value.NewFloat(value.Float8, cost)
	}), nil
}

// meetByLevels returns a vertex on a path with the fewest edges, or io.EOF if there is no path.
//
// One side expands a level while the other has only complete levels, so every vertex at which they first
// meet gives a path of the same length. The last level is by far the largest, and the first meeting in it
// is enough. A level that is likely to be the last is therefore read in parts of growing size.
func meetByLevels(ctx context.Context, a, b *side) (int32, error) {
	for len(a.frontier) > 0 && len(b.frontier) > 0 {
		if !a.isCheaper(b) {
			a, b = b, a
		}
		for level, n := a.takeFrontier(), a.firstPart(len(b.frontier)); len(level) > 0; level, n = level[n:], 2*n {
			n = min(n, len(level))
			added, err := a.expand(ctx, level[:n])
			if err != nil {
				return 0, err
			}
			var met []int32
			for _, v := range added {
				if b.via.get(v) != 0 {
					met = append(met, v)
				}
			}
			if met, err = a.keepExisting(ctx, met); err != nil {
				return 0, err
			}
			if len(met) > 0 {
				return met[0], nil
			}
		}
	}
	return 0, io.EOF
}

// meetByWeight is like meetByLevels for the path with the least total weight. It runs Dijkstra's
// algorithm from both ends, until no path through two queued vertices can be better than the best one.
func meetByWeight(ctx context.Context, a, b *side) (int32, error) {
	for _, s := range []*side{a, b} {
		s.queue.push(queued{0, s.frontier[0]})
	}
	best := queued{math.Inf(1), -1}
	for len(a.queue) > 0 && len(b.queue) > 0 && a.queue[0].distance+b.queue[0].distance < best.distance {
		if !a.isCheaper(b) {
			a, b = b, a
		}
		if err := a.settleNearest(ctx, b, &best); err != nil {
			return 0, err
		}
	}
	if best.vertex < 0 {
		return 0, io.EOF
	}
	return best.vertex, nil
}

// settleNearest follows the edges of the nearest queued vertex. It updates best, which is the vertex
// at which the two sides give the lightest path so far.
func (s *side) settleNearest(ctx context.Context, other *side, best *queued) error {
	if s.set.loaded.get(s.queue[0].vertex) <= unknown {
		if err := s.loadQueued(ctx); err != nil {
			return err
		}
	}
	nearest := s.queue.pop()
	if nearest.distance > s.distance.get(nearest.vertex) { // The vertex was queued again with a better distance.
		return nil
	}
	weights := &s.set.values.Cols[0]
	for e := s.set.first.get(nearest.vertex); e != 0; e = s.set.edges[e-1].next {
		if s.pace.isDue() {
			if err := s.check(ctx); err != nil {
				return err
			}
		}
		w := s.set.edges[e-1].to
		if weights.IsNull(int(e-1)) || s.existing.state.get(w) <= unknown {
			continue
		}
		weight := weights.At(int(e - 1)).Float()
		if err := checkWeight(weight); err != nil {
			return err
		}
		distance := nearest.distance + weight
		if s.via.get(w) != 0 && distance >= s.distance.get(w) {
			continue
		}
		s.via.set(w, nearest.vertex+1)
		s.distance.set(w, distance)
		s.weight.set(w, weight)
		s.queue.push(queued{distance, w})
		if total := distance + other.distance.get(w); other.via.get(w) != 0 && total < best.distance {
			*best = queued{total, w}
		}
	}
	return nil
}

// queueReadAhead is the number of queued vertices whose edges a weighted search reads together.
const queueReadAhead = 512

// loadQueued reads the edges of the vertices at the front of the queue, and checks the vertices that
// these edges lead to.
func (s *side) loadQueued(ctx context.Context) error {
	for _, q := range s.queue[:min(len(s.queue), queueReadAhead)] {
		s.wantEdges(s.set, q.vertex)
	}
	from := slices.Clone(s.set.wanted)
	if err := s.fetchEdges(ctx); err != nil {
		return err
	}
	for _, v := range from {
		for e := s.set.first.get(v); e != 0; e = s.set.edges[e-1].next {
			s.passes(s.existing, s.set.edges[e-1].to)
		}
	}
	return s.fetchVertices(ctx)
}

type queued struct {
	distance float64
	vertex   int32
}

// queue is a binary min-heap by distance. Package container/heap would allocate for each entry.
type queue []queued

func (q *queue) push(entry queued) {
	h := append(*q, entry)
	for i := len(h) - 1; i > 0 && h[(i-1)/2].distance > h[i].distance; i = (i - 1) / 2 {
		h[i], h[(i-1)/2] = h[(i-1)/2], h[i]
	}
	*q = h
}

func (q *queue) pop() queued {
	h, n := *q, len(*q)-1
	h[0], h[n] = h[n], h[0]
	for i, child := 0, 1; child < n; i, child = child, 2*child+1 {
		if child+1 < n && h[child+1].distance < h[child].distance {
			child++
		}
		if h[i].distance <= h[child].distance {
			break
		}
		h[i], h[child] = h[child], h[i]
	}
	*q = h[:n]
	return h[n]
}

func findNeighbors(_ context.Context, c *call) (rowSource, error) {
	s, distance := c.newSide(c.fn.Forward, c.ends[0]), int64(0)
	var pending []int32
	return func(ctx context.Context, results []value.Value) (v int32, err error) {
		for ; len(pending) == 0; distance++ {
			if distance == c.options[0].Int() || len(s.frontier) == 0 {
				return 0, io.EOF
			}
			if _, err := s.expand(ctx, s.takeFrontier()); err != nil {
				return 0, err
			}
			if s.frontier, err = c.keepExisting(ctx, s.frontier); err != nil {
				return 0, err
			}
			if err := c.vertices.sort(ctx, s.frontier); err != nil {
				return 0, err
			}
			pending = s.frontier
		}
		v, pending, results[0] = pending[0], pending[1:], value.NewInt(value.Int4, distance)
		return v, nil
	}, nil
}
