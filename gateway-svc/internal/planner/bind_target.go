package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
)

// target is a column of a SELECT list.
type target struct {
	x      expr.Expr
	name   string
	offset int
	stored *ast.ColumnRef // for a column expanded from a star, its name in a stored view
}

// noteRow records the fields of a row-valued column.
func (b *binder) noteRow(id int, row *expr.RowCtor) {
	if b.rows == nil {
		b.rows = map[int]*expr.RowCtor{}
	}
	b.rows[id] = row
}

// rowOf returns the fields of a row-valued expression, or nil if they are not known.
func (b *binder) rowOf(x expr.Expr) *expr.RowCtor {
	if isComposite(x.Type()) {
		return b.fieldsOf(x)
	}
	switch x := x.(type) {
	case *expr.RowCtor:
		return x
	case *expr.Param:
		return b.variableRow(x)
	case *expr.Call:
		return outputRow(x)
	case *expr.Case:
		if row, ok := x.Else.(*expr.RowCtor); ok && len(x.Whens) == 1 {
			return row // the whole row of an outer join, whose fields are NULL whenever the row is
		}
	case *expr.Column:
		row := b.rows[x.Index]
		if row == nil {
			return nil
		}
		out := &expr.RowCtor{Names: row.Names}
		for i, f := range row.Fields {
			out.Fields = append(out.Fields, &expr.Field{X: x, Index: i, Typ: f.Type()})
		}
		return out
	}
	return nil
}

// bindTargets binds a SELECT list or RETURNING, with stars expanded.
func (b *binder) bindTargets(s *scope, list []ast.Target) ([]target, error) {
	var out []target
	for i := range list {
		t := &list[i]
		if c, ok := t.X.(*ast.ColumnRef); ok && c.Star {
			more, err := b.expandStar(s, c)
			if err != nil {
				return nil, err
			}
			b.defining.recordStar(c, more)
			out = append(out, more...)
			continue
		}
		if f, ok := t.X.(*ast.FieldStar); ok {
			more, err := b.fieldStar(s, f)
			if err != nil {
				return nil, err
			}
			b.defining.recordStar(f, more)
			out = append(out, more...)
			continue
		}
		x, err := b.bindExpr(s, t.X)
		if err != nil {
			return nil, err
		}
		name := t.Name
		if name == "" {
			name = columnName(t.X)
			if q, ok := x.(*expr.Subquery); ok && q.Kind == expr.Scalar {
				name = b.opt.Subqueries[q.ID].Rel.Columns()[0].Name
			}
		}
		out = append(out, target{x: x, name: name, offset: startOffset(t.X)})
	}
	if len(out) > maxTargets {
		return nil, b.errorf(-1, dberr.TooManyColumns, "target lists can have at most %d entries", maxTargets)
	}
	return out, nil
}

func (b *binder) fieldStar(s *scope, f *ast.FieldStar) ([]target, error) {
	x, err := b.bindExpr(s, f.X)
	if err != nil {
		return nil, err
	}
	r := b.rowOf(x)
	if r == nil {
		return nil, b.errorf(f.Pos(), dberr.WrongObjectType, "record type has not been registered")
	}
	var out []target
	for i, e := range r.Fields {
		name := "f" + itoa(i+1)
		if r.Names != nil {
			name = r.Names[i]
		} else if c, ok := e.(*expr.Column); ok && c.Name != "" {
			name = lastPart(c.Name)
		}
		out = append(out, target{x: e, name: name, offset: f.Pos()})
	}
	return out, nil
}

// expandStar expands * and name.*.
func (b *binder) expandStar(s *scope, c *ast.ColumnRef) ([]target, error) {
	out, err := b.expandVariable(s, c)
	if out != nil || err != nil {
		return out, err
	}
	add := func(it *scopeItem) {
		for i := range it.cols {
			if !it.cols[i].hidden {
				out = append(out, target{x: b.colExpr(it, &it.cols[i], c.Pos()), name: it.cols[i].name, offset: c.Pos(), stored: it.cols[i].stored})
			}
		}
	}
	if len(c.Parts) == 0 {
		for _, it := range s.items {
			if it.byBareName {
				add(it)
			}
		}
		if len(s.items) == 0 {
			return nil, b.errorf(c.Pos(), dberr.SyntaxError, "SELECT * with no tables specified is not valid")
		}
		return out, nil
	}
	schema, name := "", c.Parts[len(c.Parts)-1]
	if len(c.Parts) > 1 {
		schema = c.Parts[len(c.Parts)-2]
	}
	it, level, err := b.findItem(s, schema, name, c.Pos())
	if err != nil {
		return nil, err
	}
	if params := b.routines.parameters; it == nil && params != nil && schema == "" && b.inViews == 0 {
		// The first item has all parameters. Each of the others has the fields of one composite parameter.
		for _, param := range params.items[1:] {
			if param.name == name {
				add(param)
				return out, nil
			}
		}
	}
	if it == nil {
		return nil, b.noItem(s, schema, name, c.Pos())
	}
	if it.variable != nil {
		return nil, bareVariableError(b, it, c.Pos())
	}
	markCorrelated(s, level)
	add(it)
	return out, nil
}

// expandValueStars returns a VALUES list in which the fields of each name.*, (name).* and $n.* replace
// the star.
func (b *binder) expandValueStars(s *scope, q *ast.Select) *ast.Select {
	if !slices.ContainsFunc(q.Values, func(row []ast.Expr) bool { return slices.ContainsFunc(row, isStar) }) {
		return q
	}
	out := *q
	out.Values = make([][]ast.Expr, len(q.Values))
	for i, row := range q.Values {
		for _, e := range row {
			if fields := b.starFields(s, e); len(fields) > 0 && len(out.Values[i]) <= maxTargets {
				out.Values[i] = append(out.Values[i], fields...)
			} else {
				out.Values[i] = append(out.Values[i], e)
			}
		}
	}
	return &out
}

// starFields returns a reference to each field that a star in VALUES stands for. It returns nil if e is
// not a star that can be expanded. The caller then binds e itself, which reports any error.
func (b *binder) starFields(s *scope, e ast.Expr) (fields []ast.Expr) {
	// A stored query keeps the text of its VALUES, so an expanded star would grow with its table.
	stored := b.defining != nil || b.inViews > 0
	switch e := e.(type) {
	case *ast.ColumnRef:
		if !e.Star || len(e.Parts) == 0 {
			return nil
		}
		expand := b.expandStar
		if stored {
			expand = b.expandVariable
		}
		targets, _ := expand(s, e)
		for _, t := range targets {
			fields = append(fields, &ast.ColumnRef{At: e.At, Parts: append(slices.Clip(e.Parts), t.name)})
		}
	case *ast.FieldStar:
		// The operand is bound again for each field, so it must not contain a subquery or a call.
		_, named := e.X.(*ast.ColumnRef)
		if _, numbered := e.X.(*ast.Param); stored || !named && !numbered {
			return nil
		}
		targets, _ := b.fieldStar(s, e)
		for _, t := range targets {
			fields = append(fields, &ast.Field{At: e.At, X: e.X, Name: t.name})
		}
	}
	return fields
}
