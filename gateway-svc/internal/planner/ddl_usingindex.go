package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// usingIndex plans ADD CONSTRAINT ... USING INDEX. A plain UNIQUE constraint adopts the existing
// index. For a primary key or a deferrable constraint, the index is dropped and the constraint is
// built in its place.
func (b *binder) usingIndex(p *physical.Prepared, c *catalog.Collection, k *ast.Constraint) (actions []catalog.Action, followUps []*catalog.Change, err error) {
	ix, err := b.findAdoptableIndex(c, k)
	if err != nil {
		return nil, nil, err
	}
	key := *k
	key.Name, key.UsingIndex, key.NullsNotDistinct = cmp.Or(k.Name, ix.Name), "", ix.NullsNotDistinct
	for _, part := range ix.Parts {
		key.Columns = append(key.Columns, c.Column(part.Column).Name)
	}
	adopt := []catalog.Action{{AdoptIndex: ix.ID}}
	if key.Name != ix.Name {
		addNotice(p, dberr.SuccessfulCompletion, "ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index \"%s\" to \"%s\"", ix.Name, key.Name)
		adopt = append(adopt, catalog.Action{RenameIndex: &catalog.Rename{ID: uint32(ix.ID), To: key.Name}})
	}
	switch {
	case key.Name != ix.Name && b.keyNameTaken(c)(key.Name) && b.relationExists(c.Schema, key.Name):
		return nil, nil, b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", key.Name)
	case c.HasConstraint(key.Name):
		return nil, nil, b.constraintExists(c, key.Name)
	case k.Kind == ast.UniqueConstraint && !k.Deferrable:
		c.Indexes = slices.Clone(c.Indexes)
		ix = c.Index(ix.ID)
		ix.Name, ix.Constraint = key.Name, true
		return nil, []*catalog.Change{{AlterCollection: &catalog.AlterCollection{ID: c.ID, Actions: adopt}}}, nil
	case slices.ContainsFunc(b.Snapshot.Referring(c.ID), func(r catalog.Reference) bool { return r.Key.Index == ix.ID }):
		return nil, nil, dberr.New(dberr.FeatureNotSupported, "index \"%s\" cannot be used for this constraint while foreign keys reference it", ix.Name).
			WithHint("Drop the foreign keys, add the constraint, and then add the foreign keys again.")
	}
	drop := []catalog.Action{{DropIndex: ix.ID}}
	applyToCopy(c, drop)
	actions, followUps, err = b.alterClause(p, c, &ast.AlterAction{Kind: ast.AddConstraint, Constraint: &key}, nil)
	return append(drop, actions...), followUps, err
}

// findAdoptableIndex finds the index named in USING INDEX, and checks that it is equivalent to one
// that the constraint would create.
func (b *binder) findAdoptableIndex(c *catalog.Collection, k *ast.Constraint) (*catalog.Index, error) {
	refuse := func(code dberr.Code, is string) (*catalog.Index, error) {
		return nil, b.errorf(k.Pos(), code, "index \"%s\" %s", k.UsingIndex, is)
	}
	owner, _, primary := b.findIndex(c.Schema, k.UsingIndex)
	ix := c.IndexNamed(k.UsingIndex)
	switch {
	case owner != nil && owner.ID != c.ID:
		return refuse(dberr.ObjectNotInPrerequisiteState, "does not belong to table \""+c.Name+"\"")
	case primary, ix != nil && ix.Constraint:
		return refuse(dberr.ObjectNotInPrerequisiteState, "is already associated with a constraint")
	case ix == nil:
		return refuse(dberr.UndefinedObject, "does not exist")
	case ix.State != catalog.Public:
		return refuse(dberr.ObjectNotInPrerequisiteState, "is not valid")
	case !ix.Unique:
		return refuse(dberr.WrongObjectType, "is not a unique index")
	case ix.Where != nil:
		return refuse(dberr.WrongObjectType, "is a partial index")
	}
	for i, part := range ix.Parts {
		switch {
		case part.Expr != nil:
			return refuse(dberr.WrongObjectType, "contains expressions")
		case part.Desc || part.NullsFirst || part.Class != "" || part.Collation != "":
			return refuse(dberr.WrongObjectType, "column number "+itoa(i+1)+" does not have default sorting behavior")
		}
	}
	return ix, nil
}
