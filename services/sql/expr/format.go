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
	p.writeExpr(e)
	return p.b.String()
}

type printer struct {
	b     strings.Builder
	depth int
}

func (p *printer) writeList(es []Expr) { p.writeJoined(es, ", ") }

func (p *printer) writeJoined(es []Expr, sep string) {
	for i, e := range es {
		if i > 0 {
			p.b.WriteString(sep)
		}
		p.writeExpr(e)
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

func (p *printer) writeExpr(e Expr) {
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
		p.writeConst(e)
	case *Column:
		p.b.WriteString(columnName(e.Name, e.Index))
	case *Param:
		p.printf("$%d", e.Index+1)
	case *OuterRef:
		p.b.WriteString(columnName(e.Name, e.Index))
	case *Call:
		p.writeCall(e)
	case *And:
		p.b.WriteString("(")
		p.writeJoined(e.Args, " AND ")
		p.b.WriteString(")")
	case *Or:
		p.b.WriteString("(")
		p.writeJoined(e.Args, " OR ")
		p.b.WriteString(")")
	case *Not:
		p.b.WriteString("(NOT ")
		p.writeExpr(e.X)
		p.b.WriteString(")")
	case *IsNull:
		p.writePostfix(e.X, "IS", e.Negate, "NULL")
	case *IsBool:
		want := "UNKNOWN"
		if !e.Want.IsNull() {
			want = strings.ToUpper(strconv.FormatBool(e.Want.Bool()))
		}
		p.writePostfix(e.X, "IS", e.Negate, want)
	case *IsDistinct:
		p.b.WriteString("(")
		p.writeExpr(e.L)
		if e.Negate {
			p.b.WriteString(" IS NOT DISTINCT FROM ")
		} else {
			p.b.WriteString(" IS DISTINCT FROM ")
		}
		p.writeExpr(e.R)
		p.b.WriteString(")")
	case *Case:
		p.b.WriteString("CASE")
		for _, w := range e.Whens {
			p.b.WriteString(" WHEN ")
			p.writeExpr(w.Cond)
			p.b.WriteString(" THEN ")
			p.writeExpr(w.Then)
		}
		if e.Else != nil {
			p.b.WriteString(" ELSE ")
			p.writeExpr(e.Else)
		}
		p.b.WriteString(" END")
	default:
		p.otherExpr(e)
	}
}

func (p *printer) writePostfix(x Expr, is string, negate bool, what string) {
	p.b.WriteString("(")
	p.writeExpr(x)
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
		p.writeExpr(e.X)
		p.b.WriteString(")::" + value.FormatType(e.To))
	case *In:
		p.b.WriteString("(")
		p.writeExpr(e.X)
		if e.Negate {
			p.b.WriteString(" NOT")
		}
		p.b.WriteString(" IN (")
		p.writeList(e.List)
		p.b.WriteString("))")
	case *Quantified:
		p.b.WriteString("(")
		p.writeExpr(e.X)
		quantifier := "ANY"
		if e.All {
			quantifier = "ALL"
		}
		p.printf(" %s %s (", operatorName(e.Op), quantifier)
		p.writeExpr(e.Array)
		p.b.WriteString("))")
	case *Coalesce:
		p.writeFunction("COALESCE", e.Args)
	case *MinMax:
		if e.Greatest {
			p.writeFunction("GREATEST", e.Args)
		} else {
			p.writeFunction("LEAST", e.Args)
		}
	case *ArrayCtor:
		p.b.WriteString("ARRAY[")
		p.writeList(e.Elems)
		p.b.WriteString("]")
	case *RowCtor:
		p.writeFunction("ROW", e.Fields)
	case *Field:
		p.b.WriteString("(")
		p.writeExpr(e.X)
		p.printf(").f%d", e.Index+1)
	case *Subscript:
		p.writeExpr(e.X)
		for _, x := range e.Index {
			p.b.WriteString("[")
			p.writeExpr(x.Lower)
			if x.Slice {
				p.b.WriteString(":")
			}
			p.writeExpr(x.Upper)
			p.b.WriteString("]")
		}
	case *Subquery:
		p.writeSubquery(e)
	}
}

func (p *printer) writeFunction(name string, args []Expr) {
	p.b.WriteString(name + "(")
	p.writeList(args)
	p.b.WriteString(")")
}

func (p *printer) writeSubquery(e *Subquery) {
	name := fmt.Sprintf("SubPlan %d", e.ID)
	if e.Negate {
		p.b.WriteString("NOT ")
	}
	switch e.Kind {
	case Exists:
		p.b.WriteString("EXISTS(" + name + ")")
	case InAny, InAll:
		p.b.WriteString("(")
		p.writeList(e.Left)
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

func (p *printer) writeCall(e *Call) {
	f := Lookup(e.Func)
	if f == nil {
		p.writeFunction(fmt.Sprintf("function %d", e.Func), e.Args)
		return
	}
	if e.Invoke != nil {
		p.writeFunction(e.Invoke.Name, e.Args)
		return
	}
	op := OperatorOf(e.Func)
	if op == nil || !isOperatorFunc(f) {
		p.writeFunction(f.Name, e.Args)
		return
	}
	p.b.WriteString("(")
	if len(e.Args) == 2 {
		p.writeExpr(e.Args[0])
		p.b.WriteString(" ")
	}
	p.b.WriteString(op.Name + " ")
	p.writeExpr(e.Args[len(e.Args)-1])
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

// writeConst prints int4 and boolean values bare. Other values are quoted and followed by a cast,
// unless their type is unknown.
func (p *printer) writeConst(e *Const) {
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
