package match

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/graph/traverse"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// IsFunction reports whether a call has the name of a table function over graphs. Its first argument
// then names the graph.
func IsFunction(call *ast.Func) bool { return functionKind(call) != nil }

func functionKind(call *ast.Func) *traverse.FunctionKind {
	at := slices.IndexFunc(traverse.Functions, func(k *traverse.FunctionKind) bool { return k.Name == call.Name })
	if at < 0 || call.Schema != "" && call.Schema != "pg_catalog" {
		return nil
	}
	return traverse.Functions[at]
}

// parameterNames returns the names of a function's parameters after the graph, in order.
func parameterNames(k *traverse.FunctionKind) []string {
	names := slices.Clone(k.Ends)
	for _, o := range k.Options {
		names = append(names, o.Name)
	}
	if k.Weighted {
		names = append(names, "weight")
	}
	if names = append(names, "edge_label"); k.Directed {
		names = append(names, "direction")
	}
	for _, end := range k.Ends {
		names = append(names, end+"_table")
	}
	return names
}

// functionPlan implements logical.TraversalPlan for a table function. The inputs of its traversal are
// the vertices and the edges. The arguments are the key columns of the ends, followed by the options.
type functionPlan struct {
	reads
	kind   *traverse.FunctionKind
	edges  []*source
	from   []int
	weight []logical.Column // empty without weights
	ends   []*graphdef.Element
	node   traverse.Function // the fields that binding determines
}

// functionBinder binds the call of a table function.
type functionBinder struct {
	Binder
	*functionPlan
	call *ast.Func
	args map[string]ast.Expr
}

// BindFunction binds a call for which IsFunction is true, over the graph g that its first argument names.
func BindFunction(b Binder, g *graphdef.Graph, call *ast.Func) (logical.Rel, error) {
	f := &functionBinder{Binder: b, call: call, functionPlan: &functionPlan{reads: reads{graph: g}, kind: functionKind(call)}}
	t := &logical.Traversal{Plan: f.functionPlan}
	for _, step := range []func(*logical.Traversal) error{f.nameArguments, f.bindTables, f.bindWeight, f.bindDirection, f.bindEnds, f.bindOptions} {
		if err := step(t); err != nil {
			return nil, err
		}
	}
	f.node.Kind = f.kind
	f.node.KeyType, f.node.KeyAsJSON = resultKeyType(f.existing)
	names := []string{"vertex_table", "vertex"}
	for _, r := range f.kind.Results {
		names = append(names, r.Name)
	}
	for i, typ := range f.node.AllTypes() {
		t.Out = append(t.Out, b.Optimizer().NewColumn(names[i], typ))
	}
	return t, nil
}

func (f *functionBinder) nameArguments(*logical.Traversal) error {
	names, named := parameterNames(f.kind), false
	f.args = map[string]ast.Expr{}
	for i, arg := range f.call.Args[1:] {
		n, ok := arg.(*ast.NamedArg)
		switch named = named || ok; {
		case !ok && named:
			return f.Errorf(ast.Start(arg).Pos(), dberr.SyntaxError, "positional argument cannot follow named argument")
		case !ok && i >= len(names):
			return f.Errorf(ast.Start(arg).Pos(), dberr.UndefinedFunction, "function %s takes at most %d arguments", f.kind.Name, len(names)+1)
		case !ok:
			f.args[names[i]] = arg
		case !slices.Contains(names, n.Name):
			return f.Errorf(n.Pos(), dberr.UndefinedFunction, "function %s has no parameter \"%s\"", f.kind.Name, n.Name)
		case f.args[n.Name] != nil:
			return f.Errorf(n.Pos(), dberr.SyntaxError, "argument name \"%s\" used more than once", n.Name)
		default:
			f.args[n.Name] = n.X
		}
	}
	return nil
}

// constant returns an argument that the plan depends on, or "" if it is missing or NULL.
func (f *functionBinder) constant(name string) (string, error) {
	switch l, ok := f.args[name].(*ast.Literal); {
	case f.args[name] == nil, ok && l.Kind == ast.NullLiteral:
		return "", nil
	case ok && l.Kind == ast.StringLiteral:
		return l.Text, nil
	}
	return "", f.argumentError(name, dberr.FeatureNotSupported, "argument \"%s\" of %s must be a string constant", name, f.kind.Name)
}

func (f *functionBinder) argumentError(name string, code dberr.Code, format string, args ...any) *dberr.Error {
	if arg := f.args[name]; arg != nil {
		return f.Errorf(ast.Start(arg).Pos(), code, format, args...)
	}
	return f.Errorf(f.call.Pos(), code, format, args...)
}

func (f *functionBinder) bindTables(t *logical.Traversal) error {
	label, err := f.constant("edge_label")
	if err != nil {
		return err
	}
	edges, vertices := f.graph.Edges, f.graph.Vertices
	if label != "" {
		if edges = slices.DeleteFunc(slices.Clone(edges), func(e *graphdef.Element) bool { return !e.HasLabel(label) }); len(edges) == 0 {
			return f.argumentError("edge_label", dberr.UndefinedObject, "edge label \"%s\" does not exist in property graph \"%s\"", label, f.graph.Name)
		}
		vertices = verticesOf(f.graph, edges)
	}
	if f.existing, err = openSources(f, vertices); err != nil {
		return err
	}
	f.edges, err = openSources(f, edges)
	t.Inputs = []logical.TraversalInput{inputOf(f.existing), inputOf(f.edges)}
	return err
}

func (f *functionBinder) bindWeight(*logical.Traversal) error {
	name, err := f.constant("weight")
	if name == "" {
		return err
	}
	f.weight = []logical.Column{f.Optimizer().NewColumn(name, value.Of(value.Float8))}
	for _, s := range f.edges {
		if s.Property(name) == nil {
			return f.argumentError("weight", dberr.UndefinedColumn, "edge table \"%s\" has no property \"%s\"", s.Name, name).
				WithHint("Use edge_label to choose the edges that have a weight.")
		}
		x, err := s.table.Bind(s.Property(name))
		if err != nil {
			return err
		}
		if x.Type().Category() != 'N' {
			return f.argumentError("weight", dberr.DatatypeMismatch, "a weight must be a number, but property \"%s\" has type %s", name, value.FormatType(x.Type()))
		}
		if x, err = f.Coerce(x, value.Of(value.Float8), -1); err != nil {
			return err
		}
		s.provide(f.weight[0], x)
	}
	return nil
}

func (f *functionBinder) bindDirection(*logical.Traversal) error {
	direction, err := f.constant("direction")
	kind, ok := map[string]ast.ElementKind{"": ast.EdgeRight, "out": ast.EdgeRight, "in": ast.EdgeLeft, "both": ast.EdgeAny}[direction]
	if !ok {
		return f.argumentError("direction", dberr.InvalidParameterValue, "the direction must be 'out', 'in' or 'both'")
	}
	f.from = leftEnds(kind)
	return err
}

func (f *functionBinder) bindEnds(t *logical.Traversal) error {
	for _, name := range f.kind.Ends {
		table, err := f.tableOfEnd(name)
		if err != nil {
			return err
		}
		parts := []ast.Expr{f.args[name]}
		if row, ok := f.args[name].(*ast.RowCtor); ok {
			parts = row.Fields
		}
		if len(parts) != len(table.Key) {
			return f.argumentError(name, dberr.DatatypeMismatch, "the key of vertex table \"%s\" has %d columns, but the %s has %d", table.Name, len(table.Key), name, len(parts)).
				WithHint("Write a composite key as ROW(a, b).")
		}
		for i, part := range parts {
			if err := f.addArgument(t, part, traverse.WidenKey(table.Key[i].Type)); err != nil {
				return err
			}
		}
		f.ends = append(f.ends, table)
	}
	return nil
}

func (f *functionBinder) tableOfEnd(end string) (*graphdef.Element, error) {
	name, err := f.constant(end + "_table")
	at := slices.IndexFunc(f.existing, func(s *source) bool { return s.Name == name || name == "" && len(f.existing) == 1 })
	switch {
	case err != nil:
		return nil, err
	case f.args[end] == nil:
		return nil, f.argumentError(end, dberr.UndefinedFunction, "function %s needs the argument \"%s\"", f.kind.Name, end)
	case at >= 0:
		return f.existing[at].Element, nil
	case name == "":
		return nil, f.argumentError(end, dberr.InvalidParameterValue, "the %s is ambiguous, because the search covers %d vertex tables of property graph \"%s\"", end, len(f.existing), f.graph.Name).
			WithHint("Name its vertex table with %s_table => 'name'.", end)
	}
	return nil, f.argumentError(end+"_table", dberr.UndefinedObject, "the search covers no vertex table \"%s\" of property graph \"%s\"", name, f.graph.Name)
}

func (f *functionBinder) addArgument(t *logical.Traversal, arg ast.Expr, to value.Type) error {
	x, err := f.BindExpr(arg)
	if err == nil {
		x, err = f.Coerce(x, to, ast.Start(arg).Pos())
	}
	t.Args = append(t.Args, x)
	return err
}

func (f *functionBinder) bindOptions(t *logical.Traversal) error {
	for _, o := range f.kind.Options {
		if f.args[o.Name] == nil {
			t.Args = append(t.Args, &expr.Const{Value: o.Default, Typ: o.Default.Type()})
		} else if err := f.addArgument(t, f.args[o.Name], o.Default.Type()); err != nil {
			return err
		}
	}
	return nil
}

// resultKeyType returns the type that can hold the key of every vertex. It is jsonb if a key is
// composite, or if the keys have unrelated types.
func resultKeyType(vertices []*source) (t value.Type, asJSON bool) {
	for i, s := range vertices {
		switch key := s.Key[0].Type; {
		case len(s.Key) > 1, i > 0 && traverse.WidenKey(key) != traverse.WidenKey(t):
			return value.Of(value.JSONB), true
		case i > 0 && key != t:
			t = traverse.WidenKey(key)
		default:
			t = key
		}
	}
	if len(vertices) == 0 {
		return value.Of(value.JSONB), true
	}
	return t, false
}

func (p *functionPlan) IgnoreDuplicates() {}

// searchedVertices is the number of vertices whose edges a search from given vertices is assumed to read.
const searchedVertices = 20

func (p *functionPlan) Estimate(t *logical.Traversal, lo logical.TraversalLowerer) logical.Estimate {
	if len(p.ends) > 0 {
		step := edgeInput{p.edges, t.Inputs[1].Tables, p.from}.estimate(lo)
		return logical.Estimate{Rows: searchedVertices, Trips: 4 * step.fixed, Work: searchedVertices * step.work}
	}
	vertices, edges := estimateInput(lo, t.Inputs[0]), estimateInput(lo, t.Inputs[1])
	return logical.Estimate{Rows: max(1, vertices.Rows), Trips: vertices.Trips + edges.Trips, Work: vertices.Work + edges.Work}
}

func (p *functionPlan) Lower(t *logical.Traversal, lo logical.TraversalLowerer, out []logical.Column) (_ physical.Node, err error) {
	node, byKey := p.node, len(p.ends) > 0
	for _, c := range out {
		node.Columns = append(node.Columns, slices.Index(t.Out, c))
	}
	if node.Graph, err = p.lowerGraph(t, lo, byKey); err != nil {
		return nil, err
	}
	if node.Forward, err = p.lowerEdges(lo, edgeInput{p.edges, t.Inputs[1].Tables, p.from}, p.weight, false, byKey); err != nil {
		return nil, err
	}
	if p.kind == traverse.ShortestPath {
		if node.Backward, err = p.lowerEdges(lo, edgeInput{p.edges, t.Inputs[1].Tables, opposite(p.from)}, p.weight, false, true); err != nil {
			return nil, err
		}
	}
	for _, x := range t.Args {
		arg, err := lo.CompileArg(x)
		if err != nil {
			return nil, err
		}
		node.Options = append(node.Options, arg)
	}
	for _, table := range p.ends {
		n := len(table.Key)
		node.Ends, node.Options = append(node.Ends, traverse.End{Table: table.Number, Key: node.Options[:n]}), node.Options[n:]
	}
	return &node, nil
}
