package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// TableAs plans the creation of the table for a CREATE TABLE AS with a query. FillTable plans the
// insertion of its rows.
func TableAs(c *Context, text string, q *ast.CreateTableAs, types []value.Type) (*physical.Prepared, error) {
	b, p := newBinder(c, text), &physical.Prepared{}
	b.params = slices.Clone(types)
	if err := b.planTableAs(p, q); err != nil {
		return nil, err
	}
	return b.finishPlan(p)
}

func (b *binder) planTableAs(p *physical.Prepared, q *ast.CreateTableAs) error {
	var rows physical.Prepared
	if err := b.planStatement(&rows, q.Query); err != nil {
		return err
	}
	if rows.AsOf != nil {
		return b.unsupportedError(-1, "AS OF SYSTEM TIME is not supported in CREATE TABLE AS")
	}
	if len(q.Columns) > len(rows.Columns) {
		return b.errorf(-1, dberr.SyntaxError, "too many column names were specified")
	}
	table := &ast.CreateTable{
		At: q.At, Name: q.Name, IfNotExists: q.IfNotExists, Persistence: q.Persistence, HasElements: true,
		With: q.With, OnCommit: q.OnCommit, Tablespace: q.Tablespace, Using: q.Using,
	}
	table.Name.At = -1
	given := map[uint32]catalog.Column{}
	for i, out := range rows.Columns {
		col := catalog.Column{Type: out.Type, State: catalog.Public}
		if c := b.Snapshot.Collection(catalog.ID(out.TableOID)); c != nil {
			if old := c.Column(uint32(out.Attr)); old != nil && old.Type == out.Type {
				col = typedLike(old)
			}
		}
		if col.Name = out.Name; i < len(q.Columns) {
			col.Name = q.Columns[i]
		}
		if err := b.checkStorable(col.Name, col.Type, -1, -1); err != nil {
			return err
		}
		table.Columns, given[uint32(i+1)] = append(table.Columns, ast.ColumnDef{At: -1, Name: col.Name}), col
	}
	err := b.defineTable(p, table, given)
	p.Command = "CREATE TABLE AS"
	for _, c := range p.Changes {
		c.CreateCollection.IfNotExists = false // otherwise the rows could go into a table that another session created first
	}
	return err
}

// FillTable plans the insertion of a query's rows into the table that TableAs has created for them.
func FillTable(c *Context, text string, q *ast.Select, into *catalog.Collection, types []value.Type) (*physical.Prepared, error) {
	rows := *q
	rows.With, c.unseen = nil, c.Snapshot.Lookup(into.Schema, into.Name)
	p, err := Plan(c, text, &ast.Insert{With: q.With, Table: ast.Name{At: -1, Schema: into.Schema, Name: into.Name}, Query: &rows}, types)
	if err == nil {
		p.Command = "SELECT"
		// The current role owns the new table, so require ownership instead of privileges, which
		// default privileges may have withheld.
		p.RequiredPrivileges = slices.DeleteFunc(p.RequiredPrivileges, func(n plan.RequiredPrivilege) bool { return n.Table.ID == c.unseen.ID })
		p.RequiredPrivileges = append(p.RequiredPrivileges, plan.RequiredPrivilege{Table: plan.Table{ID: c.unseen.ID, Version: c.unseen.Version}})
	}
	return p, err
}
