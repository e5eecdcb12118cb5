package planner

import (
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// A query that groups by time_bucket_gapfill is planned as one that groups by time_bucket, so the
// aggregation can still be pushed down to the shards. Above the aggregation and HAVING, a window
// then adds the missing buckets and computes locf and interpolate; see exec.Window.

// gapfillCalls collects what one query needs for gap filling.
type gapfillCalls struct {
	// first is the first call of time_bucket_gapfill, locf or interpolate, or nil if there is none.
	first *ast.Func
	// window has the calls of locf and interpolate.
	window logical.Window
	// where has the conjuncts of the WHERE clause, from which the range can be inferred.
	where []expr.Expr
}

// seriesCall binds the time-series functions that need special treatment, and returns nil for all
// others.
func (b *binder) seriesCall(s *scope, e *ast.Func) (expr.Expr, error) {
	if e.Name != expr.GapfillName && e.Name != expr.LOCFName && e.Name != expr.InterpolateName {
		return nil, nil
	}
	allowed := s.clause == clauseSelect || s.clause == clauseOrderBy || s.clause == clauseGroupBy && e.Name == expr.GapfillName
	switch {
	case e.Over != nil || e.Star || e.WithinGroup || len(e.OrderBy) > 0:
		return nil, b.errorf(e.Pos(), dberr.WrongObjectType, "%s is not a window function nor an aggregate function", e.Name)
	case s.inFill && e.Name != expr.GapfillName:
		return nil, b.unsupportedError(e.Pos(), "calls of locf and interpolate cannot be nested")
	case s.gapfill == nil || s.inAgg || !allowed:
		return nil, b.unsupportedError(e.Pos(), "%s is not allowed here", e.Name)
	case s.gapfill.first == nil:
		s.gapfill.first = e
	}
	inner := s.inWindow(e.Name)
	inner.inFill = true
	defer func() { s.correlated = s.correlated || inner.correlated }()
	bound, err := b.bindArguments(inner, e)
	if err != nil {
		return nil, err
	}
	args, types, shape := bound.args, bound.types, bound.shape
	if e.Name == expr.GapfillName {
		if err := b.settleBucketOrigin(e, args, types, shape); err != nil {
			return nil, err
		}
		return b.plainCall(s, e, args, types, shape)
	}
	call, err := b.windowFunction(e, args, types, shape)
	if err != nil {
		return nil, err
	}
	w := &s.gapfill.window
	at := slices.IndexFunc(w.Calls, func(c expr.WindowCall) bool { return logical.SameAggregate(&c.AggCall, &call) })
	if at < 0 {
		at = len(w.Calls)
		w.Calls, w.Added = append(w.Calls, expr.WindowCall{AggCall: call}), append(w.Added, b.opt.NewColumn(e.Name, call.Typ))
	}
	c := w.Added[at].Ref()
	b.refs = append(b.refs, colRef{c, e.Pos()})
	return c, nil
}

// settleBucketOrigin types an untyped third argument of time_bucket or time_bucket_gapfill, which
// could be a time (the origin or start), an offset or a time zone. A parameter, NULL and a valid
// time are taken as a time.
func (b *binder) settleBucketOrigin(e *ast.Func, args []expr.Expr, types []value.Type, shape expr.CallShape) (err error) {
	ambiguous := e.Name == "time_bucket" && len(args) == 3 || e.Name == expr.GapfillName && len(args) < 5
	if !ambiguous || len(args)-len(shape.Names) < 3 || types[2].Kind != value.Unknown {
		return nil
	}
	to := types[1].Bare()
	switch to.Kind {
	case value.Unknown:
		to = value.Of(value.Timestamptz)
	case value.Timestamp, value.Timestamptz, value.Date:
	default:
		return nil
	}
	if c, ok := args[2].(*expr.Const); ok && !c.Value.IsNull() && !isTimeText(to, c.Value.Str()) {
		if to.Kind == value.Timestamptz {
			to = textType
		} else if e.Name != expr.GapfillName {
			to = value.Of(value.Interval)
		}
	}
	args[2], err = b.coerce(args[2], to, expr.Implicit, startOffset(e.Args[2]))
	types[2] = to
	return err
}

// isTimeText reports whether text is a value of a date or timestamp type under any DateStyle.
func isTimeText(t value.Type, text string) bool {
	_, err := value.Parse(t, text, &value.Env{Now: time.Unix(0, 0)}) // Without Now, words such as "today" are refused.
	return err == nil || dberr.CodeOf(err) == dberr.DatetimeFieldOverflow
}

func isGapfillCall(x expr.Expr) bool {
	c, ok := x.(*expr.Call)
	return ok && expr.Lookup(c.Func).Name == expr.GapfillName
}

// checkGapfillGrouping verifies that a query that calls a gap-filling function can fill gaps.
func (b *binder) checkGapfillGrouping(calls *gapfillCalls, by []expr.Expr, hasSets bool) error {
	if calls.first == nil {
		return nil
	}
	at := slices.IndexFunc(by, isGapfillCall)
	switch e := calls.first; {
	case at < 0:
		return b.unsupportedError(e.Pos(), "%s is supported only in a query that has time_bucket_gapfill as an item of GROUP BY", e.Name)
	case slices.ContainsFunc(by[at+1:], isGapfillCall):
		return b.unsupportedError(e.Pos(), "GROUP BY cannot have more than one call of time_bucket_gapfill")
	case hasSets:
		return b.unsupportedError(e.Pos(), "time_bucket_gapfill is not supported with GROUPING SETS, ROLLUP or CUBE")
	}
	for _, x := range by {
		if (&windowCalls{rels: []*logical.Window{&calls.window}}).firstResultIn(x) != nil {
			return b.unsupportedError(calls.first.Pos(), "locf and interpolate are not allowed in GROUP BY")
		}
	}
	return nil
}

// planGapfill replaces the call of time_bucket_gapfill in a grouping by time_bucket, and completes the
// window that fills the gaps.
func (g *groupRewriter) planGapfill(group *logical.Group) error {
	calls := g.s.gapfill
	at := slices.IndexFunc(group.By, isGapfillCall)
	call := group.By[at].(*expr.Call)
	args := slices.Clone(call.Args) // width, time, perhaps a time zone, start, finish
	bounds := args[len(args)-2:]
	for i, x := range args {
		if i != 1 && !g.isConstant(x) {
			return g.b.unsupportedError(calls.first.Pos(), "the bucket width, time zone, start and finish of time_bucket_gapfill must be the same for all rows")
		}
	}
	var err error
	if group.By[at], err = g.b.bucketCall(slices.Clone(args[:len(args)-2]), calls.first.Pos()); err != nil {
		return err
	}
	for i, name := range []string{"start", "finish"} {
		if c, ok := bounds[i].(*expr.Const); !ok || !c.Value.IsNull() {
			continue
		}
		if bounds[i], err = g.inferBound(args[1], i == 0); err != nil {
			return err
		}
		if bounds[i] == nil {
			return g.b.errorf(calls.first.Pos(), dberr.InvalidParameterValue, "could not infer the %s of time_bucket_gapfill from the WHERE clause", name).
				WithHint("Limit the time on both sides in WHERE, or pass start and finish as arguments.")
		}
	}
	w := &calls.window
	args[1] = g.out[at].Ref()
	w.Order = []expr.SortKey{{X: g.out[at].Ref()}}
	for i := range g.out {
		if i != at {
			w.By = append(w.By, g.out[i].Ref())
		}
	}
	boolean := value.Of(value.Bool)
	w.Calls = slices.Insert(w.Calls, 0, expr.WindowCall{AggCall: expr.AggCall{Func: call.Func, Args: args, Typ: boolean}})
	w.Added = slices.Insert(w.Added, 0, g.b.opt.NewColumn("gap", boolean))
	return nil
}

// bucketCall returns a call of time_bucket with bound arguments.
func (b *binder) bucketCall(args []expr.Expr, offset int) (expr.Expr, error) {
	types := make([]value.Type, len(args))
	for i, x := range args {
		types[i] = x.Type()
	}
	res, err := expr.ResolveFunc("time_bucket", types, expr.CallShape{})
	if err != nil {
		return nil, err
	}
	return b.buildCall(&res, args, offset)
}

// isConstant reports whether x has the same value for all rows of the query.
func (g *groupRewriter) isConstant(x expr.Expr) bool {
	var used logical.ColumnSet
	g.b.opt.AddUsedColumns(&used, x)
	for i := range min(len(used), len(g.local)) {
		if used[i]&g.local[i] != 0 {
			return false
		}
	}
	return !g.b.opt.HasVolatile(x) && aggregateIn(g.s.group, x) == nil
}

// inferBound returns the inclusive start or the exclusive finish that WHERE sets for ts, or nil.
func (g *groupRewriter) inferBound(ts expr.Expr, isStart bool) (expr.Expr, error) {
	typ := ts.Type().Bare()
	var bounds []expr.Expr
	for _, cond := range g.s.gapfill.where {
		c, ok := cond.(*expr.Call)
		if !ok || expr.Comparison(c.Func) == expr.NoCompare {
			continue
		}
		op, column, bound := expr.Comparison(c.Func), c.Args[0], c.Args[1]
		if g.isConstant(column) {
			op, column, bound = op.Swapped(), bound, column
		}
		limits := op == expr.EQ || isStart && (op == expr.GT || op == expr.GE) || !isStart && (op == expr.LT || op == expr.LE)
		// Converting a timestamp to a date would round the bound.
		rounds := typ.Kind == value.Date && bound.Type().Kind != value.Date
		if !limits || rounds || !logical.SameBelowImplicitCasts(ts, column) || !g.isConstant(bound) {
			continue
		}
		bound, err := g.b.coerce(bound, typ, expr.Assignment, -1)
		if err == nil && (op == expr.GT || !isStart && op != expr.LT) {
			bound, err = g.b.resolveOperator("+", bound, smallestStep(typ), -1)
		}
		if err != nil {
			return nil, err
		}
		bounds = append(bounds, bound)
	}
	switch len(bounds) {
	case 0:
		return nil, nil
	case 1:
		return bounds[0], nil
	}
	return &expr.MinMax{Greatest: isStart, Args: bounds, Typ: typ}, nil
}

// smallestStep returns the difference between neighbouring values of a type that can be bucketed.
func smallestStep(t value.Type) expr.Expr {
	if t.Kind == value.Timestamp || t.Kind == value.Timestamptz {
		return &expr.Const{Value: value.NewInterval(0, 0, 1), Typ: value.Of(value.Interval)}
	}
	return &expr.Const{Value: value.NewInt(value.Int4, 1), Typ: int4Type}
}

// applyTo puts the window that fills gaps on top of r, if the query has one.
func (calls *gapfillCalls) applyTo(r logical.Rel) logical.Rel {
	if calls.first == nil {
		return r
	}
	return (&windowCalls{rels: []*logical.Window{&calls.window}}).applyTo(r)
}
