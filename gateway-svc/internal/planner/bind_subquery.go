package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// bindIn binds X [NOT] IN (list) and X [NOT] IN (query).
func (b *binder) bindIn(s *scope, e *ast.In) (expr.Expr, error) {
	if e.Query != nil {
		left, err := b.leftRow(s, e.X)
		if err != nil {
			return nil, err
		}
		return b.anySubquery(s, "=", left, e.Query, e.Pos(), false, e.Not)
	}
	if row, ok := e.X.(*ast.RowCtor); ok {
		return b.rowIn(s, row, e)
	}
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	list := make([]expr.Expr, len(e.List))
	types := []value.Type{x.Type()}
	plain := true
	for i, l := range e.List {
		if list[i], err = b.bindExpr(s, l); err != nil {
			return nil, err
		}
		types = append(types, list[i].Type())
		plain = plain && !logical.HasColumns(list[i])
	}
	if docPath(x) != nil && len(list) > 0 {
		x, _ = b.docOperands("=", x, list[0])
		types[0] = x.Type()
	}
	// As in PostgreSQL, use a single list comparison if all elements have a common type.
	if t, err := expr.CommonType("IN", types); err == nil && plain && len(list) > 1 {
		if x.Type().Kind == value.Unknown {
			if x, err = b.coerce(x, t, expr.Implicit, startOffset(e.X)); err != nil {
				return nil, err
			}
		}
		probe := &expr.Param{Index: -1, Typ: t}
		fn, cx, cp, err := b.resolveComparison("=", x, probe, e.Pos())
		if err != nil {
			return nil, err
		}
		for i := range list {
			// Parse a literal as the common type first, because the operator may take another type.
			// For example, regclass names are compared as OIDs.
			for _, to := range []value.Type{t, cp.Type()} {
				if list[i], err = b.coerce(list[i], to, expr.Implicit, startOffset(e.List[i])); err != nil {
					return nil, err
				}
			}
		}
		return &expr.In{X: cx, List: list, Eq: fn, Negate: e.Not}, nil
	}
	op, join := "=", true
	if e.Not {
		op, join = "<>", false
	}
	parts := make([]expr.Expr, len(list))
	for i := range list {
		if err := b.countCopy(x); err != nil {
			return nil, err
		}
		if parts[i], err = b.bindInfix(op, x, list[i], e.Pos()); err != nil {
			return nil, err
		}
	}
	if len(parts) == 1 {
		return parts[0], nil
	}
	if join {
		return &expr.Or{Args: parts}, nil
	}
	return &expr.And{Args: parts}, nil
}

// rowFields binds the fields of a row constructor, with stars expanded.
func (b *binder) rowFields(s *scope, e *ast.RowCtor) ([]expr.Expr, error) {
	fields := make([]expr.Expr, 0, len(e.Fields))
	for _, f := range e.Fields {
		if !isStar(f) {
			x, err := b.bindExpr(s, f)
			if err != nil {
				return nil, err
			}
			fields = append(fields, x)
			continue
		}
		targets, err := b.bindTargets(s, []ast.Target{{X: f}})
		if err != nil {
			return nil, err
		}
		for _, t := range targets {
			fields = append(fields, t.x)
		}
		if len(fields) > maxTargets {
			return nil, b.errorf(e.Pos(), dberr.TooManyColumns, "ROW expressions can have at most %d entries", maxTargets)
		}
	}
	b.defining.expandRow(e)
	return fields, nil
}

// isStar reports whether e is name.* or (expression).*, which stand for several columns in a list.
func isStar(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.ColumnRef:
		return e.Star
	case *ast.FieldStar:
		return true
	}
	return false
}

// leftRow binds the left side of IN or of a quantified comparison with a subquery. It returns the
// fields of a row constructor, or a single expression.
func (b *binder) leftRow(s *scope, e ast.Expr) ([]expr.Expr, error) {
	if row, ok := e.(*ast.RowCtor); ok {
		return b.rowFields(s, row)
	}
	x, err := b.bindExpr(s, e)
	if err != nil {
		return nil, err
	}
	return []expr.Expr{x}, nil
}

func (b *binder) rowIn(s *scope, row *ast.RowCtor, e *ast.In) (expr.Expr, error) {
	var parts []expr.Expr
	for _, l := range e.List {
		r, ok := l.(*ast.RowCtor)
		if !ok {
			return nil, b.unsupportedError(startOffset(l), "comparison of a row with this expression is not supported")
		}
		x, err := b.rowCompare(s, "=", row, r, e.Pos())
		if err != nil {
			return nil, err
		}
		parts = append(parts, x)
	}
	out := parts[0]
	if len(parts) > 1 {
		out = &expr.Or{Args: parts}
	}
	if e.Not {
		return &expr.Not{X: out}, nil
	}
	return out, nil
}

// rowCompare expands a comparison of rows, field by field.
func (b *binder) rowCompare(s *scope, op string, l, r *ast.RowCtor, offset int) (expr.Expr, error) {
	ls, err := b.rowFields(s, l)
	if err != nil {
		return nil, err
	}
	rs, err := b.rowFields(s, r)
	if err != nil {
		return nil, err
	}
	if len(ls) != len(rs) {
		return nil, b.errorf(offset, dberr.SyntaxError, "unequal number of entries in row expressions")
	}
	if len(ls) == 0 {
		return nil, b.unsupportedError(offset, "cannot compare rows of zero length")
	}
	return b.fieldsCompare(op, ls, rs, offset)
}

// fieldsCompare is like rowCompare for fields that are already bound.
func (b *binder) fieldsCompare(op string, ls, rs []expr.Expr, offset int) (expr.Expr, error) {
	all := func(op string, n int) ([]expr.Expr, error) {
		parts := make([]expr.Expr, n)
		for i := range parts {
			err := cmp.Or(b.countCopy(ls[i]), b.countCopy(rs[i]))
			if err != nil {
				return nil, err
			}
			if parts[i], err = b.bindInfix(op, ls[i], rs[i], offset); err != nil {
				return nil, err
			}
		}
		return parts, nil
	}
	switch op {
	case "=":
		parts, err := all("=", len(ls))
		return logical.Conjunction(parts), err
	case "<>", "!=":
		parts, err := all("<>", len(ls))
		if len(parts) == 1 {
			return parts[0], err
		}
		return &expr.Or{Args: parts}, err
	case "<", "<=", ">", ">=":
	default:
		return nil, b.unsupportedError(offset, "could not determine interpretation of row comparison operator %s", op)
	}
	if slices.ContainsFunc(ls[:len(ls)-1], expr.IsVolatile) || slices.ContainsFunc(rs[:len(rs)-1], expr.IsVolatile) {
		return b.compareVolatileFields(op, ls, rs, offset)
	}
	// For example, (a, b) < (c, d) expands to a < c OR (a = c AND b < d).
	var ors []expr.Expr
	for i := range ls {
		eqs, err := all("=", i)
		if err != nil {
			return nil, err
		}
		o := op
		if i < len(ls)-1 {
			o = op[:1]
		}
		last, err := b.bindInfix(o, ls[i], rs[i], offset)
		if err != nil {
			return nil, err
		}
		ors = append(ors, logical.Conjunction(append(eqs, last)))
	}
	if len(ors) == 1 {
		return ors[0], nil
	}
	return &expr.Or{Args: ors}, nil
}

// compareVolatileFields orders two rows and evaluates each field at most once. It nests the
// comparisons, as in a < c OR a = c AND (b < d), and shares the volatile values of each pair.
func (b *binder) compareVolatileFields(op string, ls, rs []expr.Expr, offset int) (expr.Expr, error) {
	if len(ls) == 1 {
		return b.bindInfix(op, ls[0], rs[0], offset)
	}
	defer b.leaveNesting()
	if err := b.enterNesting(offset); err != nil {
		return nil, err
	}
	l, leftVolatile := shareOperand(ls[0])
	r, rightVolatile := shareOperand(rs[0])
	volatile := cmp.Or(leftVolatile, rightVolatile)
	if leftVolatile != nil && rightVolatile != nil {
		volatile = &expr.RowCtor{Fields: []expr.Expr{leftVolatile, rightVolatile}, Names: []string{"f1", "f2"}}
		pair := expr.Operand(volatile.Type())
		l, r = &expr.Field{X: pair, Typ: l.Type()}, &expr.Field{X: pair, Index: 1, Typ: r.Type()}
	}
	decides, err := b.bindInfix(op[:1], l, r, offset)
	if err != nil {
		return nil, err
	}
	equal, err := b.fieldsCompare("=", []expr.Expr{l}, []expr.Expr{r}, offset)
	if err != nil {
		return nil, err
	}
	rest, err := b.compareVolatileFields(op, ls[1:], rs[1:], offset)
	if err != nil {
		return nil, err
	}
	return withOperand(volatile, &expr.Or{Args: []expr.Expr{decides, &expr.And{Args: []expr.Expr{equal, rest}}}}), nil
}

// bindNestedQuery binds a query within an expression of s. It also returns the query's
// expr.Subquery.Class.
func (b *binder) bindNestedQuery(s *scope, q *ast.Select) (r logical.Rel, correlated bool, class int, err error) {
	inner := &scope{parent: s, ctes: s.ctes}
	r, class, err = b.bindClassified(s, inner, q)
	return r, inner.correlated, class, err
}

func (b *binder) addSub(r logical.Rel, correlated bool) int {
	b.opt.Subqueries = append(b.opt.Subqueries, &optimize.Subquery{Rel: r, Correlated: correlated, Volatile: b.opt.CallsVolatile(r)})
	return len(b.opt.Subqueries) - 1
}

// bindSubquery binds a query as an expression.
func (b *binder) bindSubquery(s *scope, e *ast.Subquery) (expr.Expr, error) {
	inner := &scope{parent: s, ctes: s.ctes, part: e.Kind == ast.ExistsSubquery}
	r, class, err := b.bindClassified(s, inner, e.Query)
	if err != nil {
		return nil, err
	}
	correlated := inner.correlated
	out := &expr.Subquery{Correlated: correlated, Class: class, Pos: b.charPosition(e.Pos())}
	cols := r.Columns()
	switch e.Kind {
	case ast.ExistsSubquery:
		out.Kind, out.Typ = expr.Exists, boolType
		if b.lockedReads && logical.LocksRows(r) { // lock only the first row
			r = &logical.Limit{Input: r, Count: &expr.Const{Value: value.NewInt(value.Int8, 1), Typ: int8Type}}
		} else {
			r = logical.WithoutOutput(r)
		}
	case ast.ArraySubquery:
		if len(cols) != 1 {
			return nil, b.errorf(e.Pos(), dberr.SyntaxError, "subquery must return only one column")
		}
		out.Kind, out.Typ = expr.ArrayOfQ, cols[0].Type.ArrayType()
		if cols[0].Type.Kind == value.Array {
			out.Typ = cols[0].Type
		}
	default:
		if len(cols) != 1 {
			return nil, b.errorf(e.Pos(), dberr.SyntaxError, "subquery must return only one column")
		}
		out.Kind, out.Typ = expr.Scalar, cols[0].Type
	}
	out.ID = b.addSub(r, correlated)
	return out, nil
}

// bindQuantified binds X op ANY|ALL (array or query).
func (b *binder) bindQuantified(s *scope, e *ast.Quantified) (expr.Expr, error) {
	if e.Query != nil {
		left, err := b.leftRow(s, e.X)
		if err != nil {
			return nil, err
		}
		return b.anySubquery(s, e.Op, left, e.Query, e.Pos(), e.All, false)
	}
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	a, err := b.bindExpr(s, e.Array)
	if err != nil {
		return nil, err
	}
	if docPath(x) != nil {
		x = b.docAs(x, textType)
	}
	elem := unknownType
	switch t := a.Type(); t.Kind {
	case value.Array:
		elem = t.ElemType().Bare()
	case value.Int2Vector:
		elem = value.Of(value.Int2)
	case value.OIDVector:
		elem = value.Of(value.OID)
	case value.Unknown:
		// The array takes its element type from the left side.
	default:
		return nil, b.errorf(e.Pos(), dberr.WrongObjectType, "op ANY/ALL (array) requires array on right side")
	}
	probe := &expr.Const{Typ: elem}
	res, err := expr.ResolveOperator(e.Op, x.Type(), elem)
	if err != nil {
		return nil, b.withPosition(err, e.Pos())
	}
	if res.Ret.Kind != value.Bool {
		return nil, b.errorf(e.Pos(), dberr.WrongObjectType, "op ANY/ALL (array) requires operator to yield boolean")
	}
	_ = probe
	if x, err = b.coerce(x, res.ArgTypes[0], expr.Implicit, startOffset(e.X)); err != nil {
		return nil, err
	}
	want := res.ArgTypes[1].ArrayType()
	if t := a.Type(); t.Kind != value.Int2Vector && t.Kind != value.OIDVector {
		if a, err = b.coerce(a, want, expr.Implicit, startOffset(e.Array)); err != nil {
			return nil, err
		}
	} else if a, err = b.coerce(a, want, expr.Explicit, startOffset(e.Array)); err != nil {
		return nil, err
	}
	return &expr.Quantified{X: x, Op: res.Func.ID, Array: a, All: e.All, Pos: b.charPosition(e.Pos())}, nil
}

// anySubquery binds left op ANY (query) or left op ALL (query). IN is treated as = ANY.
func (b *binder) anySubquery(s *scope, op string, left []expr.Expr, q *ast.Select, offset int, all, negate bool) (expr.Expr, error) {
	r, correlated, class, err := b.bindNestedQuery(s, q)
	if err != nil {
		return nil, err
	}
	cols := r.Columns()
	if len(cols) > len(left) {
		return nil, b.errorf(offset, dberr.SyntaxError, "subquery has too many columns")
	}
	if len(cols) < len(left) {
		return nil, b.errorf(offset, dberr.SyntaxError, "subquery has too few columns")
	}
	out := &expr.Subquery{Kind: expr.InAny, Negate: negate, Correlated: correlated, Class: class, Typ: boolType, Pos: b.charPosition(offset)}
	if all {
		out.Kind = expr.InAll
	}
	if len(left) > 1 && op != "=" && op != "<>" {
		return nil, b.unsupportedError(offset, "row comparison operator %s with a subquery is not supported", op)
	}
	proj := &logical.Project{Input: r}
	changed := false
	for i := range left {
		c := cols[i].Ref()
		fn, l, rr, err := b.resolveComparison(op, left[i], c, offset)
		if err != nil {
			return nil, err
		}
		out.Left = append(out.Left, l)
		out.Ops = append(out.Ops, fn)
		col := cols[i]
		if rr != expr.Expr(c) {
			changed = true
			col = b.opt.NewColumn(cols[i].Name, rr.Type())
		}
		proj.Exprs = append(proj.Exprs, rr)
		proj.Out = append(proj.Out, col)
	}
	if changed {
		r = proj
	}
	out.ID = b.addSub(r, correlated)
	return out, nil
}

// rowSubquery binds (a, b) op (query), where the query returns at most one row.
func (b *binder) rowSubquery(s *scope, op string, l *ast.RowCtor, q *ast.Subquery, offset int) (expr.Expr, error) {
	left, err := b.rowFields(s, l)
	if err != nil {
		return nil, err
	}
	r, correlated, class, err := b.bindNestedQuery(s, q.Query)
	if err != nil {
		return nil, err
	}
	cols := r.Columns()
	if len(cols) != len(left) {
		return nil, b.errorf(offset, dberr.SyntaxError, "subquery has too %s columns", map[bool]string{true: "many", false: "few"}[len(cols) > len(left)])
	}
	row := &expr.RowCtor{}
	for i := range cols {
		row.Fields = append(row.Fields, cols[i].Ref())
	}
	c := b.opt.NewColumn("row", row.Type())
	sub := &expr.Subquery{Kind: expr.Scalar, Correlated: correlated, Class: class, Typ: row.Type(), Pos: b.charPosition(q.Pos())}
	sub.ID = b.addSub(&logical.Project{Input: r, Exprs: []expr.Expr{row}, Out: []logical.Column{c}}, correlated)
	right := make([]expr.Expr, len(cols))
	for i := range cols {
		right[i] = &expr.Field{X: sub, Index: i, Typ: cols[i].Type}
	}
	return b.fieldsCompare(op, left, right, offset)
}
