package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// windowCalls collects the window function calls of one query. Calls with the same partitioning and
// order share a logical.Window.
type windowCalls struct {
	named   []ast.Window
	defined []*logical.Window // the bound form of named, including unused windows
	rels    []*logical.Window
}

// bindWindowCall binds the call of a window function, or of an aggregate over a window.
func (b *binder) bindWindowCall(s *scope, e *ast.Func) (expr.Expr, error) {
	if s.windows == nil {
		return nil, b.windowNotAllowed(s, e)
	}
	inner := s.inWindow("window function calls")
	defer func() { s.correlated = s.correlated || inner.correlated }()
	c, err := b.bindArguments(inner, e)
	if err != nil {
		return nil, err
	}
	return b.windowCall(s, inner, &c, expr.IsAggregate(e.Name))
}

// windowCall adds a call with OVER, whose arguments were bound in inner, to the query of s.
func (b *binder) windowCall(s, inner *scope, bound *boundCall, aggregate bool) (_ expr.Expr, err error) {
	var call expr.WindowCall
	e := bound.Func
	if aggregate {
		switch {
		case e.WithinGroup:
			return nil, b.unsupportedError(e.Pos(), "OVER is not supported for ordered-set aggregate %s", e.Name)
		case e.Distinct:
			return nil, b.unsupportedError(e.Pos(), "DISTINCT is not implemented for window functions")
		case len(e.OrderBy) > 0:
			return nil, b.unsupportedError(e.Pos(), "aggregate ORDER BY is not implemented for window functions")
		}
		var clauses aggregateClauses
		if clauses, err = b.bindAggregateClauses(inner, e); err == nil {
			call.AggCall, err = b.aggregateCall(bound, clauses)
		}
	} else {
		call.AggCall, err = b.windowFunction(e, bound.args, bound.types, bound.shape)
	}
	if err != nil {
		return nil, err
	}
	w, frame, err := b.windowOf(inner, e.Over, s.windows.named)
	if err != nil {
		return nil, err
	}
	if call.Frame, err = b.bindFrame(inner, frame, w.Order, e.Over.Pos()); err != nil {
		return nil, err
	}
	c := s.windows.add(b, w, call, e.Name)
	b.refs = append(b.refs, colRef{c, e.Pos()})
	return c, nil
}

// inWindow returns the scope for the expressions in a window function call or window definition.
// They may contain aggregates, but not set-returning functions or window functions.
func (s *scope) inWindow(construct string) *scope {
	c := *s
	c.windows, c.sets, c.noSets, c.noWindows = nil, nil, construct, true
	return &c
}

func (b *binder) windowNotAllowed(s *scope, e *ast.Func) error {
	switch {
	case s.inAgg:
		return b.errorf(e.Pos(), dberr.GroupingError, "aggregate function calls cannot contain window function calls")
	case s.noWindows:
		return b.errorf(e.Pos(), dberr.WindowingError, "window function calls cannot be nested")
	}
	return b.errorf(e.Pos(), dberr.WindowingError, "window functions are not allowed in %s", clauseNames[s.clause])
}

func (b *binder) windowFunction(e *ast.Func, args []expr.Expr, types []value.Type, shape expr.CallShape) (expr.AggCall, error) {
	res, err := expr.ResolveFunc(e.Name, types, shape)
	if err != nil {
		return expr.AggCall{}, b.withPosition(err, e.Pos())
	}
	if res.Func == nil || res.Func.Kind != expr.KindWindow {
		return expr.AggCall{}, b.errorf(e.Pos(), dberr.WrongObjectType, "OVER specified, but %s is not a window function nor an aggregate function", e.Name)
	}
	switch {
	case e.Distinct:
		return expr.AggCall{}, b.unsupportedError(e.Pos(), "DISTINCT is not implemented for window functions")
	case e.Filter != nil:
		return expr.AggCall{}, b.unsupportedError(e.Pos(), "FILTER is not implemented for non-aggregate window functions")
	}
	x, err := b.buildCall(&res, args, e.Pos())
	if err != nil {
		return expr.AggCall{}, err
	}
	c, ok := x.(*expr.Call)
	if !ok {
		return expr.AggCall{}, b.unsupportedError(e.Pos(), "window function %s is not supported", e.Name)
	}
	return expr.AggCall{Func: c.Func, Args: c.Args, Typ: c.Typ}, nil
}

// windowOf binds the PARTITION BY and ORDER BY clauses of a window, which may refer to one of the
// query's named windows.
func (b *binder) windowOf(s *scope, w *ast.Window, named []ast.Window) (*logical.Window, *ast.Frame, error) {
	out, frame := &logical.Window{}, w.Frame
	if w.Ref != "" {
		at := slices.IndexFunc(named, func(n ast.Window) bool { return n.Name == w.Ref })
		if at < 0 {
			return nil, nil, b.errorf(w.Pos(), dberr.UndefinedObject, "window \"%s\" does not exist", w.Ref)
		}
		base, baseFrame, err := b.windowOf(s, &named[at], named[:at])
		if err != nil {
			return nil, nil, err
		}
		switch {
		case w.Bare:
			return base, baseFrame, nil
		case len(w.PartitionBy) > 0:
			return nil, nil, b.errorf(w.Pos(), dberr.WindowingError, "cannot override PARTITION BY clause of window \"%s\"", w.Ref)
		case len(w.OrderBy) > 0 && len(base.Order) > 0:
			return nil, nil, b.errorf(w.Pos(), dberr.WindowingError, "cannot override ORDER BY clause of window \"%s\"", w.Ref)
		case baseFrame != nil:
			err := b.errorf(w.Pos(), dberr.WindowingError, "cannot copy window \"%s\" because it has a frame clause", w.Ref)
			if len(w.OrderBy) == 0 && w.Frame == nil {
				err = err.WithHint("Omit the parentheses in this OVER clause.")
			}
			return nil, nil, err
		}
		out = base
	}
	for _, e := range w.PartitionBy {
		k, err := b.windowKey(s, &ast.SortItem{X: e})
		if err != nil {
			return nil, nil, err
		}
		out.By = append(out.By, k.X)
	}
	for i := range w.OrderBy {
		k, err := b.windowKey(s, &w.OrderBy[i])
		if err != nil {
			return nil, nil, err
		}
		out.Order = append(out.Order, k)
	}
	return out, frame, nil
}

func (b *binder) windowKey(s *scope, o *ast.SortItem) (expr.SortKey, error) {
	x, err := b.bindExpr(s, o.X)
	if err != nil {
		return expr.SortKey{}, err
	}
	if x, err = b.defaultToText(x, startOffset(o.X)); err != nil {
		return expr.SortKey{}, err
	}
	return b.sortKey(o, x)
}

// bindDefinitions binds the definitions in the WINDOW clause, so that errors in unused windows are reported
// too.
func (t *windowCalls) bindDefinitions(b *binder, s *scope) error {
	for i := range t.named {
		w := &t.named[i]
		if slices.ContainsFunc(t.named[:i], func(n ast.Window) bool { return n.Name == w.Name }) {
			return b.errorf(w.Pos(), dberr.WindowingError, "window \"%s\" is already defined", w.Name)
		}
		inner := s.inWindow("window definitions")
		r, _, err := b.windowOf(inner, w, t.named[:i])
		if err != nil {
			return err
		}
		t.defined = append(t.defined, r)
		s.correlated = s.correlated || inner.correlated
	}
	return nil
}

// bindFrame binds a window frame. The default frame extends from the first row of the partition to the
// last peer of the current row.
func (b *binder) bindFrame(s *scope, f *ast.Frame, order []expr.SortKey, window int) (expr.Frame, error) {
	if f == nil {
		return expr.Frame{End: expr.Bound{Kind: expr.CurrentRow}}, nil
	}
	out := expr.Frame{Mode: f.Mode, Exclude: f.Exclude}
	if out.Mode == expr.FrameGroups && len(order) == 0 {
		return out, b.errorf(window, dberr.WindowingError, "GROUPS mode requires an ORDER BY clause")
	}
	offsets := f.Start.Offset != nil || f.End.Offset != nil
	if out.Mode == expr.FrameRange && offsets && len(order) != 1 {
		return out, b.errorf(window, dberr.WindowingError, "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column")
	}
	var err error
	if out.Start, err = b.frameBound(s, f, &f.Start, order); err == nil {
		out.End, err = b.frameBound(s, f, &f.End, order)
	}
	return out, err
}

func (b *binder) frameBound(s *scope, f *ast.Frame, x *ast.Bound, order []expr.SortKey) (expr.Bound, error) {
	out := expr.Bound{Kind: x.Kind}
	if x.Offset == nil {
		return out, nil
	}
	what := [...]string{expr.FrameRange: "RANGE", expr.FrameRows: "ROWS", expr.FrameGroups: "GROUPS"}[f.Mode]
	at := startOffset(x.Offset)
	var err error
	if f.Mode != expr.FrameRange {
		out.Offset, err = b.rowCount(s, x.Offset, clauseOther, what)
		return out, err
	}
	if out.Offset, err = b.bindWithoutColumns(s, x.Offset, clauseOther, what); err == nil {
		err = b.rangeBound(&out, order[0], at)
	}
	return out, err
}

// rangeBound builds the expressions that compare the sort key with a RANGE offset.
func (b *binder) rangeBound(out *expr.Bound, key expr.SortKey, at int) error {
	step := key.X.Type().Bare()
	switch step.Kind {
	case value.Int2, value.Int4, value.Int8:
		step = int8Type // avoids overflow for keys near the limit of a smaller type
	case value.Float4:
		step = value.Of(value.Float8)
	case value.Float8, value.Numeric:
	case value.Date, value.Timestamp, value.Timestamptz, value.Interval:
		step = value.Of(value.Interval)
	default:
		return b.unsupportedError(at, "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s", value.FormatType(step))
	}
	if t := out.Offset.Type(); t.Kind != value.Unknown && !expr.CanCast(t, step, expr.Implicit) {
		return b.errorf(at, dberr.FeatureNotSupported, "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s and offset type %s",
			value.FormatType(key.X.Type()), value.FormatType(t)).WithHint("Cast the offset value to an appropriate type.")
	}
	var err error
	if out.Offset, err = b.coerce(out.Offset, step, expr.Implicit, at); err != nil {
		return err
	}
	op := "+"
	if (out.Kind == expr.OffsetPreceding) != key.Desc {
		op = "-"
	}
	if out.Edge, err = b.resolveOperator(op, key.X, out.Offset, at); err != nil {
		return err
	}
	if out.Key, err = b.coerce(key.X, out.Edge.Type(), expr.Implicit, at); err != nil {
		return err
	}
	out.Negative, err = b.resolveOperator("<", out.Offset, &expr.Const{Value: value.NewString(value.Unknown, "0"), Typ: unknownType}, at)
	return err
}

// add adds a window function call to the query and returns its result column.
func (t *windowCalls) add(b *binder, w *logical.Window, call expr.WindowCall, name string) *expr.Column {
	i := slices.IndexFunc(t.rels, func(o *logical.Window) bool { return sameWindow(o, w) })
	if i < 0 {
		i = len(t.rels)
		t.rels = append(t.rels, w)
	}
	w = t.rels[i]
	if !aggVolatile(&call.AggCall) {
		for j := range w.Calls {
			if o := &w.Calls[j]; logical.SameAggregate(&o.AggCall, &call.AggCall) && sameFrame(&o.Frame, &call.Frame) {
				return w.Added[j].Ref()
			}
		}
	}
	w.Calls = append(w.Calls, call)
	w.Added = append(w.Added, b.opt.NewColumn(name, call.Typ))
	return w.Added[len(w.Added)-1].Ref()
}

func sameWindow(a, b *logical.Window) bool {
	return slices.EqualFunc(a.By, b.By, logical.SameExpr) && slices.EqualFunc(a.Order, b.Order, func(x, y expr.SortKey) bool {
		return x.Desc == y.Desc && x.NullsFirst == y.NullsFirst && logical.SameExpr(x.X, y.X)
	})
}

func sameFrame(a, b *expr.Frame) bool {
	same := func(x, y *expr.Bound) bool { return x.Kind == y.Kind && logical.SameExpr(x.Offset, y.Offset) }
	return a.Mode == b.Mode && a.Exclude == b.Exclude && same(&a.Start, &b.Start) && same(&a.End, &b.End)
}

// firstResultIn returns the first window function result that x refers to, or nil if there is none.
func (t *windowCalls) firstResultIn(x expr.Expr) *expr.Column {
	var found *expr.Column
	expr.Columns(x, func(c *expr.Column) {
		for _, w := range t.rels {
			if found == nil && slices.ContainsFunc(w.Added, func(a logical.Column) bool { return a.ID == c.Index }) {
				found = c
			}
		}
	})
	return found
}

// applyTo adds the windows on top of r, each preceded by the sort that it needs.
func (t *windowCalls) applyTo(r logical.Rel) logical.Rel {
	for _, w := range t.rels {
		keys := make([]expr.SortKey, 0, len(w.By)+len(w.Order))
		for _, x := range w.By {
			keys = append(keys, expr.SortKey{X: x})
		}
		if keys = append(keys, w.Order...); len(keys) > 0 {
			r = &logical.Sort{Input: r, Keys: keys}
		}
		w.Input = r
		r = w
	}
	return r
}
