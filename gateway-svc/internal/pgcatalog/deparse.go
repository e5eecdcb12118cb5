package pgcatalog

import (
	"strconv"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// deparse renders a stored expression as PostgreSQL's ruleutils.c does, because clients compare the
// text. The result is fully parenthesized or, if pretty is set, has only the parentheses that
// PostgreSQL's pretty printing keeps. An expression with an unknown form is returned as it was
// written.
func deparse(names expr.Catalog, c *catalog.Collection, x *catalog.Expr, pretty bool) string {
	return deparser{table: c, pretty: pretty, names: names}.render(x)
}

func (d deparser) render(x *catalog.Expr) string {
	e, rest, err := expr.Decode(x.AsWritten())
	if err != nil || len(rest) > 0 {
		return x.SQL
	}
	d.atTimeZone = strings.Contains(x.SQL, " AT TIME ZONE ")
	d.collations = collationsIn(e, x.Collations)
	d.writeExpr(e, nil)
	if d.unknown {
		return x.SQL
	}
	return d.b.String()
}

// Deparse returns a stored expression as SQL, so that the planner can bind it again.
func (o *Objects) Deparse(c *catalog.Collection, x *catalog.Expr) string {
	return deparse(o, c, x, false)
}

// inParens returns an expression as it appears in CHECK (...) and WHERE. Unless pretty is set, it
// is parenthesized, except for a column, a function call or a CASE.
func inParens(s string, pretty bool) string {
	if pretty || len(s) > 0 && s[0] == '(' && isWrappedInParens(s) || isCall(s) || isName(s) || strings.HasPrefix(s, "\nCASE") {
		return s
	}
	return "(" + s + ")"
}

// isName reports whether s is a single identifier.
func isName(s string) bool {
	if len(s) > 2 && s[0] == '"' && s[len(s)-1] == '"' {
		return !strings.Contains(strings.ReplaceAll(s[1:len(s)-1], `""`, ""), `"`)
	}
	return strings.Trim(s, wordChars) == ""
}

// isWrappedInParens reports whether the parenthesis at the start of s is closed by the last
// character of s.
func isWrappedInParens(s string) bool {
	depth, quote := 0, byte(0)
	for i := 0; i < len(s); i++ {
		switch {
		case quote != 0:
			if s[i] == quote {
				quote = 0
			}
		case s[i] == '\'' || s[i] == '"':
			quote = s[i]
		case s[i] == '(':
			depth++
		case s[i] == ')':
			if depth--; depth == 0 {
				return i == len(s)-1
			}
		}
	}
	return false
}

type deparser struct {
	b          strings.Builder
	table      *catalog.Collection
	pretty     bool
	unknown    bool
	inTrigger  bool                 // columns are those of OLD and NEW
	atTimeZone bool                 // the function timezone was written as AT TIME ZONE
	collations map[expr.Expr]string // the COLLATE clauses that have not been written yet
	names      expr.Catalog         // resolves relation names; if nil, OIDs are shown
}

// group classifies expressions for deciding where parentheses are needed.
type group uint8

const (
	atom   group = iota // never needs parentheses
	arith               // + - * / %
	op                  // other operators
	test                // IS NULL and similar tests
	andOf               // AND
	orOf                // OR
	notOf               // NOT
	castOf              // a cast, which is treated like its operand
)

// stripHiddenCasts strips the casts that only remove a type modifier, which PostgreSQL does not show.
func stripHiddenCasts(e expr.Expr) expr.Expr {
	for {
		k, ok := e.(*expr.Cast)
		if !ok || k.To != k.X.Type().Bare() {
			return e
		}
		e = k.X
	}
}

func groupOf(e expr.Expr) group {
	switch e := stripHiddenCasts(e).(type) {
	case *expr.Call:
		o := operatorOf(e)
		switch {
		case o == nil:
			return atom
		case len(e.Args) == 2 && strings.Contains("+-*/%", o.Name):
			return arith
		}
		return op
	case *expr.And:
		return andOf
	case *expr.Or:
		return orOf
	case *expr.Not:
		return notOf
	case *expr.IsNull, *expr.IsBool, *expr.IsDistinct, *expr.In, *expr.Quantified:
		return test
	case *expr.Cast:
		return castOf
	}
	return atom
}

func operatorOf(e *expr.Call) *expr.Operator {
	f := expr.Lookup(e.Func)
	if f == nil || len(e.Args) == 0 || len(e.Args) > 2 {
		return nil
	}
	switch f.Name {
	case "array_append", "array_prepend", "array_cat", "starts_with", "jsonb_extract_path", "jsonb_extract_path_text",
		"json_extract_path", "json_extract_path_text":
		return nil
	}
	return expr.OperatorOf(e.Func)
}

// needsNoParens reports whether child needs no parentheses under parent in pretty text.
func needsNoParens(child, parent expr.Expr, right bool) bool {
	child = stripHiddenCasts(child)
	g := groupOf(child)
	if g == castOf {
		k := child.(*expr.Cast)
		return parent == nil || New().castCalls(k.X.Type(), k.To) || needsNoParens(k.X, child, false)
	}
	if g == atom || parent == nil {
		return true
	}
	switch child.(type) {
	case *expr.In, *expr.Quantified:
		if groupOf(parent) != atom {
			return false
		}
	}
	switch p := parent.(type) {
	case *expr.And:
		return g != orOf
	case *expr.Or:
		return true
	case *expr.Not:
		return g != andOf && g != orOf
	case *expr.Call:
		o := operatorOf(p)
		if o == nil {
			return true
		}
		if g != arith || groupOf(p) != arith {
			return false
		}
		inner := operatorOf(child.(*expr.Call)).Name
		high := strings.Contains("*/%", inner)
		if strings.Contains("+-", o.Name) {
			return high || !right
		}
		return high && !right
	case *expr.Case, *expr.Coalesce, *expr.MinMax, *expr.ArrayCtor:
		return true
	}
	return false
}

// writeExpr renders e as an operand of parent.
func (d *deparser) writeExpr(e, parent expr.Expr) { d.writeOperand(e, parent, false) }

func (d *deparser) writeOperand(e, parent expr.Expr, right bool) {
	if d.writeCollated(e, parent) || d.writeCollated(stripHiddenCasts(e), parent) {
		return
	}
	e = expr.HideSetting(stripHiddenCasts(e))
	g := groupOf(e)
	parens := g != atom && g != castOf
	if d.pretty {
		parens = !needsNoParens(e, parent, right)
	}
	if parens {
		d.b.WriteByte('(')
	}
	d.writeNode(e)
	if parens {
		d.b.WriteByte(')')
	}
}

func (d *deparser) writeList(es []expr.Expr, parent expr.Expr, between string) {
	for i, e := range es {
		if i > 0 {
			d.b.WriteString(between)
		}
		d.writeExpr(e, parent)
	}
}

func (d *deparser) writeNode(e expr.Expr) {
	if d.ofUserType(e) {
		return
	}
	switch e := e.(type) {
	case *expr.Const:
		d.writeConstant(e)
	case *expr.Column:
		if d.inTrigger {
			d.b.WriteString(triggerColumn(d.table, e.Index))
		} else {
			d.b.WriteString(expr.QuoteIdent(columnName(d.table, int64(e.Index))))
		}
	case *expr.Call:
		d.writeCall(e)
	case *expr.And:
		d.writeList(e.Args, e, " AND ")
	case *expr.Or:
		d.writeList(e.Args, e, " OR ")
	case *expr.Not:
		d.b.WriteString("NOT ")
		d.writeExpr(e.X, e)
	case *expr.IsNull:
		d.writeExpr(e.X, e)
		d.writeIs(e.Negate, "NULL")
	case *expr.IsBool:
		want := "UNKNOWN"
		if !e.Want.IsNull() {
			want = strings.ToUpper(strconv.FormatBool(e.Want.Bool()))
		}
		d.writeExpr(e.X, e)
		d.writeIs(e.Negate, want)
	case *expr.Cast:
		d.writeCast(e)
	case *expr.In:
		d.writeIn(e)
	case *expr.Coalesce:
		d.writeFunction("COALESCE", e.Args, e)
	case *expr.MinMax:
		if e.Greatest {
			d.writeFunction("GREATEST", e.Args, e)
		} else {
			d.writeFunction("LEAST", e.Args, e)
		}
	case *expr.ArrayCtor:
		d.b.WriteString("ARRAY[")
		d.writeList(e.Elems, e, ", ")
		d.b.WriteString("]")
	default:
		d.writeSpecialForm(e)
	}
}

// writeIn renders IN as a comparison with an array. If the operand is a varchar, PostgreSQL types the
// literals as varchar and casts the array to text[].
func (d *deparser) writeIn(e *expr.In) {
	d.writeExpr(e.X, e)
	if e.Negate {
		d.b.WriteString(" <> ALL (")
	} else {
		d.b.WriteString(" = ANY (")
	}
	var varchars []expr.Expr
	if k, ok := e.X.(*expr.Cast); ok && !k.Explicit && k.X.Type().Kind == value.Varchar && k.To.Kind == value.Text {
		for _, x := range e.List {
			if l, ok := x.(*expr.Const); ok {
				varchars = append(varchars, &expr.Const{Value: l.Value, Typ: value.Of(value.Varchar)})
			}
		}
	}
	if len(varchars) == len(e.List) {
		d.writeCast(&expr.Cast{X: &expr.ArrayCtor{Elems: varchars}, To: value.ArrayOf(value.Text)})
	} else {
		d.writeNode(&expr.ArrayCtor{Elems: e.List})
	}
	d.b.WriteByte(')')
}

func (d *deparser) writeIs(negate bool, what string) {
	d.b.WriteString(" IS ")
	if negate {
		d.b.WriteString("NOT ")
	}
	d.b.WriteString(what)
}

func (d *deparser) writeFunction(name string, args []expr.Expr, parent expr.Expr) {
	d.b.WriteString(name + "(")
	d.writeList(args, parent, ", ")
	d.b.WriteString(")")
}

func (d *deparser) writeCall(e *expr.Call) {
	if e.Invoke != nil {
		d.writeInvoke(e)
		return
	}
	if o := operatorOf(e); o != nil {
		if len(e.Args) == 2 {
			d.writeExpr(e.Args[0], e)
			d.b.WriteByte(' ')
		}
		d.b.WriteString(d.operatorName(o) + " ")
		d.writeOperand(e.Args[len(e.Args)-1], e, true)
		return
	}
	f := expr.Lookup(e.Func)
	if f == nil {
		d.unknown = true
		return
	}
	if d.atTimeZone && f.Name == "timezone" && len(e.Args) == 2 {
		d.b.WriteByte('(')
		d.writeExpr(e.Args[1], &expr.IsNull{}) // as under IS NULL, any operator needs parentheses
		d.b.WriteString(" AT TIME ZONE ")
		d.writeExpr(e.Args[0], &expr.IsNull{})
		d.b.WriteByte(')')
		return
	}
	d.plainCall(f, e)
}

// typeName returns the name of a type in a cast. The SQL names character and bit imply a length of
// 1, so these types use their catalog names if they have no length.
func (d *deparser) typeName(t value.Type) string {
	switch {
	case t.Ref != 0 && d.names != nil:
		return d.names.RegName(value.Regtype, t.OID())
	case t.Kind == value.Array && t.Elem != value.Null:
		return d.typeName(t.ElemType()) + "[]"
	case t.Kind.IsVector():
		if o, ok := d.names.(*Objects); ok {
			return o.builtInTypeName(t)
		}
	case t.Mod != 0:
	case t.Kind == value.Bpchar:
		return "bpchar"
	case t.Kind == value.Bit:
		return `"bit"`
	}
	return value.FormatType(t)
}

func (d *deparser) writeCast(e *expr.Cast) {
	if k, ok := e.X.(*expr.Const); ok && k.Typ.Kind == value.Unknown && !k.Value.IsNull() {
		d.b.WriteString(quoteLiteral(k.Value.Str()) + "::" + d.typeName(e.To))
		return
	}
	if d.pretty {
		d.writeExpr(e.X, e)
	} else {
		d.b.WriteByte('(')
		d.writeExpr(e.X, e)
		d.b.WriteByte(')')
	}
	d.b.WriteString("::" + d.typeName(e.To))
}

// quoteLiteral quotes a string. Backslashes are not escaped.
func quoteLiteral(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// writeConstant renders a constant. It adds a cast except for plain numbers and booleans.
func (d *deparser) writeConstant(e *expr.Const) {
	name := d.typeName(e.Typ)
	if e.Value.IsNull() {
		d.b.WriteString("NULL::" + name)
		return
	}
	s := value.TextOf(e.Value, d.env())
	switch e.Typ.Kind {
	case value.Regclass:
		if d.names != nil {
			if n := d.names.RegName(value.Regclass, uint32(e.Value.Int())); n != "" {
				s = n
			}
		}
	case value.Bool:
		d.b.WriteString(strconv.FormatBool(e.Value.Bool()))
		return
	case value.Int4:
		if s[0] != '-' {
			d.b.WriteString(s)
			return
		}
	case value.Numeric, value.Int2, value.Int8, value.Float4, value.Float8:
		digits := strings.Trim(s, "0123456789") == ""
		switch {
		case e.Typ.Kind == value.Numeric && strings.Contains(s, ".") && s[0] != '-':
			d.b.WriteString(s)
			return
		case digits && len(s) < 10 || e.Typ.Kind != value.Numeric && strings.Trim(s, "0123456789.") == "" && !digits:
			// The constant was written as an integer or decimal literal and then cast.
			if !d.pretty {
				s = "(" + s + ")"
			}
			d.b.WriteString(s + "::" + name)
			return
		}
	case value.Unknown, value.JSON, value.Record:
		d.unknown = d.unknown || e.Typ.Ref == 0
	}
	d.b.WriteString(quoteLiteral(s) + "::" + name)
}
