package traverse

import (
	"context"
	"io"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Match returns one row for each path that matches a path pattern. The pattern is given in the order
// in which it is searched: Stops[0], Segments[0], Stops[1] and so on.
type Match struct {
	Graph
	// Stops holds the vertex patterns between the segments. The first is read as a whole.
	Stops    []*Vertices
	Segments []Segment
	Selector ast.PathSelector
	Mode     ast.PathMode
	// Undirected is set if an edge pattern matches edges in both directions.
	Undirected bool
	// FewEnds is set if the last stop is expected to match few vertices. They are then read first, so
	// that a search can stop when it has reached them all.
	FewEnds bool
	// Reversed is set if the query has the pattern in the opposite order.
	Reversed bool
	Outputs  []Output
}

// Segment is a sequence of hops that a path repeats between Min and Max times.
type Segment struct {
	Hops     []Hop
	Min, Max int32 // Max may be ast.Unbounded
}

// Hop is an edge pattern with the vertex patterns before and after it, each of which may be nil.
type Hop struct {
	From  *Vertices
	Edges *Edges
	To    *Vertices
}

// Part is the part of a path that an Output refers to.
type Part uint8

const (
	AtStop   Part = iota // the vertex at Stops[Segment]
	HopFrom              // the vertices before the hop
	HopEdge              // the edges of the hop
	HopTo                // the vertices after the hop
	PathSize             // the number of edges
)

// Identity is the Column of an Output that identifies the element, as a bytea.
const Identity = -1

// Output describes a column of Match.
type Output struct {
	Part         Part
	Segment, Hop int
	Column       int // a position in the Values of the pattern, or Identity
	// List is set if the column is an array with one value for each repetition of the segment.
	List bool
	Type value.Type
}

// Types returns the types of the outputs.
func (m *Match) Types() []value.Type {
	types := make([]value.Type, len(m.Outputs))
	for i := range m.Outputs {
		types[i] = m.Outputs[i].Type
	}
	return types
}

// NeedsPaths reports whether an output depends on more than the ends and the length of a path.
func (m *Match) NeedsPaths() bool {
	return slices.ContainsFunc(m.Outputs, func(o Output) bool {
		return o.Part != PathSize && (o.Part != AtStop || 0 < o.Segment && o.Segment < len(m.Segments))
	})
}

// ShortestWalksObeyMode reports whether a breadth-first search can find the selected paths. A shortest
// walk that repeats a single hop at least zero times or once has no cycle, except that it may end
// where it began. The search has rules for that case.
func (m *Match) ShortestWalksObeyMode() bool {
	if m.Mode == ast.Walk {
		return true
	}
	return len(m.Segments) == 1 && len(m.Segments[0].Hops) == 1 && m.Segments[0].Min <= 1 &&
		!(m.Mode == ast.Trail && m.Undirected && m.Selector == ast.AllShortest)
}

// Explain describes the node.
func (m *Match) Explain(e *physical.Explainer) *physical.ExplainNode {
	search := "breadth first"
	if m.Selector == ast.AllPaths || !m.ShortestWalksObeyMode() {
		search = "depth first"
	}
	n := (&physical.ExplainNode{Name: "graph traversal"}).Add("on", m.Name).Add("search", search).Add("paths", m.Selector.String()).Add("mode", m.Mode.String())
	if m.Reversed {
		n.Add("from", "the last vertex")
	}
	explainVertices(e, n, "start vertices", m.Stops[0])
	for i, segment := range m.Segments {
		for _, hop := range segment.Hops {
			explainVertices(e, n, "vertices", hop.From)
			explainEdges(e, n, "edges", hop.Edges)
			explainVertices(e, n, "vertices", hop.To)
		}
		explainVertices(e, n, "vertices", m.Stops[i+1])
	}
	explainVertices(e, n, "vertex check", m.Existing)
	return n
}

// Open creates the operator.
func (m *Match) Open(_ context.Context, x *physical.Execution) (exec.Operator, error) {
	Runs.Add(1)
	return &matchOperator{m: m, x: x, types: m.Types(), charge: x.BeginCharge(m.Slot, "graph traversal"), size: firstStarts}, nil
}

// A traversal reads ahead for a group of start vertices at a time. The first group is small, because a
// limit may need only a few rows.
const (
	firstStarts = 64
	maxStarts   = 1024
)

// matchOperator is the operator of a Match.
type matchOperator struct {
	m      *Match
	x      *physical.Execution
	types  []value.Type
	charge *physical.Charge

	// The start vertices come from Stops[0].Reads[read]. The rows of batch before at are used up.
	read  int
	rows  exec.Operator
	batch value.Batch
	at    int
	size  int // of the next group

	*walker // nil before the first group, and after the store has grown too large
	finder  pathFinder
	starts  []int32 // the rest of the group
	finding bool    // finder has begun with a start vertex
	list    []value.Value
	// listBytes is the memory of the arrays in the current batch. A path can pass the same element many
	// times, so an array can be far larger than the store.
	listBytes int
}

// pathFinder finds the paths from one start vertex at a time.
type pathFinder interface {
	begin(start int32)
	// next returns the next path, which is valid until the next call, or nil at the end.
	next(ctx context.Context) (*path, error)
}

func (o *matchOperator) Next(ctx context.Context, b *value.Batch) error {
	b.Reset(o.types)
	_ = o.charge.Update(&o.listBytes, 0) // Releasing cannot fail.
	err := o.fill(ctx, b)
	if err != nil {
		o.charge.Release()
		o.walker, o.finder, o.starts, o.finding, o.listBytes = nil, nil, nil, false, 0
	}
	if err == io.EOF && b.N > 0 {
		return nil
	}
	return err
}

// fill appends rows to b. It returns early instead of reading for another group, because the consumer
// may need no more rows.
func (o *matchOperator) fill(ctx context.Context, b *value.Batch) error {
	for b.N < exec.BatchRows && o.listBytes < exec.BatchBytes && (b.N%16 != 0 || b.Bytes() < exec.BatchBytes) {
		switch {
		case o.finding:
			p, err := o.finder.next(ctx)
			if o.finding = p != nil; o.finding && err == nil {
				err = o.appendRow(b, p)
			}
			if err != nil {
				return err
			}
		case len(o.starts) > 0:
			o.finder.begin(o.starts[0])
			o.starts, o.finding = o.starts[1:], true
		case b.N > 0:
			return nil
		default:
			if err := o.beginGroup(ctx); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// beginGroup takes the next group of start vertices. It returns io.EOF if there is none.
func (o *matchOperator) beginGroup(ctx context.Context) error {
	if err := o.readStarts(ctx); err != nil {
		return err
	}
	switch {
	case o.walker != nil && o.charge.Held() > o.charge.Share(4):
		o.charge.Release()
		o.walker, o.size = nil, max(1, o.size/2)
	case o.walker != nil:
		o.size = min(2*o.size, maxStarts)
	}
	if o.walker == nil {
		o.walker = newWalker(o.m, newStore(o.x, o.m, &o.m.Graph, o.charge))
		o.finder = o.newFinder()
		if err := o.loadEnds(ctx); err != nil {
			return err
		}
	}
	group := &o.batch
	if n := min(o.size, o.batch.N-o.at); n < o.batch.N {
		group = value.NewBatch(o.batch.Types(), n)
		group.AppendRange(&o.batch, o.at, o.at+n)
	}
	o.at += group.N
	o.addVertices(o.stops[0], o.m.Stops[0].Reads[o.read].Table, group, true, func(v int32) { o.starts = append(o.starts, v) })
	if o.ends == 0 {
		o.starts = nil
	}
	o.beginReadAhead(o.starts)
	return o.account()
}

// readStarts makes sure that o.batch has unused rows.
func (o *matchOperator) readStarts(ctx context.Context) (err error) {
	for reads := o.m.Stops[0].Reads; o.at == o.batch.N; {
		if o.read == len(reads) {
			return io.EOF
		}
		if o.rows == nil {
			if assumed, err := o.assumeStart(); assumed || err != nil {
				return err
			}
			if o.rows, err = o.x.Open(ctx, reads[o.read].Whole); err != nil {
				return err
			}
		}
		o.at = 0
		switch err := o.rows.Next(ctx, &o.batch); {
		case err == io.EOF:
			o.read, o.rows, o.at = o.read+1, nil, o.batch.N
		case err != nil:
			return err
		}
	}
	return ctx.Err()
}

func (o *matchOperator) newFinder() pathFinder {
	switch {
	case o.m.Selector == ast.AllPaths:
		return &depthFirst{walker: o.walker}
	case o.m.ShortestWalksObeyMode():
		return newShortestWalks(o.walker, o.m.Selector == ast.AllShortest, o.m.Mode)
	}
	return &deepening{paths: depthFirst{walker: o.walker}, walks: newShortestWalks(o.walker, false, ast.Walk)}
}

func (o *matchOperator) appendRow(b *value.Batch, p *path) error {
	for i := range o.m.Outputs {
		v, err := o.valueOf(&o.m.Outputs[i], p)
		if err != nil {
			return err
		}
		b.Cols[i].Append(v)
	}
	b.N++
	return nil
}

func (o *matchOperator) valueOf(out *Output, p *path) (value.Value, error) {
	switch out.Part {
	case PathSize:
		return value.NewInt(value.Int4, int64(p.length)), nil
	case AtStop:
		return o.vertexValue(o.stops[out.Segment], p.vertexAtStop(out.Segment, len(o.m.Segments)), out.Column), nil
	}
	hop, from := &o.hops[out.Segment][out.Hop], p.start
	o.list = o.list[:0]
	for _, s := range p.steps {
		switch {
		case int(s.at.segment) != out.Segment || int(s.at.hop) != out.Hop:
		case out.Part == HopFrom:
			o.list = append(o.list, o.vertexValue(hop.from, from, out.Column))
		case out.Part == HopTo:
			o.list = append(o.list, o.vertexValue(hop.to, s.to, out.Column))
		case out.Column == Identity:
			o.list = append(o.list, o.edges.identity(hop.edges.identities[s.edge]))
		default:
			o.list = append(o.list, hop.edges.values.Cols[out.Column].At(int(s.edge)))
		}
		from = s.to
	}
	if !out.List {
		return o.list[0], nil
	}
	if o.m.Reversed {
		slices.Reverse(o.list)
	}
	if err := o.chargeList(); err != nil {
		return value.Value{}, err
	}
	return value.NewArray(out.Type.ElemType(), o.list), nil
}

// maxListBytes is the maximum size of an array over the repetitions of a segment, whatever the memory limit is.
const maxListBytes = 1 << 30

// chargeList charges the memory of the array that is about to be built from o.list.
func (o *matchOperator) chargeList() error {
	bytes := 8 * len(o.list)
	for _, v := range o.list {
		bytes += len(v.Str())
	}
	if bytes > maxListBytes {
		return dberr.New(dberr.ProgramLimitExceeded, "the values of a property along one path exceed the limit of %d bytes", maxListBytes)
	}
	return o.charge.Update(&o.listBytes, o.listBytes+bytes)
}

func (o *matchOperator) vertexValue(set *vertexSet, v int32, column int) value.Value {
	if column == Identity {
		return o.vertices.identity(v)
	}
	return o.property(set, v, column)
}
