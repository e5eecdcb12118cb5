package catalog

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// The IDs of the columns where the engine has Objects.
const (
	KeyColumn uint32 = iota + 1
	KindColumn
	ValueColumn
	ItemsColumn
	ExpiresColumn
)

// ObjectColumns returns the columns of all collections whose engine has Objects.
func ObjectColumns() []Column {
	return []Column{
		{ID: KeyColumn, Name: "key", Type: value.Of(value.Text), NotNull: true, State: Public},
		{ID: KindColumn, Name: "kind", Type: value.Of(value.Text), State: Public},
		{ID: ValueColumn, Name: "value", Type: value.Of(value.Bytea), State: Public},
		{ID: ItemsColumn, Name: "items", Type: value.Of(value.JSONB), State: Public},
		{ID: ExpiresColumn, Name: "expires", Type: value.Of(value.Timestamptz), State: Public},
	}
}

// NeedObjects is the error for asking of the collection what only those have whose engine has Objects.
// It is nil for these.
func (c *Collection) NeedObjects() error {
	if c.Engine.Has(Objects) {
		return nil
	}
	return dberr.New(dberr.WrongObjectType, "\"%s\" is not a keyspace", c.Name)
}

// RefuseForObjects is the error for what the collection cannot have because its engine has Objects:
// commands of Redis's clients would not heed it. It is nil for other collections.
func (c *Collection) RefuseForObjects(what string) error {
	if !c.Engine.Has(Objects) {
		return nil
	}
	return dberr.New(dberr.FeatureNotSupported, "keyspace \"%s\" cannot have %s", c.Name, what)
}

// CheckObjects refuses a new collection with Objects that is more or less than all of them are, and
// another one with what only they have.
func (c *Collection) CheckObjects() error {
	same := func(a, b Column) bool {
		return a.ID == b.ID && a.Name == b.Name && a.Type == b.Type && a.Domain == 0 && a.Collation == ""
	}
	computed := func(a Column) bool {
		return a.Default != nil || a.Generated != nil || a.New != nil || a.Sequence != 0 || a.Identity != NoIdentity
	}
	required := func(a Column) bool { return a.NotNull && a.ID != KeyColumn }
	switch {
	case !c.Engine.Has(Objects):
		if c.Spread || c.Seed != 0 || c.Events != "" {
			return c.NeedObjects()
		}
	case IsTemp(c.Schema):
		return dberr.New(dberr.FeatureNotSupported, "temporary keyspaces are not supported")
	case c.Schemaless || c.View != nil || !slices.EqualFunc(c.Columns, ObjectColumns(), same):
		return c.RefuseForObjects("other columns than key, kind, value, items and expires")
	case slices.ContainsFunc(c.Columns, computed):
		return c.RefuseForObjects("defaults")
	case c.HiddenKey || !slices.Equal(c.PrimaryKey, []uint32{KeyColumn}) || len(c.PartitionBy) > 0:
		return c.RefuseForObjects("another primary key or partition key")
	case len(c.Checks)+len(c.Indexes)+len(c.ForeignKeys) > 0 || slices.ContainsFunc(c.Columns, required):
		return c.RefuseForObjects("constraints or indexes")
	case c.RowSecurity || c.ForceRowSecurity:
		return c.RefuseForObjects("row-level security")
	case c.Audit != AuditNone:
		return c.RefuseForObjects("an audit level")
	}
	return nil
}

// CheckObjectsAction is CheckObjects for an action of ALTER.
func (c *Collection) CheckObjectsAction(a *Action) error {
	switch {
	case a.SetEvents != nil:
		return c.NeedObjects()
	case a.RenameTo != "", a.SetOwner != "", a.RenameIndex != nil:
		return nil
	case a.PutPolicy != nil, a.SetRowSecurity != nil, a.ForceRowSecurity != nil:
		return c.RefuseForObjects("row-level security")
	}
	return c.RefuseForObjects("other columns, defaults or constraints")
}
