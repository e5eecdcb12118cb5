package traverse

import (
	"context"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// depthFirst finds all paths that the pattern and its mode allow. It keeps only the current path.
type depthFirst struct {
	*walker
	// If bounded is set, the search returns only paths with exactly length edges, and sets longer if
	// there may be paths with more.
	bounded, longer bool
	length          int32

	path   path
	begun  bool
	frames []frame    // one for each vertex of the path
	moves  []position // the moves of all frames
	// used marks the edges of the path in mode TRAIL, and its vertices in the modes SIMPLE and ACYCLIC.
	used byNumber[bool]
	pace pacer
	held int
}

// frame holds the ways to continue from one vertex of the path.
type frame struct {
	vertex int32
	// The frame owns moves[base:]. Of these, it has yet to try moves[base:untried], and the edges of
	// moves[untried] from edge on.
	base, untried int32
	edge          int32 // plus 1, or 0
	marked        int32 // the entry of used that the frame has set, or -1
}

func (f *depthFirst) begin(start int32) {
	for len(f.frames) > 0 {
		f.pop()
	}
	f.path.start, f.begun, f.longer = start, false, false
}

func (f *depthFirst) next(ctx context.Context) (*path, error) {
	if !f.begun {
		f.begun = true
		if matches, err := f.push(ctx, step{at: origin, to: f.path.start}, -1); err != nil || matches {
			return &f.path, err
		}
	}
	for len(f.frames) > 0 {
		if f.pace.isDue() {
			if err := f.check(ctx); err != nil {
				return nil, err
			}
		}
		var err error
		switch top, matches := &f.frames[len(f.frames)-1], false; {
		case top.edge != 0:
			if matches, err = f.followEdge(ctx, top); matches && err == nil {
				return &f.path, nil
			}
		case top.untried > top.base:
			top.untried--
			top.edge, err = f.firstEdge(ctx, f.edgesAt(f.moves[top.untried]), top.vertex)
		default:
			f.pop()
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (f *depthFirst) firstEdge(ctx context.Context, set *edgeSet, v int32) (int32, error) {
	if err := f.readAhead(ctx, int32(len(f.frames))); err != nil {
		return 0, err
	}
	if set.loaded.get(v) <= unknown {
		if err := f.loadEdges(ctx, set, []int32{v}); err != nil {
			return 0, err
		}
	}
	return set.first.get(v), nil
}

// followEdge extends the path by the next edge of its last frame, if the mode allows that.
func (f *depthFirst) followEdge(ctx context.Context, top *frame) (matches bool, _ error) {
	at, e := f.moves[top.untried], top.edge-1
	set := f.edgesAt(at)
	top.edge = set.edges[e].next
	s, mark := step{at, e, set.edges[e].to}, int32(-1)
	switch mode := f.pattern.Mode; {
	case mode == ast.Trail:
		mark = set.identities[e]
	case mode == ast.Acyclic && s.to == f.path.start:
		return false, nil
	case mode != ast.Walk && s.to != f.path.start:
		mark = s.to
	}
	if mark >= 0 && f.used.get(mark) {
		return false, nil
	}
	return f.push(ctx, s, mark)
}

// push extends the path by a step, and reports whether it now matches the pattern.
func (f *depthFirst) push(ctx context.Context, s step, mark int32) (matches bool, _ error) {
	length, base := int32(len(f.frames)), len(f.moves)
	if err := f.readAhead(ctx, length); err != nil {
		return false, err
	}
	for f.moves, matches = f.appendMoves(f.moves, s.to, s.at); f.guessed; f.moves, matches = f.appendMoves(f.moves[:base], s.to, s.at) {
		if err := f.fetchVertices(ctx); err != nil {
			return false, err
		}
	}
	switch {
	case f.pattern.Mode == ast.Simple && length > 0 && s.to == f.path.start:
		f.moves = f.moves[:base]
	case f.bounded && length == f.length:
		f.longer, f.moves = f.longer || len(f.moves) > base, f.moves[:base]
	}
	if mark >= 0 {
		f.used.set(mark, true)
	}
	f.frames = append(f.frames, frame{vertex: s.to, base: int32(base), untried: int32(len(f.moves)), marked: mark})
	if f.path.end, f.path.length = s.to, length; length > 0 {
		f.path.steps = append(f.path.steps, s)
	}
	return matches && (!f.bounded || length == f.length), nil
}

func (f *depthFirst) pop() {
	n := len(f.frames) - 1
	if mark := f.frames[n].marked; mark >= 0 {
		f.used[mark] = false
	}
	f.frames, f.moves, f.path.steps = f.frames[:n], f.moves[:f.frames[n].base], f.path.steps[:max(0, n-1)]
}

func (f *depthFirst) check(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(f.moves) > maxElements {
		return errTooLarge
	}
	return f.charge.Update(&f.held, 20*cap(f.frames)+8*cap(f.moves)+16*cap(f.path.steps)+cap(f.used))
}

// deepening finds the shortest paths where a shortest walk may violate the path mode. It searches depth
// first for paths of length 0, 1, 2 and so on, which can take exponential time. It stops as soon as it
// has a path to every vertex at which a walk can end.
type deepening struct {
	paths depthFirst
	walks *shortestWalks
	// missing counts the end vertices without a path. It is -1 until walks has counted them.
	missing int
	// reached holds the length of the shortest paths to each end vertex plus 1, or 0.
	reached byNumber[int32]
}

func (f *deepening) begin(start int32) {
	for _, v := range f.walks.found {
		f.reached.set(v, 0)
	}
	f.walks.begin(start)
	f.paths.begin(start)
	f.paths.bounded, f.paths.length, f.missing = true, 0, -1
}

func (f *deepening) countEnds(ctx context.Context) error {
	for f.missing = 0; ; {
		p, err := f.walks.next(ctx)
		if p == nil || err != nil {
			return err
		}
		if f.paths.pattern.Mode != ast.Acyclic || p.end != p.start || p.length == 0 {
			f.missing++
		}
	}
}

func (f *deepening) next(ctx context.Context) (*path, error) {
	if f.missing < 0 {
		if err := f.countEnds(ctx); err != nil || f.missing == 0 {
			return nil, err
		}
	}
	for all := f.paths.pattern.Selector == ast.AllShortest; all || f.missing > 0; {
		p, err := f.paths.next(ctx)
		switch {
		case err != nil:
			return nil, err
		case p == nil && (f.missing == 0 || !f.paths.longer):
			return nil, nil
		case p == nil:
			f.paths.begin(f.paths.path.start)
			f.paths.length++
		case f.reached.get(p.end) == 0:
			f.reached.set(p.end, p.length+1)
			f.missing--
			return p, nil
		case all && f.reached[p.end] == p.length+1:
			return p, nil
		}
	}
	return nil, nil
}
