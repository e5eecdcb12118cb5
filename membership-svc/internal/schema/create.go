package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/value"
)

// These limits match PostgreSQL's.
const (
	maxColumns    = 1600
	maxIndexParts = 32
)

func (b *changeBuilder) createCollection(x *catalog.CreateCollection) error {
	c := nextVersion(&x.Collection, func(n *catalog.Collection) { n.Version = 1 })
	if err := b.inSchema(c.Schema); err != nil {
		return err
	}
	if err := relationName(b.s, c.Schema, c.Name); err != nil {
		if x.IfNotExists && dberr.CodeOf(err) == dberr.DuplicateTable {
			return nil
		}
		return err
	}
	if err := checkTopicName(b.s, c, c.Schema, c.Name); err != nil {
		return err
	}
	c.ID, c.Origin, c.Life, c.Closed = b.allocateID(), 0, catalog.InUse, false
	c.Log = 0 // trackChangeLogs gives it a new one if it needs one.
	if !c.Engine.Known() {
		return dberr.New(dberr.InvalidParameterValue, "unknown engine %q", c.Engine)
	}
	if err := c.CheckDefinition(); err != nil {
		return err
	}
	if err := defineKeyspace(c); err != nil {
		return err
	}
	if c.IsSequence() {
		if err := b.defineSequence(c); err != nil {
			return err
		}
		b.putRecord(catalog.Collections.Put(c))
		return nil
	}
	if err := defineColumns(c); err != nil {
		return err
	}
	if err := checkRetention(c, c.Retention); err != nil {
		return err
	}
	if len(c.Policies) > 0 {
		return dberr.New(dberr.InvalidObjectDefinition, "a table cannot be created with policies")
	}
	if len(c.Triggers) > 0 {
		return dberr.New(dberr.InvalidObjectDefinition, "a table cannot be created with triggers")
	}
	if err := b.checkView(c); err != nil {
		return err
	}
	if err := b.defineKey(c); err != nil {
		return err
	}
	for i := range c.Checks {
		k := &c.Checks[i]
		if k.Name == "" {
			k.Name = chooseName(c.Name, "check", func(n string) bool { return c.CheckNamed(n) != nil })
		} else if err := checkName("constraint", k.Name); err != nil {
			return err
		}
		if same := c.CheckNamed(k.Name); same != k {
			return duplicateConstraint(c, k.Name)
		}
		k.ID, k.State = b.allocateID(), ""
	}
	for i := range c.Indexes {
		ix := c.Indexes[i]
		c.Indexes[i].Name = "" // so that the index does not conflict with itself
		if err := b.defineIndex(c, &ix); err != nil {
			return err
		}
		ix.State = catalog.Public // there are no rows yet
		c.Indexes[i] = ix
	}
	if err := b.ownSequences(c); err != nil {
		return err
	}
	for i := range c.ForeignKeys {
		k := &c.ForeignKeys[i]
		if k.Parent == 0 { // The table refers to itself.
			k.Parent = c.ID
		}
		if err := b.defineForeignKey(c, k); err != nil {
			return err
		}
	}
	markReferenced(c, c.ForeignKeys)
	if len(referencedTables(c.ID, c.ForeignKeys)) > 0 {
		c.Closed = true
		b.putRecord(catalog.Collections.Put(c))
		return b.startJob(&metagroup.Job{Collection: c.ID, Before: c, Change: catalog.Change{CreateCollection: x}})
	}
	b.putRecord(catalog.Collections.Put(c))
	return nil
}

// defineColumns validates the columns. If none of them has an ID, it assigns IDs.
func defineColumns(c *catalog.Collection) error {
	if len(c.Columns) > maxColumns {
		return dberr.New(dberr.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}
	numbered := 0
	for i := range c.Columns {
		if c.Columns[i].ID != 0 {
			numbered++
		}
	}
	ids, names := map[uint32]bool{}, map[string]bool{}
	for i := range c.Columns {
		col := &c.Columns[i]
		if err := checkName("column", col.Name); err != nil {
			return err
		}
		if names[col.Name] {
			return dberr.New(dberr.DuplicateColumn, "column %q specified more than once", col.Name)
		}
		names[col.Name] = true
		if err := checkType(col.Name, col.Type); err != nil {
			return err
		}
		if numbered == 0 {
			col.ID = uint32(i + 1)
		}
		if col.ID == 0 || ids[col.ID] {
			return dberr.New(dberr.InvalidTableDefinition, "columns of table %q have no distinct IDs", c.Name)
		}
		ids[col.ID] = true
		c.NextColumn = max(c.NextColumn, col.ID+1)
		col.State, col.NotNullState, col.Missing = catalog.Public, "", nil
	}
	c.NextColumn = max(c.NextColumn, 1)
	return nil
}

// checkType rejects pseudo-types and unknown types.
func checkType(column string, t value.Type) error {
	if !t.Kind.Known() || !t.Elem.Known() || t.Kind == value.Null || t.Kind == value.Array && t.Elem == value.Null || t.Category() == 'P' {
		return dberr.New(dberr.InvalidTableDefinition, "column %q has pseudo-type %v", column, t.Kind)
	}
	return nil
}

// defineKey validates the primary key, or adds a hidden key if the collection has none.
func (b *changeBuilder) defineKey(c *catalog.Collection) error {
	if c.HiddenKey || len(c.PrimaryKey) == 0 {
		if len(c.PartitionBy) > 0 {
			return dberr.New(dberr.InvalidTableDefinition, "PARTITION BY of table %q needs a primary key", c.Name)
		}
		c.HiddenKey, c.PrimaryKey = true, []uint32{catalog.RowID}
		c.PrimaryKeyName, c.PrimaryKeyID = "", 0
		return nil
	}
	if len(c.PrimaryKey) > maxIndexParts {
		return dberr.New(dberr.TooManyColumns, "cannot use more than %d columns in an index", maxIndexParts)
	}
	for i, id := range c.PrimaryKey {
		col := c.Column(id)
		if col == nil {
			return dberr.New(dberr.UndefinedColumn, "column %d named in key does not exist", id)
		}
		if slices.Contains(c.PrimaryKey[:i], id) {
			return dberr.New(dberr.DuplicateColumn, "column %q appears twice in primary key constraint", col.Name)
		}
		col.NotNull = true
	}
	for _, id := range c.PartitionBy {
		if !c.IsKey(id) {
			return dberr.New(dberr.InvalidTableDefinition, "PARTITION BY columns must be part of the primary key of table %q", c.Name)
		}
	}
	used := func(n string) bool { return n == c.Name || isNameTaken(b.s, c.Schema, n) }
	if c.PrimaryKeyName == "" {
		c.PrimaryKeyName = chooseName(c.Name, "pkey", used)
	} else if err := checkName("constraint", c.PrimaryKeyName); err != nil {
		return err
	} else if used(c.PrimaryKeyName) {
		return dberr.New(dberr.DuplicateTable, "relation %q already exists", c.PrimaryKeyName)
	}
	c.PrimaryKeyID = b.allocateID()
	return nil
}

// defineIndex checks an index that is to be added to c, names it if it has no
// name, and gives it an ID.
func (b *changeBuilder) defineIndex(c *catalog.Collection, ix *catalog.Index) error {
	if !c.Engine.Has(catalog.Indexes) {
		return dberr.New(dberr.FeatureNotSupported, "collection %q cannot have indexes: its engine is %s", c.Name, c.Engine)
	}
	if len(ix.Parts) == 0 {
		return dberr.New(dberr.InvalidObjectDefinition, "index %q has no columns", ix.Name)
	}
	if len(ix.Parts) > maxIndexParts {
		return dberr.New(dberr.TooManyColumns, "cannot use more than %d columns in an index", maxIndexParts)
	}
	if _, err := index.Of(ix.Method); err != nil {
		return err
	}
	stem := c.Name
	for _, p := range ix.Parts {
		if !p.Type.Kind.Known() || !p.Type.Elem.Known() {
			return dberr.New(dberr.InvalidObjectDefinition, "a column of index %q has an unknown type", ix.Name)
		}
		switch col := c.Column(p.Column); {
		case p.Column == 0 && p.Expr != nil:
			stem += "_expr"
		case col != nil && col.State == catalog.Public:
			stem += "_" + col.Name
		default:
			return dberr.New(dberr.UndefinedColumn, "column %d of index %q does not exist", p.Column, ix.Name)
		}
	}
	used := func(n string) bool {
		if n == c.Name || n == c.PrimaryKeyName || isNameTaken(b.s, c.Schema, n) {
			return true
		}
		return slices.ContainsFunc(c.Indexes, func(o catalog.Index) bool { return o.Name == n })
	}
	if ix.Name == "" {
		ix.Name = chooseName(stem, "idx", used)
	} else if err := checkName("index", ix.Name); err != nil {
		return err
	} else if used(ix.Name) {
		return dberr.New(dberr.DuplicateTable, "relation %q already exists", ix.Name)
	}
	if ix.ID = b.allocateID(); ix.Unique {
		ix.Keys = b.allocateID()
	}
	return nil
}

func duplicateConstraint(c *catalog.Collection, name string) error {
	return dberr.New(dberr.DuplicateObject, "constraint %q for relation %q already exists", name, c.Name)
}
