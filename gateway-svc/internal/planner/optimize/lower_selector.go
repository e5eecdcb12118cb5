package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// selectorScan opens a read of a collection whose engine is an engine.Selector. It takes the bounds out
// of the conditions, and selectGroups later takes those on group columns.
func (lo *Lowerer) selectorScan(e engine.Selector, r *logical.Scan, need logical.ColumnSet) (Lowered, error) {
	c := r.Collection
	if r.Lock != plan.NoLock {
		return Lowered{}, engine.Unsupported("rows of %s collection \"%s\" cannot be locked", c.Engine.Noun(), c.Name)
	}
	at := slices.IndexFunc(r.Out, func(col logical.Column) bool {
		def := c.Column(col.Attr)
		return def != nil && e.ColumnKind(def) == engine.RangeColumn
	})
	rest := *r
	rest.Conds = slices.Clone(r.Conds[:r.PolicyConds])
	var bounds []engine.Bound
	for _, cond := range r.Conds[r.PolicyConds:] {
		op, x := lo.asBound(r, at, cond)
		if x == nil {
			rest.Conds = append(rest.Conds, cond)
			continue
		}
		compiled, lowered, err := lo.Compile(x, nil)
		if err != nil {
			return Lowered{}, err
		}
		text := expr.QuoteIdent(r.Out[at].Name) + " " + boundOperators[op] + " " + physical.ExprText(lowered)
		bounds = append(bounds, engine.Bound{Op: op, Value: compiled, Text: text})
	}
	lo.Reads++
	l, err := lo.scanBy(&rest, need, physical.Access{}, &AccessPath{})
	if err != nil {
		return Lowered{}, err
	}
	o := l.Open
	o.Selection.Bounds = bounds
	o.Read.Selection = e.PlanSelection(o.Selection)
	if len(lo.outer) > 0 {
		o.Read.Gate, err = lo.compileGate(r)
	}
	return l, err
}

var boundOperators = map[expr.CompareOp]string{expr.EQ: "=", expr.LT: "<", expr.LE: "<=", expr.GT: ">", expr.GE: ">="}

// asBound reads cond as "column op x", where the column is r.Out[at] and x is the same for all rows
// of r. It returns a nil x if cond has another form, or if at is negative.
func (lo *Lowerer) asBound(r *logical.Scan, at int, cond expr.Expr) (op expr.CompareOp, x expr.Expr) {
	call, ok := cond.(*expr.Call)
	if at < 0 || !ok || len(call.Args) != 2 || expr.IsVolatile(cond) || lo.opt.isProbe(cond) {
		return op, nil
	}
	column := r.Out[at]
	isColumn := func(x expr.Expr) bool {
		c, ok := x.(*expr.Column)
		return ok && c.Index == column.ID
	}
	switch op = expr.Comparison(call.Func); {
	case boundOperators[op] == "":
	case isColumn(call.Args[0]):
		x = call.Args[1]
	case isColumn(call.Args[1]):
		op, x = commuteComparison(op), call.Args[0]
	}
	if x == nil || lo.opt.UsesAny(x, logical.ColumnsOf(r)) {
		return op, nil
	}
	switch kind := x.Type().Kind; {
	case kind == column.Type.Kind:
		return op, x
	case column.Type.Kind == value.Timestamptz && (kind == value.Date || kind == value.Timestamp):
		// These comparisons convert their operand in the session's time zone, as the cast does.
		return op, &expr.Cast{X: x, To: column.Type}
	}
	return op, nil
}

// selectGroups divides the conditions that shards evaluate into a Selection and the filter of the
// source. The first policy conditions come from row policies.
func (o *OpenRead) selectGroups(e engine.Selector, conds []expr.Expr, policy int) error {
	c, src := o.Read.Coll, &o.Read.Source
	var groups, rows []expr.Expr
	for i, cond := range conds {
		perGroup := true
		expr.Columns(cond, func(col *expr.Column) {
			def := c.Column(src.Columns[col.Index])
			perGroup = perGroup && def != nil && e.ColumnKind(def) == engine.GroupColumn
		})
		switch {
		case i < policy && !perGroup:
			return engine.Unsupported("a row policy of %s collection \"%s\" refers to a column that policies cannot use", c.Engine.Noun(), c.Name)
		case i < policy:
		case perGroup:
			groups = append(groups, cond)
		default:
			rows = append(rows, cond)
		}
	}
	o.Selection = &engine.Selection{Policy: conds[:policy], Groups: groups}
	src.Filter = logical.Conjunction(rows)
	return nil
}
