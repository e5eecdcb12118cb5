package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func (b *binder) planCreateEnum(p *physical.Prepared, q *ast.CreateEnum) error {
	t, err := b.createEnum(q)
	return planPutType(p, "CREATE TYPE", t, err)
}

func (b *binder) planCreateComposite(p *physical.Prepared, q *ast.CreateComposite) error {
	t, err := b.createComposite(q)
	return planPutType(p, "CREATE TYPE", t, err)
}

func (b *binder) planCreateDomain(p *physical.Prepared, q *ast.CreateDomain) error {
	t, err := b.createDomain(q)
	return planPutType(p, "CREATE DOMAIN", t, err)
}

func (b *binder) planAlterType(p *physical.Prepared, q *ast.AlterType) error {
	t, err := b.alterType(p, q)
	return planPutType(p, "ALTER "+string(q.Type), t, err)
}

func (b *binder) planRenameInType(p *physical.Prepared, q *ast.Rename) error {
	t, err := b.renameInType(q)
	return planPutType(p, "ALTER "+string(q.Type), t, err)
}

func (b *binder) planCommentInType(p *physical.Prepared, q *ast.Comment) error {
	t, err := b.commentInType(q)
	return planPutType(p, "COMMENT", t, err)
}

// planPutType completes the plan of a statement that stores t, unless defining t failed with err.
func planPutType(p *physical.Prepared, command string, t *catalog.Type, err error) error {
	if err != nil {
		return withoutPosition(err)
	}
	p.Command, p.Changes = command, slices.Insert(p.Changes, 0, putType(t))
	return nil
}

func putType(t *catalog.Type) *catalog.Change {
	return &catalog.Change{Record: new(catalog.Types.Put(t))}
}

// withoutPosition removes the position from an error, because PostgreSQL reports none for type
// definitions.
func withoutPosition(err error) error {
	if e, ok := dberr.As(err); ok && e.Position != 0 {
		bare := *e
		bare.Position = 0
		return &bare
	}
	return err
}

func (b *binder) newType(n *ast.Name, form catalog.Form) (*catalog.Type, error) {
	if n.Schema == TempAlias {
		return nil, b.unsupportedError(-1, "temporary types are not supported")
	}
	schema, err := b.schemaForNewObject(n)
	return &catalog.Type{Schema: schema, Name: n.Name, Owner: b.User, Form: form}, err
}

// findOwnedType returns a copy of the type that a statement changes, and checks that the current role
// owns it.
func (b *binder) findOwnedType(n *ast.Name, as ast.ObjectType) (*catalog.Type, error) {
	t, err := b.findUserType(n, as)
	if err != nil {
		return nil, err
	}
	return t, b.authorizer().MustOwn(t.Owner, "type", b.displayName(t.Schema, t.Name))
}

// findUserType returns a copy of a user-defined type.
func (b *binder) findUserType(n *ast.Name, as ast.ObjectType) (*catalog.Type, error) {
	t, err := b.typeNamed(n.Schema, n.Name)
	_, builtin := value.TypeByName(n.Name)
	switch {
	case err != nil:
		return nil, err
	case t == nil && builtin && (n.Schema == "" || n.Schema == "pg_catalog"):
		return nil, b.errorf(-1, dberr.InsufficientPrivilege, "must be owner of type %s", n.Name)
	case t == nil:
		return nil, b.errorf(-1, dberr.UndefinedObject, "type \"%s\" does not exist", joinSchemaName(n.Schema, n.Name))
	case as == "DOMAIN" && t.Form != catalog.Domain:
		return nil, b.errorf(-1, dberr.WrongObjectType, "%s is not a domain", expr.QuoteIdent(t.Name))
	case catalog.IsRowType(t.ID):
		return nil, b.errorf(-1, dberr.WrongObjectType, "%s is a table's row type", expr.QuoteIdent(t.Name)).WithHint("Use ALTER TABLE instead.")
	}
	return t.Clone(), nil
}

func (b *binder) isComposite(n *ast.Name) bool {
	t, _ := b.typeNamed(n.Schema, n.Name)
	return t != nil && t.Form == catalog.Composite && !catalog.IsRowType(t.ID)
}

func (b *binder) alterType(p *physical.Prepared, q *ast.AlterType) (*catalog.Type, error) {
	t, err := b.findOwnedType(&q.Name, q.Type)
	if err == nil && q.Label != nil {
		err = b.alterLabel(p, t, q.Label)
	}
	for i := 0; i < len(q.Actions) && err == nil; i++ {
		switch a := &q.Actions[i]; {
		case a.Kind == ast.OwnerTo:
			t.Owner, err = b.resolveRole(a.Name)
		case a.Kind == ast.SetSchema:
			err = b.checkSetSchema(t.Schema, a.Name)
			t.Schema = a.Name
		case q.Type == "DOMAIN":
			err = b.alterDomain(p, t, a)
		default:
			err = b.alterField(p, t, a)
		}
	}
	return t, err
}

func (b *binder) renameInType(q *ast.Rename) (*catalog.Type, error) {
	t, err := b.findOwnedType(&q.Name, q.Type)
	if err != nil {
		return nil, err
	}
	switch c := t.AsTable(); {
	case q.Constraint != "" && c.CheckNamed(q.Constraint) == nil:
		err = b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" for domain %s does not exist", q.Constraint, t.Name)
	case q.Constraint != "" && c.CheckNamed(q.To) != nil:
		err = b.errorf(-1, dberr.DuplicateObject, "constraint \"%s\" for domain %s already exists", q.To, t.Name)
	case q.Constraint != "":
		c.CheckNamed(q.Constraint).Name = q.To
	case q.Column == "":
		t.Name = q.To
	case t.Form != catalog.Composite:
		err = b.noRelation(&q.Name)
	case c.ColumnNamed(q.Column) == nil:
		err = b.errorf(-1, dberr.UndefinedColumn, "column \"%s\" does not exist", q.Column)
	case c.ColumnNamed(q.To) != nil:
		err = b.fieldExists(t, q.To)
	default:
		c.ColumnNamed(q.Column).Name = q.To
	}
	return t, err
}

func (b *binder) commentInType(q *ast.Comment) (*catalog.Type, error) {
	t, err := b.findOwnedType(&q.Name, q.Type)
	if err != nil {
		return nil, err
	}
	switch c := t.AsTable(); {
	case q.Sub == "":
		t.Comment = q.Text
	case q.Type == "COLUMN" && c.ColumnNamed(q.Sub) == nil:
		err = b.noColumn(c, q.Sub, -1)
	case q.Type == "COLUMN":
		c.ColumnNamed(q.Sub).Comment = q.Text
	case c.CheckNamed(q.Sub) == nil:
		err = b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" for domain %s does not exist", q.Sub, t.Name)
	default:
		c.CheckNamed(q.Sub).Comment = q.Text
	}
	return t, err
}
