package format

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// writeExpr writes an expression.
func (f *formatter) writeExpr(x ast.Expr) {
	switch x := applySwap(f, x).(type) {
	case nil:
		f.add("NULL")
	case *ast.ColumnRef:
		for i, part := range x.Parts {
			if i > 0 {
				f.add(".")
			}
			f.add(sql.QuoteName(part))
		}
		if x.Star {
			if len(x.Parts) > 0 {
				f.add(".")
			}
			f.add("*")
		}
	case *ast.Literal:
		f.writeLiteral(x)
	case *ast.Param:
		f.add("$", strconv.Itoa(x.Number))
	case *ast.Unary:
		f.add(operatorName(x.OpName), " ")
		f.writeOperand(x.X)
	case *ast.Binary:
		f.writeOperand(x.L)
		f.add(" ", operatorName(x.OpName), " ")
		f.writeOperand(x.R)
	case *ast.And:
		f.writeOperatorChain(x.Args, " AND ")
	case *ast.Or:
		f.writeOperatorChain(x.Args, " OR ")
	case *ast.Not:
		f.add("NOT ")
		f.writeOperand(x.X)
	case *ast.IsNull:
		f.writeOperand(x.X)
		f.add(" IS", notKeyword(x.Not), " NULL")
	case *ast.IsBool:
		f.writeOperand(x.X)
		f.add(" IS", notKeyword(x.Not), " ", [...]string{"TRUE", "FALSE", "UNKNOWN"}[x.Test])
	case *ast.IsDistinct:
		f.writeOperand(x.L)
		f.add(" IS", notKeyword(x.Not), " DISTINCT FROM ")
		f.writeOperand(x.R)
	case *ast.IsNormalized:
		f.writeOperand(x.X)
		f.add(" IS", notKeyword(x.Not), " ", strings.ToUpper(x.Form), " NORMALIZED")
	case *ast.Between:
		f.writeOperand(x.X)
		f.add(notKeyword(x.Not), " BETWEEN ")
		if x.Symmetric {
			f.add("SYMMETRIC ")
		}
		f.writeOperand(x.Lo)
		f.add(" AND ")
		f.writeOperand(x.Hi)
	case *ast.Like:
		f.writeOperand(x.X)
		f.add(notKeyword(x.Not), [...]string{" LIKE ", " ILIKE ", " SIMILAR TO "}[x.Kind])
		f.writeOperand(x.Pattern)
		if x.Escape != nil {
			f.add(" ESCAPE ")
			f.writeOperand(x.Escape)
		}
	case *ast.In:
		f.writeOperand(x.X)
		f.add(notKeyword(x.Not), " IN (")
		if x.Query != nil {
			f.writeQuery(x.Query)
		} else {
			f.writeExprs(x.List)
		}
		f.add(")")
	case *ast.Quantified:
		f.writeQuantified(x)
	case *ast.Subquery:
		f.add([...]string{"(", "EXISTS (", "ARRAY("}[x.Kind])
		f.writeQuery(x.Query)
		f.add(")")
	case *ast.ArrayCtor:
		f.add("ARRAY")
		f.writeArrayElements(x)
	case *ast.RowCtor:
		if x.Explicit || len(x.Fields) < 2 {
			f.add("ROW")
		}
		f.add("(")
		f.writeExprs(x.Fields)
		f.add(")")
	case *ast.Cast:
		f.writeCast(x)
	case *ast.Func:
		f.writeCall(x)
	case *ast.NamedArg:
		f.add(sql.QuoteName(x.Name), " => ")
		f.writeExpr(x.X)
	case *ast.Collate:
		f.writeOperand(x.X)
		f.add(" COLLATE ")
		f.writeName(x.Name)
	case *ast.Case:
		f.caseExpr(x)
	case *ast.Coalesce:
		f.add("COALESCE(")
		f.writeExprs(x.Args)
		f.add(")")
	case *ast.MinMax:
		f.add(map[bool]string{true: "GREATEST(", false: "LEAST("}[x.Greatest])
		f.writeExprs(x.Args)
		f.add(")")
	case *ast.NullIf:
		f.add("NULLIF(")
		f.writeExprs([]ast.Expr{x.L, x.R})
		f.add(")")
	case *ast.Grouping:
		f.add("GROUPING(")
		f.writeExprs(x.Args)
		f.add(")")
	case *ast.Field:
		f.fieldOperand(x.X)
		f.add(".", sql.QuoteName(x.Name))
	case *ast.FieldStar:
		f.fieldOperand(x.X)
		f.add(".*")
	case *ast.Subscript:
		if _, nested := x.X.(*ast.Subscript); nested { // without parentheses, the two subscripts would be parsed as one
			f.add("(")
			f.writeExpr(x.X)
			f.add(")")
		} else {
			f.subscriptOperand(x.X)
		}
		for _, i := range x.Index {
			f.writeSubscript(i)
		}
	case *ast.SQLValue:
		f.sqlValue(x)
	case *ast.Default:
		f.add("DEFAULT")
	case *ast.CurrentOf:
		f.add("CURRENT OF ", sql.QuoteName(x.Cursor))
	case *ast.Document:
		f.writeDocument(x)
	case *ast.DocArray:
		f.add("[")
		f.writeExprs(x.Elems)
		f.add("]")
	case *ast.XML:
		f.add(x.Name, "(")
		f.writeExprs(x.Args)
		f.add(")")
	}
}

// fieldOperand writes the operand of a field selection. A column reference needs parentheses,
// because the field would otherwise be parsed as part of its name.
func (f *formatter) fieldOperand(x ast.Expr) {
	if _, ok := x.(*ast.ColumnRef); ok {
		f.add("(")
		f.writeExpr(x)
		f.add(")")
		return
	}
	f.subscriptOperand(x)
}

func (f *formatter) writeOperatorChain(args []ast.Expr, op string) {
	for i, x := range args {
		if i > 0 {
			f.add(op)
		}
		f.writeOperand(x)
	}
}

func (f *formatter) writeQuantified(x *ast.Quantified) {
	f.writeOperand(x.X)
	op := operatorName(x.OpName)
	if x.Schema == "" {
		switch x.Op {
		case "~~":
			op = "LIKE"
		case "!~~":
			op = "NOT LIKE"
		case "~~*":
			op = "ILIKE"
		case "!~~*":
			op = "NOT ILIKE"
		}
	}
	f.add(" ", op, map[bool]string{true: " ALL (", false: " ANY ("}[x.All])
	if x.Query != nil {
		f.writeQuery(x.Query)
	} else {
		f.writeExpr(x.Array)
	}
	f.add(")")
}

func (f *formatter) writeArrayElements(a *ast.ArrayCtor) {
	f.add("[")
	for i, x := range a.Elems {
		if i > 0 {
			f.add(", ")
		}
		if inner, ok := x.(*ast.ArrayCtor); ok && inner.At >= 0 {
			f.add("ARRAY")
			f.writeArrayElements(inner)
			continue
		}
		f.writeExpr(x)
	}
	f.add("]")
}

func (f *formatter) writeCast(x *ast.Cast) {
	switch x.Style {
	case ast.CastPrefix:
		if x.Type.Interval != 0 {
			f.typeName(&ast.TypeName{Schema: x.Type.Schema, Name: x.Type.Name})
		} else {
			f.typeName(x.Type)
		}
		f.add(" ")
		f.writeExpr(x.X)
		if x.Type.Interval != 0 {
			f.add(x.Type.Interval.String())
			if len(x.Type.Mods) > 0 {
				f.add("(")
				f.writeExprs(x.Type.Mods)
				f.add(")")
			}
		}
	case ast.CastFunction:
		f.add("CAST(")
		f.writeExpr(x.X)
		f.add(" AS ")
		f.typeName(x.Type)
		f.add(")")
	default:
		// As in PostgreSQL's output, literals other than strings and NULL are parenthesized.
		if l, ok := x.X.(*ast.Literal); ok && l.Kind != ast.StringLiteral && l.Kind != ast.NullLiteral {
			f.add("(")
			f.writeExpr(l)
			f.add(")")
		} else {
			f.writeOperand(x.X)
		}
		f.add("::")
		f.typeName(x.Type)
	}
}

func (f *formatter) caseExpr(x *ast.Case) {
	f.add("CASE")
	if x.Arg != nil {
		f.add(" ")
		f.writeExpr(x.Arg)
	}
	for _, w := range x.Whens {
		f.add(" WHEN ")
		f.writeExpr(w.Cond)
		f.add(" THEN ")
		f.writeExpr(w.Then)
	}
	if x.Else != nil {
		f.add(" ELSE ")
		f.writeExpr(x.Else)
	}
	f.add(" END")
}

func (f *formatter) writeSubscript(i ast.SubscriptIndex) {
	f.add("[")
	if i.Slice {
		if i.Lower != nil {
			f.writeExpr(i.Lower)
		}
		f.add(":")
	}
	if i.Upper != nil {
		f.writeExpr(i.Upper)
	}
	f.add("]")
}

func (f *formatter) sqlValue(x *ast.SQLValue) {
	f.add([...]string{"CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP", "LOCALTIME", "LOCALTIMESTAMP",
		"CURRENT_ROLE", "CURRENT_USER", "SESSION_USER", "USER", "CURRENT_CATALOG", "CURRENT_SCHEMA"}[x.Kind])
	if x.Precision >= 0 {
		f.add("(", strconv.Itoa(x.Precision), ")")
	}
}

func (f *formatter) writeDocument(x *ast.Document) {
	f.add("{")
	for i, field := range x.Fields {
		if i > 0 {
			f.add(", ")
		}
		f.add(sql.QuoteString(field.Name), ": ")
		f.writeExpr(field.Value)
	}
	f.add("}")
}

// writeCall writes a function call in its original syntax.
func (f *formatter) writeCall(x *ast.Func) {
	a := x.Args
	switch {
	case x.Syntax == ast.AtTimeZoneCall && len(a) == 2:
		f.writeOperand(a[1])
		f.add(" AT TIME ZONE ")
		f.writeOperand(a[0])
		return
	case x.Syntax == ast.OverlapsCall && len(a) == 4:
		f.add("(")
		f.writeExprs(a[:2])
		f.add(") OVERLAPS (")
		f.writeExprs(a[2:])
		f.add(")")
		return
	case x.Syntax == ast.ExtractCall && len(a) == 2:
		f.add("EXTRACT(")
		f.writeExpr(a[0])
		f.add(" FROM ")
		f.writeExpr(a[1])
	case x.Syntax == ast.PositionCall && len(a) == 2:
		f.add("POSITION(")
		f.writeOperand(a[1])
		f.add(" IN ")
		f.writeOperand(a[0])
	case x.Syntax == ast.SubstringCall && len(a) > 1:
		f.add("SUBSTRING(")
		f.writeKeywordArgs(a, " FROM ", " FOR ")
	case x.Syntax == ast.SimilarCall && len(a) == 3:
		f.add("SUBSTRING(")
		f.writeOperand(a[0])
		f.add(" SIMILAR ")
		f.writeOperand(a[1])
		f.add(" ESCAPE ")
		f.writeOperand(a[2])
	case x.Syntax == ast.OverlayCall && len(a) > 2:
		f.add("OVERLAY(")
		f.writeKeywordArgs(a, " PLACING ", " FROM ", " FOR ")
	case x.Syntax == ast.TrimCall && len(a) > 0:
		f.add(map[string]string{"ltrim": "TRIM(LEADING", "rtrim": "TRIM(TRAILING", "btrim": "TRIM(BOTH"}[x.Name])
		if len(a) > 1 {
			f.add(" ")
			f.writeOperand(a[1])
		}
		f.add(" FROM ")
		f.writeExpr(a[0])
	case x.Syntax == ast.NormalizeCall && len(a) > 1:
		f.add("NORMALIZE(")
		f.writeExpr(a[0])
		f.add(", ", strings.ToUpper(a[1].(*ast.Literal).Text))
	case x.Syntax == ast.NormalizeCall:
		f.add("NORMALIZE(")
		f.writeExprs(a)
	case x.Syntax == ast.CollationCall:
		f.add("COLLATION FOR (")
		f.writeExprs(a)
	case x.Syntax == ast.TreatCall:
		f.add("TREAT(")
		f.writeExprs(a)
		f.add(" AS ", sql.QuoteName(x.Name))
	default:
		f.plainCall(x)
		return
	}
	f.add(")")
}

// writeKeywordArgs writes arguments separated by the given keywords.
func (f *formatter) writeKeywordArgs(args []ast.Expr, between ...string) {
	for i, x := range args {
		if i > 0 {
			f.add(between[i-1])
		}
		f.writeOperand(x)
	}
}

func (f *formatter) plainCall(x *ast.Func) {
	if x.Schema != "" {
		f.add(sql.QuoteName(x.Schema), ".")
	}
	f.add(sql.QuoteFunctionName(x.Name, x.Schema != ""), "(")
	if x.Distinct {
		f.add("DISTINCT ")
	}
	if x.Star {
		f.add("*")
	}
	for i, a := range x.Args {
		if i > 0 {
			f.add(", ")
		}
		if x.Variadic && i == len(x.Args)-1 {
			f.add("VARIADIC ")
		}
		f.writeExpr(a)
	}
	if len(x.OrderBy) > 0 && !x.WithinGroup {
		f.orderBy(x.OrderBy)
	}
	f.add(")")
	if x.WithinGroup {
		f.add(" WITHIN GROUP (")
		f.orderBy(x.OrderBy)
		f.add(")")
	}
	if x.Filter != nil {
		f.add(" FILTER (WHERE ")
		f.writeExpr(x.Filter)
		f.add(")")
	}
	if x.Over != nil {
		f.add(" OVER ")
		if x.Over.Bare {
			f.add(sql.QuoteName(x.Over.Ref))
		} else {
			f.writeWindow(x.Over)
		}
	}
}
