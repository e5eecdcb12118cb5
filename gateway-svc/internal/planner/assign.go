package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// assignment is one bound assignment of a SET clause.
type assignment struct {
	col    *catalog.Column
	x      expr.Expr
	offset int
}

// bindAssignments binds a SET clause. An assignment to a field of a schemaless collection, or to a path
// within a column, becomes an assignment to the column that contains it.
func (b *binder) bindAssignments(s *scope, c *catalog.Collection, list []ast.Assign, item *scopeItem) ([]assignment, error) {
	if b.viewChains[c] != nil {
		return b.assignThrough(s, c, list, item)
	}
	var out []assignment
	for i := range list {
		a := &list[i]
		values, offsets, err := b.bindAssignedValues(s, c, a)
		if err != nil {
			return nil, err
		}
		for j := range a.Columns {
			t := &a.Columns[j]
			path := t.Path
			col := c.ColumnNamed(t.Name)
			if col == nil && c.Schemaless {
				col = c.ColumnNamed("doc")
				path = append([]ast.PathStep{{Field: t.Name}}, path...)
			}
			if col == nil {
				return nil, b.noColumn(c, t.Name, t.Pos())
			}
			if col.Generated != nil && !(values[j] == nil) {
				return nil, b.generatedOnly(col, "column \""+col.Name+"\" can only be updated to DEFAULT", t.Pos())
			}
			if col.Generated != nil {
				continue
			}
			if col.Identity == catalog.Always && values[j] != nil {
				return nil, b.errorf(-1, dberr.GeneratedAlways, "column \"%s\" can only be updated to DEFAULT", col.Name).
					WithDetail("Column \"%s\" is an identity column defined as GENERATED ALWAYS.", col.Name)
			}
			if len(path) > 0 {
				if out, err = b.assignPath(s, out, item, col, path, values[j], offsets[j], t.Pos()); err != nil {
					return nil, err
				}
				continue
			}
			for _, o := range out {
				if o.col == col {
					return nil, b.errorf(-1, dberr.SyntaxError, "multiple assignments to same column \"%s\"", col.Name)
				}
			}
			x := values[j]
			if x == nil {
				if x, err = b.defaultOf(col); err != nil {
					return nil, err
				}
			}
			if x, err = b.coerceForAssignment(col, x, offsets[j]); err != nil {
				return nil, err
			}
			out = append(out, assignment{col, x, t.Pos()})
		}
	}
	for i := range out {
		var err error
		if out[i].x, err = b.withDomainChecks(out[i].col, out[i].x); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// bindAssignedValues binds the right-hand side of one assignment. It returns a value and a text
// offset for each target column. A nil value means DEFAULT.
func (b *binder) bindAssignedValues(s *scope, c *catalog.Collection, a *ast.Assign) ([]expr.Expr, []int, error) {
	one := func(e ast.Expr, col *catalog.Column) (expr.Expr, error) {
		if isDefault(e) {
			return nil, nil
		}
		if arr, ok := e.(*ast.ArrayCtor); ok && col != nil && col.Type.Kind == value.Array {
			return b.insertArray(s, arr, col.Type)
		}
		return b.bindExpr(s, e)
	}
	if !a.Multi {
		x, err := one(a.Value, c.ColumnNamed(a.Columns[0].Name))
		return []expr.Expr{x}, []int{startOffset(a.Value)}, err
	}
	n := len(a.Columns)
	xs, offsets := make([]expr.Expr, n), make([]int, n)
	switch v := a.Value.(type) {
	case *ast.RowCtor:
		xs, offsets = xs[:0], offsets[:0]
		for _, e := range v.Fields {
			var more []expr.Expr
			var err error
			if isStar(e) {
				more, err = b.rowFields(s, &ast.RowCtor{Fields: []ast.Expr{e}})
			} else if more = make([]expr.Expr, 1); len(xs) < n {
				more[0], err = one(e, c.ColumnNamed(a.Columns[len(xs)].Name))
			}
			if err != nil {
				return nil, nil, err
			}
			for _, x := range more {
				xs, offsets = append(xs, x), append(offsets, startOffset(e))
			}
		}
		if len(xs) != n {
			return nil, nil, b.errorf(startOffset(v), dberr.SyntaxError, "number of columns does not match number of values")
		}
		return xs, offsets, nil
	case *ast.Subquery:
		r, correlated, _, err := b.bindNestedQuery(s, v.Query)
		if err != nil {
			return nil, nil, err
		}
		cols := r.Columns()
		if len(cols) != n {
			return nil, nil, b.errorf(v.Pos(), dberr.SyntaxError, "number of columns does not match number of values")
		}
		row := &expr.RowCtor{}
		for i := range cols {
			row.Fields = append(row.Fields, cols[i].Ref())
		}
		rc := b.opt.NewColumn("row", row.Type())
		sub := &expr.Subquery{Kind: expr.Scalar, Correlated: correlated, Typ: row.Type(), Pos: b.charPosition(v.Pos())}
		sub.ID = b.addSub(&logical.Project{Input: r, Exprs: []expr.Expr{row}, Out: []logical.Column{rc}}, correlated)
		for i := range cols {
			xs[i], offsets[i] = &expr.Field{X: sub, Index: i, Typ: cols[i].Type}, v.Pos()
		}
		return xs, offsets, nil
	}
	if n == 1 {
		x, err := one(a.Value, nil)
		return []expr.Expr{x}, []int{startOffset(a.Value)}, err
	}
	return nil, nil, b.errorf(startOffset(a.Value), dberr.FeatureNotSupported, "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression")
}

// assignPath binds an assignment to a part of a jsonb, array or composite column. It applies on top
// of any earlier assignment to the same column in out.
func (b *binder) assignPath(s *scope, out []assignment, item *scopeItem, col *catalog.Column, path []ast.PathStep, x expr.Expr, at, offset int) ([]assignment, error) {
	if col.Type.Kind != value.JSONB && !isComposite(col.Type) && !(col.Type.Kind == value.Array && elementPath(path)) {
		return nil, b.unsupportedError(offset, "assignment to a part of column \"%s\" of type %s is not supported", col.Name, value.FormatType(col.Type))
	}
	if x == nil {
		return nil, b.unsupportedError(offset, "cannot set a part of column \"%s\" to DEFAULT", col.Name)
	}
	have := -1
	var base expr.Expr
	for i := range out {
		if out[i].col == col {
			have, base = i, out[i].x
		}
	}
	if base == nil {
		sc, _ := item.findColumn(col.Name)
		unread := *sc // The rest of the old value is not revealed, so SELECT is not required.
		unread.use = nil
		base = b.colExpr(item, &unread, offset)
	}
	if col.Type.Kind != value.JSONB {
		var y expr.Expr
		var err error
		if isComposite(col.Type) {
			y, err = b.withField(col.Name, base, path, x, at, offset)
		} else {
			y, err = b.assignElement(s, col, base, path, x, at)
		}
		switch {
		case err != nil:
			return nil, err
		case have >= 0:
			out[have].x = y
			return out, nil
		}
		return append(out, assignment{col, y, offset}), nil
	}
	var keys []expr.Expr
	missing := "{}" // the document that replaces a NULL column value
	for _, p := range path {
		if p.Index == nil {
			keys = append(keys, &expr.Const{Value: value.NewText(p.Field), Typ: textType})
			continue
		}
		if p.Index.Slice || p.Index.Upper == nil {
			return nil, b.errorf(offset, dberr.DatatypeMismatch, "jsonb subscript does not support slices")
		}
		k, err := b.jsonSubscript(s, p.Index.Upper)
		if err != nil {
			return nil, err
		}
		if len(keys) == 0 && k.Type().Kind == value.Int4 {
			missing = "[]"
		}
		if k, err = b.coerce(k, textType, expr.Explicit, offset); err != nil {
			return nil, err
		}
		keys = append(keys, k)
	}
	v := x
	var err error
	if isUntyped(x.Type()) {
		// An untyped literal is parsed as JSON, as it would be for the whole column.
		if v, err = b.coerce(x, jsonbType, expr.Assignment, at); err != nil {
			return nil, err
		}
	}
	if v.Type().Kind != value.JSONB {
		if v, err = b.implicitCall("to_jsonb", []expr.Expr{v}, at); err != nil {
			return nil, err
		}
	}
	if base, err = coalesceJSON(base, missing); err != nil {
		return nil, err
	}
	if v, err = coalesceJSON(v, "null"); err != nil {
		return nil, err
	}
	where := &expr.ArrayCtor{Elems: keys, Typ: value.ArrayOf(value.Text)}
	y := &expr.Call{Func: expr.JSONBAssign, Args: []expr.Expr{base, where, v}, Typ: jsonbType, Pos: b.charPosition(offset)}
	if have >= 0 {
		out[have].x = y
		return out, nil
	}
	return append(out, assignment{col, y, offset}), nil
}

// coalesceJSON returns COALESCE(x, text), with text parsed as jsonb.
func coalesceJSON(x expr.Expr, text string) (expr.Expr, error) {
	doc, err := value.ParseJSON(text)
	return &expr.Coalesce{Args: []expr.Expr{x, &expr.Const{Value: doc, Typ: jsonbType}}, Typ: jsonbType}, err
}

// elementPath reports whether path selects a single array element.
func elementPath(path []ast.PathStep) bool {
	return !slices.ContainsFunc(path, func(p ast.PathStep) bool {
		return p.Index == nil || p.Index.Slice || p.Index.Upper == nil
	})
}

// assignElement returns an expression for the array base with one element replaced by x.
func (b *binder) assignElement(s *scope, col *catalog.Column, base expr.Expr, path []ast.PathStep, x expr.Expr, at int) (expr.Expr, error) {
	subs := &expr.ArrayCtor{Typ: value.ArrayOf(value.Int4)}
	for _, p := range path {
		i, err := b.bindExpr(s, p.Index.Upper)
		if err != nil {
			return nil, err
		}
		if i, err = b.coerce(i, int4Type, expr.Assignment, startOffset(p.Index.Upper)); err != nil {
			return nil, err
		}
		subs.Elems = append(subs.Elems, i)
	}
	elem := *col
	elem.Type = col.Type.ElemType()
	x, err := b.coerceForAssignment(&elem, x, at)
	if err != nil {
		return nil, err
	}
	return &expr.Call{Func: expr.ArraySet, Args: []expr.Expr{base, subs, x}, Typ: col.Type, Pos: b.charPosition(at)}, nil
}

// assignGeneratedColumns appends to set an assignment for each generated column, computed from the new
// values.
func (b *binder) assignGeneratedColumns(c *catalog.Collection, ids []uint32, values map[uint32]expr.Expr, set *[]plan.Assign) error {
	for i := range c.Columns {
		col := &c.Columns[i]
		if col.Generated == nil || !isWritable(col) {
			continue
		}
		e, err := decodeStored(col.Generated)
		if err != nil {
			return err
		}
		e, err = expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
			k, ok := x.(*expr.Column)
			if !ok {
				return x, nil
			}
			if v, ok := values[uint32(k.Index)]; ok {
				return v, nil
			}
			for at, id := range ids {
				if int(id) == k.Index {
					return &expr.Column{Index: at, Typ: k.Typ, Name: k.Name}, nil
				}
			}
			return x, nil
		})
		if err == nil {
			e, err = b.withDomainChecks(col, e)
		}
		if err != nil {
			return err
		}
		*set = append(*set, plan.Assign{Column: col.ID, Value: e})
	}
	return nil
}
