package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/authorize"
	"nodedb.internal/services/schema/catalog"
)

// judge is asked about what a statement names, where PostgreSQL asks: before much else can be
// wrong with it, and even if nothing is to be done. The plan's changes are judged when it runs.
func (b *binder) judge() *authorize.Judge {
	if b.Rights == nil || b.Tidying {
		return authorize.Trusting(b.Snapshot)
	}
	return authorize.New(b.Snapshot, b.Rights, catalog.Client{User: b.User, Database: b.Database, Temp: b.Temp.Name})
}

// ownObject is object for a statement that only the owner may give.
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

// ownsCommented refuses who may not COMMENT on a collection, or on a part of it.
func (b *binder) ownsCommented(c *catalog.Collection, what ast.ObjectType) error {
	if what == "COLUMN" || what == "CONSTRAINT" {
		return b.judge().MustOwn(c.Owner, "relation", c.Name)
	}
	return b.judge().Owns(c)
}

// mayTruncate wants the privilege for all tables, those that CASCADE has added too.
func (b *binder) mayTruncate(n *physical.Truncate, restart bool) error {
	j := b.judge()
	for _, c := range n.Colls {
		if err := j.MayTruncate(c, restart); err != nil {
			return err
		}
	}
	return nil
}
