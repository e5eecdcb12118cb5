package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// grouping collects the aggregates of one query.
type grouping struct {
	calls []expr.AggCall
	out   []logical.Column
	ops   []groupingOp
	// grouped is set if the query is grouped: it has an aggregate, GROUP BY or HAVING.
	grouped bool
	// matches is set if GROUP BY or DISTINCT requires expressions of several clauses to match.
	matches bool
}

// setCalls collects the set-returning calls of one SELECT list.
type setCalls struct {
	calls []*expr.Call
	out   []logical.Column
}

// bindCall binds a function call: plain, aggregate or set-returning.
func (b *binder) bindCall(s *scope, e *ast.Func) (expr.Expr, error) {
	if x, err := bindPathLength(b, s, e); x != nil || err != nil {
		return x, err
	}
	e = b.withoutVoidParams(e, false)
	switch candidates, err := b.routinesOnPath(e.Schema, e.Name); {
	case err != nil:
		return nil, b.withPosition(err, e.Pos())
	case len(candidates) > 0 && e.Syntax == ast.PlainCall:
		return b.bindRoutineCall(s, e, candidates)
	}
	return b.bindBuiltinCall(s, e)
}

// bindBuiltinCall binds a call that cannot refer to a user-defined function.
func (b *binder) bindBuiltinCall(s *scope, e *ast.Func) (expr.Expr, error) {
	if err := b.checkCallable(e); err != nil {
		return nil, err
	}
	if x, err := b.seriesCall(s, e); x != nil || err != nil {
		return x, err
	}
	if e.Over != nil {
		return b.bindWindowCall(s, e)
	}
	agg := expr.IsAggregate(e.Name)
	inner := s
	if agg {
		inner = s.inAggregate()
	}
	c, err := b.bindArguments(inner, e)
	if err != nil {
		return nil, err
	}
	if agg {
		return b.bindAggregate(s, inner, &c)
	}
	return b.builtinCall(s, &c)
}

// inAggregate returns the scope for the arguments of an aggregate.
func (s *scope) inAggregate() *scope {
	c := *s
	c.inAgg, c.sets, c.windows = true, nil, nil
	return &c
}

// builtinCall returns the call of a built-in function that is not an aggregate.
func (b *binder) builtinCall(s *scope, c *boundCall) (expr.Expr, error) {
	e, args, types, shape := c.Func, c.args, c.types, c.shape
	if e.Star {
		if _, err := expr.ResolveFunc(e.Name, nil, shape); err != nil {
			return nil, b.withPosition(err, e.Pos())
		}
		return nil, b.errorf(e.Pos(), dberr.WrongObjectType, "%s(*) specified, but %s is not an aggregate function", e.Name, e.Name)
	}
	if field := b.callAsField(c); field != nil {
		return field, nil
	}
	if e.Name == "search" && len(args) == 2 { // An index stores a document field as text.
		args[0] = b.docAs(args[0], textType)
		types[0] = args[0].Type()
	}
	if err := b.settleBucketOrigin(e, args, types, shape); err != nil {
		return nil, err
	}
	if x, err := b.declaredCall(s, e, args, types, shape); x != nil || err != nil {
		return x, err
	}
	return b.plainCall(s, e, args, types, shape)
}

// boundCall is a call whose arguments are bound.
type boundCall struct {
	*ast.Func
	args  []expr.Expr
	types []value.Type
	shape expr.CallShape
	// routine and match are set if the call has been resolved to a user-defined routine.
	routine *catalog.Routine
	match   expr.Resolution
}

// bindArguments binds the arguments of a call.
func (b *binder) bindArguments(s *scope, e *ast.Func) (c boundCall, err error) {
	c = boundCall{Func: e, args: make([]expr.Expr, len(e.Args)), types: make([]value.Type, len(e.Args))}
	c.shape.Variadic = e.Variadic
	for i, a := range e.Args {
		if n, ok := a.(*ast.NamedArg); ok {
			c.shape.Names = append(c.shape.Names, n.Name)
			a = n.X
		} else if len(c.shape.Names) > 0 {
			return c, b.errorf(startOffset(a), dberr.SyntaxError, "positional argument cannot follow named argument")
		}
		if c.args[i], err = b.bindExpr(s, a); err != nil {
			return c, err
		}
		c.types[i] = c.args[i].Type()
	}
	return c, nil
}

// refuseAggregateSyntax returns an error if the call of a plain function has a clause of an aggregate.
func (b *binder) refuseAggregateSyntax(e *ast.Func) error {
	clause := ""
	switch {
	case e.Star:
		clause = e.Name + "(*)"
	case e.Distinct:
		clause = "DISTINCT"
	case e.WithinGroup:
		clause = "WITHIN GROUP"
	case len(e.OrderBy) > 0:
		clause = "ORDER BY"
	case e.Filter != nil:
		clause = "FILTER"
	default:
		return nil
	}
	return b.errorf(e.Pos(), dberr.WrongObjectType, "%s specified, but %s is not an aggregate function", clause, e.Name)
}

func (b *binder) plainCall(s *scope, e *ast.Func, args []expr.Expr, types []value.Type, shape expr.CallShape) (expr.Expr, error) {
	if e.WithinGroup && expr.IsWindow(e.Name) {
		return nil, b.unsupportedError(e.Pos(), "%s with WITHIN GROUP is not supported", e.Name)
	}
	res, err := expr.ResolveFunc(e.Name, types, shape)
	if err != nil {
		// A call of a type name with one argument is a cast.
		if len(args) == 1 && !expr.Known(e.Name) {
			if t, ok := value.TypeByName(e.Name); ok && (types[0].Kind == value.Unknown || expr.CanCast(types[0], t, expr.Explicit)) {
				return b.coerce(args[0], t, expr.Explicit, e.Pos())
			}
		}
		return nil, b.withPosition(err, e.Pos())
	}
	if res.Func == nil { // a cast written in function call syntax
		return b.buildCall(&res, args, e.Pos())
	}
	b.callsOnce = b.callsOnce || res.Func.Once
	if last := len(args) - 1; res.Spread && args[last].Type().Kind != value.Array {
		return nil, b.errorf(startOffset(e.Args[last]), dberr.DatatypeMismatch, "VARIADIC argument must be an array")
	}
	if err := b.refuseAggregateSyntax(e); err != nil {
		return nil, err
	}
	if res.Func.Kind == expr.KindWindow {
		return nil, b.errorf(e.Pos(), dberr.WrongObjectType, "window function %s requires an OVER clause", e.Name)
	}
	if res.Func.AnyRecord() && s.clause != clauseFunctionFrom {
		return nil, b.unsupportedError(-1, "function returning record called in context that cannot accept type record")
	}
	x, err := b.buildCall(&res, args, e.Pos())
	if err == nil {
		x, err = b.rewriteRelevance(s, e, x)
	}
	if err != nil || !res.Func.RetSet || res.Func.AnyRecord() {
		return x, err
	}
	c, ok := x.(*expr.Call)
	if !ok {
		return x, nil
	}
	if s.sets == nil {
		return nil, b.setNotAllowed(s, e)
	}
	return s.sets.add(b, c, e.Name), nil
}

// add adds a set-returning call to the query and returns its result. Identical calls share one
// result, which lets GROUP BY and ORDER BY refer to the calls in the select list.
func (t *setCalls) add(b *binder, c *expr.Call, name string) expr.Expr {
	cols, first := expr.SetColumns(c), 0
	for _, o := range t.calls {
		if !expr.IsVolatile(c) && logical.SameExpr(o, c) {
			return t.resultExpr(cols, first)
		}
		first += len(expr.SetColumns(o))
	}
	t.calls = append(t.calls, c)
	for _, sc := range cols {
		t.out = append(t.out, b.opt.NewColumn(sc.Name, sc.Type))
	}
	if len(cols) == 1 {
		t.out[first].Name = name
	}
	return t.resultExpr(cols, first)
}

// resultExpr returns the value of the call whose output columns start at index first.
func (t *setCalls) resultExpr(cols []expr.SetColumn, first int) expr.Expr {
	if len(cols) == 1 {
		return t.out[first].Ref()
	}
	r := &expr.RowCtor{}
	for i := range cols {
		r.Fields = append(r.Fields, t.out[first+i].Ref())
		r.Names = append(r.Names, cols[i].Name)
	}
	return r
}

// extractReferenced removes and returns the calls whose results any of xs refers to.
func (t *setCalls) extractReferenced(xs []expr.Expr) (named setCalls) {
	var u logical.ColumnSet
	for _, x := range xs {
		expr.Columns(x, func(c *expr.Column) { u.Add(c.Index) })
	}
	var rest setCalls
	first := 0
	for _, c := range t.calls {
		out := t.out[first:][:len(expr.SetColumns(c))]
		first += len(out)
		to := &rest
		if slices.ContainsFunc(out, func(c logical.Column) bool { return u.Has(c.ID) }) {
			to = &named
		}
		to.calls, to.out = append(to.calls, c), append(to.out, out...)
	}
	*t = rest
	return named
}

// applyTo returns r with the set-returning calls applied to it.
func (t *setCalls) applyTo(r logical.Rel) logical.Rel {
	if len(t.calls) == 0 {
		return r
	}
	return &logical.SetFunc{Input: r, Calls: t.calls, Added: t.out}
}

func (b *binder) setNotAllowed(s *scope, e *ast.Func) error {
	if s.inAgg {
		return b.errorf(e.Pos(), dberr.FeatureNotSupported, "aggregate function calls cannot contain set-returning function calls").
			WithHint("You might be able to move the set-returning function into a LATERAL FROM item.")
	}
	if s.noSets != "" {
		return b.errorf(e.Pos(), dberr.FeatureNotSupported, "set-returning functions are not allowed in %s", s.noSets).
			WithHint("You might be able to move the set-returning function into a LATERAL FROM item.")
	}
	return b.errorf(e.Pos(), dberr.FeatureNotSupported, "set-returning functions are not allowed in %s", clauseNames[s.clause])
}

// aggregateLevel returns the scope of the query that an aggregate belongs to. That is the innermost
// query whose columns the arguments refer to, or s if they refer to no column. nested reports that
// the arguments contain an aggregate of that query.
func (b *binder) aggregateLevel(s *scope, args []expr.Expr) (at *scope, nested bool) {
	var u logical.ColumnSet
	for _, a := range args {
		b.opt.AddUsedColumns(&u, a)
	}
	for level := s; level != nil; level = level.parent {
		if level.group != nil && slices.ContainsFunc(level.group.out, func(c logical.Column) bool { return u.Has(c.ID) }) {
			return level, true
		}
		for _, it := range level.items {
			for i := range it.cols {
				if u.Has(it.cols[i].id) {
					return level, false
				}
			}
		}
	}
	return s, false
}

func (b *binder) aggregateAllowed(s *scope, e *ast.Func) error {
	if s.inAgg {
		if s.clause == clauseFilter {
			return b.errorf(e.Pos(), dberr.GroupingError, "aggregate functions are not allowed in FILTER")
		}
		return b.errorf(e.Pos(), dberr.GroupingError, "aggregate function calls cannot be nested")
	}
	switch s.clause {
	case clauseSelect, clauseHaving, clauseOrderBy:
		if s.group == nil {
			break
		}
		if slices.ContainsFunc(s.items, func(it *scopeItem) bool { return it.working }) {
			return b.errorf(e.Pos(), dberr.InvalidRecursion, "aggregate functions are not allowed in a recursive query's recursive term")
		}
		return nil
	}
	return b.errorf(e.Pos(), dberr.GroupingError, "aggregate functions are not allowed in %s", clauseNames[s.clause])
}

// aggregateClauses are the bound ORDER BY (or WITHIN GROUP) and FILTER of an aggregate call.
type aggregateClauses struct {
	order  []expr.Expr
	filter expr.Expr // nil if there is none
}

// bindAggregateClauses binds the clauses of an aggregate call in the scope of its arguments.
func (b *binder) bindAggregateClauses(inner *scope, e *ast.Func) (c aggregateClauses, err error) {
	c.order = make([]expr.Expr, len(e.OrderBy))
	for i := range e.OrderBy {
		if c.order[i], err = b.bindExpr(inner, e.OrderBy[i].X); err != nil {
			return c, err
		}
	}
	if e.Filter != nil {
		f := *inner
		f.clause = clauseFilter
		c.filter, err = b.bindCondition(&f, e.Filter, "FILTER")
		inner.correlated = inner.correlated || f.correlated
	}
	return c, err
}

// bindAggregate adds an aggregate call, whose arguments were bound in inner, to the query that it
// belongs to. That is s, unless the arguments and clauses name only columns of enclosing queries.
func (b *binder) bindAggregate(s, inner *scope, bound *boundCall) (expr.Expr, error) {
	e, args := bound.Func, bound.args
	clauses, err := b.bindAggregateClauses(inner, e)
	if err != nil {
		return nil, err
	}
	at, nested := b.aggregateLevel(s, slices.Concat(args, clauses.order, []expr.Expr{clauses.filter}))
	if nested {
		offset := e.Pos()
		if len(e.Args) > 0 {
			offset = startOffset(e.Args[0])
		}
		return nil, b.errorf(offset, dberr.GroupingError, "aggregate function calls cannot be nested")
	}
	if e.WithinGroup && len(args) > 0 {
		// Only the aggregated arguments decide which query an ordered-set aggregate belongs to.
		if owner, _ := b.aggregateLevel(s, append(slices.Clip(clauses.order), clauses.filter)); owner != at && encloses(owner, at) {
			return nil, b.errorf(startOffset(e.Args[0]), dberr.GroupingError, "outer-level aggregate cannot contain a lower-level variable in its direct arguments")
		}
	}
	if err := b.aggregateAllowed(at, e); err != nil {
		return nil, err
	}
	s.correlated = s.correlated || inner.correlated
	markCorrelated(s, at)
	call, err := b.aggregateCall(bound, clauses)
	if err != nil {
		return nil, err
	}
	c := at.group.add(b, call, e.Name)
	b.refs = append(b.refs, colRef{c, e.Pos()})
	return c, nil
}

// encloses reports whether inner is the scope outer or lies within it.
func encloses(outer, inner *scope) bool {
	for inner != nil && inner != outer {
		inner = inner.parent
	}
	return inner != nil
}

// aggregateCall resolves the function of an aggregate call whose arguments and clauses are bound.
func (b *binder) aggregateCall(c *boundCall, clauses aggregateClauses) (call expr.AggCall, err error) {
	if c.routine != nil {
		call, err = b.definedAggregateCall(c)
	} else {
		call, err = b.builtinAggregateCall(c, clauses)
	}
	if err == nil && !c.WithinGroup {
		call.OrderBy, err = b.aggOrder(c.Func, clauses.order, call.Args)
	}
	call.Distinct, call.Filter = c.Distinct, clauses.filter
	for i := 0; c.Distinct && i < len(call.Args) && err == nil; i++ {
		if t := call.Args[i].Type(); !value.Orderable(t) && t.Kind != value.Unknown {
			err = b.errorf(startOffset(c.Args[i]), dberr.UndefinedFunction, "could not identify an equality operator for type %s", value.FormatType(t))
		}
	}
	return call, err
}

// builtinAggregateCall returns the call of a built-in aggregate, with the order of WITHIN GROUP.
func (b *binder) builtinAggregateCall(c *boundCall, clauses aggregateClauses) (call expr.AggCall, err error) {
	e, args, types, shape := c.Func, c.args, c.types, c.shape
	shape.Kind = expr.KindAggregate
	var order []expr.SortKey
	if e.WithinGroup {
		for i, x := range clauses.order {
			o := &e.OrderBy[i]
			args = append(args, x)
			types = append(types, x.Type())
			order = append(order, expr.SortKey{X: x, Desc: o.Desc, NullsFirst: nullsFirst(o)})
		}
	}
	if len(args) == 0 && !e.Star && !e.WithinGroup {
		if e.Name == "count" {
			return call, b.errorf(e.Pos(), dberr.WrongObjectType, "count(*) must be used to call a parameterless aggregate function")
		}
	}
	res, err := expr.ResolveFunc(e.Name, types, shape)
	if err != nil {
		return call, b.withPosition(err, e.Pos())
	}
	if (res.Func.Direct >= 0) != e.WithinGroup {
		if e.WithinGroup {
			return call, b.errorf(e.Pos(), dberr.WrongObjectType, "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", e.Name)
		}
		return call, b.errorf(e.Pos(), dberr.WrongObjectType, "WITHIN GROUP is required for ordered-set aggregate %s", e.Name)
	}
	x, err := b.buildCall(&res, args, e.Pos())
	if err != nil {
		return call, err
	}
	built, ok := x.(*expr.Call)
	if !ok {
		return call, b.unsupportedError(e.Pos(), "aggregate %s is not supported", e.Name)
	}
	call = expr.AggCall{Func: built.Func, Args: built.Args, Typ: built.Typ}
	if e.WithinGroup {
		n := len(call.Args) - len(order)
		for i := range order {
			order[i].X = call.Args[n+i]
		}
		call.Args, call.OrderBy = call.Args[:n], order
	}
	return call, nil
}

// aggOrder returns the sort keys of an aggregate call. With DISTINCT each must be one of args.
func (b *binder) aggOrder(e *ast.Func, order, args []expr.Expr) ([]expr.SortKey, error) {
	var keys []expr.SortKey
	for i, x := range order {
		o := &e.OrderBy[i]
		x, err := b.defaultToText(x, startOffset(o.X))
		if err != nil {
			return nil, err
		}
		if e.Distinct {
			at := slices.IndexFunc(args, func(arg expr.Expr) bool { return logical.SameBelowImplicitCasts(arg, x) })
			if at < 0 {
				return nil, b.errorf(startOffset(o.X), dberr.InvalidColumnReference, "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list")
			}
			x = args[at]
		}
		key, err := b.sortKey(o, x)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// add adds an aggregate call to the query, unless an identical call exists, and returns its result
// column.
func (g *grouping) add(b *binder, call expr.AggCall, name string) *expr.Column {
	g.grouped = true
	if !aggVolatile(&call) {
		for i := range g.calls {
			if logical.SameAggregate(&g.calls[i], &call) {
				return g.out[i].Ref()
			}
		}
	}
	c := b.opt.NewColumn(name, call.Typ)
	g.calls = append(g.calls, call)
	g.out = append(g.out, c)
	return c.Ref()
}

func aggVolatile(c *expr.AggCall) bool {
	for _, x := range expr.AggInputs(c) {
		if logical.HasSubquery(x) || expr.IsVolatile(x) {
			return true
		}
	}
	return c.Filter != nil && (logical.HasSubquery(c.Filter) || expr.IsVolatile(c.Filter))
}

// withoutVoidParams returns a call without the parameters of type void, which JDBC passes in the place
// of results. A procedure takes an argument for each output parameter, so there they become NULL.
func (b *binder) withoutVoidParams(e *ast.Func, procedure bool) *ast.Func {
	isVoid := func(a ast.Expr) bool {
		p, ok := a.(*ast.Param)
		return ok && b.Variables == nil && 0 < p.Number && p.Number <= len(b.params) && b.params[p.Number-1].Kind == value.Void
	}
	if !slices.ContainsFunc(e.Args, isVoid) {
		return e
	}
	call := *e
	call.Args = nil
	for _, a := range e.Args {
		if !isVoid(a) {
			call.Args = append(call.Args, a)
		} else if procedure {
			call.Args = append(call.Args, &ast.Literal{At: ast.At(a.Pos()), Kind: ast.NullLiteral})
		}
	}
	return &call
}
