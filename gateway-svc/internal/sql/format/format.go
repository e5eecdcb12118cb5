// Package format prints syntax trees as SQL that parses to the same trees. The gateway
// uses it for stored expressions, view definitions and the output of pg_catalog functions.
package format

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// Expr returns an expression as SQL that parses to the same tree. Nested operators are
// parenthesized, as in PostgreSQL's output of stored expressions.
func Expr(x ast.Expr) string {
	var f formatter
	f.writeExpr(x)
	return f.String()
}

// FormatType returns a type's name as SQL.
func FormatType(t *ast.TypeName) string {
	var f formatter
	f.typeName(t)
	return f.String()
}

// formatter writes SQL.
type formatter struct {
	strings.Builder
	swap  Swap // if nil, nodes are written unchanged
	depth int  // the nesting depth of queries
}

func (f *formatter) add(parts ...string) {
	for _, s := range parts {
		f.WriteString(s)
	}
}

// nameList writes a comma-separated list of names.
func (f *formatter) nameList(names []string) {
	for i, n := range names {
		if i > 0 {
			f.add(", ")
		}
		f.add(sql.QuoteName(n))
	}
}

func (f *formatter) writeName(n ast.Name) {
	if n.Catalog != "" {
		f.add(sql.QuoteName(n.Catalog), ".")
	}
	if n.Schema != "" {
		f.add(sql.QuoteName(n.Schema), ".")
	}
	f.add(sql.QuoteName(n.Name))
}

// writeExprs writes a comma-separated list of expressions.
func (f *formatter) writeExprs(list []ast.Expr) {
	for i, x := range list {
		if i > 0 {
			f.add(", ")
		}
		f.writeExpr(x)
	}
}

// writeOperand writes x, in parentheses unless it is a primary expression.
func (f *formatter) writeOperand(x ast.Expr) {
	switch x := x.(type) {
	case *ast.ColumnRef, *ast.Param, *ast.Subquery, *ast.ArrayCtor, *ast.Case, *ast.Coalesce, *ast.MinMax, *ast.NullIf, *ast.Grouping, *ast.SQLValue,
		*ast.Field, *ast.RowCtor, *ast.Default, *ast.Document, *ast.DocArray, *ast.Subscript, *ast.XML:
		f.writeExpr(x)
		return
	case *ast.Literal:
		if (x.Kind != ast.IntLiteral && x.Kind != ast.NumericLiteral) || !strings.HasPrefix(x.Text, "-") {
			f.writeExpr(x)
			return
		}
	case *ast.Func:
		if x.Syntax != ast.AtTimeZoneCall && x.Syntax != ast.OverlapsCall {
			f.writeExpr(x)
			return
		}
	case *ast.Cast:
		if x.Style != ast.CastPrefix {
			f.writeExpr(x)
			return
		}
	}
	f.add("(")
	f.writeExpr(x)
	f.add(")")
}

// subscriptOperand writes the operand of a subscript or field selection.
func (f *formatter) subscriptOperand(x ast.Expr) {
	switch x.(type) {
	case *ast.ColumnRef, *ast.Param:
		f.writeExpr(x)
	case *ast.Field, *ast.Subscript:
		f.writeExpr(x)
	default:
		f.add("(")
		f.writeExpr(x)
		f.add(")")
	}
}

func operatorName(o ast.OpName) string {
	if o.Schema != "" {
		return "OPERATOR(" + sql.QuoteName(o.Schema) + "." + o.Op + ")"
	}
	return o.Op
}

func notKeyword(n bool) string {
	if n {
		return " NOT"
	}
	return ""
}

// typeName writes a type name. Types that have their own syntax are written with their SQL standard
// names.
func (f *formatter) typeName(t *ast.TypeName) {
	if t = applySwap(f, t); t.SetOf {
		f.add("SETOF ")
	}
	mods := t.Mods
	suffix := ""
	switch name := t.Name; {
	case t.PctType:
		f.add(name, "%TYPE")
	case t.Schema != "pg_catalog":
		if t.Schema != "" {
			f.add(sql.QuoteName(t.Schema), ".")
		}
		f.add(sql.QuoteName(name))
	default:
		switch name {
		case "timestamptz", "timetz":
			f.add(strings.TrimSuffix(name, "tz"))
			suffix = " with time zone"
		case "timestamp", "time":
			f.add(name)
			suffix = " without time zone"
		case "interval":
			f.add(name)
			f.add(t.Interval.String())
		default:
			if n, ok := sqlNames[name]; ok && (mods != nil || name != "bpchar" && name != "bit") { // without a length, the SQL names imply length 1
				f.add(n)
			} else {
				f.add("pg_catalog.", sql.QuoteName(name))
			}
		}
	}
	if len(mods) > 0 {
		f.add("(")
		f.writeExprs(mods)
		f.add(")")
	}
	f.add(suffix, strings.Repeat("[]", t.ArrayDims))
}

// sqlNames maps the internal names of types that have their own syntax to their SQL standard names.
var sqlNames = map[string]string{
	"int2": "smallint", "int4": "integer", "int8": "bigint", "float4": "real", "float8": "double precision",
	"bool": "boolean", "numeric": "numeric", "varchar": "character varying", "bpchar": "character", "bit": "bit",
	"varbit": "bit varying",
}

// writeLiteral writes a constant.
func (f *formatter) writeLiteral(x *ast.Literal) {
	switch x.Kind {
	case ast.NullLiteral:
		f.add("NULL")
	case ast.BoolLiteral:
		f.add(strconv.FormatBool(x.Int == 1))
	case ast.IntLiteral:
		if x.Text == "" {
			f.add(strconv.Itoa(int(x.Int)))
		}
		f.add(x.Text)
	case ast.NumericLiteral:
		f.add(x.Text)
	case ast.StringLiteral:
		f.add(sql.QuoteString(x.Text))
	case ast.BitLiteral:
		f.add("B'", x.Text, "'")
	case ast.HexLiteral:
		f.add("X'", x.Text, "'")
	}
}
