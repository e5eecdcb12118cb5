package planner

import (
	"cmp"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/lock"
)

// planCopy plans COPY. COPY TO is planned as a query, and COPY FROM as an insert of the rows in
// Execution.Input. The caller handles formats and their options.
func (b *binder) planCopy(p *physical.Prepared, q *ast.Copy) error {
	if q.Table == nil {
		s, ok := q.Query.(*ast.Select)
		if !ok {
			return b.unsupportedError(-1, "COPY from this kind of statement is not supported")
		}
		if err := b.planStatement(p, s); err != nil {
			return err
		}
		p.Command = "COPY"
		return nil
	}
	if q.Where != nil {
		return b.unsupportedError(startOffset(q.Where), "WHERE is not supported in COPY FROM")
	}
	c, v, _, err := b.lookupRelation(q.Table)
	if err != nil {
		return err
	}
	if c == nil && (v == nil || q.From) {
		if v != nil {
			return b.errorf(-1, dberr.WrongObjectType, "cannot copy to system catalog \"%s\"", q.Table.Name)
		}
		_, err := b.findObject(q.Table)
		return err
	}
	if c != nil && c.View != nil && !(q.From && c.HasInsteadOf(catalog.InsertEvent)) {
		if q.From && c.IsView() {
			return b.errorf(-1, dberr.WrongObjectType, "cannot copy to view \"%s\"", c.Name).WithHint("To enable copying to a view, provide an INSTEAD OF INSERT trigger.")
		}
		if q.From {
			return b.errorf(-1, dberr.WrongObjectType, "cannot copy to %s \"%s\"", c.Kind(), c.Name)
		}
		return b.errorf(-1, dberr.WrongObjectType, "cannot copy from %s \"%s\"", c.Kind(), c.Name).WithHint("Try the COPY (SELECT ...) TO variant.")
	}
	if !q.From {
		return b.copyOut(p, q, c)
	}
	if t, err := b.securedTarget(c); t != nil || err != nil {
		return cmp.Or(err, error(b.unsupportedError(-1, "COPY FROM not supported with row-level security").WithHint("Use INSERT statements instead.")))
	}
	b.lockTable(c, lock.RowExclusive)
	cols, err := b.copyColumns(c, q.Columns)
	if err != nil {
		return err
	}
	if err := b.checkCopyOptionColumns(c, q); err != nil {
		return err
	}
	b.needToWrite(c, catalog.InsertPrivilege, cols)
	b.markGiven(c, cols...)
	src := &physical.InputRows{}
	input := map[uint32]int{}
	for i, col := range cols {
		input[col.ID] = i
		src.Out = append(src.Out, col.Type)
		p.CopyIn = append(p.CopyIn, rpcclient.Column{Name: col.Name, Type: col.Type, TableOID: uint32(c.ID), Attr: int16(col.ID)})
	}
	m, err := b.newRowMaker(c, input)
	if err != nil {
		return err
	}
	p.Command, p.Counted = "COPY", true
	p.Shape.Writes = physical.Many
	if e, ok := engines.Of(c).(engine.BatchCopier); ok {
		p.CopyBatchBytes = e.CopyBatchBytes()
	}
	n := &physical.Insert{Input: src, Maker: m}
	err = b.prepareInsertTriggers(n)
	p.Root = withStatementTriggers(engines.Of(c).PlanInsert(n, &p.Shape, -1), n.Triggers)
	return err
}

// copyOut plans COPY table TO.
func (b *binder) copyOut(p *physical.Prepared, q *ast.Copy, c *catalog.Collection) error {
	s := &ast.Select{From: []ast.TableExpr{&ast.Table{Name: *q.Table}}}
	var names []string
	if c == nil {
		names = q.Columns
		if len(names) == 0 {
			s.Targets = []ast.Target{{X: &ast.ColumnRef{Star: true}}}
		}
	} else {
		cols, err := b.copyColumns(c, q.Columns)
		if err != nil {
			return err
		}
		if err := b.checkCopyOptionColumns(c, q); err != nil {
			return err
		}
		if e, ok := engines.Of(c).(engine.KeyAccess); ok {
			return b.planEngineCopyOut(p, e, c, cols)
		}
		for _, col := range cols {
			names = append(names, col.Name)
		}
	}
	for _, n := range names {
		s.Targets = append(s.Targets, ast.Target{X: &ast.ColumnRef{Parts: []string{q.Table.Name, n}}})
	}
	if err := b.planSelect(p, s); err != nil {
		return err
	}
	p.Command = "COPY"
	return nil
}

// checkCopyOptionColumns checks that the table has the columns listed in options such as FORCE_QUOTE.
func (b *binder) checkCopyOptionColumns(c *catalog.Collection, q *ast.Copy) error {
	for i := range q.Options {
		for _, n := range q.Options[i].List {
			if c.ColumnNamed(n) == nil {
				return b.noColumn(c, n, -1)
			}
		}
	}
	return nil
}

// copyColumns resolves the column list of COPY. The default is all columns that are not generated.
func (b *binder) copyColumns(c *catalog.Collection, names []string) ([]*catalog.Column, error) {
	var out []*catalog.Column
	if len(names) == 0 {
		for i := range c.Columns {
			if col := &c.Columns[i]; col.State == catalog.Public && col.Generated == nil {
				out = append(out, col)
			}
		}
		return out, nil
	}
	for _, n := range names {
		col := c.ColumnNamed(n)
		if col == nil {
			return nil, b.noColumn(c, n, -1)
		}
		if col.Generated != nil {
			return nil, b.errorf(-1, dberr.InvalidColumnReference, "column \"%s\" is a generated column", n).
				WithDetail("Generated columns cannot be used in COPY.")
		}
		for _, o := range out {
			if o == col {
				return nil, b.errorf(-1, dberr.DuplicateColumn, "column \"%s\" specified more than once", n)
			}
		}
		out = append(out, col)
	}
	return out, nil
}
