package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/authorize"
	"nodedb.internal/services/schema/catalog"
)

// judge returns the authorizer for checks during planning. The binder checks the objects that a
// statement names at the same points as PostgreSQL: before most other errors, and even if the
// statement has nothing to do. The plan's changes are authorized again when it runs.
func (b *binder) judge() *authorize.Judge {
	if b.Rights == nil || b.Tidying {
		return authorize.Trusting(b.Snapshot)
	}
	return authorize.New(b.Snapshot, b.Rights, catalog.Client{User: b.User, Database: b.Database, Temp: b.Temp.Name})
}

// ownObject is like findObject for a statement that only the object's owner may run.
func (b *binder) ownObject(n *ast.Name) (*catalog.Collection, error) {
	c, err := b.object(n)
	if err == nil {
		err = b.judge().Owns(c)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// ownsCommented returns an error unless the current role may comment on a collection or on a part
// of it.
func (b *binder) ownsCommented(c *catalog.Collection, what ast.ObjectType) error {
	if what == "COLUMN" || what == "CONSTRAINT" {
		return b.judge().MustOwn(c.Owner, "relation", c.Name)
	}
	return b.judge().Owns(c)
}

// mayTruncate checks the TRUNCATE privilege on all tables, including those that CASCADE has added.
func (b *binder) mayTruncate(n *physical.Truncate, restart bool) error {
	j := b.judge()
	for _, c := range n.Colls {
		if err := j.MayTruncate(c, restart); err != nil {
			return err
		}
	}
	return nil
}
