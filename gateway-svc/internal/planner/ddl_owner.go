package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/authorize"
	"nodedb.internal/services/schema/catalog"
)

// authorizer returns the authorizer for checks during planning. The binder checks the objects that a
// statement names at the same points as PostgreSQL: before most other errors, and even if the
// statement has nothing to do. The plan's changes are authorized again when it runs.
func (b *binder) authorizer() *authorize.Authorizer {
	if b.Privileges == nil || b.TempCleanup {
		return authorize.Trusting(b.Snapshot)
	}
	return authorize.New(b.Snapshot, b.Privileges, catalog.Client{User: b.User, Database: b.Database, Temp: b.Temp.Name})
}

// findOwnedObject is like findObject for a statement that only the object's owner may run.
func (b *binder) findOwnedObject(n *ast.Name) (*catalog.Collection, error) {
	c, err := b.findObject(n)
	if err == nil {
		err = b.authorizer().Owns(c)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// checkMayComment returns an error unless the current role may comment on a collection or on a part
// of it.
func (b *binder) checkMayComment(c *catalog.Collection, what ast.ObjectType) error {
	if what == "COLUMN" || what == "CONSTRAINT" {
		return b.authorizer().MustOwn(c.Owner, "relation", c.Name)
	}
	return b.authorizer().Owns(c)
}

// mayTruncate checks the TRUNCATE privilege on all tables, including those that CASCADE has added.
func (b *binder) mayTruncate(n *physical.Truncate, restart bool) error {
	j := b.authorizer()
	for _, c := range n.Colls {
		if err := j.MayTruncate(c, restart); err != nil {
			return err
		}
	}
	return nil
}
