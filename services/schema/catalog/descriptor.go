package catalog

import (
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// ID identifies an object. IDs are never reused. The IDs of user objects start at FirstID, so that
// they also serve as pg_class OIDs.
type ID uint32

// FirstID is the first ID of a user object, as in PostgreSQL.
const FirstID ID = 16384

// VShards is the number of virtual shards that rows hash to.
const VShards = 1024

// State is the stage of an index, column or constraint in a schema change. Writers maintain the
// element as its state prescribes, and readers use it only when it is Public.
type State string

const (
	DeleteOnly  State = "delete_only" // writers remove entries, but add none
	WriteOnly   State = "write_only"  // writers maintain it fully
	Backfilling State = "backfilling" // like WriteOnly, while existing rows are added
	Public      State = "public"
)

// Life is the lifecycle state of a collection. A collection that is not InUse cannot be found by
// name. Only the job that works on it accesses it, by ID.
type Life string

const (
	InUse     Life = ""
	Dropping  Life = "dropping"  // its rows are being removed
	Rewriting Life = "rewriting" // being replaced by a rewrite or TRUNCATE
	Building  Life = "building"  // a replacement that is not yet in use
)

// Collection describes a table, which is either strict or schemaless. A strict table has declared
// columns. A schemaless table has two columns: the key "id", and "doc", a jsonb value that holds
// all other fields.
type Collection struct {
	ID      ID     `json:"id"`
	Version uint32 `json:"version"` // incremented by every change
	Schema  string `json:"schema"`
	Name    string `json:"name"`
	Owner   string `json:"owner"`
	Engine  Engine `json:"engine"`
	// Schemaless is true if fields that are not columns are stored in the column doc.
	Schemaless bool `json:"schemaless,omitempty"`
	// Columns is in order of creation. A column ID is never reused within a collection.
	Columns    []Column `json:"columns"`
	NextColumn uint32   `json:"next_column"`
	// PrimaryKey lists the IDs of the key columns. If the table has no declared primary key, it
	// contains only the hidden column RowID, which does not appear in Columns.
	PrimaryKey     []uint32 `json:"primary_key"`
	PrimaryKeyName string   `json:"primary_key_name,omitempty"`
	PrimaryKeyID   ID       `json:"primary_key_id,omitempty"` // OID of the key's index
	HiddenKey      bool     `json:"hidden_key,omitempty"`
	// The primary key is both a constraint and an index, and each can have its own comment.
	PrimaryKeyComment      string `json:"primary_key_comment,omitempty"`
	PrimaryKeyIndexComment string `json:"primary_key_index_comment,omitempty"`
	// PartitionBy lists the key columns that determine a row's vshard. They are a subset of
	// PrimaryKey. If the list is empty, the whole primary key is used.
	PartitionBy []uint32 `json:"partition_by,omitempty"`
	Indexes     []Index  `json:"indexes,omitempty"`
	Checks      []Check  `json:"checks,omitempty"`
	Comment     string   `json:"comment,omitempty"`
	OnCommit    OnCommit `json:"on_commit,omitempty"`
	// TTL is the time to live in seconds after the last write, for engines that support it. 0 means
	// no expiry.
	TTL         int64        `json:"ttl,omitempty"`
	ForeignKeys []ForeignKey `json:"foreign_keys,omitempty"`
	// These fields are for keyspaces. Spread is true if the keys are distributed over all shards.
	// Seed is the seed of keyspace.Hash. Events selects the published events (see
	// keyspace.ParseEvents).
	Spread bool   `json:"spread,omitempty"`
	Seed   uint64 `json:"seed,omitempty"`
	Events string `json:"events,omitempty"`
	// Series is set for a time-series collection.
	Series *SeriesOptions `json:"series,omitempty"`
	// Retention is the retention policy of the collection, or nil.
	Retention *RetentionPolicy `json:"retention,omitempty"`
	// Referenced is true if foreign keys refer to the table, so that writes must report the keys
	// that they remove.
	Referenced bool `json:"referenced,omitempty"`
	// Audit determines which statements that access its rows are logged.
	Audit AuditLevel `json:"audit,omitempty"`
	// Closed is true if writers must wait for a later version of the table.
	Closed bool `json:"closed,omitempty"`
	// Sequence holds the options of a sequence, and OwnedBy the column that owns it. For the topic of an
	// alert, OwnedBy is that alert, without a column.
	Sequence *sequence.Options `json:"sequence,omitempty"`
	OwnedBy  *ColumnRef        `json:"owned_by,omitempty"`
	// View is the query of a view, materialized or not.
	View *View `json:"view,omitempty"`
	// RowSecurity restricts access to the rows that Policies allow. ForceRowSecurity extends that to
	// the owner.
	RowSecurity      bool     `json:"row_security,omitempty"`
	ForceRowSecurity bool     `json:"force_row_security,omitempty"`
	Policies         []Policy `json:"policies,omitempty"` // sorted by name
	// Triggers is sorted by name, which is the order in which they fire.
	Triggers []Trigger `json:"triggers,omitempty"`
	// Log is the ID of the log to which writers add the table's changes, or 0 if they are not captured.
	// A rewrite keeps it. See capture.go for how it is set.
	Log ID `json:"log,omitempty"`

	// Changes is set by ALTER TABLE ... SET (changes = on). It keeps the table captured for LIVE SELECT.
	Changes bool `json:"changes,omitempty"`

	Life Life `json:"life,omitempty"`
	// Since is the timestamp at which this collection replaced an earlier one with the same name, or
	// 0 if it replaced none. It has no row versions for reads before that.
	Since uint64 `json:"since,omitempty"`
	// Origin is the ID of the first collection in the chain that this one has replaced, or 0.
	Origin ID `json:"origin,omitempty"`
	// Placement replaces ID in the hash that assigns rows to vshards, unless it is 0. See PlacementID.
	Placement ID `json:"placement,omitempty"`
}

// ColumnRef names a column of a collection.
type ColumnRef struct {
	Collection ID     `json:"collection"`
	Column     uint32 `json:"column"`
}

// RowID is the column ID of the hidden key: an int8 that embeds its vshard in
// the low 10 bits.
const RowID uint32 = 0

// Column describes one column. Its position in pg_attribute is its ID.
type Column struct {
	ID      uint32     `json:"id"` // starts at 1
	Name    string     `json:"name"`
	Type    value.Type `json:"type"`
	NotNull bool       `json:"not_null,omitempty"`
	Default *Expr      `json:"default,omitempty"`
	// SeriesRole marks the time column and the tags of a time-series collection.
	SeriesRole SeriesRole `json:"series_role,omitempty"`
	// Domain is the OID of the column's declared domain or array of a domain. Type is then the base
	// type.
	Domain ID `json:"domain,omitempty"`
	// Collation is the declared collation. It is only displayed, because all collations compare
	// bytes.
	Collation string `json:"collation,omitempty"`
	// Sequence supplies the default values of a serial or identity column.
	Sequence ID       `json:"sequence,omitempty"`
	Identity Identity `json:"identity,omitempty"`
	// New requests a new Sequence that the column will own. It is never set in a stored descriptor.
	New *NewSequence `json:"new,omitempty"`
	// Fill computes a value for each existing row when the column is added. It is never set in a
	// stored descriptor.
	Fill *Fill `json:"fill,omitempty"`
	// Missing is the column's value in rows that were written before the column existed. It is a
	// constant, encoded by value.AppendTuple as column 1. nil means NULL.
	Missing []byte `json:"missing,omitempty"`
	State   State  `json:"state"`
	// NotNullState is WriteOnly while SET NOT NULL checks the existing rows. Writers already reject
	// new NULLs then.
	NotNullState State  `json:"not_null_state,omitempty"`
	Generated    *Expr  `json:"generated,omitempty"` // GENERATED ALWAYS AS (...) STORED
	Comment      string `json:"comment,omitempty"`
}

// NewSequence describes a sequence that is created with a column. If Name is empty, a name is
// generated.
type NewSequence struct {
	Name    string           `json:"name,omitempty"`
	Options sequence.Options `json:"options"`
}

// Fill is an expression, such as a volatile default, that a job evaluates for each row. The session
// has already replaced its stable parts with constants.
type Fill struct {
	Bound    []byte `json:"bound"`               // as in Expr
	TimeZone string `json:"time_zone,omitempty"` // empty means UTC
	// Styles holds the session's other settings that affect the text form of values.
	Styles map[string]string `json:"styles,omitempty"`
}

// Identity is the GENERATED ... AS IDENTITY mode of a column.
type Identity string

const (
	NoIdentity Identity = ""
	Always     Identity = "always"
	ByDefault  Identity = "by_default"
)

// Expr is a stored expression. It holds the SQL text that is shown to users, and the bound form as
// encoded by expr.Append. In the bound form, expr.Column.Index is the ID of a column of the
// collection.
type Expr struct {
	SQL   string `json:"sql"`
	Bound []byte `json:"bound"`
	// Written is set for an index or a generated column that calls user-defined functions, which
	// shards cannot run. It has the calls, and Bound has the bodies of the functions in their place.
	Written []byte `json:"written,omitempty"`
	// Collations holds the explicit collations, keyed by their node's position in expr.Walk.
	Collations map[int]string `json:"collations,omitempty"`
}

// AsWritten returns the bound form in which calls of user-defined functions are not expanded.
func (e *Expr) AsWritten() []byte {
	if e.Written != nil {
		return e.Written
	}
	return e.Bound
}

// Index describes a secondary index, whose entries are stored in the same shard as their rows.
// Package index computes the entries.
type Index struct {
	ID   ID     `json:"id"`
	Name string `json:"name"`
	// Method is the access method from CREATE INDEX ... USING. It is empty for the default method.
	Method  string            `json:"method,omitempty"`
	Options map[string]string `json:"options,omitempty"` // the WITH options that the method supports
	Parts   []IndexPart       `json:"parts"`
	State   State             `json:"state"`
	Where   *Expr             `json:"where,omitempty"` // predicate of a partial index
	Comment string            `json:"comment,omitempty"`
	// Since is the earliest timestamp at which the index can be read, because it lacks older row
	// versions. It is 0 if the index is as old as the collection.
	Since uint64 `json:"since,omitempty"`

	// Unique is true if no two rows may have the same key. With NullsNotDistinct, NULLs count as
	// equal. Keys is the ID under which the unique-key entries are stored (see plan.Claim).
	Unique           bool `json:"unique,omitempty"`
	NullsNotDistinct bool `json:"nulls_not_distinct,omitempty"`
	Keys             ID   `json:"keys,omitempty"`
	// Constraint is true for the index of a UNIQUE constraint. The constraint shares the index's
	// name, but has its own comment.
	Constraint        bool   `json:"constraint,omitempty"`
	ConstraintComment string `json:"constraint_comment,omitempty"`
	// Deferrable and Deferred are as in ForeignKey.
	Deferrable bool `json:"deferrable,omitempty"`
	Deferred   bool `json:"deferred,omitempty"`
	// Referenced is true if foreign keys refer to the index, so that writes must report the keys
	// that they remove.
	Referenced bool `json:"referenced,omitempty"`
}

// ConstraintID is the ID of the index's UNIQUE constraint, 0 if it has none.
func (x *Index) ConstraintID() ID {
	if x.Constraint {
		return x.Keys
	}
	return 0
}

// Claimed reports whether writers create unique-key entries for this index. They remove obsolete
// entries in every state.
func (x *Index) Claimed() bool { return x.Unique && (x.State == Backfilling || x.State == Public) }

// Enforced reports whether uniqueness is guaranteed for all rows, including those that predate the
// index.
func (x *Index) Enforced() bool { return x.Unique && x.State == Public }

// Readable reports whether a read at timestamp at may use the index. A timestamp of 0 means the
// current time.
func (x *Index) Readable(at uint64) bool {
	return x.State == Public && (at == 0 || x.Since <= at)
}

// IndexPart is one key column of an index. It is either a table column or an expression over the
// row, such as a path into a document.
type IndexPart struct {
	Column     uint32     `json:"column,omitempty"` // 0 if Expr is set
	Expr       *Expr      `json:"expr,omitempty"`
	Type       value.Type `json:"type"`
	Class      string     `json:"class,omitempty"`     // the operator class, or empty for the type's default
	Collation  string     `json:"collation,omitempty"` // empty for the column's collation
	Desc       bool       `json:"desc,omitempty"`
	NullsFirst bool       `json:"nulls_first,omitempty"`
}

// Setting is a cluster setting.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Shard is a Raft group and the vshards [First, Last] that it owns.
type Shard struct {
	ID    uint32 `json:"id"`
	First uint16 `json:"first"`
	Last  uint16 `json:"last"`
	Epoch uint64 `json:"epoch"`
	// Replicas lists the voters. The first one is the preferred leader. The list supplies the Raft
	// group's initial configuration. After that, the group's own configuration is authoritative and
	// this list follows it.
	Replicas []string `json:"replicas"`
	// Learner is a node that is receiving a copy and has no vote yet, if there is one. It joins
	// Replicas when it has caught up.
	Learner string `json:"learner,omitempty"`
	// Leaving is the replica that is removed once Learner has become a voter, if there is one.
	Leaving string `json:"leaving,omitempty"`
	// Split describes the split in progress, or is nil.
	Split *Split `json:"split,omitempty"`
	// Parent is the shard whose split created this one, or 0. As long as any node has a replica of
	// the parent, a replica of this shard may still get its data from there.
	Parent uint32 `json:"parent,omitempty"`
}

// Split describes how a shard is divided into two new shards. Lower gets the vshards below At, and
// Upper gets the rest.
type Split struct {
	At    uint16 `json:"at"`
	Lower uint32 `json:"lower"`
	Upper uint32 `json:"upper"`
}

// Column returns the column with that ID, nil if there is none.
func (c *Collection) Column(id uint32) *Column {
	for i := range c.Columns {
		if c.Columns[i].ID == id {
			return &c.Columns[i]
		}
	}
	return nil
}

// ColumnNamed returns the public column of that name, nil if there is none.
func (c *Collection) ColumnNamed(name string) *Column {
	for i := range c.Columns {
		if c.Columns[i].Name == name && c.Columns[i].State == Public {
			return &c.Columns[i]
		}
	}
	return nil
}

// Index returns the index with that ID, nil if there is none.
func (c *Collection) Index(id ID) *Index {
	for i := range c.Indexes {
		if c.Indexes[i].ID == id {
			return &c.Indexes[i]
		}
	}
	return nil
}

func (c *Collection) key() string {
	if c.ID == 0 {
		return ""
	}
	return c.ID.Key()
}

// IndexNamed returns the index of that name, nil if there is none.
func (c *Collection) IndexNamed(name string) *Index {
	for i := range c.Indexes {
		if c.Indexes[i].Name == name {
			return &c.Indexes[i]
		}
	}
	return nil
}

// IsKey reports whether the column is part of the primary key.
func (c *Collection) IsKey(column uint32) bool {
	for _, id := range c.PrimaryKey {
		if id == column {
			return true
		}
	}
	return false
}

// Partition returns the columns that determine a row's vshard.
func (c *Collection) Partition() []uint32 {
	if len(c.PartitionBy) > 0 {
		return c.PartitionBy
	}
	return c.PrimaryKey
}

// KeyType returns the type of a key column, the hidden one included.
func (c *Collection) KeyType(column uint32) value.Type {
	if column == RowID {
		return value.Of(value.Int8)
	}
	return c.Column(column).Type
}
