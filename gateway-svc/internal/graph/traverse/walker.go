package traverse

import (
	"context"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// position is a place in a pattern: a hop, and the number of repetitions of its segment that were
// complete before the hop. For an unbounded segment, count stops growing at the lower bound.
type position struct {
	segment, hop int16
	count        int32
}

// origin is the position of a path without edges.
var origin = position{segment: -1}

// path is a match of a pattern. steps may be empty if no output needs it.
type path struct {
	start, end int32
	length     int32
	steps      []step
}

// step is one edge of a path. edge is a position in the edgeSet of the hop.
type step struct {
	at       position
	edge, to int32
}

// vertexAtStop returns the vertex that follows all edges of the segments before the stop.
func (p *path) vertexAtStop(stop, segments int) int32 {
	if stop == segments {
		return p.end
	}
	v := p.start
	for i := 0; i < len(p.steps) && int(p.steps[i].at.segment) < stop; i++ {
		v = p.steps[i].to
	}
	return v
}

// walker knows how a path can continue within a pattern. All searches of a Match share one.
type walker struct {
	*store
	pattern *Match
	stops   []*vertexSet
	hops    [][]hopSets // by segment
	// ends is the number of vertices that the last stop matches, or -1 if that is unknown.
	ends int
	// ahead is a search from all start vertices of a group at once. It only serves to read the levels
	// of the whole group together, before the searches from each start vertex need them.
	ahead        *levels
	readingAhead bool
}

type hopSets struct {
	from, to *vertexSet
	edges    *edgeSet
}

func newWalker(m *Match, s *store) *walker {
	w := &walker{store: s, pattern: m, ends: -1, hops: make([][]hopSets, len(m.Segments))}
	for _, stop := range m.Stops {
		w.stops = append(w.stops, s.addVertexSet(stop))
	}
	for i, segment := range m.Segments {
		for _, hop := range segment.Hops {
			w.hops[i] = append(w.hops[i], hopSets{s.addVertexSet(hop.From), s.addVertexSet(hop.To), s.addEdgeSet(hop.Edges)})
		}
	}
	return w
}

// loadEnds reads the vertices of the last stop if they are expected to be few.
func (w *walker) loadEnds(ctx context.Context) error {
	if !w.pattern.FewEnds {
		return nil
	}
	w.ends = 0
	return w.loadAll(ctx, w.stops[len(w.stops)-1], func(int32) { w.ends++ })
}

func (w *walker) edgesAt(p position) *edgeSet { return w.hops[p.segment][p.hop].edges }

// appendMoves appends the hops with which a path can continue that has reached v through the hop at.
// It also reports whether the path matches the whole pattern. The results are only an upper bound if
// w.guessed is set afterwards.
func (w *walker) appendMoves(moves []position, v int32, at position) (_ []position, matches bool) {
	next := position{}
	if at != origin {
		if !w.passes(w.hops[at.segment][at.hop].to, v) {
			return moves, false
		}
		if next = (position{at.segment, at.hop + 1, at.count}); int(next.hop) < len(w.hops[at.segment]) {
			return w.appendMove(moves, v, next), false
		}
		next.hop, next.count = 0, at.count+1
	}
	for ; int(next.segment) < len(w.hops); next = (position{segment: next.segment + 1}) {
		switch segment := &w.pattern.Segments[next.segment]; {
		case segment.Max == ast.Unbounded:
			moves = w.appendMove(moves, v, position{next.segment, 0, min(next.count, segment.Min)})
		case next.count < segment.Max:
			moves = w.appendMove(moves, v, next)
		}
		if next.count < w.pattern.Segments[next.segment].Min || !w.passes(w.stops[next.segment+1], v) {
			return moves, false
		}
	}
	return moves, true
}

func (w *walker) appendMove(moves []position, v int32, next position) []position {
	if w.passes(w.hops[next.segment][next.hop].from, v) && w.passes(w.existing, v) {
		return append(moves, next)
	}
	return moves
}

// covers reports whether a path at position a can continue in every way in which a path at b can.
func (w *walker) covers(a, b position) bool {
	return a == b || a.segment == b.segment && a.hop == b.hop && a.count < b.count && a.count+1 >= w.pattern.Segments[a.segment].Min
}

// beginReadAhead prepares the read-ahead for a group of start vertices. A single breadth-first search
// needs none, because it reads whole levels itself.
func (w *walker) beginReadAhead(starts []int32) {
	w.readingAhead = len(starts) > 1 || w.pattern.Selector == ast.AllPaths
	if !w.readingAhead {
		return
	}
	if w.ahead == nil {
		w.ahead = &levels{walker: w}
	}
	w.ahead.begin(starts...)
}

// readAhead reads what the searches of the group need for paths with up to length edges.
func (w *walker) readAhead(ctx context.Context, length int32) error {
	for w.readingAhead && w.ahead.level < length {
		more, err := w.ahead.advance(ctx)
		if err != nil {
			return err
		}
		w.readingAhead = more
	}
	return nil
}
