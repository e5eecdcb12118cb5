package planner

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// A statement can refer to a field of a schemaless document as if it were a column. Such a name
// means doc -> 'name', which is a jsonb value. If it is cast, or used with another operand, it is
// converted through text to the type of that cast or operand. Conditions such as name = 'Bob' and
// age > 30 therefore work as expected.
//
// jsonOps lists the operators whose operands are not converted.

var jsonOps = map[string]bool{"->": true, "->>": true, "#>": true, "#>>": true, "@>": true, "<@": true, "?": true, "?|": true, "?&": true, "||": true, "#-": true, "@?": true, "@@": true}

// fieldOf returns the expression x -> 'name'.
func (b *binder) fieldOf(x expr.Expr, name string, offset int) expr.Expr {
	e, err := b.resolveOperator("->", x, &expr.Const{Value: value.NewText(name), Typ: textType}, -1)
	if err != nil {
		return x
	}
	return e
}

// docPath returns x as a call of -> if x is a document field that was referenced like a column.
// Otherwise it returns nil.
func docPath(x expr.Expr) *expr.Call {
	c, ok := x.(*expr.Call)
	if !ok || len(c.Args) != 2 || c.Typ.Kind != value.JSONB || c.Args[0].Type().Kind != value.JSONB {
		return nil
	}
	if k, ok := c.Args[1].(*expr.Const); !ok || k.Typ.Kind != value.Text {
		return nil
	}
	if op := expr.OperatorOf(c.Func); op == nil || op.Name != "->" {
		return nil
	}
	if !isDocField(c) {
		return nil
	}
	return c
}

func isDocField(c *expr.Call) bool {
	col, ok := c.Args[0].(*expr.Column)
	return ok && lastPart(col.Name) == "doc" && c.Pos == docPos
}

// docPos is the position of a field that was referenced like a column. An explicit -> has the
// position of the operator instead.
const docPos = 0

// docAs converts a document field to type t, through text. It returns other expressions unchanged.
func (b *binder) docAs(x expr.Expr, t value.Type) expr.Expr {
	c := docPath(x)
	if c == nil || t.Kind == value.JSONB || t.Kind == value.JSON {
		return x
	}
	text, err := b.resolveOperator("->>", c.Args[0], c.Args[1], -1)
	if err != nil {
		return x
	}
	switch t.Kind {
	case value.Unknown, value.Null, value.Text:
		return text
	}
	out, err := expr.Coerce(text, t.Bare(), expr.Explicit, 0)
	if err != nil {
		return x
	}
	return out
}

// docOperands converts the operands of a binary operator that are document fields.
func (b *binder) docOperands(op string, l, r expr.Expr) (expr.Expr, expr.Expr) {
	ld, rd := docPath(l) != nil, docPath(r) != nil
	if !ld && !rd || jsonOps[op] {
		return l, r
	}
	other := func(x expr.Expr) value.Type {
		t := x.Type()
		switch t.Kind {
		case value.Int2, value.Int4, value.Int8:
			// Use numeric, so that a field with a fraction is not an error.
			return value.Of(value.Numeric)
		}
		return t
	}
	switch {
	case ld && rd:
		switch op {
		case "+", "-", "*", "/", "%", "^":
			n := value.Of(value.Numeric)
			return b.docAs(l, n), b.docAs(r, n)
		case "~~", "!~~", "~~*", "!~~*", "~", "!~", "~*", "!~*":
			return b.docAs(l, textType), b.docAs(r, textType)
		}
	case ld:
		return b.docAs(l, other(r)), r
	case rd:
		return l, b.docAs(r, other(l))
	}
	return l, r
}

// bindDocument binds a document literal { name: value, ... } as a jsonb value.
func (b *binder) bindDocument(s *scope, e *ast.Document) (expr.Expr, error) {
	var args []expr.Expr
	seen := map[string]bool{}
	for i := range e.Fields {
		f := &e.Fields[i]
		if seen[f.Name] {
			return nil, b.errorf(f.Pos(), dberr.DuplicateColumn, "field \"%s\" specified more than once", f.Name)
		}
		seen[f.Name] = true
		x, err := b.docValue(s, f.Value)
		if err != nil {
			return nil, err
		}
		args = append(args, &expr.Const{Value: value.NewText(f.Name), Typ: textType}, x)
	}
	return b.implicitCall("jsonb_build_object", args, e.Pos())
}

func (b *binder) docArray(s *scope, e *ast.DocArray) (expr.Expr, error) {
	var args []expr.Expr
	for _, el := range e.Elems {
		x, err := b.docValue(s, el)
		if err != nil {
			return nil, err
		}
		args = append(args, x)
	}
	return b.implicitCall("jsonb_build_array", args, e.Pos())
}

// docValue binds a value within a document.
func (b *binder) docValue(s *scope, e ast.Expr) (expr.Expr, error) {
	x, err := b.bindExpr(s, e)
	if err != nil {
		return nil, err
	}
	return b.defaultToText(x, startOffset(e))
}
