package traverse

import (
	"context"
	"io"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Function is a table function over a graph. Each of its rows describes one vertex, with the name of
// the vertex table, the key, and the columns that Kind adds.
type Function struct {
	Graph
	Kind *FunctionKind
	// Forward reads the edges in the direction of the search. Backward reads the same edges from their
	// other end, and is set only for ShortestPath. If the edges have a weight, it is their only value.
	Forward, Backward *Edges
	// Ends holds the vertices that the call names, and Options holds the options of its Kind.
	Ends    []End
	Options []exec.Compiled
	// KeyType is the type of the key in the result. If KeyAsJSON is set, the key is converted to
	// jsonb, and a composite key becomes an array.
	KeyType   value.Type
	KeyAsJSON bool
	// Columns lists the positions of the result columns that the node returns.
	Columns []int
}

// End is a vertex that is given by its key.
type End struct {
	Table int
	Key   []exec.Compiled
}

// FunctionKind describes one of the table functions.
type FunctionKind struct {
	Name string
	// Ends names the arguments that are vertices. Without any, the function reads the whole graph.
	Ends []string
	// Weighted is set if the function takes a weight, and Directed if it takes a direction.
	Weighted, Directed bool
	Options            []Option
	// Results lists the result columns that follow the vertex table and the key.
	Results []Result
	run     func(ctx context.Context, c *call) (rowSource, error)
}

// Option is a numeric argument of a function. Its default also determines its type.
type Option struct {
	Name     string
	Default  value.Value
	Min, Max float64
}

// Result is a result column of a function.
type Result struct {
	Name string
	Type value.Type
}

// rowSource returns the vertex of the next row and stores the row's Results in results. It returns
// io.EOF at the end.
type rowSource func(ctx context.Context, results []value.Value) (vertex int32, err error)

// Functions lists the table functions.
var Functions = []*FunctionKind{ShortestPath, neighbors, pageRank, components, communities}

// call is one run of a Function.
type call struct {
	*store
	fn      *Function
	ends    []int32
	options []value.Value
	pace    pacer
}

// AllTypes returns the types of all result columns.
func (f *Function) AllTypes() []value.Type {
	types := []value.Type{value.Of(value.Text), f.KeyType}
	for _, r := range f.Kind.Results {
		types = append(types, r.Type)
	}
	return types
}

// Types returns the types of the returned columns.
func (f *Function) Types() []value.Type {
	all, types := f.AllTypes(), make([]value.Type, len(f.Columns))
	for i, at := range f.Columns {
		types[i] = all[at]
	}
	return types
}

// Explain describes the node.
func (f *Function) Explain(e *physical.Explainer) *physical.ExplainNode {
	n := (&physical.ExplainNode{Name: "graph function"}).Add("function", f.Kind.Name).Add("on", f.Name)
	explainVertices(e, n, "vertices", f.Existing)
	if explainEdges(e, n, "edges", f.Forward); f.Backward != nil {
		explainEdges(e, n, "edges toward the target", f.Backward)
	}
	return n
}

// Open creates the operator.
func (f *Function) Open(_ context.Context, x *physical.Execution) (exec.Operator, error) {
	Runs.Add(1)
	c := &call{store: newStore(x, f, &f.Graph, x.BeginCharge(f.Slot, f.Kind.Name)), fn: f}
	return &functionOperator{call: c, types: f.Types(), row: make([]value.Value, 2+len(f.Kind.Results))}, nil
}

type functionOperator struct {
	*call // nil after the last row
	types []value.Type
	rows  rowSource
	row   []value.Value
}

func (o *functionOperator) Next(ctx context.Context, b *value.Batch) error {
	if b.Reset(o.types); o.call == nil {
		return io.EOF
	}
	err := o.fill(ctx, b)
	if err != nil {
		o.charge.Release()
		o.call, o.rows = nil, nil
	}
	if err == io.EOF && b.N > 0 {
		return nil
	}
	return err
}

func (o *functionOperator) fill(ctx context.Context, b *value.Batch) (err error) {
	if o.rows == nil {
		if err := o.evalArguments(ctx); err != nil {
			return err
		}
		if o.rows, err = o.fn.Kind.run(ctx, o.call); err != nil {
			return err
		}
	}
	for b.N < exec.BatchRows && b.Bytes() < exec.BatchBytes {
		v, err := o.rows(ctx, o.row[2:])
		if err != nil {
			return err
		}
		o.row[0] = value.NewText(o.graph.VertexTables[o.vertices.tableOf(v)].Name)
		if o.row[1], err = o.keyOf(v); err != nil {
			return err
		}
		for i, at := range o.fn.Columns {
			b.Cols[i].Append(o.row[at])
		}
		b.N++
	}
	return ctx.Err()
}

// evalArguments sets c.options and c.ends. It returns io.EOF if an argument is NULL or names a vertex
// that does not exist.
func (c *call) evalArguments(ctx context.Context) (err error) {
	if c.options, err = c.evalAll(c.fn.Options); err != nil {
		return err
	}
	for i, o := range c.fn.Kind.Options {
		if err := o.check(c.options[i]); err != nil {
			return err
		}
	}
	for _, end := range c.fn.Ends {
		key, err := c.evalAll(end.Key)
		if err != nil {
			return err
		}
		b := value.NewBatch(exec.Types(end.Key), 1)
		b.AppendRow(key)
		c.ends = append(c.ends, c.vertices.number(end.Table, b, 0))
	}
	if c.impliesEnds() {
		c.markExisting(c.ends[0])
		c.markExisting(c.ends[1])
	}
	if c.ends, err = c.keepExisting(ctx, c.ends); err == nil && len(c.ends) < len(c.fn.Ends) {
		return io.EOF
	}
	return err
}

func (c *call) evalAll(args []exec.Compiled) (values []value.Value, _ error) {
	for i := range args {
		v, err := args[i].Eval(c.x.C, nil, 0)
		if err != nil {
			return nil, err
		}
		if v.IsNull() {
			return nil, io.EOF
		}
		values = append(values, v)
	}
	return values, nil
}

func (o *Option) check(v value.Value) error {
	n := float64(v.Int())
	if v.Kind() == value.Float8 {
		n = v.Float()
	}
	if !(o.Min <= n && n <= o.Max) {
		return invalidArgument("%s must be between %.0f and %.0f", o.Name, o.Min, o.Max)
	}
	return nil
}

func (c *call) keyOf(v int32) (value.Value, error) {
	if !c.fn.KeyAsJSON {
		return c.vertices.keyPart(v, 0).As(c.fn.KeyType.Kind), nil
	}
	var b value.JSONBuilder
	key := c.vertices.appendKey(nil, v)
	b.BeginArray()
	for _, part := range key {
		j, err := value.ToJSON(part, c.x.C.TextEnv())
		if err != nil || len(key) == 1 {
			return j, err
		}
		b.Node(value.JSONRoot(j))
	}
	b.End()
	return b.Done()
}

// checkProgress returns an error if the statement was canceled, or if a structure of the given size
// no longer fits.
func (c *call) checkProgress(ctx context.Context, held *int, bytes int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.charge.Update(held, bytes)
}

// eachVertex returns a rowSource over a list. describe stores the results for the vertex at a position.
func eachVertex(vertices []int32, describe func(i int, results []value.Value)) rowSource {
	i := -1
	return func(_ context.Context, results []value.Value) (int32, error) {
		if i++; i >= len(vertices) {
			return 0, io.EOF
		}
		describe(i, results)
		return vertices[i], nil
	}
}
