package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
)

// PostgreSQL treats row.name and name(row) as the same thing, so a function of a row can serve as a
// computed column. Each notation is tried when the other meaning does not exist.

// columnAsCall binds table.name as the call name(table.*). It returns nil if there is no such function.
func (b *binder) columnAsCall(s *scope, e *ast.ColumnRef) (expr.Expr, error) {
	last := len(e.Parts) - 1
	candidates, err := b.routinesOnPath("", e.Parts[last])
	if err != nil || len(candidates) == 0 {
		return nil, err
	}
	if b.defining != nil || b.routines.body != nil || b.routines.storing {
		return nil, b.unsupportedError(e.Pos(), "a stored definition cannot call a function as if it were a column").
			WithHint("Write %s(%s).", e.Parts[last], e.Parts[last-1])
	}
	row := &ast.ColumnRef{At: e.At, Parts: e.Parts[:last], Star: true}
	x, err := b.bindRoutineCall(s, &ast.Func{At: e.At, Name: e.Parts[last], Args: []ast.Expr{row}}, candidates)
	if dberr.CodeOf(err) == dberr.UndefinedFunction {
		return nil, nil
	}
	return x, err
}

// callAsField binds name(row) as the field of that name. It returns nil if the row has no such field, or
// if a built-in function accepts the row.
func (b *binder) callAsField(c *boundCall) expr.Expr {
	if len(c.args) != 1 || c.Schema != "" || !isComposite(c.types[0]) || b.routines.body != nil {
		return nil
	}
	row := b.fieldsOf(c.args[0])
	i := slices.Index(row.Names, c.Name)
	if _, err := expr.ResolveFunc(c.Name, c.types, c.shape); i < 0 || err == nil {
		return nil
	}
	return row.Fields[i]
}
