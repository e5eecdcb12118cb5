package traverse

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// levels is a breadth-first search over pairs of a vertex and a position in the pattern. It skips a
// pair if an earlier one can continue in all the same ways, so its cost follows the number of edges
// and not the number of paths.
type levels struct {
	*walker
	// keepLinks makes the search record how it has reached each state. With allLinks, it records all
	// shortest ways instead of one.
	keepLinks, allLinks bool
	// mode is the path mode, for a pattern whose ShortestWalksObeyMode.
	mode ast.PathMode

	level   int32 // the length of the paths to the states in states[current:]; -1 before the first advance
	states  []state
	current int
	latest  byNumber[int32] // the last state of each vertex plus 1, or 0
	links   []link
	// moves holds the ways to leave the current level, and matched holds its states that end a match.
	moves   []move
	matched []int32
	scratch []position
	pace    pacer
	held    int
}

// state is a vertex that a search has reached through the hop at.
type state struct {
	vertex    int32
	at        position
	earlier   int32 // the previous state of the vertex plus 1, or 0
	link      int32 // the first link plus 1, or 0 for a start vertex
	firstEdge int32 // the identity of the first edge of the path; see tracksFirstEdge
}

// link is an edge by which a state was reached. next is another link of the same state plus 1, or 0.
type link struct{ from, edge, next int32 }

type move struct {
	from int32 // a state
	next position
}

func (l *levels) begin(starts ...int32) {
	for i := range l.states {
		l.latest[l.states[i].vertex] = 0
	}
	l.level, l.current, l.states, l.links, l.moves = -1, 0, l.states[:0], l.links[:0], l.moves[:0]
	for _, v := range starts {
		l.addState(state{vertex: v, at: origin})
	}
}

func (l *levels) addState(s state) {
	s.earlier = l.latest.get(s.vertex)
	l.states = append(l.states, s)
	l.latest.set(s.vertex, int32(len(l.states)))
}

// advance moves to the next level and sets l.matched. It returns false if that level is empty.
func (l *levels) advance(ctx context.Context) (more bool, err error) {
	if l.level++; l.level > 0 {
		if err := l.followMoves(ctx); err != nil {
			return false, err
		}
	}
	for { // The first pass finds out which vertices must be read.
		if err := l.findMoves(ctx); err != nil || !l.guessed {
			return l.current < len(l.states), err
		}
		if err := l.fetchVertices(ctx); err != nil {
			return false, err
		}
	}
}

func (l *levels) findMoves(ctx context.Context) error {
	l.moves, l.matched = l.moves[:0], l.matched[:0]
	for i := l.current; i < len(l.states); i++ {
		s, matches := &l.states[i], false
		l.scratch, matches = l.appendMoves(l.scratch[:0], s.vertex, s.at)
		closed := l.mode != ast.Walk && l.level > 0 && s.vertex == l.states[0].vertex
		if matches && !(closed && l.mode == ast.Acyclic) {
			l.matched = append(l.matched, int32(i))
		}
		for j := 0; !closed && j < len(l.scratch); j++ {
			l.moves = append(l.moves, move{int32(i), l.scratch[j]})
		}
		if l.pace.isDue() {
			if err := l.check(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *levels) followMoves(ctx context.Context) error {
	for _, m := range l.moves {
		l.wantEdges(l.edgesAt(m.next), l.states[m.from].vertex)
	}
	known := len(l.vertices.places)
	if err := l.fetchEdges(ctx); err != nil {
		return err
	}
	l.current, l.states = len(l.states), slices.Grow(l.states, len(l.vertices.places)-known) // Each new vertex gets a state.
	for _, m := range l.moves {
		set := l.edgesAt(m.next)
		for e := set.first.get(l.states[m.from].vertex); e != 0; e = set.edges[e-1].next {
			if l.follow(m, set, e-1); l.pace.isDue() {
				if err := l.check(ctx); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// tracksFirstEdge reports whether a shortest walk back to the start vertex could use its first edge
// again, which a trail must not. The search then reaches each vertex by up to two walks with different
// first edges. Whichever edge closes the cycle, one of the two did not begin with it.
func (l *levels) tracksFirstEdge() bool { return l.mode == ast.Trail && l.pattern.Undirected }

// follow adds the state that an edge leads to, unless another state makes it redundant.
func (l *levels) follow(m move, set *edgeSet, e int32) {
	s, allowed := state{vertex: set.edges[e].to, at: m.next}, 1
	if l.tracksFirstEdge() {
		if s.firstEdge, allowed = set.identities[e], 2; m.from != 0 {
			if s.firstEdge == l.states[m.from].firstEdge {
				return
			}
			s.firstEdge = l.states[m.from].firstEdge
		}
	}
	for i := l.latest.get(s.vertex); i != 0; i = l.states[i-1].earlier {
		other := &l.states[i-1]
		switch asShort := l.allLinks && int(i) > l.current; {
		case asShort && other.at == s.at:
			l.addLink(other, m.from, e)
			return
		case !asShort && l.covers(other.at, s.at):
			if allowed--; allowed == 0 || other.firstEdge == s.firstEdge {
				return
			}
		}
	}
	if l.keepLinks {
		l.addLink(&s, m.from, e)
	}
	l.addState(s)
}

func (l *levels) addLink(to *state, from, edge int32) {
	l.links = append(l.links, link{from, edge, to.link})
	to.link = int32(len(l.links))
}

// check returns an error if the statement was canceled or the search has grown too large.
func (l *levels) check(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if max(len(l.states), len(l.links)) > maxElements {
		return errTooLarge
	}
	if err := l.account(); err != nil {
		return err
	}
	return l.charge.Update(&l.held, 24*cap(l.states)+4*(cap(l.latest)+cap(l.matched))+12*(cap(l.links)+cap(l.moves)))
}

// shortestWalks finds one shortest path, or all of them, to each end vertex.
type shortestWalks struct {
	levels
	// reached holds the length of the shortest paths to each end vertex plus 1, or 0. found lists these vertices.
	reached byNumber[int32]
	found   []int32
	pending []int32 // the matched states whose paths were not returned yet
	// chosen holds the links of the current path, from its end to its start.
	chosen []int32
	path   path
}

func newShortestWalks(w *walker, all bool, mode ast.PathMode) *shortestWalks {
	return &shortestWalks{levels: levels{walker: w, keepLinks: all || w.pattern.NeedsPaths(), allLinks: all, mode: mode}}
}

func (f *shortestWalks) begin(start int32) {
	f.levels.begin(start)
	for _, v := range f.found {
		f.reached[v] = 0
	}
	f.found, f.pending, f.chosen, f.path.start = f.found[:0], nil, f.chosen[:0], start
}

func (f *shortestWalks) next(ctx context.Context) (*path, error) {
	if f.allLinks && f.chooseOtherLink() {
		return f.currentPath(), nil
	}
	for {
		for len(f.pending) > 0 {
			s := &f.states[f.pending[0]]
			f.pending = f.pending[1:]
			switch before := f.reached.get(s.vertex); {
			case before == 0:
				f.reached.set(s.vertex, f.level+1)
				f.found = append(f.found, s.vertex)
			case !f.allLinks || before != f.level+1:
				continue
			}
			f.path.end, f.path.length, f.chosen = s.vertex, f.level, f.chosen[:0]
			f.chooseFirstLinks(s.link)
			return f.currentPath(), nil
		}
		if len(f.found) == f.ends || f.level >= 0 && len(f.moves) == 0 {
			return nil, nil
		}
		if err := f.readAhead(ctx, f.level+1); err != nil {
			return nil, err
		}
		if more, err := f.advance(ctx); err != nil || !more {
			return nil, err
		}
		f.pending = f.matched
	}
}

// chooseFirstLinks extends f.chosen back to the start vertex, beginning with the given link.
func (f *shortestWalks) chooseFirstLinks(link int32) {
	for ; link != 0; link = f.states[f.links[link-1].from].link {
		f.chosen = append(f.chosen, link)
	}
}

// chooseOtherLink changes f.chosen to the next path to the same state. It returns false if there is none.
func (f *shortestWalks) chooseOtherLink() bool {
	for n := len(f.chosen) - 1; n >= 0; n-- {
		other := f.links[f.chosen[n]-1].next
		if f.chosen = f.chosen[:n]; other != 0 {
			f.chooseFirstLinks(other)
			return true
		}
	}
	return false
}

func (f *shortestWalks) currentPath() *path {
	f.path.steps = f.path.steps[:0]
	if len(f.chosen) == 0 {
		return &f.path
	}
	to := &f.states[f.matched[len(f.matched)-len(f.pending)-1]]
	for _, chosen := range f.chosen {
		link := f.links[chosen-1]
		f.path.steps = append(f.path.steps, step{to.at, link.edge, to.vertex})
		to = &f.states[link.from]
	}
	slices.Reverse(f.path.steps)
	return &f.path
}
