package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// planComment plans COMMENT ON.
func (b *binder) planComment(p *physical.Prepared, q *ast.Comment) error {
	if q.Type == "TYPE" || q.Type == "DOMAIN" || q.Type == "COLUMN" && b.isComposite(&q.Name) {
		return b.planCommentInType(p, q)
	}
	p.Command = "COMMENT"
	k := &catalog.Comment{Text: q.Text}
	if q.IsNull {
		k.Text = ""
	}
	switch q.Type {
	case "TABLE", "COLLECTION", "COLUMN", "SEQUENCE", "VIEW", "MATERIALIZED VIEW", ast.PropertyGraph, ast.Alert:
		c, err := b.findObject(&q.Name)
		if err == nil {
			err = b.checkMayComment(c, q.Type)
		}
		if err != nil {
			return err
		}
		k.Collection = c.ID
		if q.Type == "COLUMN" {
			col := c.ColumnNamed(q.Sub)
			if col == nil {
				return b.noColumn(c, q.Sub, -1)
			}
			k.Column = col.ID
		} else if kind := lowerWords(string(q.Type)); kind != c.Kind() && (kind != "collection" || c.Kind() != "table") {
			return b.errorf(-1, dberr.WrongObjectType, "\"%s\" is not a %s", c.Name, kind)
		}
	case ast.ChangeStream:
		return b.commentOnStream(p, &q.Name, k.Text)
	case "TRIGGER":
		return b.commentOnTrigger(p, q)
	case "POLICY":
		return b.commentOnPolicy(p, q)
	case "INDEX":
		c, ix, pk, err := b.namedIndex(&q.Name)
		if err != nil {
			return err
		}
		if c == nil {
			return b.errorf(-1, dberr.UndefinedTable, "relation \"%s\" does not exist", q.Name.Name)
		}
		if err := b.authorizer().MustOwn(c.Owner, "index", q.Name.Name); err != nil {
			return err
		}
		k.Collection, k.Index = c.ID, c.PrimaryKeyID
		if !pk {
			k.Index = ix.ID
		}
	case "CONSTRAINT":
		c, err := b.findObject(&q.Name)
		if err == nil {
			err = b.checkMayComment(c, q.Type)
		}
		if err != nil {
			return err
		}
		k.Collection = c.ID
		if !c.HiddenKey && c.PrimaryKeyName == q.Sub {
			k.Constraint = c.PrimaryKeyID
		}
		if ix := c.IndexNamed(q.Sub); ix != nil {
			k.Constraint = ix.ConstraintID()
		}
		if check := c.CheckNamed(q.Sub); check != nil {
			k.Constraint = check.ID
		}
		if key := c.ForeignKeyNamed(q.Sub); key != nil {
			k.Constraint = key.ID
		}
		if k.Constraint == 0 {
			return b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist", q.Sub, c.Name)
		}
	default:
		return b.commentOnOther(p, q.Type, q.Name.Name, k.Text)
	}
	p.Changes = []*catalog.Change{{Comment: k}}
	return nil
}

// commentOnOther plans a comment on an object that does not belong to a schema.
func (b *binder) commentOnOther(p *physical.Prepared, kind ast.ObjectType, name, text string) error {
	var r catalog.Record
	switch kind {
	case "SCHEMA":
		return b.alterSchema(p, &catalog.AlterSchema{Name: name, Comment: &text})
	case "EXTENSION":
		if name == plpgsql { // CREATE EXTENSION skips plpgsql too
			return nil
		}
		old := catalog.Extensions.Get(b.Snapshot, name)
		if old == nil {
			return b.noExtension(name)
		}
		e := *old
		e.Comment = text
		r = catalog.Extensions.Put(&e)
	case "ROLE":
		return b.changePrivileges(p, catalog.PrivilegeChange{CommentOnRole: &catalog.CommentOnRole{Name: name, Text: text}})
	case "DATABASE":
		if name != b.Database { // happens when a dump of another database is restored
			addWarning(p, dberr.InvalidCatalogName, "database \"%s\" does not exist", name)
			return nil
		}
		r = catalog.Settings.Put(&catalog.Setting{Name: catalog.DatabaseComment, Value: text})
	default:
		return b.unsupportedError(-1, "COMMENT ON %s is not supported", kind)
	}
	p.Changes = []*catalog.Change{{Record: &r}}
	return nil
}
