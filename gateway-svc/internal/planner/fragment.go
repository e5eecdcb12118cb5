package planner

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// This file plans the expressions, statements, types and casts in the body of a routine.

// PlanFragment plans the query of a routine, whose syntax tree is stmt. c.Variables must be set.
func PlanFragment(c *Context, q *interp.Query, stmt ast.Stmt) (*physical.Prepared, error) {
	query, isQuery := stmt.(*ast.Select)
	switch {
	case !isQuery:
		return Plan(c, q.Text, stmt, nil)
	case q.Partial != nil:
		return planPartialAssignment(c, q)
	}
	if e := syntax.OnlyExpr(query); e != nil && q.SQL != nil && q.SQL.Form != syntax.Statement {
		// Binding fails for aggregates and set-returning functions, which need the whole query.
		b := newBinder(c, q.Text)
		if x, err := b.bindExpr(&scope{clause: clauseSelect}, e); err == nil {
			return b.planScalar(x, startOffset(e))
		}
	}
	if q.Limit > 0 && query.Limit == nil { // The rows after the limit must not be locked or evaluated.
		limited := *query
		limited.Limit = &ast.Literal{At: -1, Kind: ast.IntLiteral, Int: int32(q.Limit), Text: strconv.Itoa(q.Limit)}
		query = &limited
	}
	return Plan(c, q.Text, query, nil)
}

// planScalar returns a plan with one row and one column. It also compiles x by itself, unless it has
// a subquery.
func (b *binder) planScalar(x expr.Expr, offset int) (*physical.Prepared, error) {
	x, err := b.defaultToText(x, offset)
	if err != nil {
		return nil, err
	}
	p := &physical.Prepared{}
	if len(b.opt.Subqueries) == 0 {
		if p.Scalar, p.Integer, err = b.compileOverVariables(x); err != nil {
			return nil, err
		}
	}
	row := &logical.Project{Input: logical.OneRow{}, Exprs: []expr.Expr{x}, Out: []logical.Column{b.opt.NewColumn("?column?", x.Type())}}
	if err := b.planResult(p, row); err != nil {
		return nil, err
	}
	return b.finishPlan(p)
}

// compileOverVariables compiles x so that its parameters are the routine's variables by slot.
func (b *binder) compileOverVariables(x expr.Expr) (expr.Func, expr.IntegerFunc, error) {
	x, err := expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		p, ok := x.(*expr.Param)
		if !ok {
			return x, nil
		}
		ref := b.variables.refs[p.Index]
		if ref.Field < 0 {
			return &expr.Param{Index: ref.Slot, Typ: p.Typ}, nil
		}
		return &expr.Field{X: &expr.Param{Index: ref.Slot, Typ: b.Variables.Types[ref.Slot].Type}, Index: ref.Field, Typ: p.Typ}, nil
	})
	if err != nil {
		return nil, nil, err
	}
	f, err := expr.Compile(x)
	if err != nil {
		return nil, nil, err
	}
	return f, expr.CompileInteger(x), nil
}

// planPartialAssignment plans the new value of a variable of which a statement assigns one element
// or field.
func planPartialAssignment(c *Context, q *interp.Query) (*physical.Prepared, error) {
	path, query, err := q.SQL.ParseAssignment()
	if err != nil {
		return nil, err
	}
	b, s := newBinder(c, q.Text), &scope{clause: clauseSelect}
	e := syntax.OnlyExpr(query)
	if e == nil {
		e = &ast.Subquery{At: query.At, Query: query}
	}
	base, err := b.bindTarget(*q.Partial)
	if err != nil {
		return nil, err
	}
	x, err := b.bindExpr(s, e)
	if err == nil {
		x, err = b.replacePart(s, q.Partial.Var.Name, base, path, x, startOffset(e))
	}
	if err != nil {
		return nil, err
	}
	return b.planScalar(x, 0)
}

// replacePart returns base with the part at path replaced by x.
func (b *binder) replacePart(s *scope, name string, base expr.Expr, path []ast.PathStep, x expr.Expr, at int) (_ expr.Expr, err error) {
	if err := b.enterNesting(at); err != nil {
		return nil, err
	}
	defer b.leaveNesting()
	col := &catalog.Column{Name: name, Type: base.Type()}
	switch t := col.Type; {
	case len(path) == 0:
		return b.coerceInRoutine(x, t, at)
	case path[0].Index == nil && !isComposite(t):
		return nil, b.errorf(0, dberr.DatatypeMismatch, "cannot assign to field \"%s\" of column \"%s\" because its type %s is not a composite type",
			path[0].Field, name, value.FormatType(t))
	case path[0].Index == nil:
		if row := b.fieldsOf(base); slices.Contains(row.Names, path[0].Field) {
			if x, err = b.replacePart(s, path[0].Field, row.Fields[slices.Index(row.Names, path[0].Field)], path[1:], x, at); err != nil {
				return nil, err
			}
		}
		return b.withField(name, base, path[:1], x, at, 0)
	case t.Kind == value.JSONB:
		set, err := b.assignPath(s, []assignment{{col: col, x: base}}, nil, col, path, x, at, 0)
		if err != nil {
			return nil, err
		}
		return set[0].x, nil
	case t.Kind != value.Array:
		return nil, b.errorf(0, dberr.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", value.FormatType(t))
	}
	n := slices.IndexFunc(path, func(p ast.PathStep) bool { return p.Index == nil })
	if n < 0 {
		n = len(path)
	}
	if !elementPath(path[:n]) {
		return nil, b.unsupportedError(0, "assignment to a slice of an array is not supported")
	}
	element := &expr.Subscript{X: base, Typ: col.Type.ElemType()}
	for i := 0; i < n && n < len(path); i++ { // The other fields keep the values of the old element.
		index, err := b.bindExpr(s, path[i].Index.Upper)
		if err == nil {
			index, err = b.coerce(index, int4Type, expr.Assignment, at)
		}
		if err != nil {
			return nil, err
		}
		element.Index = append(element.Index, expr.SubscriptIndex{Upper: index})
	}
	if x, err = b.replacePart(s, name, element, path[n:], x, at); err != nil {
		return nil, err
	}
	return b.assignElement(s, col, base, path[:n], x, at)
}

// coerceInRoutine converts x as PL/pgSQL does: with an assignment cast, or else through text.
func (b *binder) coerceInRoutine(x expr.Expr, to value.Type, offset int) (_ expr.Expr, err error) {
	if !expr.CanCast(x.Type(), to, expr.Assignment) {
		if x, err = b.coerce(x, textType, expr.Explicit, offset); err != nil {
			return nil, err
		}
		if x, err = b.coerce(x, to.Bare(), expr.Explicit, offset); err != nil {
			return nil, err
		}
	}
	return b.coerce(x, to, expr.Assignment, offset)
}

// CompileCast returns a function that converts its parameter $1 for an assignment in a routine.
func CompileCast(c *Context, from value.Type, to *interp.Type) (expr.Func, error) {
	b := newBinder(c, "")
	x, err := b.coerceInRoutine(&expr.Param{Typ: from}, to.Type, -1)
	if err == nil {
		x, err = b.withDomainChecks(&catalog.Column{Type: to.Type, Domain: catalog.ID(to.Domain)}, x)
	}
	if err == nil { // The constraints of a domain can call functions.
		err = b.checkNeeds()
	}
	if err != nil {
		return nil, err
	}
	return expr.Compile(x)
}

// TypeOf completes a type with its fields. oid is the OID of t or of a domain over it, or 0.
func TypeOf(snap *catalog.Snapshot, t value.Type, oid uint32) *interp.Type {
	out := &interp.Type{Type: t}
	if oid != t.OID() {
		out.Domain = oid
	}
	if isComposite(t) {
		fields, _ := snap.Fields(t.Ref)
		out.Fields = append([]value.Field{}, fields...)
	}
	return out
}

// DeclaredType resolves the type of a variable. The position of an error refers to the body.
func DeclaredType(c *Context, ref *syntax.TypeRef) (*interp.Type, error) {
	t, err := newBinder(c, "").variableType(ref)
	if e, ok := dberr.As(clearPosition(err)); ok && e.Code != dberr.SchemaChanged {
		return nil, e.At(ref.Pos)
	}
	return t, err
}

func (b *binder) variableType(ref *syntax.TypeRef) (*interp.Type, error) {
	switch {
	case ref.Row != nil:
		return b.rowTypeNamed(ref.Row)
	case ref.Column != nil:
		last := len(ref.Column) - 1
		row, err := b.rowTypeNamed(ref.Column[:last])
		if err != nil {
			return nil, err
		}
		i := row.FieldIndex(ref.Column[last])
		if i < 0 {
			return nil, dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", ref.Column[last], ref.Column[last-1])
		}
		return TypeOf(b.Snapshot, row.Fields[i].Type, row.Fields[i].OID), nil
	}
	col, err := b.declaredType(ref.Name)
	if dberr.CodeOf(err) == dberr.UndefinedObject && ref.Name.ArrayDims == 0 { // The name may be that of a system catalog.
		if row, notFound := b.rowTypeNamed([]string{ref.Name.Schema, ref.Name.Name}); notFound == nil {
			return row, nil
		}
	}
	return TypeOf(b.Snapshot, col.Type, uint32(col.Domain)), err
}

// rowTypeNamed returns the row type of a relation or a composite type.
func (b *binder) rowTypeNamed(parts []string) (*interp.Type, error) {
	n := &ast.Name{At: -1, Name: parts[len(parts)-1]}
	if len(parts) > 1 {
		n.Schema = parts[len(parts)-2]
	}
	_, virtual, _, err := b.lookupRelation(n)
	if err != nil {
		return nil, err
	}
	if virtual != nil {
		var fields []value.Field
		for _, c := range virtual.Columns() {
			fields = append(fields, value.Field{Name: c.Name, Type: c.Type})
		}
		return interp.RowType(fields), nil
	}
	t, err := b.typeNamed(n.Schema, n.Name)
	if err != nil {
		return nil, err
	}
	if t != nil {
		if col, _ := t.Column(false); isComposite(col.Type) {
			return TypeOf(b.Snapshot, col.Type, 0), nil
		}
	}
	return nil, dberr.New(dberr.UndefinedTable, "relation \"%s\" does not exist", strings.Join(parts, "."))
}
