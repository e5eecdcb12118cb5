package physical

import (
	"context"
	"math"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

type (
	// OneRow yields one row without columns.
	OneRow struct{}

	// Values yields rows of expressions.
	Values struct {
		Rows [][]exec.Compiled
		Out  []value.Type
	}

	// SetFunc appends the results of set-returning function calls to its input rows.
	SetFunc struct {
		Input      Node
		Keep       []int // the columns of Input that the result has; nil means all
		Calls      []exec.SetCall
		Names      []string // for EXPLAIN
		Ordinality bool
		Out        []value.Type
	}

	// Filter keeps the rows for which Cond is true.
	Filter struct {
		Input Node
		Cond  exec.Compiled
		Text  string // for EXPLAIN
	}

	// Project computes its output columns from its input rows.
	Project struct {
		Input Node
		*exec.Projection
	}

	// Group groups and aggregates rows.
	Group struct {
		Input Node
		*exec.Aggregation
		Mode  exec.AggMode
		Sets  []exec.GroupingSet
		By    []string // for EXPLAIN
		Calls []string
	}

	// Window adds the results of window functions.
	Window struct {
		Input Node
		*exec.Windowing
		Calls []string // for EXPLAIN
	}

	// Sort sorts rows. If Limit is set, it keeps only the first rows.
	Sort struct {
		Input         Node
		Keys          []exec.Key
		Text          []string
		Limit, Offset *exec.Compiled
	}

	// Limit applies LIMIT and OFFSET.
	Limit struct {
		Input         Node
		Count, Offset *exec.Compiled
		Head          bool // the rows before Offset are returned too
	}

	// Distinct returns one row, or Count rows, for each value of On. A nil On means all columns.
	Distinct struct {
		Input Node
		On    []exec.Compiled
		Count *exec.Compiled
	}

	// Union concatenates the rows of its inputs.
	Union struct {
		Inputs []Node
	}

	// SetOp is INTERSECT or EXCEPT.
	SetOp struct {
		Left, Right Node
		Except, All bool
	}

	// CTERead reads the shared rows of a CTE.
	CTERead struct {
		Lazy   bool // the CTE is evaluated only as far as a reader needs
		Number int
		Name   string
		Out    []value.Type
	}

	// VirtualRead reads a virtual table.
	VirtualRead struct {
		Table   VirtualTable
		Name    string
		Columns []int // the columns to return
		Filter  *exec.Compiled
		Text    string
		// Equal maps columns to the values that they must equal. It becomes VirtualCtx.Equal.
		Equal map[int]exec.Compiled
		All   []value.Type // the types of all columns; the last is tableoid
		Out   []value.Type
	}
)

func (OneRow) Types() []value.Type         { return nil }
func (n *Values) Types() []value.Type      { return n.Out }
func (n *SetFunc) Types() []value.Type     { return n.Out }
func (n *Filter) Types() []value.Type      { return n.Input.Types() }
func (n *Project) Types() []value.Type     { return n.Projection.Types }
func (n *Group) Types() []value.Type       { return n.Aggregation.Types() }
func (n *Window) Types() []value.Type      { return n.Windowing.Types() }
func (n *Sort) Types() []value.Type        { return n.Input.Types() }
func (n *Limit) Types() []value.Type       { return n.Input.Types() }
func (n *Distinct) Types() []value.Type    { return n.Input.Types() }
func (n *Union) Types() []value.Type       { return n.Inputs[0].Types() }
func (n *SetOp) Types() []value.Type       { return n.Left.Types() }
func (n *CTERead) Types() []value.Type     { return n.Out }
func (n *VirtualRead) Types() []value.Type { return n.Out }

// Open creates the operator.
func (OneRow) Open(context.Context, *Execution) (exec.Operator, error) { return &exec.One{}, nil }

// Open creates the operator.
func (n *Values) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	return &exec.Values{Rows: n.Rows, Types: n.Out, C: x.C}, nil
}

// Open creates the operator.
func (n *SetFunc) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &exec.ProjectSet{Input: in, Calls: n.Calls, Ordinality: n.Ordinality, Keep: n.Keep, InputTypes: KeptTypes(n.Input, n.Keep), C: x.C}, nil
}

// Open creates the operator.
func (n *Filter) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &exec.Filter{Input: exec.Paced(in, n.Cond), Cond: n.Cond, C: x.C}, nil
}

// Open creates the operator.
func (n *Project) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &exec.Project{Input: exec.Paced(in, n.Projection.Exprs...), Projection: n.Projection, C: x.C}, nil
}

// Open creates the operator.
func (n *Group) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &exec.Aggregate{Input: in, Aggregation: n.Aggregation, Sets: n.Sets, C: x.C, Memory: x.Memory}, nil
}

// Open creates the operator.
func (n *Window) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &exec.Window{Input: in, Windowing: n.Windowing, C: x.C, Memory: x.Memory}, nil
}

// Open creates the operator.
func (n *Sort) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	limit, err := limitOf(x, n.Limit, n.Offset)
	if err != nil {
		return nil, err
	}
	if limit == 0 {
		return exec.Empty{}, nil
	}
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &exec.Sort{Input: in, Keys: n.Keys, Limit: max(limit, 0), C: x.C, Memory: x.Memory}, nil
}

// Open creates the operator.
func (n *Limit) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	count, err := rowCount(x, n.Count, "LIMIT", -1)
	if err != nil {
		return nil, err
	}
	offset, err := rowCount(x, n.Offset, "OFFSET", 0)
	if err != nil {
		return nil, err
	}
	if count == 0 {
		return exec.Empty{}, nil
	}
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	if n.Head {
		count, err = limitOf(x, n.Count, n.Offset)
		offset = 0
	}
	return &exec.Limit{Input: in, Count: count, Offset: offset}, err
}

// Open creates the operator.
func (n *Distinct) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	count := int64(1)
	if n.Count != nil {
		if count, err = rowCount(x, n.Count, "LIMIT", math.MaxInt64); count == 0 {
			return exec.Empty{}, err
		}
	}
	return &exec.Distinct{Input: in, On: n.On, More: count - 1, C: x.C, Memory: x.Memory}, nil
}

// Open creates the operator.
func (n *Union) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	u := &exec.UnionAll{}
	for _, in := range n.Inputs {
		op, err := x.Open(ctx, in)
		if err != nil {
			return nil, err
		}
		u.Inputs = append(u.Inputs, op)
	}
	return u, nil
}

// Open creates the operator.
func (n *SetOp) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	l, err := x.Open(ctx, n.Left)
	if err != nil {
		return nil, err
	}
	r, err := x.Open(ctx, n.Right)
	if err != nil {
		return nil, err
	}
	return &exec.SetOp{Left: l, Right: r, Except: n.Except, All: n.All, Types: n.Types(), Memory: x.Memory}, nil
}

// Open creates the operator. The first reader of a CTE starts its query.
func (n *CTERead) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	if n.Lazy {
		ctx = x.whole // the CTE may outlive the subquery that reads it first
	}
	if x.ctes[n.Number] == nil {
		in, err := x.Open(ctx, x.prepared.CTEs[n.Number])
		if err != nil {
			return nil, err
		}
		x.ctes[n.Number] = &exec.Replay{Input: in, Memory: x.Memory}
	}
	if n.Lazy {
		rows := x.ctes[n.Number].Follow()
		return exec.SourceFunc(func(_ context.Context, b *value.Batch) error { return rows.Next(ctx, b) }), nil
	}
	return x.ctes[n.Number].Open(ctx, nil, 0)
}

// Open computes the rows.
func (n *VirtualRead) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	v := &VirtualCtx{Snapshot: x.Snapshot, C: x.C, SessionObjects: x.SessionObjects, Sizes: x.Sizes}
	columns := len(n.Table.Columns())
	for c, e := range n.Equal {
		if c >= columns {
			continue
		}
		val, err := e.Eval(x.C, nil, 0)
		if err != nil {
			return nil, err
		}
		if val.IsNull() {
			return exec.Empty{}, nil
		}
		if v.Equal == nil {
			v.Equal = map[int]value.Value{}
		}
		v.Equal[c] = val
	}
	all := value.NewBatch(n.All, 0)
	full := make([]value.Value, len(n.All))
	for i := columns; i < len(full); i++ {
		full[i] = value.NewInt(value.OID, int64(n.Table.ID()))
	}
	err := n.Table.Rows(ctx, v, func(row []value.Value) error {
		copy(full, row)
		all.AppendRow(full)
		if all.N%exec.BatchRows == 0 {
			return ctx.Err()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var op exec.Operator = &exec.Batches{List: []*value.Batch{all}}
	if n.Filter != nil {
		op = &exec.Filter{Input: op, Cond: *n.Filter, C: x.C}
	}
	return &exec.Project{Input: op, Projection: columnsOnly(n.Columns, n.Out), C: x.C}, nil
}

// columnsOnly returns a projection that selects the given columns.
func columnsOnly(cols []int, types []value.Type) *exec.Projection {
	es := make([]expr.Expr, len(cols))
	for i, c := range cols {
		es[i] = &expr.Column{Index: c, Typ: types[i]}
	}
	p, err := exec.NewProjection(es)
	if err != nil {
		panic(err) // columns always compile
	}
	return p
}

type (
	// InputRows returns the rows of Execution.Input, for COPY FROM.
	InputRows struct {
		Out []value.Type
	}

	// Input supplies the rows of COPY FROM.
	Input interface {
		exec.Operator
		// Places returns the input locations of the rows that Next returned last.
		Places() Places
	}

	// Places describes the input locations of rows, for the Context field of errors.
	Places interface {
		// Row returns the location and the content of row i.
		Row(i int) string
		// Line returns only the location of row i.
		Line(i int) string
	}
)

// Types returns the column types of the rows.
func (n *InputRows) Types() []value.Type { return n.Out }

// Open returns Execution.Input.
func (n *InputRows) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	if x.Input == nil {
		return exec.Empty{}, nil
	}
	return x.Input, nil
}

// Explain describes the node.
func (n *InputRows) Explain(*Explainer) *ExplainNode { return &ExplainNode{Name: "input rows"} }
