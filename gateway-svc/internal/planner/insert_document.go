package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// bindDocuments binds INSERT INTO t { ... }. Each field goes to the column with the same name. In a
// schemaless collection, the remaining fields go to the doc column.
func (b *binder) bindDocuments(s *scope, ins *insertion) error {
	vs := &scope{ctes: s.ctes, clause: clauseValues}
	docs := ins.stmt.Documents
	var cols []*catalog.Column
	for i := range ins.coll.Columns {
		c := &ins.coll.Columns[i]
		if c.State == catalog.Public && c.Generated == nil {
			ins.input[c.ID] = len(cols)
			cols = append(cols, c)
		}
	}
	var rows [][]expr.Expr
	for _, e := range docs {
		var row []expr.Expr
		var err error
		if d, ok := e.(*ast.Document); ok {
			row, err = b.literalDocument(vs, ins, d, cols)
		} else {
			row, err = b.anyDocument(vs, ins, e, cols)
		}
		if err != nil {
			return err
		}
		rows = append(rows, row)
	}
	out := make([]logical.Column, len(cols))
	for i, c := range cols {
		out[i] = b.opt.NewColumn(c.Name, c.Type)
	}
	ins.in = &logical.Values{Rows: rows, Out: out}
	return nil
}

func (b *binder) literalDocument(s *scope, ins *insertion, d *ast.Document, cols []*catalog.Column) ([]expr.Expr, error) {
	row := make([]expr.Expr, len(cols))
	var rest []ast.DocField
	docAt := -1
	for i, c := range cols {
		if ins.coll.Schemaless && c.Name == "doc" {
			docAt = i
		}
	}
	for i := range d.Fields {
		f := &d.Fields[i]
		at := -1
		for j, c := range cols {
			if c.Name == f.Name && j != docAt {
				at = j
			}
		}
		if at < 0 {
			if docAt < 0 {
				return nil, b.noColumn(ins.coll, f.Name, f.Pos())
			}
			rest = append(rest, *f)
			continue
		}
		if row[at] != nil {
			return nil, b.errorf(f.Pos(), dberr.DuplicateColumn, "field \"%s\" specified more than once", f.Name)
		}
		x, err := b.docFieldValue(s, f.Value, cols[at])
		if err != nil {
			return nil, err
		}
		row[at] = x
	}
	if docAt >= 0 {
		x, err := b.bindDocument(s, &ast.Document{At: d.At, Fields: rest})
		if err != nil {
			return nil, err
		}
		row[docAt] = x
	}
	return row, b.fillDefaults(row, cols)
}

// docFieldValue binds the value of a field that corresponds to a column. A list in brackets becomes
// a SQL array if the column has an array type.
func (b *binder) docFieldValue(s *scope, e ast.Expr, c *catalog.Column) (expr.Expr, error) {
	if a, ok := e.(*ast.DocArray); ok && c.Type.Kind == value.Array {
		e = &ast.ArrayCtor{At: a.At, Elems: a.Elems}
		x, err := b.insertArray(s, e.(*ast.ArrayCtor), c.Type)
		if err != nil {
			return nil, err
		}
		return b.coerceForAssignment(c, x, startOffset(e))
	}
	x, err := b.bindExpr(s, e)
	if err != nil {
		return nil, err
	}
	if c.Type.Kind == value.Text && x.Type().Kind != value.Unknown && x.Type().Kind != value.JSONB {
		return b.coerce(x, c.Type, expr.Explicit, startOffset(e)) // for example, id: 7 stores '7'
	}
	return b.coerceForAssignment(c, x, startOffset(e))
}

func (b *binder) fillDefaults(row []expr.Expr, cols []*catalog.Column) error {
	for i, c := range cols {
		if row[i] == nil {
			x, err := b.defaultOf(c)
			if err != nil {
				return err
			}
			row[i] = x
		}
	}
	return nil
}

// anyDocument splits a document that is the result of an expression into column values.
func (b *binder) anyDocument(s *scope, ins *insertion, e ast.Expr, cols []*catalog.Column) ([]expr.Expr, error) {
	x, err := b.bindExpr(s, e)
	if err != nil {
		return nil, err
	}
	if x, err = b.coerce(x, jsonbType, expr.Assignment, startOffset(e)); err != nil {
		return nil, err
	}
	row := make([]expr.Expr, len(cols))
	rest := x
	for i, c := range cols {
		if ins.coll.Schemaless && c.Name == "doc" {
			continue
		}
		key := &expr.Const{Value: value.NewText(c.Name), Typ: textType}
		text, err := b.resolveOperator("->>", x, key, -1)
		if err != nil {
			return nil, err
		}
		val, err := b.coerce(text, c.Type, expr.Explicit, startOffset(e))
		if err != nil {
			return nil, err
		}
		if c.Default != nil {
			d, err := b.defaultOf(c)
			if err != nil {
				return nil, err
			}
			has, err := b.resolveOperator("?", x, key, -1)
			if err != nil {
				return nil, err
			}
			val = &expr.Case{Whens: []expr.When{{Cond: has, Then: val}}, Else: d, Typ: c.Type}
		}
		row[i] = val
		if rest, err = b.resolveOperator("-", rest, key, -1); err != nil {
			return nil, err
		}
	}
	for i, c := range cols {
		if ins.coll.Schemaless && c.Name == "doc" {
			row[i] = rest
		}
	}
	return row, nil
}
