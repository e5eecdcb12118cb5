package traverse

import (
	"context"
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// The limits of one lookup. They keep its spans below the size at which a read scans the whole index.
const (
	lookupKeys     = 16 << 10
	lookupKeyBytes = 384 << 10
)

// keptRowBytes is the memory that one row of a read is assumed to need in the store.
const keptRowBytes = 64

// store holds the vertices and edges that one run of a node has read.
//
// A search asks the store about vertices. The store notes those that it knows nothing about, and
// reads them all together when the search calls fetch.
type store struct {
	x      *physical.Execution
	node   physical.Node
	graph  *Graph
	charge *physical.Charge
	held   int

	vertices, edges numbering
	existing        *vertexSet
	vertexSets      []*vertexSet // all sets except existing
	edgeSets        []*edgeSet
	// guessed is set if passes has answered for a vertex that was not read yet.
	guessed bool
	// asked holds for each vertex the last read that had it among its keys. reads numbers the reads.
	asked byNumber[uint32]
	reads uint32
	// keys and keyValues are the buffers for the keys of a lookup.
	keys      [][]value.Value
	keyValues []value.Value
}

// The states of a vertex in a vertexSet or an edgeSet. A positive state is a position plus 1.
const (
	unknown = 0
	absent  = -1 // the vertex does not match, or has no edges
	wanted  = -2
)

// vertexSet holds what is known about the vertices of one pattern.
type vertexSet struct {
	*Vertices
	state    byNumber[int32] // refers to values
	values   value.Batch
	wanted   []int32
	progress []readProgress // by read
}

// edgeSet holds the edges of one pattern that leave the vertices which were read so far.
type edgeSet struct {
	*Edges
	loaded     byNumber[int32] // unknown, wanted or 1
	first      byNumber[int32] // the vertex's first edge plus 1, or 0
	edges      []edge
	identities []int32     // by edge, if Identified; refers to store.edges
	values     value.Batch // by edge
	wanted     []int32
	progress   []readProgress
}

// edge is an entry in the list of a vertex's edges. next is the following entry plus 1, or 0.
type edge struct{ to, next int32 }

// readProgress records how a read was used so far.
type readProgress struct {
	lookedUp int // keys
	scanned  int // the number of rows of the last scan plus 1, or 0 before the first scan
	complete bool
}

func newStore(x *physical.Execution, n physical.Node, g *Graph, charge *physical.Charge) *store {
	s := &store{x: x, node: n, graph: g, charge: charge, vertices: newNumbering(g.VertexTables), edges: newNumbering(g.EdgeTables)}
	s.existing = newVertexSet(g.Existing)
	return s
}

func newVertexSet(vs *Vertices) *vertexSet {
	set := &vertexSet{Vertices: vs, progress: make([]readProgress, len(vs.Reads))}
	set.values.Reset(vs.Values)
	return set
}

// addVertexSet returns a new set for a pattern, or nil if vs is nil.
func (s *store) addVertexSet(vs *Vertices) *vertexSet {
	if vs == nil {
		return nil
	}
	s.vertexSets = append(s.vertexSets, newVertexSet(vs))
	return s.vertexSets[len(s.vertexSets)-1]
}

func (s *store) addEdgeSet(es *Edges) *edgeSet {
	set := &edgeSet{Edges: es, progress: make([]readProgress, len(es.Reads))}
	set.values.Reset(es.Values)
	s.edgeSets = append(s.edgeSets, set)
	return set
}

// account charges the current size of the store to the statement.
func (s *store) account() error {
	bytes := s.vertices.bytes() + s.edges.bytes() + 4*cap(s.asked) + s.existing.bytes() + 24*cap(s.keys) + 32*cap(s.keyValues)
	for _, set := range s.vertexSets {
		bytes += set.bytes()
	}
	for _, set := range s.edgeSets {
		if len(set.edges) > maxElements {
			return errTooLarge
		}
		bytes += 4*(cap(set.loaded)+cap(set.first)+cap(set.identities)+cap(set.wanted)) + 8*cap(set.edges) + set.values.Bytes()
	}
	if len(s.vertices.places) > maxElements {
		return errTooLarge
	}
	return s.charge.Update(&s.held, bytes)
}

// maxElements keeps the numbers of vertices, edges and search states within int32, whatever the memory limit is.
const maxElements = math.MaxInt32 / 2

var errTooLarge = dberr.New(dberr.ProgramLimitExceeded, "a graph query cannot visit more than %d vertices or edges", maxElements)

func (set *vertexSet) bytes() int { return 4*(cap(set.state)+cap(set.wanted)) + set.values.Bytes() }

// passes reports whether a vertex belongs to a set. Every vertex belongs to the nil set. If the store
// does not know, it sets s.guessed and answers true, so that the caller goes on to ask about the
// sets that it would need next.
func (s *store) passes(set *vertexSet, v int32) bool {
	if set == nil {
		return true
	}
	if set != s.existing {
		switch r := set.readOf(s.vertices.tableOf(v)); {
		case r == nil:
			return false
		case r.Plain:
			set = s.existing
		}
	}
	switch state := set.state.get(v); state {
	case unknown:
		set.state.set(v, wanted)
		set.wanted = append(set.wanted, v)
	case wanted:
	default:
		return state != absent
	}
	s.guessed = true
	return true
}

// wantEdges notes that the edges which leave v are needed.
func (s *store) wantEdges(set *edgeSet, v int32) {
	if set.loaded.get(v) == unknown {
		set.loaded.set(v, wanted)
		set.wanted = append(set.wanted, v)
	}
}

// fetchVertices reads the vertices for which passes has guessed. It checks existence last, because a
// vertex that matches any pattern exists.
func (s *store) fetchVertices(ctx context.Context) error {
	s.guessed = false
	for _, set := range s.vertexSets {
		if err := s.fetchVertexSet(ctx, set); err != nil {
			return err
		}
	}
	return s.fetchVertexSet(ctx, s.existing)
}

func (s *store) fetchVertexSet(ctx context.Context, set *vertexSet) error {
	open := set.wanted[:0]
	for _, v := range set.wanted {
		if set.state[v] == wanted {
			set.state[v], open = absent, append(open, v)
		}
	}
	set.wanted = open[:0]
	for i := 0; len(open) > 0 && i < len(set.Reads); i++ {
		r := &set.Reads[i]
		if r.Plain {
			continue
		}
		err := s.read(ctx, &r.KeyedRead, &set.progress[i], r.Table, open, func(b *value.Batch, all bool) {
			s.addVertices(set, r.Table, b, all, nil)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addVertices stores the rows of a VertexRead: all of them, or those that the current read has asked
// for. It calls visit, which may be nil, for each of these vertices.
func (s *store) addVertices(set *vertexSet, table int, b *value.Batch, all bool, visit func(v int32)) {
	width := len(s.graph.VertexTables[table].Key)
	keys, values := columnsOf(b, 0, width), columnsOf(b, width, len(set.Values))
	for row := range b.N {
		v := s.vertexOfRow(table, &keys, row, all)
		if v < 0 {
			continue
		}
		if set.state.get(v) <= unknown {
			set.values.AppendRange(&values, row, row+1)
			set.state.set(v, int32(set.values.N))
			s.markExisting(v)
		}
		if visit != nil {
			visit(v)
		}
	}
}

func (s *store) markExisting(v int32) { s.existing.state.set(v, 1) }

// vertexOfRow returns the vertex that a row of keys names. It returns -1 if the key has a NULL, or if all
// is false and the current read has not asked for the vertex.
func (s *store) vertexOfRow(table int, keys *value.Batch, row int, all bool) int32 {
	switch {
	case hasNull(keys, row):
		return -1
	case all:
		return s.vertices.number(table, keys, row)
	}
	if v := s.vertices.find(table, keys, row); v >= 0 && s.asked.get(v) == s.reads {
		return v
	}
	return -1
}

// fetchEdges reads the edges that wantEdges has noted.
func (s *store) fetchEdges(ctx context.Context) error {
	for _, set := range s.edgeSets {
		for i := 0; len(set.wanted) > 0 && i < len(set.Reads); i++ {
			r := &set.Reads[i]
			err := s.read(ctx, &r.KeyedRead, &set.progress[i], r.From, set.wanted, func(b *value.Batch, all bool) { s.addEdges(set, r, b, all) })
			if err != nil {
				return err
			}
		}
		for _, v := range set.wanted {
			set.loaded[v] = 1
		}
		set.wanted = set.wanted[:0]
	}
	return nil
}

// splitEdges returns views of the columns of an EdgeRead.
func (s *store) splitEdges(es *Edges, r *EdgeRead, b *value.Batch) (from, to, keys, values value.Batch) {
	from = columnsOf(b, 0, len(s.graph.VertexTables[r.From].Key))
	to = columnsOf(b, len(from.Cols), len(s.graph.VertexTables[r.To].Key))
	ends, valuesAt := len(from.Cols)+len(to.Cols), len(b.Cols)-len(es.Values)
	return from, to, columnsOf(b, ends, valuesAt-ends), columnsOf(b, valuesAt, len(es.Values))
}

func (s *store) addEdges(set *edgeSet, r *EdgeRead, b *value.Batch, all bool) {
	s.countEdges(b.N)
	from, to, keys, values := s.splitEdges(set.Edges, r, b)
	set.edges = slices.Grow(set.edges, b.N)
	s.vertices.grow(r.To, b.N)
	exists := r.ToExists && trustsForeignKeys(s.x)
	for row := range b.N {
		v := s.vertexOfRow(r.From, &from, row, all)
		if v < 0 || set.loaded.get(v) > 0 || hasNull(&to, row) {
			continue
		}
		w := s.vertices.number(r.To, &to, row)
		if r.SkipLoops && v == w {
			continue
		}
		if exists {
			s.markExisting(w)
		}
		set.edges = append(set.edges, edge{w, set.first.get(v)})
		set.first.set(v, int32(len(set.edges)))
		if set.Identified {
			set.identities = append(set.identities, s.edges.number(r.Table, &keys, row))
		}
		if len(values.Cols) > 0 {
			set.values.AppendRange(&values, row, row+1)
		}
	}
}

func (s *store) countEdges(n int) {
	EdgesRead.Add(uint64(n))
	s.x.Count(s.node, "edges read", int64(n))
}

// read reads the rows of r for those of the vertices that belong to table, and passes them to add.
// If all is set in that call, add must keep all rows, because r will not be read again.
//
// read uses lookups as long as they are cheaper than a scan. The first scan keeps only the rows that
// were asked for and counts the others. If all rows fit into memory, a second scan keeps them.
func (s *store) read(ctx context.Context, r *physical.KeyedRead, p *readProgress, table int, vertices []int32, add func(b *value.Batch, all bool)) error {
	n := 0
	for _, v := range vertices {
		if s.vertices.tableOf(v) == table {
			n++
		}
	}
	fits := p.scanned*keptRowBytes < s.charge.Share(4)
	switch {
	case n == 0 || p.complete:
		return nil
	case r.Probed != nil && float64(n) <= r.Most && (float64(p.lookedUp+n) <= 2*r.Most || !fits):
		p.lookedUp += n
		return s.lookUp(ctx, r, table, vertices, add)
	}
	s.reads++
	for _, v := range vertices {
		s.asked.set(v, s.reads)
	}
	p.complete, p.scanned = p.scanned > 0 && fits, 1
	return s.scan(ctx, r, func(b *value.Batch) {
		p.scanned += b.N
		add(b, p.complete)
	})
}

func (s *store) lookUp(ctx context.Context, r *physical.KeyedRead, table int, vertices []int32, add func(b *value.Batch, all bool)) error {
	for len(vertices) > 0 {
		s.reads++
		s.keys, s.keyValues = s.keys[:0], s.keyValues[:0]
		for bytes := 0; len(vertices) > 0 && len(s.keys) < lookupKeys && bytes < lookupKeyBytes; vertices = vertices[1:] {
			if v, at := vertices[0], len(s.keyValues); s.vertices.tableOf(v) == table {
				s.asked.set(v, s.reads)
				s.keyValues = s.vertices.appendKey(s.keyValues, v)
				s.keys = append(s.keys, s.keyValues[at:])
				for _, part := range s.keyValues[at:] {
					bytes += 16 + len(part.Str())
				}
			}
		}
		if len(s.keys) == 0 {
			break
		}
		s.x.Count(s.node, "lookups", 1)
		rows, err := r.OpenKeys(ctx, s.x, s.keys)
		if err == nil {
			err = s.drain(ctx, rows, func(b *value.Batch) { add(b, false) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scan passes all rows of r to add.
func (s *store) scan(ctx context.Context, r *physical.KeyedRead, add func(*value.Batch)) error {
	s.x.Count(s.node, "scans", 1)
	rows, err := s.x.Open(ctx, r.Whole)
	if err != nil {
		return err
	}
	return s.drain(ctx, rows, add)
}

func (s *store) drain(ctx context.Context, rows exec.Operator, add func(*value.Batch)) error {
	return exec.Drain(ctx, rows, func(b *value.Batch) error {
		if add(b); ctx.Err() != nil {
			return ctx.Err()
		}
		return s.account()
	})
}

// loadAll reads all vertices of a set, none of whose reads may be Plain. It calls visit for each one.
func (s *store) loadAll(ctx context.Context, set *vertexSet, visit func(v int32)) error {
	for i := range set.Reads {
		r := &set.Reads[i]
		set.progress[i].complete = true
		if err := s.scan(ctx, &r.KeyedRead, func(b *value.Batch) { s.addVertices(set, r.Table, b, true, visit) }); err != nil {
			return err
		}
	}
	return nil
}

// keepExisting removes the vertices that do not exist from a list, in place.
func (s *store) keepExisting(ctx context.Context, vertices []int32) ([]int32, error) {
	for _, v := range vertices {
		s.passes(s.existing, v)
	}
	if err := s.fetchVertices(ctx); err != nil {
		return nil, err
	}
	kept := vertices[:0]
	for _, v := range vertices {
		if s.passes(s.existing, v) {
			kept = append(kept, v)
		}
	}
	return kept, nil
}

// loadEdges makes sure that the store has the edges of a set that leave the vertices.
func (s *store) loadEdges(ctx context.Context, set *edgeSet, vertices []int32) error {
	for _, v := range vertices {
		s.wantEdges(set, v)
	}
	return s.fetchEdges(ctx)
}

// property returns a property of a vertex that belongs to the set.
func (s *store) property(set *vertexSet, v int32, column int) value.Value {
	if r := set.readOf(s.vertices.tableOf(v)); r.Plain {
		return s.vertices.keyPart(v, r.KeyOf[column]).As(set.Values[column].Kind)
	}
	return set.values.Cols[column].At(int(set.state[v] - 1))
}

// pacer lets a loop that does not read check for cancellation and memory at intervals.
type pacer struct{ steps int }

// isDue counts a step and reports whether it is time for a check.
func (p *pacer) isDue() bool {
	p.steps++
	return p.steps%4096 == 0
}
