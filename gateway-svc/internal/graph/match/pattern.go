package match

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
)

// The limits of a graph pattern.
const (
	maxPatternElements = 128
	maxLowerBound      = 1000
)

// pattern is the graph pattern of one GRAPH_TABLE.
type pattern struct {
	Binder
	graph *graphdef.Graph
	paths []*path
	// elements lists the vertex patterns and edge patterns of all paths, and variables their variables.
	elements  []*element
	variables []*variable
	wheres    []where
	// inside is the quantified segment whose condition is being bound, or nil.
	inside *segment
}

// path is a path pattern in normal form: stops[0], segments[0], stops[1] and so on.
type path struct {
	*ast.PathPattern
	of       *pattern
	stops    []*element
	segments []*segment
	// joined is set if the path becomes joins instead of a traversal.
	joined bool
	// extra holds the outputs of the traversal that are not properties of single elements.
	extra []output
}

// segment is an edge pattern or a parenthesized path pattern, with its quantifier.
type segment struct {
	hops     []hop
	min, max int
	// quantified is set if the segment has a quantifier, which makes its variables lists.
	quantified bool
}

// hop is an edge pattern with the vertex patterns that precede and follow it within a segment. from
// and to may be nil.
type hop struct{ from, edge, to *element }

// element is one vertex pattern or edge pattern.
type element struct {
	*ast.PathElement
	variable *variable
	path     *path
	group    *segment // nil unless the element is in a quantified segment
	// same is an earlier element of the same variable whose read this one shares, or nil.
	same       *element
	sources    []*source
	properties []*property
	conds      []expr.Expr
	input      int // the position in logical.Traversal.Inputs
}

// variable is an element variable. Each element without a name has one of its own.
type variable struct {
	of       *pattern
	name     string
	edge     bool
	elements []*element
	// labeled holds the element tables that the label expressions allow. tables holds those of them that
	// also fit the rest of the pattern.
	labeled, tables []*graphdef.Element
}

// where is a condition inside a path pattern.
type where struct {
	x     ast.Expr
	path  *path
	group *segment
}

func (p *pattern) unsupported(offset int, what string) *dberr.Error {
	return p.Errorf(offset, dberr.FeatureNotSupported, "%s", what)
}

func (p *pattern) addPath(syntax *ast.PathPattern) error {
	pa, list := &path{PathPattern: syntax, of: p}, syntax.Elements
	p.paths = append(p.paths, pa)
	for len(list) == 1 && list[0].Kind == ast.PathGroup && list[0].Quantifier == nil {
		p.wheres, list = append(p.wheres, where{list[0].Where, pa, nil}), list[0].Elements
	}
	addStop := func(e *ast.PathElement) error {
		stop, err := p.addElement(e, pa, nil)
		pa.stops = append(pa.stops, stop)
		return err
	}
	for _, e := range list {
		var err error
		switch hasStop := len(pa.stops) > len(pa.segments); {
		case e.Kind == ast.VertexPattern && hasStop:
			err = p.adjacentVertices(e)
		case e.Kind == ast.VertexPattern:
			err = addStop(e)
		case !hasStop:
			err = addStop(&ast.PathElement{At: e.At})
		}
		if err == nil && e.Kind != ast.VertexPattern {
			err = p.addSegment(e, pa)
		}
		if err != nil {
			return err
		}
	}
	if len(pa.stops) == len(pa.segments) {
		return addStop(&ast.PathElement{At: syntax.At})
	}
	return nil
}

func (p *pattern) adjacentVertices(second *ast.PathElement) error {
	return p.unsupported(second.Pos(), "two vertex patterns in a row are not supported")
}

func (p *pattern) addSegment(e *ast.PathElement, pa *path) error {
	s, list := &segment{min: 1, max: 1}, []*ast.PathElement{e}
	pa.segments = append(pa.segments, s)
	var group *segment
	if q := e.Quantifier; q != nil {
		if err := p.checkQuantifier(q, pa); err != nil {
			return err
		}
		s.min, s.max, s.quantified, group = q.Min, q.Max, true, s
	}
	if e.Kind == ast.PathGroup {
		p.wheres, list = append(p.wheres, where{e.Where, pa, group}), e.Elements
	}
	var first *element
	for i, part := range list {
		if part != e && (part.Kind == ast.PathGroup || part.Quantifier != nil) {
			return p.unsupported(part.Pos(), "quantifiers and parentheses inside a parenthesized path pattern are not supported")
		}
		added, err := p.addElement(part, pa, group)
		switch {
		case err != nil:
			return err
		case part.Kind != ast.VertexPattern:
			s.hops, first = append(s.hops, hop{from: first, edge: added}), nil
		case i == 0:
			first = added
		case list[i-1].Kind == ast.VertexPattern:
			return p.adjacentVertices(part)
		default:
			s.hops[len(s.hops)-1].to = added
		}
	}
	if s.hops == nil {
		return p.Errorf(e.Pos(), dberr.SyntaxError, "a parenthesized path pattern must contain an edge pattern")
	}
	return nil
}

func (p *pattern) checkQuantifier(q *ast.Quantifier, pa *path) error {
	switch {
	case q.Max == ast.Unbounded && pa.Selector == ast.AllPaths && pa.Mode == ast.Walk:
		return p.Errorf(q.Pos(), dberr.SyntaxError, "an unbounded quantifier needs ANY, SHORTEST, TRAIL, SIMPLE or ACYCLIC").
			WithDetail("A graph with a cycle would have infinitely many matching paths.").
			WithHint("Write ANY before the path pattern to get one row for each pair of connected vertices.")
	case q.Max != ast.Unbounded && q.Max < max(1, q.Min):
		return p.Errorf(q.Pos(), dberr.SyntaxError, "the upper bound of a quantifier must be positive and not less than its lower bound")
	case q.Min > maxLowerBound:
		return p.Errorf(q.Pos(), dberr.ProgramLimitExceeded, "the lower bound of a quantifier can be at most %d", maxLowerBound)
	}
	return nil
}

func (p *pattern) addElement(syntax *ast.PathElement, pa *path, group *segment) (*element, error) {
	if len(p.elements) == maxPatternElements {
		return nil, p.Errorf(syntax.Pos(), dberr.StatementTooComplex, "a graph pattern can have at most %d vertices and edges", maxPatternElements)
	}
	edge, v := syntax.Kind != ast.VertexPattern, p.variableNamed(syntax.Variable)
	switch {
	case v == nil:
		v = &variable{of: p, name: syntax.Variable, edge: edge, labeled: slices.Clone(p.graph.Vertices)}
		if p.variables = append(p.variables, v); edge {
			v.labeled = slices.Clone(p.graph.Edges)
		}
	case v.edge != edge:
		return nil, p.Errorf(syntax.Pos(), dberr.DuplicateAlias, "variable \"%s\" is used for both a vertex and an edge", v.name)
	case group != nil || v.elements[0].group != nil:
		return nil, p.Errorf(syntax.Pos(), dberr.DuplicateAlias, "variable \"%s\" is declared under a quantifier, so it cannot be declared again", v.name)
	}
	if syntax.Label != nil {
		if err := p.checkLabels(syntax.Label, edge); err != nil {
			return nil, err
		}
		v.labeled = slices.DeleteFunc(v.labeled, func(t *graphdef.Element) bool { return !matchesLabels(t, syntax.Label) })
	}
	e := &element{PathElement: syntax, variable: v, path: pa, group: group}
	v.elements, p.elements, p.wheres = append(v.elements, e), append(p.elements, e), append(p.wheres, where{syntax.Where, pa, group})
	return e, nil
}

// variableNamed returns the element variable with the given name, or nil if there is none.
func (p *pattern) variableNamed(name string) *variable {
	if i := slices.IndexFunc(p.variables, func(v *variable) bool { return v.name == name }); i >= 0 && name != "" {
		return p.variables[i]
	}
	return nil
}

func (p *pattern) checkLabels(x *ast.LabelExpr, edge bool) error {
	for _, arg := range x.Args {
		if err := p.checkLabels(arg, edge); err != nil {
			return err
		}
	}
	tables, kind := p.graph.Vertices, "vertex"
	if edge {
		tables, kind = p.graph.Edges, "edge"
	}
	if x.Op == 0 && !slices.ContainsFunc(tables, func(t *graphdef.Element) bool { return t.HasLabel(x.Name) }) {
		return p.Errorf(x.Pos(), dberr.UndefinedObject, "%s label \"%s\" does not exist in property graph \"%s\"", kind, x.Name, p.graph.Name)
	}
	return nil
}

func matchesLabels(t *graphdef.Element, x *ast.LabelExpr) bool {
	switch x.Op {
	case '%':
		return true
	case '!':
		return !matchesLabels(t, x.Args[0])
	case '|':
		return slices.ContainsFunc(x.Args, func(arg *ast.LabelExpr) bool { return matchesLabels(t, arg) })
	case '&':
		return !slices.ContainsFunc(x.Args, func(arg *ast.LabelExpr) bool { return !matchesLabels(t, arg) })
	}
	return t.HasLabel(x.Name)
}

// leftEnds returns the ends of an edge that can be on the left of an edge pattern of the given kind.
func leftEnds(kind ast.ElementKind) []int {
	switch kind {
	case ast.EdgeRight:
		return []int{graphdef.Source}
	case ast.EdgeLeft:
		return []int{graphdef.Destination}
	}
	return []int{graphdef.Source, graphdef.Destination}
}

// narrowTables removes from each variable the tables that do not fit its neighbors in the pattern. The
// query then neither reads these tables nor needs privileges on them.
func (p *pattern) narrowTables() {
	for _, v := range p.variables {
		v.tables = slices.Clone(v.labeled)
	}
	count := func() (n int) {
		for _, v := range p.variables {
			n += len(v.tables)
		}
		return n
	}
	for before := -1; before != count(); {
		before = count()
		for _, pa := range p.paths {
			for i, s := range pa.segments {
				s.narrowTables(pa.stops[i], pa.stops[i+1])
			}
		}
	}
}

func (s *segment) narrowTables(before, after *element) {
	for i, h := range s.hops {
		// The vertices in sure are next to the edge in every repetition. Those in reached are next to it in at least one.
		sure := [2][]*element{{h.from}, {h.to}}
		if i > 0 {
			sure[0] = append(sure[0], s.hops[i-1].to)
		}
		reached := sure
		for side, stop := range []*element{before, after} {
			if outermost := i == side*(len(s.hops)-1); outermost && s.min > 0 {
				if reached[side] = append(slices.Clip(sure[side]), stop); s.max == 1 {
					sure[side] = reached[side]
				}
			}
		}
		var seen [2][]*graphdef.Element
		h.edge.variable.tables = slices.DeleteFunc(h.edge.variable.tables, func(t *graphdef.Element) bool {
			fits := false
			for _, end := range leftEnds(h.edge.Kind) {
				if left, right := t.Ends[end].Vertex, t.Ends[1-end].Vertex; allAllow(sure[0], left) && allAllow(sure[1], right) {
					fits, seen[0], seen[1] = true, append(seen[0], left), append(seen[1], right)
				}
			}
			return !fits
		})
		for side, vertices := range reached {
			for _, e := range vertices {
				if e != nil {
					e.variable.tables = slices.DeleteFunc(e.variable.tables, func(t *graphdef.Element) bool { return !slices.Contains(seen[side], t) })
				}
			}
		}
	}
}

// allAllow reports whether each of the vertex patterns, which may be nil, can match a row of t.
func allAllow(vertices []*element, t *graphdef.Element) bool {
	return !slices.ContainsFunc(vertices, func(e *element) bool { return e != nil && !slices.Contains(e.variable.tables, t) })
}

// elements returns the vertex patterns and edge patterns of the path.
func (pa *path) elements() []*element {
	return slices.DeleteFunc(slices.Clone(pa.of.elements), func(e *element) bool { return e.path != pa })
}

// canJoin reports whether joins can evaluate the path.
func (pa *path) canJoin() bool {
	return pa.Selector == ast.AllPaths && pa.Mode == ast.Walk &&
		!slices.ContainsFunc(pa.elements(), func(e *element) bool { return len(e.variable.tables) != 1 || e.Kind == ast.EdgeAny }) &&
		!slices.ContainsFunc(pa.segments, func(s *segment) bool {
			return s.quantified || len(s.hops) > 1 || s.hops[0].from != nil || s.hops[0].to != nil
		})
}

func (e *element) isEnd() bool { return e == e.path.stops[0] || e == e.path.stops[len(e.path.stops)-1] }

// isAfterSelector reports whether a condition from outside the path applies only to the paths that the
// selector has chosen. A selector chooses for each pair of end vertices, so conditions on those commute with it.
func (e *element) isAfterSelector() bool { return e.path.Selector != ast.AllPaths && !e.isEnd() }

// read returns the element whose read provides the columns of e.
func (e *element) read() *element {
	if e.same != nil {
		return e.same
	}
	return e
}

// columns returns the columns of the element's properties, as single values.
func (e *element) columns() (set logical.ColumnSet) {
	for _, prop := range e.properties {
		set.Add(prop.column.ID)
	}
	return set
}
