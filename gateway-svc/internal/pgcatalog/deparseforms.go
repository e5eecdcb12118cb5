package pgcatalog

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

// writeSpecialForm renders the expressions that have special syntax.
func (d *deparser) writeSpecialForm(e expr.Expr) {
	switch e := e.(type) {
	case *expr.Case:
		d.writeCase(e)
	case *expr.IsDistinct:
		d.writeExpr(e.L, e)
		d.writeIs(e.Negate, "DISTINCT FROM ")
		d.writeExpr(e.R, e)
	case *expr.Quantified:
		d.writeQuantified(e)
	case *expr.RowCtor:
		d.writeFunction("ROW", e.Fields, nil)
	case *expr.Subscript:
		d.writeSubscript(e)
	default:
		d.unknown = true
	}
}

// writeCase renders CASE, and also NULLIF, which is bound as a CASE.
func (d *deparser) writeCase(e *expr.Case) {
	if eq := nullIf(e); eq != nil {
		d.writeFunction("NULLIF", eq.Args, e)
		return
	}
	d.b.WriteString("\nCASE")
	for _, w := range e.Whens {
		d.b.WriteString("\n    WHEN ")
		d.writeExpr(w.Cond, e)
		d.b.WriteString(" THEN ")
		d.writeExpr(w.Then, e)
	}
	d.b.WriteString("\n    ELSE ")
	if e.Else != nil {
		d.writeExpr(e.Else, e)
	} else {
		d.writeConstant(&expr.Const{Typ: e.Typ})
	}
	d.b.WriteString("\nEND")
}

// nullIf returns the comparison in e if e is equivalent to a NULLIF, and nil otherwise.
func nullIf(e *expr.Case) *expr.Call {
	if len(e.Whens) != 1 || e.Else == nil {
		return nil
	}
	eq, _ := e.Whens[0].Cond.(*expr.Call)
	then, _ := e.Whens[0].Then.(*expr.Const)
	if eq == nil || then == nil || !then.Value.IsNull() || operatorOf(eq) == nil || operatorOf(eq).Name != "=" ||
		!slices.Equal(expr.Append(nil, stripHiddenCasts(eq.Args[0])), expr.Append(nil, stripHiddenCasts(e.Else))) {
		return nil
	}
	return eq
}

func (d *deparser) writeQuantified(e *expr.Quantified) {
	o, word := expr.OperatorOf(e.Op), " ANY ("
	if o == nil {
		d.unknown = true
		return
	}
	if e.All {
		word = " ALL ("
	}
	d.writeExpr(e.X, e)
	d.writeEnclosed(" "+o.Name+word, arrayAsList(e.Array), ")")
}

func (d *deparser) writeSubscript(e *expr.Subscript) {
	if _, column := e.X.(*expr.Column); column {
		d.writeNode(e.X)
	} else {
		d.writeEnclosed("(", e.X, ")")
	}
	for _, i := range e.Index {
		d.b.WriteByte('[')
		if i.Lower != nil {
			d.writeExpr(i.Lower, nil)
		}
		if i.Slice {
			d.b.WriteByte(':')
		}
		if i.Upper != nil {
			d.writeExpr(i.Upper, nil)
		}
		d.b.WriteByte(']')
	}
}

// plainCall renders a function call in the ordinary syntax.
func (d *deparser) plainCall(f *expr.Overload, e *expr.Call) {
	if o, ok := d.names.(*Objects); ok {
		d.b.WriteString(o.qualifierOfFunction(f.ID))
	}
	d.b.WriteString(expr.QuoteIdent(f.Name) + "(")
	for i, a := range e.Args {
		if i > 0 {
			d.b.WriteString(", ")
		}
		if i == len(e.Args)-1 && f.Variadic && (e.Spread || f.Args[len(f.Args)-1].Kind != value.Any) {
			d.b.WriteString("VARIADIC ")
		}
		d.writeExpr(a, e)
	}
	d.b.WriteByte(')')
}

// isPlainCall reports whether x, which was bound from text, is a function call that deparse prints as
// PostgreSQL does. That is not so if binding has lost how a part was written: CURRENT_DATE, calls with
// a syntax of their own other than AT TIME ZONE, and literals passed to a parameter of any type.
func isPlainCall(x expr.Expr, text string) bool {
	if _, ok := x.(*expr.Call); !ok {
		return false
	}
	stmt, _ := sql.ParseOne("SELECT " + text)
	q, plain := stmt.(*ast.Select)
	if !plain {
		return false
	}
	format.Query(q, func(node any) any {
		switch n := node.(type) {
		case *ast.Select, *ast.Literal, *ast.Cast, *ast.TypeName, *ast.Binary:
		case *ast.Func:
			plain = plain && (n.Syntax == ast.PlainCall || n.Syntax == ast.AtTimeZoneCall)
		default:
			plain = false
		}
		return node
	})
	expr.Walk(x, func(x expr.Expr) bool {
		if c, ok := x.(*expr.Call); ok {
			f := expr.Lookup(c.Func)
			plain = plain && f != nil && !slices.ContainsFunc(f.Args, func(t value.Type) bool { return t.Kind == value.Any })
		}
		return plain
	})
	return plain
}

// callsExtension reports whether e uses a function or a type of an extension.
func callsExtension(e expr.Expr) (calls bool) {
	expr.Walk(e, func(x expr.Expr) bool {
		c, ok := x.(*expr.Call)
		calls = calls || ok && extension.Declaring(c.Func) != nil || x.Type().Kind.IsVector()
		return !calls
	})
	return calls
}

// afterDefault returns an expression in a form that is valid after DEFAULT, where constructs such
// as IS NULL and AT TIME ZONE need parentheses.
func afterDefault(s string) string {
	if _, err := sql.ParseOne("CREATE TABLE t (c int DEFAULT " + s + ")"); err != nil {
		return "(" + s + ")"
	}
	return s
}
