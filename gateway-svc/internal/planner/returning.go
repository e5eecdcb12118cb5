package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// returningSources holds the items, other than the target table, that RETURNING may refer to.
type returningSources struct {
	items []*scopeItem
	cols  []logical.Column
}

// fromColumns returns the columns of items that RETURNING may refer to. It must be called before
// the items' plan is locked and lowered, because it may add a presence column to an outer join.
func (b *binder) fromColumns(items []*scopeItem) []logical.Column {
	var out []logical.Column
	told := map[*outerSide]bool{}
	for _, it := range items {
		for i := range it.cols {
			if it.cols[i].merged == nil {
				out = append(out, it.cols[i].logicalColumn())
			}
		}
		if it.side != nil && !told[it.side] && b.keyColumnOf(it) == nil {
			told[it.side] = true
			out = append(out, *b.presenceColumn(it.side))
		}
	}
	return out
}

// bindReturning adds the projection for RETURNING on top of the plan's root. The root returns all
// columns of m, followed by the columns of more.
func (b *binder) bindReturning(p *physical.Prepared, list []ast.Target, c *catalog.Collection, m *physical.RowMaker, name string, ctes *cteScope, more *returningSources, lo *optimize.Lowerer) error {
	var cols optimize.Layout
	it := &scopeItem{name: name, schema: c.Schema, byQualifiedName: true, byBareName: true}
	for i := range m.Columns {
		col := m.Columns[i].Column
		rc := b.opt.NewColumn(col.Name, col.Type)
		rc.Table, rc.Attr = c.ID, col.ID
		cols = append(cols, rc.ID)
		if col.State == catalog.Public {
			it.cols = append(it.cols, scopeCol{name: col.Name, id: rc.ID, typ: col.Type, table: c.ID, attr: col.ID})
		}
	}
	if c.Schemaless {
		if i := indexCol(it, "doc"); i >= 0 {
			it.doc = &it.cols[i]
		}
	}
	s := &scope{items: []*scopeItem{it}, clause: clauseReturning, ctes: ctes}
	if more != nil {
		s.items = append(s.items, more.items...)
		for _, rc := range more.cols {
			cols = append(cols, rc.ID)
		}
	}
	if err := b.addCheckOptions(lo, p, c, m, it, cols); err != nil || len(list) == 0 {
		return err
	}
	targets, err := b.bindTargets(s, list)
	if err != nil {
		return err
	}
	var xs []expr.Expr
	var out []logical.Column
	plain := true // no expression can fail
	for i := range targets {
		t := &targets[i]
		if t.x, err = b.defaultToText(t.x, t.offset); err != nil {
			return err
		}
		rc := b.opt.NewColumn(t.name, t.x.Type())
		if col, ok := t.x.(*expr.Column); ok {
			rc.Table, rc.Attr = b.columnOrigin(s, col.Index)
		}
		x, err := lo.LowerExpr(t.x, cols)
		if err != nil {
			return err
		}
		switch x.(type) {
		case *expr.Column, *expr.Const:
		default:
			plain = false
		}
		xs, out = append(xs, x), append(out, rc)
	}
	l, err := lo.Project(p.Root, xs, nil)
	if err != nil {
		return err
	}
	p.Root, p.Columns = l.Node, describeColumns(out)
	if lo.Reads > 0 {
		p.Shape.Reads = physical.Many
	}
	if !plain { // the write must not commit before the expressions are evaluated
		p.Shape.Writes = physical.Many
	}
	return nil
}
