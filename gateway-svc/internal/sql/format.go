package sql

import (
	"strconv"
	"strings"
)

// Format returns an expression as SQL that parses to the same tree. Operators
// within operators stand in parentheses, as PostgreSQL shows stored expressions.
func Format(x Expr) string {
	var f formatter
	f.expr(x)
	return f.String()
}

// FormatType returns a type's name as SQL.
func FormatType(t *TypeName) string {
	var f formatter
	f.typeName(t)
	return f.String()
}

// QuoteName returns a name as SQL: quoted where it has to be.
func QuoteName(name string) string {
	plain := name != "" && (name[0] >= 'a' && name[0] <= 'z' || name[0] == '_')
	for i := 0; i < len(name) && plain; i++ {
		b := name[i]
		plain = b >= 'a' && b <= 'z' || b >= '0' && b <= '9' || b == '_'
	}
	if plain {
		if k := lookupKeyword(name); k == tIdent || k.class() == unreserved {
			return name
		}
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// QuoteString returns a string literal as SQL.
func QuoteString(s string) string {
	q := "'" + strings.ReplaceAll(s, "'", "''") + "'"
	if strings.IndexByte(s, '\\') >= 0 {
		return "E" + strings.ReplaceAll(q, `\`, `\\`)
	}
	return q
}

// formatter writes SQL.
type formatter struct {
	strings.Builder
	swap  Swap // nil: nodes are written as they are
	depth int  // of queries
}

func (f *formatter) add(parts ...string) {
	for _, s := range parts {
		f.WriteString(s)
	}
}

// nameList writes a, b.
func (f *formatter) nameList(names []string) {
	for i, n := range names {
		if i > 0 {
			f.add(", ")
		}
		f.add(QuoteName(n))
	}
}

func (f *formatter) name(n Name) {
	if n.Catalog != "" {
		f.add(QuoteName(n.Catalog), ".")
	}
	if n.Schema != "" {
		f.add(QuoteName(n.Schema), ".")
	}
	f.add(QuoteName(n.Name))
}

// exprs writes a, b.
func (f *formatter) exprs(list []Expr) {
	for i, x := range list {
		if i > 0 {
			f.add(", ")
		}
		f.expr(x)
	}
}

// operand writes x, in parentheses unless it is a primary.
func (f *formatter) operand(x Expr) {
	switch x := x.(type) {
	case *ColumnRef, *Param, *Subquery, *ArrayCtor, *Case, *Coalesce, *MinMax, *NullIf, *Grouping, *SQLValue,
		*Field, *RowCtor, *Default, *Document, *DocArray, *Subscript, *XML:
		f.expr(x)
		return
	case *Literal:
		if (x.Kind != IntLiteral && x.Kind != NumericLiteral) || !strings.HasPrefix(x.Text, "-") {
			f.expr(x)
			return
		}
	case *Func:
		if x.Syntax != AtTimeZoneCall && x.Syntax != OverlapsCall {
			f.expr(x)
			return
		}
	case *Cast:
		if x.Style != CastPrefix {
			f.expr(x)
			return
		}
	}
	f.add("(")
	f.expr(x)
	f.add(")")
}

// base writes what subscripts and fields are taken of.
func (f *formatter) base(x Expr) {
	switch x.(type) {
	case *ColumnRef, *Param:
		f.expr(x)
	case *Field, *Subscript:
		f.expr(x)
	default:
		f.add("(")
		f.expr(x)
		f.add(")")
	}
}

func (o OpName) format() string {
	if o.Schema != "" {
		return "OPERATOR(" + QuoteName(o.Schema) + "." + o.Op + ")"
	}
	return o.Op
}

func not(n bool) string {
	if n {
		return " NOT"
	}
	return ""
}

// typeName writes a type; the grammar's own ones by their SQL names.
func (f *formatter) typeName(t *TypeName) {
	if t = swapped(f, t); t.SetOf {
		f.add("SETOF ")
	}
	mods := t.Mods
	suffix := ""
	switch name := t.Name; {
	case t.PctType:
		f.add(name, "%TYPE")
	case t.Schema != "pg_catalog":
		if t.Schema != "" {
			f.add(QuoteName(t.Schema), ".")
		}
		f.add(QuoteName(name))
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
			if n, ok := sqlNames[name]; ok && (mods != nil || name != "bpchar" && name != "bit") { // alone they have length 1
				f.add(n)
			} else {
				f.add("pg_catalog.", QuoteName(name))
			}
		}
	}
	if len(mods) > 0 {
		f.add("(")
		f.exprs(mods)
		f.add(")")
	}
	f.add(suffix, strings.Repeat("[]", t.ArrayDims))
}

// sqlNames are SQL's names of types that the grammar has of its own.
var sqlNames = map[string]string{
	"int2": "smallint", "int4": "integer", "int8": "bigint", "float4": "real", "float8": "double precision",
	"bool": "boolean", "numeric": "numeric", "varchar": "character varying", "bpchar": "character", "bit": "bit",
	"varbit": "bit varying",
}

// String returns the fields as they follow INTERVAL, with a blank before them.
func (m IntervalFields) String() string {
	units := [...]struct {
		mask IntervalFields
		word string
	}{{IntervalYear, "year"}, {IntervalMonth, "month"}, {IntervalDay, "day"}, {IntervalHour, "hour"},
		{IntervalMinute, "minute"}, {IntervalSecond, "second"}}
	first, last := "", ""
	for _, u := range units {
		if m&u.mask != 0 {
			if first == "" {
				first = u.word
			}
			last = u.word
		}
	}
	switch {
	case first == "":
		return ""
	case first == last:
		return " " + first
	}
	return " " + first + " to " + last
}

// literal writes a constant.
func (f *formatter) literal(x *Literal) {
	switch x.Kind {
	case NullLiteral:
		f.add("NULL")
	case BoolLiteral:
		f.add(strconv.FormatBool(x.Int == 1))
	case IntLiteral:
		if x.Text == "" {
			f.add(strconv.Itoa(int(x.Int)))
		}
		f.add(x.Text)
	case NumericLiteral:
		f.add(x.Text)
	case StringLiteral:
		f.add(QuoteString(x.Text))
	case BitLiteral:
		f.add("B'", x.Text, "'")
	case HexLiteral:
		f.add("X'", x.Text, "'")
	}
}
