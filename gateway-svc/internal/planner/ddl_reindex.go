package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// planReindex plans REINDEX, which replaces each index by a new one. Primary keys and the system
// catalogs have no index that is stored apart from the rows, so there is nothing to do for them.
func (b *binder) planReindex(p *physical.Prepared, q *ast.Reindex) error {
	p.Command, p.Changes, p.Independent = "REINDEX", []*catalog.Change{}, true
	for i := range q.Options {
		switch o := &q.Options[i]; o.Name {
		case "verbose", "concurrently":
		case "tablespace":
			return b.unsupportedError(o.Pos(), "tablespaces are not supported")
		default:
			return b.errorf(o.Pos(), dberr.SyntaxError, "unrecognized REINDEX option \"%s\"", o.Name)
		}
	}
	switch q.Target {
	case "INDEX":
		return b.reindexIndex(p, &q.Name)
	case "TABLE":
		return b.reindexTable(p, &q.Name)
	case "SCHEMA":
		if !b.hasSchema(q.Name.Name) {
			return b.noSchema(q.Name.Name, -1)
		}
	}
	for _, c := range b.Snapshot.Collections() {
		if q.Target == "SYSTEM" || q.Target == "SCHEMA" && c.Schema != q.Name.Name || len(c.Indexes) == 0 {
			continue
		}
		if err := b.authorizer().Owns(c); err != nil {
			return err
		}
		b.replaceIndexes(p, c, c.Indexes...)
	}
	return nil
}

func (b *binder) reindexIndex(p *physical.Prepared, name *ast.Name) error {
	c, ix, _, err := b.namedIndex(name)
	switch {
	case dberr.CodeOf(err) == dberr.WrongObjectType:
		return b.errorf(-1, dberr.WrongObjectType, "\"%s\" is not an index", name.Name)
	case err != nil:
		return err
	case c == nil:
		return b.errorf(-1, dberr.UndefinedTable, "relation \"%s\" does not exist", name.Name)
	}
	if err := b.authorizer().MustOwn(c.Owner, "index", name.Name); err != nil || ix == nil {
		return err
	}
	b.replaceIndexes(p, c, *ix)
	return nil
}

func (b *binder) reindexTable(p *physical.Prepared, name *ast.Name) error {
	if _, system, _, err := b.lookupRelation(name); err == nil && system != nil {
		return nil
	}
	c, err := b.findObject(name)
	if err != nil {
		return err
	}
	if !c.HasRows() {
		return b.errorf(-1, dberr.WrongObjectType, "\"%s\" is not a table or materialized view", c.Name)
	}
	if err := b.authorizer().Owns(c); err != nil {
		return err
	}
	if c.HiddenKey && len(c.Indexes) == 0 {
		addNotice(p, dberr.SuccessfulCompletion, "table \"%s\" has no indexes to reindex", c.Name)
	}
	b.replaceIndexes(p, c, c.Indexes...)
	return nil
}

// replaceIndexes adds the changes that rebuild those of the indexes that are not being built or dropped.
func (b *binder) replaceIndexes(p *physical.Prepared, c *catalog.Collection, indexes ...catalog.Index) {
	b.addDependency(c)
	for i := range indexes {
		if x := &indexes[i]; x.State == catalog.Public {
			p.Changes = append(p.Changes, &catalog.Change{CreateIndex: &catalog.CreateIndex{Collection: c.ID, Replaces: x.ID}})
		}
	}
}
