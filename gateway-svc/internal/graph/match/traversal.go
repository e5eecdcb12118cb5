package match

import (
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/graph/traverse"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// pathPlan implements logical.TraversalPlan for a path pattern.
type pathPlan struct {
	reads
	path    *path
	outputs []output // parallel to logical.Traversal.Out
	// endsOnly is set if the statement ignores how many paths there are.
	endsOnly bool
}

func (pa *path) buildTraversal() (_ *logical.Traversal, err error) {
	p, plan := pa.of, &pathPlan{reads: reads{graph: pa.of.graph}, path: pa}
	var tables []*graphdef.Element
	for _, e := range pa.elements() {
		tables = append(tables, e.variable.tables...)
	}
	if plan.existing, err = openSources(p, verticesOf(p.graph, tables)); err != nil {
		return nil, err
	}
	t := &logical.Traversal{Plan: plan, Inputs: []logical.TraversalInput{inputOf(plan.existing)}}
	for _, e := range pa.elements() {
		in := p.Optimizer().NarrowInput(inputOf(e.sources), e.conds)
		if in.IsEnd = e.isEnd(); e.group == nil && !e.isAfterSelector() {
			in.Filterable = e.columns()
		}
		e.input, t.Inputs = len(t.Inputs), append(t.Inputs, in)
		for i := 0; e.group == nil && i < len(e.properties); i++ {
			plan.outputs = append(plan.outputs, output{e, e.properties[i], e.properties[i].column})
		}
	}
	plan.outputs = append(plan.outputs, pa.extra...)
	for _, o := range plan.outputs {
		t.Out = append(t.Out, o.column)
	}
	p.Optimizer().HasTraversals = true
	return t, nil
}

func (p *pathPlan) IgnoreDuplicates() { p.endsOnly = true }

// route is a path pattern in the order in which it is searched.
type route struct {
	reversed bool
	stops    []*element
	segments []segment
}

func (pa *path) routeFrom(reversed bool) route {
	r := route{reversed: reversed, stops: slices.Clone(pa.stops)}
	for _, s := range pa.segments {
		r.segments = append(r.segments, *s)
	}
	if !reversed {
		return r
	}
	slices.Reverse(r.stops)
	slices.Reverse(r.segments)
	for i := range r.segments {
		var hops []hop
		for _, h := range slices.Backward(r.segments[i].hops) {
			hops = append(hops, hop{h.to, h.edge, h.from})
		}
		r.segments[i].hops = hops
	}
	return r
}

func (r *route) edgeInput(t *logical.Traversal, e *element) edgeInput {
	in := edgeInput{sources: e.sources, tables: t.Inputs[e.input].Tables, from: leftEnds(e.Kind)}
	if r.reversed {
		in.from = opposite(in.from)
	}
	return in
}

// chooseRoute returns the cheaper of the two directions with its estimate.
func (p *pathPlan) chooseRoute(t *logical.Traversal, lo logical.TraversalLowerer) (route, logical.Estimate) {
	forward := p.path.routeFrom(false)
	e := p.estimateRoute(t, lo, &forward)
	if len(forward.segments) > 0 {
		backward := p.path.routeFrom(true)
		if other := p.estimateRoute(t, lo, &backward); other.Total() < e.Total() {
			return backward, other
		}
	}
	return forward, e
}

func (p *pathPlan) Estimate(t *logical.Traversal, lo logical.TraversalLowerer) logical.Estimate {
	_, e := p.chooseRoute(t, lo)
	return e
}

// estimatedLevels is the number of repetitions after which the estimate of a segment stops growing.
const estimatedLevels = 6

// startsPerGroup is the typical number of start vertices whose levels a traversal reads together.
const startsPerGroup = 256

func (p *pathPlan) estimateRoute(t *logical.Traversal, lo logical.TraversalLowerer, r *route) logical.Estimate {
	e := estimateInput(lo, t.Inputs[r.stops[0].input])
	vertices := max(1, estimateInput(lo, t.Inputs[0]).Rows)
	most := max(1, e.Rows) * vertices // the number of pairs of a start vertex and another vertex
	groups := math.Ceil(e.Rows / startsPerGroup)
	for i, s := range r.segments {
		var steps []expansion
		for _, h := range s.hops {
			steps = append(steps, r.edgeInput(t, h.edge).estimate(lo))
		}
		paths, matches := e.Rows, 0.0
		if s.min == 0 {
			matches = paths
		}
		for n := 1; n <= estimatedLevels && (s.max == ast.Unbounded || n <= s.max); n++ {
			for _, step := range steps {
				e.Trips, e.Work = e.Trips+groups*step.fixed, e.Work+min(paths*step.work, groups*step.scan)
				paths = min(paths*step.edges, most)
			}
			if n >= min(s.min, estimatedLevels) {
				matches += paths
			}
		}
		if e.Rows = min(matches, most); t.Inputs[r.stops[i+1].input].Filtered {
			e.Rows *= min(1, estimateInput(lo, t.Inputs[r.stops[i+1].input]).Rows/vertices)
		}
	}
	e.Rows = max(1, e.Rows)
	return e
}

// A search reads its end vertices first if that is expected to return at most fewEnds rows, and to
// take at most fewEndsCost microseconds.
const (
	fewEnds     = 64
	fewEndsCost = 1000
)

// matchBuilder lowers a path pattern along one route.
type matchBuilder struct {
	*pathPlan
	t     *logical.Traversal
	lo    logical.TraversalLowerer
	route route
	node  *traverse.Match
	// needed holds the outputs that the node returns.
	needed []output
}

func (p *pathPlan) Lower(t *logical.Traversal, lo logical.TraversalLowerer, out []logical.Column) (_ physical.Node, err error) {
	m := &matchBuilder{pathPlan: p, t: t, lo: lo}
	m.route, _ = p.chooseRoute(t, lo)
	m.node = &traverse.Match{Selector: p.path.Selector, Mode: p.path.Mode, Reversed: m.route.reversed, Outputs: make([]traverse.Output, len(out))}
	for i, c := range out {
		m.needed = append(m.needed, p.outputs[slices.IndexFunc(p.outputs, func(o output) bool { return o.column.ID == c.ID })])
		m.node.Outputs[i] = traverse.Output{Part: traverse.PathSize, Type: c.Type} // The elements replace their outputs.
	}
	if m.node.Graph, err = p.lowerGraph(t, lo, true); err != nil {
		return nil, err
	}
	if last := t.Inputs[m.route.stops[len(m.route.stops)-1].input]; len(m.route.segments) > 0 && last.Filtered {
		e := estimateInput(lo, last)
		m.node.FewEnds = e.Rows <= fewEnds && e.Total() <= fewEndsCost
	}
	if err := m.lowerElements(); err != nil {
		return nil, err
	}
	m.skipDuplicatePaths()
	return m.node, nil
}

// skipDuplicatePaths makes the node return one row for each pair of end vertices, if further paths
// between them would give the same row and the statement ignores duplicates.
func (m *matchBuilder) skipDuplicatePaths() {
	one := *m.node
	one.Selector = ast.AnyShortest
	lengthsDiffer := m.node.Selector == ast.AllPaths && slices.ContainsFunc(one.Outputs, func(o traverse.Output) bool { return o.Part == traverse.PathSize })
	if m.endsOnly && m.node.Selector != ast.AnyPath && !lengthsDiffer && !one.NeedsPaths() && one.ShortestWalksObeyMode() {
		m.node.Selector = one.Selector
	}
}

func (m *matchBuilder) lowerElements() error {
	for i, stop := range m.route.stops {
		whole := i == 0 || i == len(m.route.segments) && m.node.FewEnds
		vertices, err := m.lowerVertices(stop, traverse.Output{Part: traverse.AtStop, Segment: i}, whole)
		if err != nil {
			return err
		}
		m.node.Stops = append(m.node.Stops, vertices)
	}
	for i, s := range m.route.segments {
		out := traverse.Segment{Min: int32(s.min), Max: int32(s.max)}
		for j, h := range s.hops {
			lowered, err := m.lowerHop(h, i, j)
			if err != nil {
				return err
			}
			out.Hops = append(out.Hops, lowered)
		}
		m.node.Segments = append(m.node.Segments, out)
	}
	return nil
}

func (m *matchBuilder) lowerHop(h hop, segment, position int) (out traverse.Hop, err error) {
	at := func(part traverse.Part) traverse.Output {
		return traverse.Output{Part: part, Segment: segment, Hop: position}
	}
	if out.From, err = m.lowerVertices(h.from, at(traverse.HopFrom), false); err != nil {
		return out, err
	}
	if out.To, err = m.lowerVertices(h.to, at(traverse.HopTo), false); err != nil {
		return out, err
	}
	m.node.Undirected = m.node.Undirected || h.edge.Kind == ast.EdgeAny
	identified := m.node.Mode == ast.Trail || slices.ContainsFunc(m.needed, func(o output) bool { return o.element == h.edge && o.property == nil })
	_, values := m.placeOutputs(h.edge, at(traverse.HopEdge))
	out.Edges, err = m.lowerEdges(m.lo, m.route.edgeInput(m.t, h.edge), values, identified, true)
	return out, err
}

// placeOutputs describes the node's outputs for an element at the given place. It returns the properties
// that the element's reads must return, and their columns.
func (m *matchBuilder) placeOutputs(e *element, place traverse.Output) (properties []*property, columns []logical.Column) {
	for i, o := range m.needed {
		if o.element != e {
			continue
		}
		out := place
		if out.Column, out.List, out.Type = traverse.Identity, e.group != nil, o.column.Type; o.property != nil {
			out.Column, properties, columns = len(columns), append(properties, o.property), append(columns, o.property.column)
		}
		m.node.Outputs[i] = out
	}
	return properties, columns
}

// lowerVertices lowers a vertex pattern, which may be nil. If whole is set, it is not read by key.
func (m *matchBuilder) lowerVertices(e *element, place traverse.Output, whole bool) (_ *traverse.Vertices, err error) {
	if e == nil {
		return nil, nil
	}
	properties, values := m.placeOutputs(e, place)
	vertices, in := &traverse.Vertices{Values: logical.TypesOf(values)}, m.t.Inputs[e.input]
	for i, s := range e.sources {
		read := traverse.VertexRead{Table: s.Number, Plain: !whole && !in.Filtered}
		for _, prop := range properties {
			at := prop.keyOf[i]
			read.KeyOf, read.Plain = append(read.KeyOf, at), read.Plain && at >= 0 && isKeptExactly(s.Key[at].Type, prop.column.Type)
		}
		if !read.Plain {
			if read, err = lowerVertexRead(m.lo, s, in.Tables[i], values, !whole); err != nil {
				return nil, err
			}
		}
		vertices.Reads = append(vertices.Reads, read)
	}
	return vertices, nil
}
