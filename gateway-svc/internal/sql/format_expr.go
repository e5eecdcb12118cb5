package sql

import (
	"strconv"
	"strings"
)

// expr writes an expression.
func (f *formatter) expr(x Expr) {
	switch x := swapped(f, x).(type) {
	case nil:
		f.add("NULL")
	case *ColumnRef:
		for i, part := range x.Parts {
			if i > 0 {
				f.add(".")
			}
			f.add(QuoteName(part))
		}
		if x.Star {
			if len(x.Parts) > 0 {
				f.add(".")
			}
			f.add("*")
		}
	case *Literal:
		f.literal(x)
	case *Param:
		f.add("$", strconv.Itoa(x.Number))
	case *Unary:
		f.add(x.format(), " ")
		f.operand(x.X)
	case *Binary:
		f.operand(x.L)
		f.add(" ", x.format(), " ")
		f.operand(x.R)
	case *And:
		f.chain(x.Args, " AND ")
	case *Or:
		f.chain(x.Args, " OR ")
	case *Not:
		f.add("NOT ")
		f.operand(x.X)
	case *IsNull:
		f.operand(x.X)
		f.add(" IS", not(x.Not), " NULL")
	case *IsBool:
		f.operand(x.X)
		f.add(" IS", not(x.Not), " ", [...]string{"TRUE", "FALSE", "UNKNOWN"}[x.Test])
	case *IsDistinct:
		f.operand(x.L)
		f.add(" IS", not(x.Not), " DISTINCT FROM ")
		f.operand(x.R)
	case *IsNormalized:
		f.operand(x.X)
		f.add(" IS", not(x.Not), " ", strings.ToUpper(x.Form), " NORMALIZED")
	case *Between:
		f.operand(x.X)
		f.add(not(x.Not), " BETWEEN ")
		if x.Symmetric {
			f.add("SYMMETRIC ")
		}
		f.operand(x.Lo)
		f.add(" AND ")
		f.operand(x.Hi)
	case *Like:
		f.operand(x.X)
		f.add(not(x.Not), [...]string{" LIKE ", " ILIKE ", " SIMILAR TO "}[x.Kind])
		f.operand(x.Pattern)
		if x.Escape != nil {
			f.add(" ESCAPE ")
			f.operand(x.Escape)
		}
	case *In:
		f.operand(x.X)
		f.add(not(x.Not), " IN (")
		if x.Query != nil {
			f.query(x.Query)
		} else {
			f.exprs(x.List)
		}
		f.add(")")
	case *Quantified:
		f.quantified(x)
	case *Subquery:
		f.add([...]string{"(", "EXISTS (", "ARRAY("}[x.Kind])
		f.query(x.Query)
		f.add(")")
	case *ArrayCtor:
		f.add("ARRAY")
		f.elements(x)
	case *RowCtor:
		if x.Explicit || len(x.Fields) < 2 {
			f.add("ROW")
		}
		f.add("(")
		f.exprs(x.Fields)
		f.add(")")
	case *Cast:
		f.cast(x)
	case *Func:
		f.call(x)
	case *NamedArg:
		f.add(QuoteName(x.Name), " => ")
		f.expr(x.X)
	case *Collate:
		f.operand(x.X)
		f.add(" COLLATE ")
		f.name(x.Name)
	case *Case:
		f.caseExpr(x)
	case *Coalesce:
		f.add("COALESCE(")
		f.exprs(x.Args)
		f.add(")")
	case *MinMax:
		f.add(map[bool]string{true: "GREATEST(", false: "LEAST("}[x.Greatest])
		f.exprs(x.Args)
		f.add(")")
	case *NullIf:
		f.add("NULLIF(")
		f.exprs([]Expr{x.L, x.R})
		f.add(")")
	case *Grouping:
		f.add("GROUPING(")
		f.exprs(x.Args)
		f.add(")")
	case *Field:
		f.base2(x.X)
		f.add(".", QuoteName(x.Name))
	case *FieldStar:
		f.base2(x.X)
		f.add(".*")
	case *Subscript:
		if _, nested := x.X.(*Subscript); nested { // its brackets would join these
			f.add("(")
			f.expr(x.X)
			f.add(")")
		} else {
			f.base(x.X)
		}
		for _, i := range x.Index {
			f.subscript(i)
		}
	case *SQLValue:
		f.sqlValue(x)
	case *Default:
		f.add("DEFAULT")
	case *CurrentOf:
		f.add("CURRENT OF ", QuoteName(x.Cursor))
	case *Document:
		f.document(x)
	case *DocArray:
		f.add("[")
		f.exprs(x.Elems)
		f.add("]")
	case *XML:
		f.add(x.Name, "(")
		f.exprs(x.Args)
		f.add(")")
	}
}

// base2 writes what a field is taken of: a column would swallow the field.
func (f *formatter) base2(x Expr) {
	if _, ok := x.(*ColumnRef); ok {
		f.add("(")
		f.expr(x)
		f.add(")")
		return
	}
	f.base(x)
}

func (f *formatter) chain(args []Expr, op string) {
	for i, x := range args {
		if i > 0 {
			f.add(op)
		}
		f.operand(x)
	}
}

func (f *formatter) quantified(x *Quantified) {
	f.operand(x.X)
	op := x.format()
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
		f.query(x.Query)
	} else {
		f.expr(x.Array)
	}
	f.add(")")
}

func (f *formatter) elements(a *ArrayCtor) {
	f.add("[")
	for i, x := range a.Elems {
		if i > 0 {
			f.add(", ")
		}
		if inner, ok := x.(*ArrayCtor); ok && inner.At >= 0 {
			f.add("ARRAY")
			f.elements(inner)
			continue
		}
		f.expr(x)
	}
	f.add("]")
}

func (f *formatter) cast(x *Cast) {
	switch x.Style {
	case CastPrefix:
		if x.Type.Interval != 0 {
			f.typeName(&TypeName{Schema: x.Type.Schema, Name: x.Type.Name})
		} else {
			f.typeName(x.Type)
		}
		f.add(" ")
		f.expr(x.X)
		if x.Type.Interval != 0 {
			f.add(x.Type.Interval.String())
			if len(x.Type.Mods) > 0 {
				f.add("(")
				f.exprs(x.Type.Mods)
				f.add(")")
			}
		}
	case CastFunction:
		f.add("CAST(")
		f.expr(x.X)
		f.add(" AS ")
		f.typeName(x.Type)
		f.add(")")
	default:
		// A literal stands in parentheses too, as PostgreSQL shows it; strings
		// need not.
		if l, ok := x.X.(*Literal); ok && l.Kind != StringLiteral && l.Kind != NullLiteral {
			f.add("(")
			f.expr(l)
			f.add(")")
		} else {
			f.operand(x.X)
		}
		f.add("::")
		f.typeName(x.Type)
	}
}

func (f *formatter) caseExpr(x *Case) {
	f.add("CASE")
	if x.Arg != nil {
		f.add(" ")
		f.expr(x.Arg)
	}
	for _, w := range x.Whens {
		f.add(" WHEN ")
		f.expr(w.Cond)
		f.add(" THEN ")
		f.expr(w.Then)
	}
	if x.Else != nil {
		f.add(" ELSE ")
		f.expr(x.Else)
	}
	f.add(" END")
}

func (f *formatter) subscript(i SubscriptIndex) {
	f.add("[")
	if i.Slice {
		if i.Lower != nil {
			f.expr(i.Lower)
		}
		f.add(":")
	}
	if i.Upper != nil {
		f.expr(i.Upper)
	}
	f.add("]")
}

func (f *formatter) sqlValue(x *SQLValue) {
	f.add([...]string{"CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP", "LOCALTIME", "LOCALTIMESTAMP",
		"CURRENT_ROLE", "CURRENT_USER", "SESSION_USER", "USER", "CURRENT_CATALOG", "CURRENT_SCHEMA"}[x.Kind])
	if x.Precision >= 0 {
		f.add("(", strconv.Itoa(x.Precision), ")")
	}
}

func (f *formatter) document(x *Document) {
	f.add("{")
	for i, field := range x.Fields {
		if i > 0 {
			f.add(", ")
		}
		f.add(QuoteString(field.Name), ": ")
		f.expr(field.Value)
	}
	f.add("}")
}

// call writes a call, in the syntax that it was written in.
func (f *formatter) call(x *Func) {
	a := x.Args
	switch {
	case x.Syntax == AtTimeZoneCall && len(a) == 2:
		f.operand(a[1])
		f.add(" AT TIME ZONE ")
		f.operand(a[0])
		return
	case x.Syntax == OverlapsCall && len(a) == 4:
		f.add("(")
		f.exprs(a[:2])
		f.add(") OVERLAPS (")
		f.exprs(a[2:])
		f.add(")")
		return
	case x.Syntax == ExtractCall && len(a) == 2:
		f.add("EXTRACT(")
		f.expr(a[0])
		f.add(" FROM ")
		f.expr(a[1])
	case x.Syntax == PositionCall && len(a) == 2:
		f.add("POSITION(")
		f.operand(a[1])
		f.add(" IN ")
		f.operand(a[0])
	case x.Syntax == SubstringCall && len(a) > 1:
		f.add("SUBSTRING(")
		f.words(a, " FROM ", " FOR ")
	case x.Syntax == SimilarCall && len(a) == 3:
		f.add("SUBSTRING(")
		f.operand(a[0])
		f.add(" SIMILAR ")
		f.operand(a[1])
		f.add(" ESCAPE ")
		f.operand(a[2])
	case x.Syntax == OverlayCall && len(a) > 2:
		f.add("OVERLAY(")
		f.words(a, " PLACING ", " FROM ", " FOR ")
	case x.Syntax == TrimCall && len(a) > 0:
		f.add(map[string]string{"ltrim": "TRIM(LEADING", "rtrim": "TRIM(TRAILING", "btrim": "TRIM(BOTH"}[x.Name])
		if len(a) > 1 {
			f.add(" ")
			f.operand(a[1])
		}
		f.add(" FROM ")
		f.expr(a[0])
	case x.Syntax == NormalizeCall && len(a) > 1:
		f.add("NORMALIZE(")
		f.expr(a[0])
		f.add(", ", strings.ToUpper(a[1].(*Literal).Text))
	case x.Syntax == NormalizeCall:
		f.add("NORMALIZE(")
		f.exprs(a)
	case x.Syntax == CollationCall:
		f.add("COLLATION FOR (")
		f.exprs(a)
	case x.Syntax == TreatCall:
		f.add("TREAT(")
		f.exprs(a)
		f.add(" AS ", QuoteName(x.Name))
	default:
		f.plainCall(x)
		return
	}
	f.add(")")
}

// words writes arguments with words between them.
func (f *formatter) words(args []Expr, between ...string) {
	for i, x := range args {
		if i > 0 {
			f.add(between[i-1])
		}
		f.operand(x)
	}
}

func (f *formatter) plainCall(x *Func) {
	if x.Schema != "" {
		f.add(QuoteName(x.Schema), ".")
	}
	f.add(functionName(x.Name, x.Schema != ""), "(")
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
		f.expr(a)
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
		f.expr(x.Filter)
		f.add(")")
	}
	if x.Over != nil {
		f.add(" OVER ")
		if x.Over.Bare {
			f.add(QuoteName(x.Over.Ref))
		} else {
			f.window(x.Over)
		}
	}
}

// functionName quotes a function's name: type_func keywords need no quotes.
func functionName(name string, qualified bool) string {
	if k := lookupKeyword(name); k != tIdent && k.class() == typeFunc && !qualified {
		return name
	}
	switch name {
	case "substring", "overlay", "position", "coalesce":
		if !qualified {
			return name
		}
	}
	return QuoteName(name)
}
