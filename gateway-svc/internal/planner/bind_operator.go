package planner

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

func (b *binder) bindUnary(s *scope, e *ast.Unary) (expr.Expr, error) {
	// A minus sign before a number is part of the literal, so that -2147483648 is an int4.
	if l, ok := e.X.(*ast.Literal); ok && e.Op == "-" && e.Schema == "" {
		switch l.Kind {
		case ast.IntLiteral:
			return &expr.Const{Value: value.NewInt(value.Int4, -int64(l.Int)), Typ: int4Type}, nil
		case ast.NumericLiteral:
			return b.bindLiteral(&ast.Literal{At: l.At, Kind: ast.NumericLiteral, Text: "-" + l.Text})
		}
	}
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	x = b.docAs(x, value.Of(value.Numeric))
	return b.resolveOperator(e.Op, nil, x, e.Pos())
}

func (b *binder) bindBinary(s *scope, e *ast.Binary) (expr.Expr, error) {
	if l, ok := e.L.(*ast.RowCtor); ok {
		if r, ok := e.R.(*ast.RowCtor); ok {
			return b.rowCompare(s, e.Op, l, r, e.Pos())
		}
		if q, ok := e.R.(*ast.Subquery); ok && q.Kind == ast.ScalarSubquery && (len(l.Fields) > 1 || slices.ContainsFunc(l.Fields, isStar)) {
			return b.rowSubquery(s, e.Op, l, q, e.Pos())
		}
	}
	l, err := b.bindExpr(s, e.L)
	if err != nil {
		return nil, err
	}
	r, err := b.bindExpr(s, e.R)
	if err != nil {
		return nil, err
	}
	return b.bindInfix(e.Op, l, r, e.Pos())
}

// bindInfix binds a binary operator whose operands are already bound.
func (b *binder) bindInfix(op string, l, r expr.Expr, offset int) (expr.Expr, error) {
	l, r = b.docOperands(op, l, r)
	l, err := b.coerceRowLike(l, r, offset)
	if err == nil {
		r, err = b.coerceRowLike(r, l, offset)
	}
	if err != nil {
		return nil, err
	}
	return b.resolveOperator(op, l, r, offset)
}

// resolveOperator resolves an operator. l is nil for a prefix operator.
func (b *binder) resolveOperator(op string, l, r expr.Expr, offset int) (expr.Expr, error) {
	var lt value.Type
	args := []expr.Expr{r}
	if l != nil {
		lt = l.Type()
		args = []expr.Expr{l, r}
	}
	res, err := expr.ResolveOperator(op, lt, r.Type())
	if err != nil {
		return nil, b.withPosition(err, offset)
	}
	if of := extension.Of(res.Func.Name); of != nil && catalog.Extensions.Get(b.Snapshot, of.Name) == nil {
		return nil, b.errorf(offset, dberr.UndefinedFunction, "operator does not exist: %s %s %s", value.FormatType(lt.Bare()), op, value.FormatType(r.Type().Bare())).
			WithHint("It is provided by an extension. Run CREATE EXTENSION %s.", expr.QuoteIdent(of.Name))
	}
	return b.buildCall(&res, args, offset)
}

// buildCall creates the call for a resolved function or operator, and assigns types to untyped
// parameters and literals.
func (b *binder) buildCall(res *expr.Resolution, args []expr.Expr, offset int) (expr.Expr, error) {
	for i := range args {
		if i < len(res.ArgTypes) {
			args[i] = b.inferParamType(args[i], res.ArgTypes[i])
			if c, ok := args[i].(*expr.Const); ok && c.Typ.Kind == value.Unknown {
				// Report invalid input at the literal, not at the operator.
				x, err := b.coerce(c, res.ArgTypes[i], expr.Implicit, b.literalOffset(c, offset))
				if err != nil {
					return nil, err
				}
				args[i] = x
			}
		}
	}
	if res.Func != nil {
		b.needFunction(res.Func.ID)
	}
	x, err := res.Build(args, b.charPosition(offset))
	if err != nil {
		return nil, b.withPosition(err, offset)
	}
	return expr.PassSetting(x), nil
}

// resolveComparison resolves l op r. It returns the comparison function and the operands, converted
// to its argument types.
func (b *binder) resolveComparison(op string, l, r expr.Expr, offset int) (fn expr.FuncID, cl, cr expr.Expr, err error) {
	x, err := b.bindInfix(op, l, r, offset)
	if err != nil {
		return 0, nil, nil, err
	}
	c, ok := x.(*expr.Call)
	if !ok || len(c.Args) != 2 {
		return 0, nil, nil, b.unsupportedError(offset, "operator %s is not supported here", op)
	}
	return c.Func, c.Args[0], c.Args[1], nil
}

func (b *binder) isBool(s *scope, e *ast.IsBool) (expr.Expr, error) {
	words := [...]string{ast.TestTrue: "TRUE", ast.TestFalse: "FALSE", ast.TestUnknown: "UNKNOWN"}
	what := "IS " + words[e.Test]
	if e.Not {
		what = "IS NOT " + words[e.Test]
	}
	x, err := b.bindCondition(s, e.X, what)
	if err != nil {
		return nil, err
	}
	out := &expr.IsBool{X: x, Negate: e.Not}
	switch e.Test {
	case ast.TestTrue:
		out.Want = value.NewBool(true)
	case ast.TestFalse:
		out.Want = value.NewBool(false)
	}
	return out, nil
}

func (b *binder) isDistinct(s *scope, e *ast.IsDistinct) (expr.Expr, error) {
	l, err := b.bindExpr(s, e.L)
	if err != nil {
		return nil, err
	}
	r, err := b.bindExpr(s, e.R)
	if err != nil {
		return nil, err
	}
	fn, l, r, err := b.resolveComparison("=", l, r, e.Pos())
	if err != nil {
		return nil, err
	}
	return &expr.IsDistinct{L: l, R: r, Eq: fn, Negate: e.Not}, nil
}

// bindBetween expands BETWEEN into two comparisons, as PostgreSQL does.
func (b *binder) bindBetween(s *scope, e *ast.Between) (expr.Expr, error) {
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	lo, err := b.bindExpr(s, e.Lo)
	if err != nil {
		return nil, err
	}
	hi, err := b.bindExpr(s, e.Hi)
	if err != nil {
		return nil, err
	}
	compare := func(op string, bound expr.Expr) (expr.Expr, error) {
		if err := b.countCopy(x); err != nil {
			return nil, err
		}
		_, written := e.X.(*ast.RowCtor)
		l, _ := x.(*expr.RowCtor)
		if r, ok := bound.(*expr.RowCtor); ok && written && l != nil && len(l.Fields) == len(r.Fields) && len(l.Fields) > 0 {
			return b.fieldsCompare(op, l.Fields, r.Fields, e.Pos())
		}
		return b.bindInfix(op, x, bound, e.Pos())
	}
	within := func(lo, hi expr.Expr) (expr.Expr, error) {
		l, err := compare(">=", lo)
		if err != nil {
			return nil, err
		}
		r, err := compare("<=", hi)
		if err != nil {
			return nil, err
		}
		return &expr.And{Args: []expr.Expr{l, r}}, nil
	}
	out, err := within(lo, hi)
	if err == nil && e.Symmetric {
		if err := cmp.Or(b.countCopy(lo), b.countCopy(hi)); err != nil {
			return nil, err
		}
		var other expr.Expr
		if other, err = within(hi, lo); err == nil {
			out = &expr.Or{Args: []expr.Expr{out, other}}
		}
	}
	if err != nil {
		return nil, err
	}
	if e.Not {
		return &expr.Not{X: out}, nil
	}
	return out, nil
}

func (b *binder) bindLike(s *scope, e *ast.Like) (expr.Expr, error) {
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	p, err := b.bindExpr(s, e.Pattern)
	if err != nil {
		return nil, err
	}
	var esc expr.Expr
	if e.Escape != nil {
		if esc, err = b.bindExpr(s, e.Escape); err != nil {
			return nil, err
		}
	}
	op := "~~"
	switch e.Kind {
	case ast.ILikeOp:
		op = "~~*"
	case ast.SimilarOp:
		op = "~"
		args := []expr.Expr{p}
		if esc != nil {
			args = append(args, esc)
		}
		if p, err = b.implicitCall("similar_to_escape", args, e.Pos()); err != nil {
			return nil, err
		}
	}
	if esc != nil && e.Kind != ast.SimilarOp {
		if p, err = b.implicitCall("like_escape", []expr.Expr{p, esc}, e.Pos()); err != nil {
			return nil, err
		}
	}
	if e.Not {
		op = "!" + op
	}
	return b.bindInfix(op, x, p, e.Pos())
}

// implicitCall binds a call that the planner itself generates. The arguments are already bound.
func (b *binder) implicitCall(name string, args []expr.Expr, offset int) (expr.Expr, error) {
	defer b.discardNeedsAfter(len(b.needs)) // the statement does not name the function, so EXECUTE is not required
	types := make([]value.Type, len(args))
	for i, a := range args {
		types[i] = a.Type()
	}
	res, err := expr.ResolveFunc(name, types, expr.CallShape{})
	if err != nil {
		return nil, b.withPosition(err, offset)
	}
	return b.buildCall(&res, args, offset)
}

func (b *binder) bindCollate(s *scope, e *ast.Collate) (expr.Expr, error) {
	x, err := b.bindExpr(s, e.X)
	if err != nil {
		return nil, err
	}
	if x, err = b.defaultToText(x, e.Pos()); err != nil {
		return nil, err
	}
	switch e.Name.Name {
	case "C", "POSIX", "default", "ucs_basic", "C.UTF-8", "C.utf8":
	default:
		if strings.HasSuffix(e.Name.Name, "-x-icu") {
			return nil, b.unsupportedError(e.Pos(), "collation \"%s\" is not supported", e.Name.Name)
		}
		return nil, b.errorf(e.Pos(), dberr.UndefinedObject, "collation \"%s\" for encoding \"UTF8\" does not exist", e.Name.Name)
	}
	if x.Type().Category() != 'S' {
		return nil, b.errorf(e.Pos(), dberr.DatatypeMismatch, "collations are not supported by type %s", value.FormatType(x.Type()))
	}
	if b.collated == nil {
		b.collated = map[expr.Expr]string{}
	}
	b.collated[x] = e.Name.Name
	return x, nil
}
