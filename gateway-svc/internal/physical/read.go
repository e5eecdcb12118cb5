package physical

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/relevance"
	"nodedb.internal/services/sql/value"
)

// Read reads rows of a collection from its shards.
type Read struct {
	Coll   *catalog.Collection
	Source plan.Source
	Access Access
	// Selection replaces Access for an engine that finds rows with an operation of its own.
	Selection Selection
	// Search, unless nil, finds the rows through the shadow of an index.
	Search *Search
	// Gate is a condition without an input row. Unless it is true, nothing is read and no key is
	// computed.
	Gate *exec.Compiled
	// Dynamic is set if the expressions of Source contain outer references or stable functions,
	// which must be replaced with their values on each execution.
	Dynamic bool
	// Limit and Offset limit the rows that each shard returns. They are set only if the shards
	// evaluate the whole filter.
	Limit, Offset *exec.Compiled
	// Many is set if the access is expected to find more than wire.SmallRows rows.
	Many bool
	// Top limits the number of rows read from each span.
	Top *exec.Compiled
	// Merge holds sort keys over the returned columns. If it is set, shards return their rows in
	// this order and the gateway merges them.
	Merge []exec.Key
	Out   []value.Type
}

var _ Node = (*Read)(nil)

// Selection is the part of a Read that an engine.Selector has planned.
type Selection interface {
	// Open starts r. src is the source of r with the values of this execution.
	Open(ctx context.Context, x *Execution, r *Read, src plan.Source) (exec.Operator, error)
	// Explain names the node and adds the selection's properties to it.
	Explain(n *ExplainNode)
}

// Types returns the types of the returned columns.
func (r *Read) Types() []value.Type { return r.Out }

func tooManyKeys() error {
	return dberr.New(dberr.ProgramLimitExceeded, "cannot look up more than %d keys in one key list", maxKeys)
}

// Open sends the read to the shards.
func (r *Read) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	if r.Gate != nil {
		if v, err := r.Gate.Eval(x.C, nil, 0); err != nil || !v.IsTrue() {
			return r.emptyOperator(), err
		}
	}
	if r.Access.Kind == ByKey {
		keys, err := r.Access.Keys(x, r.Coll)
		if err != nil {
			return nil, err
		}
		return r.OpenKeys(ctx, x, keys)
	}
	req := &Request{Params: x.params, Many: r.Many && r.Limit == nil && r.Top == nil, Kept: x.keepsRows}
	var src plan.Source
	none, err := r.prepareSource(x, &src)
	if err != nil {
		return nil, err
	}
	if none {
		return r.emptyOperator(), nil
	}
	if r.Selection != nil {
		return r.Selection.Open(ctx, x, r, src)
	}
	if req.VShards, none, err = r.Access.vshards(x, r.Coll); err != nil {
		return nil, err
	}
	if none {
		return r.emptyOperator(), nil
	}
	if req.Op, err = r.scanOp(x, src); err != nil || req.Op == nil {
		return r.emptyOperator(), err
	}
	return r.Start(ctx, x, req)
}

// scanOp returns the operation that reads the spans of the access, or nil if there are no spans.
func (r *Read) scanOp(x *Execution, src plan.Source) (plan.Op, error) {
	if r.Search != nil {
		return r.searchOp(x, src)
	}
	a := &r.Access
	if a.Items != nil {
		return a.itemsOp(x, src)
	}
	spans, apart, err := a.spans(x, r.Coll)
	if err != nil || len(spans) == 0 {
		return nil, err
	}
	var top int64
	if apart {
		if top, err = rowCount(x, r.Top, "LIMIT", 0); err != nil {
			return nil, err
		}
	}
	switch {
	case a.Kind == AllRows:
		return &plan.Scan{Source: src}, nil
	case len(spans) > 1 || top > 0:
		return &plan.Expand{Source: src, Index: a.indexID(), Spans: spans, Reverse: a.Reverse, Top: top}, nil
	case a.Kind == ByIndex:
		return &plan.IndexLookup{Source: src, Index: a.Index.ID, Span: spans[0], Reverse: a.Reverse}, nil
	}
	return &plan.RangeScan{Source: src, Span: spans[0], Reverse: a.Reverse}, nil
}

// Start sends the request to its shards, and merges their rows if the read is ordered.
func (r *Read) Start(ctx context.Context, x *Execution, req *Request) (exec.Operator, error) {
	if r.Merge == nil {
		return x.Remote.Read(ctx, req)
	}
	inputs, err := x.Remote.ReadEach(ctx, req)
	if err != nil {
		return nil, err
	}
	if len(inputs) == 1 {
		return inputs[0], nil
	}
	return &exec.Merge{Inputs: inputs, Keys: r.Merge, C: x.C}, nil
}

// OpenKeys reads rows by primary key.
func (r *Read) OpenKeys(ctx context.Context, x *Execution, keys []plan.Key) (exec.Operator, error) {
	if len(keys) == 0 {
		return r.emptyOperator(), nil
	}
	both := &struct { // allocated together
		Request
		get plan.PointGet
	}{}
	if none, err := r.prepareSource(x, &both.get.Source); err != nil || none {
		return r.emptyOperator(), err
	}
	both.get.Keys, both.Op, both.Params = keys, &both.get, x.params
	both.Kept = x.keepsRows
	return r.Start(ctx, x, &both.Request)
}

// emptyOperator returns an operator without rows. For an aggregation without GROUP BY, the final step at
// the gateway still produces the single result row.
func (r *Read) emptyOperator() exec.Operator { return exec.Empty{} }

// prepareSource sets src to the read's source, completed for this execution. none reports that the limit
// is 0.
func (r *Read) prepareSource(x *Execution, src *plan.Source) (none bool, err error) {
	*src = r.Source
	if r.Limit != nil || r.Offset != nil {
		n, err := limitOf(x, r.Limit, r.Offset)
		if err != nil {
			return false, err
		}
		if n == 0 {
			return true, nil
		}
		src.Limit = max(n, 0)
	}
	if r.Dynamic || x.long {
		err = bindSource(x.C, src)
	}
	return false, err
}

// limitOf returns the number of rows that a limit needs, including those that the offset skips. It
// returns -1 for all rows.
func limitOf(x *Execution, limit, offset *exec.Compiled) (int64, error) {
	n, err := rowCount(x, limit, "LIMIT", -1)
	if err != nil {
		return 0, err
	}
	o, err := rowCount(x, offset, "OFFSET", 0)
	if err != nil || n < 0 || n == 0 {
		return n, err
	}
	if n+o < n {
		return -1, nil
	}
	return n + o, nil
}

// rowCount evaluates LIMIT or OFFSET. It returns def if the clause is absent or NULL.
func rowCount(x *Execution, c *exec.Compiled, what string, def int64) (int64, error) {
	if c == nil {
		return def, nil
	}
	v, err := c.Eval(x.C, nil, 0)
	if err != nil || v.IsNull() {
		return def, err
	}
	if v.Int() < 0 {
		if what == "LIMIT" {
			return 0, dberr.New(dberr.InvalidRowCountInLimit, "LIMIT must not be negative")
		}
		return 0, dberr.New(dberr.InvalidRowCountInOffset, "OFFSET must not be negative")
	}
	return v.Int(), nil
}

// bindSource applies Bind to all expressions of src.
func bindSource(c *expr.Ctx, src *plan.Source) error {
	var err error
	bind := func(e expr.Expr) expr.Expr {
		if e == nil || err != nil {
			return e
		}
		var out expr.Expr
		out, err = Bind(c, e)
		return out
	}
	src.Filter = bind(src.Filter)
	if src.Project != nil {
		p := make([]expr.Expr, len(src.Project))
		for i, e := range src.Project {
			p[i] = bind(e)
		}
		src.Project = p
	}
	if src.OrderBy != nil {
		o := make([]expr.SortKey, len(src.OrderBy))
		for i, k := range src.OrderBy {
			k.X = bind(k.X)
			o[i] = k
		}
		src.OrderBy = o
	}
	if a := src.Aggregate; a != nil {
		n := &plan.Aggregate{GroupBy: make([]expr.Expr, len(a.GroupBy)), Calls: make([]expr.AggCall, len(a.Calls))}
		for i, e := range a.GroupBy {
			n.GroupBy[i] = bind(e)
		}
		for i, call := range a.Calls {
			args := make([]expr.Expr, len(call.Args))
			for j, e := range call.Args {
				args[j] = bind(e)
			}
			call.Args, call.Filter = args, bind(call.Filter)
			n.Calls[i] = call
		}
		src.Aggregate = n
	}
	return err
}

// Bind replaces outer references, stable functions, long parameters and Constant subqueries in e
// with their values, so that a shard can evaluate e.
func Bind(c *expr.Ctx, e expr.Expr) (expr.Expr, error) {
	e, err := expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
		switch x := x.(type) {
		case *expr.OuterRef:
			row := c.Outer[len(c.Outer)-x.Depth]
			return &expr.Const{Value: row[x.Index], Typ: x.Typ}, nil
		case *expr.Param:
			if x.Index >= 0 && x.Index < len(c.Params) && c.Params[x.Index].Size() > longParam {
				return &expr.Const{Value: c.Params[x.Index], Typ: x.Typ}, nil
			}
		case *expr.Subquery:
			return valueOf(c, x)
		case *expr.Call:
			if x.Invoke != nil {
				return valueOf(c, x)
			}
		}
		return x, nil
	})
	if err != nil {
		return nil, err
	}
	if e, err = expr.FoldStable(c, e); err != nil {
		return nil, err
	}
	return e, gatewayError(c, e)
}

// gatewayError returns the error of a call that could not be folded and that only a gateway can make,
// because it needs the session's settings or text statistics. Other failing calls are left to fail
// when they are evaluated.
func gatewayError(c *expr.Ctx, e expr.Expr) (err error) {
	expr.Walk(e, func(x expr.Expr) bool {
		if call, ok := x.(*expr.Call); ok && len(call.Args) > 0 && err == nil {
			if _, named := call.Args[0].(*expr.Const); named && (call.Func == relevance.WeightedQuery || expr.Lookup(call.Func).Name == "current_setting") {
				_, err = valueOf(c, call)
			}
		}
		return err == nil
	})
	return err
}

func TableOf(c *catalog.Collection) plan.Table { return plan.Table{ID: c.ID, Version: c.Version} }
