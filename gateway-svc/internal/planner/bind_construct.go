package planner

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// bindToCommonType binds expressions and converts them to their common type.
func (b *binder) bindToCommonType(s *scope, es []ast.Expr, what string, offset int) ([]expr.Expr, value.Type, error) {
	xs := make([]expr.Expr, len(es))
	for i, e := range es {
		x, err := b.bindExpr(s, e)
		if err != nil {
			return nil, value.Type{}, err
		}
		xs[i] = x
	}
	offsets := make([]int, len(es))
	for i, e := range es {
		offsets[i] = startOffset(e)
	}
	t, err := b.coerceToCommonType(what, xs, offsets)
	return xs, t, err
}

// coerceToCommonType converts xs in place to their common type.
func (b *binder) coerceToCommonType(what string, xs []expr.Expr, offsets []int) (value.Type, error) {
	types := make([]value.Type, len(xs))
	for i, x := range xs {
		types[i] = x.Type()
	}
	t, err := expr.CommonType(what, types)
	if err != nil {
		// PostgreSQL reports the position of the first expression whose type does not match.
		for n := 2; n <= len(types); n++ {
			if _, e := expr.CommonType(what, types[:n]); e != nil {
				return t, b.withPosition(e, offsets[n-1])
			}
		}
		return t, b.withPosition(err, offsets[0])
	}
	for i := range xs {
		x, err := b.coerce(xs[i], t, expr.Implicit, offsets[i])
		if err != nil {
			return t, err
		}
		xs[i] = x
	}
	return t, nil
}

func (b *binder) caseExpr(s *scope, e *ast.Case) (expr.Expr, error) {
	s, done := s.withoutSetCalls("CASE")
	defer done()
	out := &expr.Case{}
	var arg, volatile expr.Expr
	if e.Arg != nil {
		a, err := b.bindExpr(s, e.Arg)
		if err != nil {
			return nil, err
		}
		if arg, err = b.defaultToText(a, startOffset(e.Arg)); err != nil {
			return nil, err
		}
		arg, volatile = shareOperand(arg)
	}
	// PostgreSQL considers ELSE first when it chooses the common type, but binds it last. That
	// matters because a WHEN condition may determine the type of a parameter.
	results, offsets := []expr.Expr{nil}, []int{0}
	for i := range e.Whens {
		w := &e.Whens[i]
		var cond expr.Expr
		var err error
		if arg != nil {
			if err := b.countCopy(arg); err != nil {
				return nil, err
			}
			var x expr.Expr
			if x, err = b.bindExpr(s, w.Cond); err == nil {
				cond, err = b.bindInfix("=", arg, x, w.Pos())
			}
		} else {
			cond, err = b.bindCondition(s, w.Cond, "CASE/WHEN")
		}
		if err != nil {
			return nil, err
		}
		then, err := b.bindExpr(s, w.Then)
		if err != nil {
			return nil, err
		}
		out.Whens = append(out.Whens, expr.When{Cond: cond})
		results, offsets = append(results, then), append(offsets, startOffset(w.Then))
	}
	results[0], offsets[0] = &expr.Const{Typ: unknownType}, e.Pos()
	if e.Else != nil {
		x, err := b.bindExpr(s, e.Else)
		if err != nil {
			return nil, err
		}
		results[0], offsets[0] = x, startOffset(e.Else)
	}
	t, err := b.coerceToCommonType("CASE", results, offsets)
	if err != nil {
		return nil, err
	}
	for i := range out.Whens {
		out.Whens[i].Then = results[i+1]
	}
	if e.Else != nil {
		out.Else = results[0]
	}
	out.Typ = t
	return withOperand(volatile, out), nil
}

// shareOperand prepares x for several uses. If x is volatile, use is a placeholder, and the caller
// must pass volatile to withOperand. Otherwise use is x, and volatile is nil.
func shareOperand(x expr.Expr) (use, volatile expr.Expr) {
	if expr.IsVolatile(x) {
		return expr.Operand(x.Type()), x
	}
	return x, nil
}

// withOperand completes an expression whose operand went through shareOperand.
func withOperand(volatile, body expr.Expr) expr.Expr {
	if volatile == nil {
		return body
	}
	return expr.WithOperand(volatile, body)
}

// nullIf binds NULLIF(l, r) as CASE WHEN l = r THEN NULL ELSE l END.
func (b *binder) nullIf(s *scope, e *ast.NullIf) (expr.Expr, error) {
	l, err := b.bindExpr(s, e.L)
	if err != nil {
		return nil, err
	}
	r, err := b.bindExpr(s, e.R)
	if err != nil {
		return nil, err
	}
	l, volatile := shareOperand(l)
	if err := b.countCopy(l); err != nil {
		return nil, err
	}
	eq, err := b.bindInfix("=", l, r, e.Pos())
	if err != nil {
		return nil, err
	}
	if c, ok := eq.(*expr.Call); ok && len(c.Args) == 2 {
		// The result is the operator's left argument, after its conversion for the operator.
		if l.Type().Kind != c.Args[0].Type().Kind {
			l = c.Args[0]
		}
		if l.Type().Kind == value.Varchar {
			if l, err = b.coerce(l, textType, expr.Implicit, e.Pos()); err != nil {
				return nil, err
			}
		}
	}
	return withOperand(volatile, &expr.Case{
		Whens: []expr.When{{Cond: eq, Then: &expr.Const{Typ: l.Type()}}},
		Else:  l, Typ: l.Type(),
	}), nil
}

func (b *binder) arrayCtor(s *scope, e *ast.ArrayCtor, want value.Type) (expr.Expr, error) {
	xs := make([]expr.Expr, len(e.Elems))
	offsets := make([]int, len(e.Elems))
	nested := false
	for i, el := range e.Elems {
		var err error
		if inner, ok := el.(*ast.ArrayCtor); ok {
			nested = true
			xs[i], err = b.arrayCtor(s, inner, want)
		} else {
			xs[i], err = b.bindExpr(s, el)
		}
		if err != nil {
			return nil, err
		}
		if xs[i].Type().Kind == value.Array {
			nested = true
		}
		offsets[i] = startOffset(el)
	}
	if len(xs) == 0 {
		if want.Kind != value.Array {
			return nil, b.errorf(e.Pos(), dberr.IndeterminateDatatype, "cannot determine type of empty array").
				WithHint("Explicitly cast to the desired type, for example ARRAY[]::integer[].")
		}
		return &expr.ArrayCtor{Typ: want.Bare()}, nil
	}
	if want.Kind == value.Array && !nested {
		for i := range xs {
			x, err := b.coerce(xs[i], want.ElemType().Bare(), expr.Explicit, offsets[i])
			if err != nil {
				return nil, err
			}
			xs[i] = x
		}
		return &expr.ArrayCtor{Elems: xs, Typ: want.Bare()}, nil
	}
	t, err := b.coerceToCommonType("ARRAY", xs, offsets)
	if err != nil {
		return nil, err
	}
	out := &expr.ArrayCtor{Elems: xs, Nested: nested, Typ: t.Bare()}
	if !nested {
		out.Typ = t.ArrayType()
		if out.Typ.OID() == 0 {
			return nil, b.errorf(e.Pos(), dberr.UndefinedObject, "could not find array type for data type %s", value.FormatType(t))
		}
	}
	return out, nil
}

// vectorCtor binds an ARRAY[...] constructor that is cast to int2vector or oidvector. Other arrays
// cannot be cast to these types. The conversion goes through text, so a NULL element is an error.
func (b *binder) vectorCtor(s *scope, a *ast.ArrayCtor, elem value.Kind, t value.Type) (expr.Expr, error) {
	x, err := b.arrayCtor(s, a, value.ArrayOf(elem))
	if err != nil {
		return nil, err
	}
	blank, null := &expr.Const{Value: value.NewText(" "), Typ: textType}, &expr.Const{Value: value.NewText("NULL"), Typ: textType}
	if x, err = b.implicitCall("array_to_string", []expr.Expr{x, blank, null}, a.Pos()); err != nil {
		return nil, err
	}
	return b.coerce(x, t, expr.Explicit, a.Pos())
}

func (b *binder) bindCast(s *scope, e *ast.Cast) (expr.Expr, error) {
	to := e.Type
	if to.Name == "aclitem" && (to.Schema == "" || to.Schema == "pg_catalog") { // the system catalogs represent aclitem as text
		to = new(*to)
		to.Name = "text"
	}
	col, err := b.declaredType(to)
	if err != nil {
		return nil, err
	}
	x, err := b.castTo(s, e, col.Type)
	if err != nil {
		return nil, err
	}
	return b.withDomainChecks(&col, x)
}

func (b *binder) castTo(s *scope, e *ast.Cast, t value.Type) (expr.Expr, error) {
	a, array := e.X.(*ast.ArrayCtor)
	if array && t.Kind == value.Array {
		x, err := b.arrayCtor(s, a, t)
		if err != nil {
			return nil, err
		}
		return b.coerce(x, t, expr.Explicit, e.Pos())
	}
	if elem, ok := vectorElem(t); ok && array {
		return b.vectorCtor(s, a, elem, t)
	}
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	if f := docPath(x); f != nil && t.Kind != value.JSONB && t.Kind != value.JSON {
		x = b.docAs(x, textType)
	}
	at := e.Pos()
	if x.Type().Kind == value.Unknown {
		at = startOffset(e.X) // PostgreSQL reports invalid input at the literal
	}
	return b.coerce(x, t, expr.Explicit, at)
}

func (b *binder) bindField(s *scope, e *ast.Field) (expr.Expr, error) {
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	if isComposite(x.Type()) {
		r := b.fieldsOf(x)
		if i := slices.Index(r.Names, e.Name); i >= 0 {
			return r.Fields[i], nil
		}
		return nil, b.errorf(startOffset(e.X), dberr.UndefinedColumn, "column \"%s\" not found in data type %s", e.Name, value.FormatType(x.Type()))
	}
	if r := b.rowOf(x); r != nil {
		if n, err := strconv.Atoi(strings.TrimPrefix(e.Name, "f")); err == nil && n >= 1 && n <= len(r.Fields) {
			return r.Fields[n-1], nil
		}
		_, whole := x.(*expr.RowCtor)
		if c, ok := e.X.(*ast.ColumnRef); ok && whole && len(c.Parts) == 1 {
			found := false
			for _, f := range r.Fields {
				col, ok := f.(*expr.Column)
				found = found || ok && lastPart(col.Name) == e.Name
			}
			if !found {
				return nil, b.errorf(startOffset(e.X), dberr.UndefinedColumn, "column %s.%s does not exist", c.Parts[0], e.Name)
			}
		}
		for i, name := range r.Names {
			if name == e.Name {
				return r.Fields[i], nil
			}
		}
		for _, f := range r.Fields {
			if c, ok := f.(*expr.Column); ok && c.Name[strings.LastIndexByte(c.Name, '.')+1:] == e.Name {
				return f, nil
			}
		}
	}
	if x.Type().Kind == value.JSONB {
		return b.fieldOf(x, e.Name, e.Pos()), nil
	}
	if _, named := e.X.(*ast.ColumnRef); named && x.Type().Kind == value.Record && b.rowOf(x) == nil {
		return nil, b.unsupportedError(startOffset(e.X), "selecting field \"%s\" of this anonymous record is not supported", e.Name).
			WithHint("Cast the record to a composite type where it is constructed.")
	}
	if x.Type().Kind == value.Record {
		return nil, b.errorf(startOffset(e.X), dberr.UndefinedColumn, "could not identify column \"%s\" in record data type", e.Name)
	}
	return nil, b.errorf(e.Pos(), dberr.WrongObjectType, "column notation .%s applied to type %s, which is not a composite type", e.Name, value.FormatType(x.Type()))
}

func (b *binder) bindSubscript(s *scope, e *ast.Subscript) (expr.Expr, error) {
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	t := x.Type()
	if elem, ok := vectorElem(t); ok {
		// int2vector and oidvector are subscripted as arrays whose first index is 0.
		t = value.ArrayOf(elem)
		if x, err = b.coerce(x, t, expr.Explicit, startOffset(e.X)); err != nil {
			return nil, err
		}
	}
	out := &expr.Subscript{X: x}
	sliced := false
	want := int4Type
	switch t.Kind {
	case value.Array:
		out.Typ = t.ElemType()
	case value.JSONB:
		out.Typ = t
	case value.Name:
		return b.nameChar(s, x, e)
	default:
		return nil, b.errorf(startOffset(e.X), dberr.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", value.FormatType(t))
	}
	for i := range e.Index {
		si := &e.Index[i]
		one := func(e ast.Expr) (expr.Expr, error) {
			if e == nil {
				return nil, nil
			}
			if t.Kind == value.JSONB {
				return b.jsonSubscript(s, e)
			}
			x, err := b.bindExpr(s, e)
			if err != nil {
				return nil, err
			}
			if x.Type().Kind != value.Unknown && !expr.CanCast(x.Type(), want, expr.Assignment) {
				return nil, b.errorf(startOffset(e), dberr.DatatypeMismatch, "array subscript must have type integer")
			}
			return b.coerce(x, want, expr.Assignment, startOffset(e))
		}
		lo, err := one(si.Lower)
		if err != nil {
			return nil, err
		}
		up, err := one(si.Upper)
		if err != nil {
			return nil, err
		}
		sliced = sliced || si.Slice
		out.Index = append(out.Index, expr.SubscriptIndex{Lower: lo, Upper: up, Slice: si.Slice})
	}
	if sliced {
		out.Typ = t
		if t.Kind == value.JSONB {
			at := e.Pos()
			for i := range e.Index {
				if e.Index[i].Lower != nil {
					at = startOffset(e.Index[i].Lower)
				} else if e.Index[i].Upper != nil {
					at = startOffset(e.Index[i].Upper)
				}
			}
			return nil, b.errorf(at, dberr.DatatypeMismatch, "jsonb subscript does not support slices")
		}
	}
	return out, nil
}

// nameChar binds a subscript of a value of type name, which selects one byte.
func (b *binder) nameChar(s *scope, x expr.Expr, e *ast.Subscript) (expr.Expr, error) {
	if len(e.Index) != 1 || e.Index[0].Slice {
		return nil, b.unsupportedError(-1, "slices of fixed-length arrays not implemented")
	}
	i, err := b.bindExpr(s, e.Index[0].Upper)
	if err != nil {
		return nil, err
	}
	if i, err = b.coerce(i, int4Type, expr.Assignment, startOffset(e.Index[0].Upper)); err != nil {
		return nil, err
	}
	return &expr.Call{Func: expr.NameChar, Args: []expr.Expr{x, i}, Typ: value.Of(value.Char), Pos: b.charPosition(e.Pos())}, nil
}

// jsonSubscript binds a subscript of a jsonb value, which must be an integer or text.
func (b *binder) jsonSubscript(s *scope, e ast.Expr) (expr.Expr, error) {
	x, err := b.bindExpr(s, e)
	if err != nil {
		return nil, err
	}
	t := x.Type()
	for _, want := range []value.Type{textType, int4Type} {
		if isUntyped(t) || expr.CanCast(t, want, expr.Implicit) {
			return b.coerce(x, want, expr.Implicit, startOffset(e))
		}
	}
	return nil, b.errorf(startOffset(e), dberr.DatatypeMismatch, "subscript type %s is not supported", value.FormatType(t)).
		WithHint("jsonb subscript must be coercible to either integer or text.")
}

// sqlValue binds a function that is written without parentheses, such as CURRENT_DATE.
func (b *binder) sqlValue(e *ast.SQLValue) (expr.Expr, error) {
	var to value.Type
	name := "now"
	switch e.Kind {
	case ast.CurrentTimestamp:
		to = value.Of(value.Timestamptz)
	case ast.CurrentDate:
		to = value.Of(value.Date)
	case ast.CurrentTime:
		to = value.Of(value.TimeTZ)
	case ast.LocalTime:
		to = value.Of(value.Time)
	case ast.LocalTimestamp:
		to = value.Of(value.Timestamp)
	case ast.CurrentRole, ast.CurrentUser, ast.UserKeyword:
		name = "current_user"
	case ast.SessionUser:
		name = "session_user"
	case ast.CurrentCatalog:
		name = "current_database"
	case ast.CurrentSchema:
		name = "current_schema"
	}
	x, err := b.implicitCall(name, nil, e.Pos())
	if err != nil || to.Kind == value.Null {
		return x, err
	}
	if e.Precision >= 0 {
		to = to.WithMod(int32(min(e.Precision, 6)))
	}
	return b.coerce(x, to, expr.Explicit, e.Pos())
}
