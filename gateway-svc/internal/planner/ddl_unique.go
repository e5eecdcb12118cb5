package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// uniqueConstraint returns the index that implements a UNIQUE constraint.
func (b *binder) uniqueConstraint(c *catalog.Collection, k *ast.Constraint, taken func(string) bool) (catalog.Index, error) {
	ix := catalog.Index{Name: k.Name, Unique: true, NullsNotDistinct: k.NullsNotDistinct, Constraint: true}
	ix.Deferrable, ix.Deferred = k.Deferrable, k.InitiallyDeferred
	switch {
	case !c.Engine.Has(catalog.Constraints) || c.Schemaless:
		return ix, b.unsupportedError(k.Pos(), "UNIQUE constraints are not supported on collection \"%s\"", c.Name)
	case k.UsingIndex != "" || len(k.Include) > 0:
		return ix, b.unsupportedError(k.Pos(), "this form of UNIQUE is not supported")
	}
	ids, err := b.keyColumns(c, k)
	if err != nil {
		return ix, err
	}
	for _, id := range ids {
		ix.Parts = append(ix.Parts, catalog.IndexPart{Column: id, Type: c.Column(id).Type})
	}
	if ix.Name == "" {
		ix.Name = chooseName(c.Name, strings.Join(k.Columns, "_"), "key", taken)
	} else if taken(ix.Name) {
		if c.HasConstraint(ix.Name) && !b.relationExists(c.Schema, ix.Name) {
			return ix, b.constraintExists(c, ix.Name)
		}
		return ix, b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", ix.Name)
	}
	return ix, nil
}

// mergeDuplicateKeys removes the UNIQUE constraints that duplicate the primary key or an earlier UNIQUE
// constraint, as PostgreSQL does. If the remaining constraint is unnamed, it takes the name of the
// duplicate.
func (c *tableBuilder) mergeDuplicateKeys() {
	var key []string
	for _, id := range c.coll.PrimaryKey {
		key = append(key, c.coll.Column(id).Name)
	}
	all := c.uniques
	c.uniques = nil
	for _, k := range all {
		name := &c.keyName
		if k.NullsNotDistinct || k.Deferrable || !slices.Equal(k.Columns, key) {
			name = nil
		}
		for i := range c.uniques {
			if o := &c.uniques[i]; name == nil && o.NullsNotDistinct == k.NullsNotDistinct && slices.Equal(o.Columns, k.Columns) &&
				o.Deferrable == k.Deferrable && o.InitiallyDeferred == k.InitiallyDeferred {
				name = &o.Name
			}
		}
		switch {
		case name == nil || k.UsingIndex != "" || len(k.Include) > 0:
			c.uniques = append(c.uniques, k)
		case *name == "":
			*name = k.Name
		}
	}
}

// addUniqueConstraints adds the indexes of a new table's UNIQUE constraints.
func (b *binder) addUniqueConstraints(c *tableBuilder) error {
	for i := range c.uniques {
		ix, err := b.uniqueConstraint(c.coll, &c.uniques[i], func(n string) bool {
			return c.names[n] || n == c.coll.Name || b.relationExists(c.coll.Schema, n)
		})
		if err != nil {
			return err
		}
		c.names[ix.Name] = true
		c.coll.Indexes = append(c.coll.Indexes, ix)
	}
	return nil
}

// keyNameTaken returns a function that reports whether a name is unavailable for a new key of c. c
// must already reflect what the statement drops.
func (b *binder) keyNameTaken(c *catalog.Collection) func(string) bool {
	return func(name string) bool {
		owner, _, _ := b.findIndex(c.Schema, name)
		return c.HasConstraint(name) || c.IndexNamed(name) != nil || owner != nil && owner.ID != c.ID || b.lookupIn(c.Schema, name) != nil
	}
}

// addUnique returns the change that adds a UNIQUE constraint.
func (b *binder) addUnique(c *catalog.Collection, k *ast.Constraint) (*catalog.Change, error) {
	ix, err := b.uniqueConstraint(c, k, b.keyNameTaken(c))
	if e, ok := dberr.As(err); ok && e.Code == dberr.UndefinedColumn {
		e.Position = 0 // PostgreSQL reports no position in ALTER TABLE
	}
	if err != nil {
		return nil, err
	}
	c.Indexes = append(slices.Clone(c.Indexes), ix) // a later foreign key in the statement may reference it
	return &catalog.Change{CreateIndex: &catalog.CreateIndex{Collection: c.ID, Index: ix}}, nil
}

// alterKeys returns the separate change that adds a UNIQUE constraint or a foreign key. It returns
// nil for other kinds of action.
func (b *binder) alterKeys(c *catalog.Collection, a *ast.AlterAction) (*catalog.Change, error) {
	if a.Kind == ast.AddConstraint && a.Constraint.Kind == ast.UniqueConstraint {
		return b.addUnique(c, a.Constraint)
	}
	return b.alterAddForeignKey(c, a)
}

// planColumnKeys returns the changes for a new column's constraints of the given kind. They must be
// applied after the column is added.
func (b *binder) planColumnKeys(c *catalog.Collection, d *ast.ColumnDef, kind ast.ConstraintKind) (all []*catalog.Change, err error) {
	for i := range d.Constraints {
		k := d.Constraints[i]
		if k.Kind != kind {
			continue
		}
		k.Columns = []string{d.Name}
		x, err := b.alterKeys(c, &ast.AlterAction{Kind: ast.AddConstraint, Constraint: &k})
		if err != nil {
			return nil, err
		}
		all = append(all, x)
	}
	return all, nil
}
