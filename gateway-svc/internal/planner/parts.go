package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// parts holds the state of a statement with data-modifying WITH queries while it is planned.
type parts struct {
	p    *physical.Prepared
	with *ast.With
	ctes *cteScope // the WITH queries visible to the part that is being planned
}

// partsShape is the shape of every statement that has several writes.
var partsShape = physical.Shape{Reads: physical.Many, Writes: physical.Many, Locks: true, Parts: true}

// outermostScope returns the scope of a statement, or of a part of one.
func (b *binder) outermostScope() *scope {
	if b.parts == nil {
		return &scope{}
	}
	return &scope{ctes: b.parts.ctes}
}

// withOf returns the WITH clause of a statement, or nil if it has none.
func withOf(stmt ast.Stmt) *ast.With {
	switch s := stmt.(type) {
	case *ast.Select:
		return s.With
	case *ast.Insert:
		return s.With
	case *ast.Update:
		return s.With
	case *ast.Delete:
		return s.With
	case *ast.Merge:
		return s.With
	}
	return nil
}

// planParts plans a statement with data-modifying WITH queries. As in PostgreSQL, writes whose
// results are never read run after the main statement, in reverse order. A physical.RangeDelete is
// the exception.
func (b *binder) planParts(p *physical.Prepared, stmt ast.Stmt) error {
	q, query := stmt.(*ast.Select)
	if query && q.AsOf != nil {
		return b.unsupportedError(q.AsOf.Pos(), "AS OF SYSTEM TIME is not allowed in a statement that writes")
	}
	b.parts = &parts{p: p, with: withOf(stmt)}
	if err := b.planStatement(p, stmt); err != nil {
		return err
	}
	n := &physical.Parts{Main: p.Root, Query: query}
	for _, c := range b.allCTEs {
		if c.write == nil {
			continue
		}
		if _, deletesRange := p.CTEs[c.Number].(physical.RangeDelete); deletesRange || c.Uses > 0 {
			n.Before = append(n.Before, c.Number)
		} else {
			n.After = append(n.After, c.Number)
		}
	}
	slices.Reverse(n.After)
	p.Root, p.Shape, p.ReadOnly = n, partsShape, false
	return nil
}

// checkWriteInWith returns an error if a data-modifying statement is not allowed in the WITH clause w.
func (b *binder) checkWriteInWith(w *ast.With, c *ast.CTE) error {
	if _, ok := c.Stmt.(*ast.Merge); ok {
		return b.unsupportedError(c.Pos(), "MERGE not supported in WITH query")
	}
	if b.parts == nil || b.parts.with != w {
		return b.unsupportedError(c.Pos(), "WITH clause containing a data-modifying statement must be at the top level")
	}
	return nil
}

// writeCTE plans a data-modifying WITH query.
func (b *binder) writeCTE(c *withQuery) error {
	p, around := b.parts.p, b.parts.ctes
	b.parts.ctes = c.ctes
	err := b.planStatement(p, c.write)
	if b.parts.ctes = around; err != nil {
		return err
	}
	var out []logical.Column
	for _, col := range p.Columns {
		out = append(out, b.opt.NewColumn(col.Name, col.Type))
	}
	c.Rel, c.Number = &logical.WorkRead{Out: out}, moveRootToCTE(p) // a placeholder that supplies the columns and is never lowered
	return nil
}

// moveRootToCTE moves the current root of p into a new CTE, and returns the number of that CTE.
func moveRootToCTE(p *physical.Prepared) int {
	p.CTEs, p.Root, p.Columns = append(p.CTEs, p.Root), nil, nil
	return len(p.CTEs) - 1
}
