package catalog

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// The IDs of a keyspace's columns.
const (
	KeyColumn uint32 = iota + 1
	KindColumn
	ValueColumn
	ItemsColumn
	ExpiresColumn
)

// KeyspaceColumns returns the columns that every keyspace has.
func KeyspaceColumns() []Column {
	return []Column{
		{ID: KeyColumn, Name: "key", Type: value.Of(value.Text), NotNull: true, State: Public},
		{ID: KindColumn, Name: "kind", Type: value.Of(value.Text), State: Public},
		{ID: ValueColumn, Name: "value", Type: value.Of(value.Bytea), State: Public},
		{ID: ItemsColumn, Name: "items", Type: value.Of(value.JSONB), State: Public},
		{ID: ExpiresColumn, Name: "expires", Type: value.Of(value.Timestamptz), State: Public},
	}
}

var keyspaceRules = engineRules{
	checkDefinition: checkKeyspace, checkAction: checkKeyspaceAction, checkFeature: refuseOnKeyspace,
	formatOptions: formatKeyspaceOptions, parseOptions: parseKeyspaceOptions,
}

// RequireKeyspace returns an error unless the collection is a keyspace.
func (c *Collection) RequireKeyspace() error {
	if c.Engine == Keyspace {
		return nil
	}
	return dberr.New(dberr.WrongObjectType, "\"%s\" is not a keyspace", c.Name)
}

// refuseOnKeyspace refuses every feature, because Redis commands would bypass it.
func refuseOnKeyspace(c *Collection, f Feature) error {
	return dberr.New(dberr.FeatureNotSupported, "keyspace \"%s\" cannot have %s", c.Name, f)
}

// checkKeyspace refuses a keyspace that differs from the fixed definition, and any other collection that
// has the options of a keyspace.
func checkKeyspace(c *Collection) error {
	same := func(a, b Column) bool {
		return a.ID == b.ID && a.Name == b.Name && a.Type == b.Type && a.Domain == 0 && a.Collation == ""
	}
	computed := func(a Column) bool {
		return a.Default != nil || a.Generated != nil || a.New != nil || a.Sequence != 0 || a.Identity != NoIdentity
	}
	required := func(a Column) bool { return a.NotNull && a.ID != KeyColumn }
	switch {
	case c.Engine != Keyspace:
		if c.Spread || c.Seed != 0 || c.Events != "" {
			return c.RequireKeyspace()
		}
	case IsTemp(c.Schema):
		return dberr.New(dberr.FeatureNotSupported, "temporary keyspaces are not supported")
	case c.Schemaless || c.View != nil || !slices.EqualFunc(c.Columns, KeyspaceColumns(), same):
		return refuseOnKeyspace(c, "columns other than key, kind, value, items and expires")
	case slices.ContainsFunc(c.Columns, computed):
		return refuseOnKeyspace(c, "defaults")
	case c.HiddenKey || !slices.Equal(c.PrimaryKey, []uint32{KeyColumn}) || len(c.PartitionBy) > 0:
		return refuseOnKeyspace(c, "another primary key or partition key")
	case len(c.Checks)+len(c.Indexes)+len(c.ForeignKeys) > 0 || slices.ContainsFunc(c.Columns, required):
		return refuseOnKeyspace(c, "constraints or indexes")
	case c.RowSecurity || c.ForceRowSecurity:
		return refuseOnKeyspace(c, FeatureRowSecurity)
	case c.Audit != AuditNone:
		return refuseOnKeyspace(c, FeatureAudit)
	}
	return nil
}

// checkKeyspaceAction is checkKeyspace for an action of ALTER.
func checkKeyspaceAction(c *Collection, a *Action) error {
	switch {
	case a.SetEvents != nil:
		return c.RequireKeyspace()
	case c.Engine != Keyspace, a.RenameTo != "", a.SetOwner != "", a.RenameIndex != nil:
		return nil
	case a.PutPolicy != nil, a.SetRowSecurity != nil, a.ForceRowSecurity != nil:
		return refuseOnKeyspace(c, FeatureRowSecurity)
	}
	return refuseOnKeyspace(c, FeatureColumnChanges)
}

// The DumpMarker of a keyspace may continue with spreadMark, and then with eventsMark and the event
// letters.
const (
	spreadMark = "_spread"
	eventsMark = "_events_"
)

func formatKeyspaceOptions(c *Collection) (suffix string) {
	if c.Spread {
		suffix += spreadMark
	}
	if c.Events != "" {
		suffix += eventsMark + c.Events
	}
	return suffix
}

func parseKeyspaceOptions(c *Collection, suffix string) bool {
	spread, events, _ := strings.Cut(suffix, eventsMark)
	if spread != "" && spread != spreadMark {
		return false
	}
	c.Spread, c.Events = spread != "", events
	return true
}
