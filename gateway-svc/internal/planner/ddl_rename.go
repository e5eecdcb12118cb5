package planner

import (
	"cmp"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// planRename plans ALTER ... RENAME.
func (b *binder) planRename(p *physical.Prepared, q *ast.Rename) error {
	p.Command = "ALTER " + string(q.Type)
	switch q.Type {
	case "TABLE", "COLLECTION", "TIMESERIES", ast.Topic, "COLUMN", "SEQUENCE", "VIEW", "MATERIALIZED VIEW", ast.PropertyGraph, ast.Alert:
	case "INDEX":
		return b.renameIndex(p, q)
	case "ROLE":
		return b.planRenameRole(p, q)
	case "TYPE", "DOMAIN":
		return b.planRenameInType(p, q)
	default:
		return b.unsupportedError(-1, "ALTER %s ... RENAME is not supported", q.Type)
	}
	if q.Type == "COLUMN" {
		p.Command = "ALTER TABLE"
	}
	if c, _, _, _ := b.namedIndex(&q.Name); c != nil && q.Type == "TABLE" && q.Column+q.Constraint == "" {
		return b.renameIndex(p, q)
	}
	c, err := b.findAlterTarget(p, &q.Name, q.IfExists)
	if c == nil || err != nil {
		return err
	}
	if wrong := checkKind(c, q.Type); wrong != nil && (isView(q.Type) && q.Column == "" || q.Type == "TIMESERIES" || q.Type == ast.Topic) {
		return wrong
	}
	switch {
	case q.Constraint != "":
		return b.renameConstraint(p, c, q)
	case q.Column != "":
		col := c.ColumnNamed(q.Column)
		if col == nil {
			return b.errorf(-1, dberr.UndefinedColumn, "column \"%s\" does not exist", q.Column)
		}
		if c.Schemaless {
			return b.unsupportedError(-1, "column \"%s\" of a schemaless collection cannot be renamed", q.Column)
		}
		if c.ColumnNamed(q.To) != nil {
			return b.errorf(-1, dberr.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists", q.To, c.Name)
		}
		b.addAlterActions(p, c, []catalog.Action{{RenameColumn: &catalog.Rename{ID: col.ID, To: q.To}}})
	default:
		if b.relationExists(c.Schema, q.To) {
			return b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", q.To)
		}
		b.addAlterActions(p, c, []catalog.Action{{RenameTo: q.To}})
	}
	return nil
}

func (b *binder) renameIndex(p *physical.Prepared, q *ast.Rename) error {
	p.Changes = []*catalog.Change{}
	c, ix, pk, err := b.namedIndex(&q.Name)
	if err != nil {
		return err
	}
	if c == nil {
		if q.IfExists {
			addNotice(p, dberr.SuccessfulCompletion, "relation \"%s\" does not exist, skipping", q.Name.Name)
			return nil
		}
		return b.errorf(-1, dberr.UndefinedTable, "relation \"%s\" does not exist", q.Name.Name)
	}
	if err := cmp.Or(b.authorizer().MustOwn(c.Owner, "index", q.Name.Name), b.authorizer().MayCreateIn(c.Schema)); err != nil {
		return err
	}
	id := c.PrimaryKeyID
	if !pk {
		id = ix.ID
	}
	b.addDependency(c)
	return b.renameIndexOf(p, c, id, pk || ix.Constraint, q.To)
}

// renameIndexOf renames an index and, if it has one, its constraint.
func (b *binder) renameIndexOf(p *physical.Prepared, c *catalog.Collection, id catalog.ID, constraint bool, to string) error {
	switch {
	case b.relationExists(c.Schema, to):
		return b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", to)
	case constraint && c.HasConstraint(to):
		return b.constraintExists(c, to)
	}
	b.addAlterActions(p, c, []catalog.Action{{RenameIndex: &catalog.Rename{ID: uint32(id), To: to}}})
	return nil
}

// renameConstraint plans ALTER TABLE ... RENAME CONSTRAINT.
func (b *binder) renameConstraint(p *physical.Prepared, c *catalog.Collection, q *ast.Rename) error {
	if !c.HiddenKey && c.PrimaryKeyName == q.Constraint {
		return b.renameIndexOf(p, c, c.PrimaryKeyID, true, q.To)
	}
	if ix := c.IndexNamed(q.Constraint); ix != nil && ix.Constraint {
		return b.renameIndexOf(p, c, ix.ID, true, q.To)
	}
	var id catalog.ID
	if k := c.CheckNamed(q.Constraint); k != nil {
		id = k.ID
	}
	if k := c.ForeignKeyNamed(q.Constraint); k != nil {
		id = k.ID
	}
	switch {
	case id != 0 && c.HasConstraint(q.To):
		return b.constraintExists(c, q.To)
	case id != 0:
		b.addAlterActions(p, c, []catalog.Action{{RenameConstraint: &catalog.Rename{ID: uint32(id), To: q.To}}})
		return nil
	}
	return b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist", q.Constraint, c.Name)
}
