package expr

import (
	"fmt"
	"strconv"
	"strings"

	"nodedb.internal/services/sql/value"
)

// Format renders e as readable SQL for EXPLAIN and error messages. The result is not guaranteed to
// parse.
func Format(e Expr) string {
	var p printer
	p.expr(e)
	return p.b.String()
}

type printer struct {
	b     strings.Builder
	depth int
}

func (p *printer) list(es []Expr) { p.join(es, ", ") }

func (p *printer) join(es []Expr, sep string) {
	for i, e := range es {
		if i > 0 {
			p.b.WriteString(sep)
		}
		p.expr(e)
	}
}

func (p *printer) printf(format string, args ...any) { fmt.Fprintf(&p.b, format, args...) }

// columnName returns the column's name, or its index if it has no name.
func columnName(name string, index int) string {
	if name != "" {
		return name
	}
	return "#" + strconv.Itoa(index)
}

func (p *printer) expr(e Expr) {
	// Very deep or long expressions are elided, because they would be unreadable.
	if p.depth > 200 || p.b.Len() > 1<<16 {
		p.b.WriteString("...")
		return
	}
	p.depth++
	defer func() { p.depth-- }()
	switch e := e.(type) {
	case nil:
	case *Const:
		p.constant(e)
	case *Column:
		p.b.WriteString(columnName(e.Name, e.Index))
	case *Param:
		p.printf("$%d", e.Index+1)
	case *OuterRef:
		p.b.WriteString(columnName(e.Name, e.Index))
	case *Call:
		p.call(e)
	case *And:
		p.b.WriteString("(")
		p.join(e.Args, " AND ")
		p.b.WriteString(")")
	case *Or:
		p.b.WriteString("(")
		p.join(e.Args, " OR ")
		p.b.WriteString(")")
	case *Not:
		p.b.WriteString("(NOT ")
		p.expr(e.X)
		p.b.WriteString(")")
	case *IsNull:
		p.postfix(e.X, "IS", e.Negate, "NULL")
	case *IsBool:
		want := "UNKNOWN"
		if !e.Want.IsNull() {
			want = strings.ToUpper(strconv.FormatBool(e.Want.Bool()))
		}
		p.postfix(e.X, "IS", e.Negate, want)
	case *IsDistinct:
		p.b.WriteString("(")
		p.expr(e.L)
		if e.Negate {
			p.b.WriteString(" IS NOT DISTINCT FROM ")
		} else {
			p.b.WriteString(" IS DISTINCT FROM ")
		}
		p.expr(e.R)
		p.b.WriteString(")")
	case *Case:
		p.b.WriteString("CASE")
		for _, w := range e.Whens {
			p.b.WriteString(" WHEN ")
			p.expr(w.Cond)
			p.b.WriteString(" THEN ")
			p.expr(w.Then)
		}
		if e.Else != nil {
			p.b.WriteString(" ELSE ")
			p.expr(e.Else)
		}
		p.b.WriteString(" END")
	default:
		p.otherExpr(e)
	}
}

func (p *printer) postfix(x Expr, is string, negate bool, what string) {
	p.b.WriteString("(")
	p.expr(x)
	p.b.WriteString(" " + is)
	if negate {
		p.b.WriteString(" NOT")
	}
	p.b.WriteString(" " + what + ")")
}

func (p *printer) otherExpr(e Expr) {
	switch e := e.(type) {
	case *Cast:
		p.b.WriteString("(")
		p.expr(e.X)
		p.b.WriteString(")::" + value.FormatType(e.To))
	case *In:
		p.b.WriteString("(")
		p.expr(e.X)
		if e.Negate {
			p.b.WriteString(" NOT")
		}
		p.b.WriteString(" IN (")
		p.list(e.List)
		p.b.WriteString("))")
	case *Quantified:
		p.b.WriteString("(")
		p.expr(e.X)
		quantifier := "ANY"
		if e.All {
			quantifier = "ALL"
		}
		p.printf(" %s %s (", operatorName(e.Op), quantifier)
		p.expr(e.Array)
		p.b.WriteString("))")
	case *Coalesce:
		p.function("COALESCE", e.Args)
	case *MinMax:
		if e.Greatest {
			p.function("GREATEST", e.Args)
		} else {
			p.function("LEAST", e.Args)
		}
	case *ArrayCtor:
		p.b.WriteString("ARRAY[")
		p.list(e.Elems)
		p.b.WriteString("]")
	case *RowCtor:
		p.function("ROW", e.Fields)
	case *Field:
		p.b.WriteString("(")
		p.expr(e.X)
		p.printf(").f%d", e.Index+1)
	case *Subscript:
		p.expr(e.X)
		for _, x := range e.Index {
			p.b.WriteString("[")
			p.expr(x.Lower)
			if x.Slice {
				p.b.WriteString(":")
			}
			p.expr(x.Upper)
			p.b.WriteString("]")
		}
	case *Subquery:
		p.subquery(e)
	}
}

func (p *printer) function(name string, args []Expr) {
	p.b.WriteString(name + "(")
	p.list(args)
	p.b.WriteString(")")
}

func (p *printer) subquery(e *Subquery) {
	name := fmt.Sprintf("SubPlan %d", e.ID)
	if e.Negate {
		p.b.WriteString("NOT ")
	}
	switch e.Kind {
	case Exists:
		p.b.WriteString("EXISTS(" + name + ")")
	case InAny, InAll:
		p.b.WriteString("(")
		p.list(e.Left)
		op := "="
		if len(e.Ops) > 0 {
			op = operatorName(e.Ops[0])
		}
		quantifier := "ANY"
		if e.Kind == InAll {
			quantifier = "ALL"
		}
		p.printf(" %s %s (%s))", op, quantifier, name)
	case ArrayOfQ:
		p.b.WriteString("ARRAY(" + name + ")")
	default:
		p.b.WriteString("(" + name + ")")
	}
}

func operatorName(id FuncID) string {
	if op := OperatorOf(id); op != nil {
		return op.Name
	}
	if f := Lookup(id); f != nil {
		return f.Name
	}
	return "?"
}

func (p *printer) call(e *Call) {
	f := Lookup(e.Func)
	if f == nil {
		p.function(fmt.Sprintf("function %d", e.Func), e.Args)
		return
	}
	op := OperatorOf(e.Func)
	if op == nil || !isOperatorFunc(f) {
		p.function(f.Name, e.Args)
		return
	}
	p.b.WriteString("(")
	if len(e.Args) == 2 {
		p.expr(e.Args[0])
		p.b.WriteString(" ")
	}
	p.b.WriteString(op.Name + " ")
	p.expr(e.Args[len(e.Args)-1])
	p.b.WriteString(")")
}

// isOperatorFunc reports whether a call of f is printed as an operator. Functions that users also
// call by name are printed by name.
func isOperatorFunc(f *Overload) bool {
	switch f.Name {
	case "array_append", "array_prepend", "array_cat", "starts_with", "jsonb_extract_path", "jsonb_extract_path_text",
		"json_extract_path", "json_extract_path_text":
		return false
	}
	return true
}

// constant prints int4 and boolean values bare. Other values are quoted and followed by a cast,
// unless their type is unknown.
func (p *printer) constant(e *Const) {
	if e.Value.IsNull() {
		p.b.WriteString("NULL")
		if !isUnknown(e.Typ) && e.Typ.Kind != value.Text {
			p.b.WriteString("::" + value.FormatType(e.Typ))
		}
		return
	}
	s := value.TextOf(e.Value, nil)
	switch e.Typ.Kind {
	case value.Bool:
		p.b.WriteString(strconv.FormatBool(e.Value.Bool()))
		return
	case value.Int4:
		p.b.WriteString(s)
		return
	}
	p.b.WriteString("'" + strings.ReplaceAll(s, "'", "''") + "'")
	if e.Typ.Kind != value.Unknown {
		p.b.WriteString("::" + value.FormatType(e.Typ))
	}
}
