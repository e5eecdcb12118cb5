package catalog

import (
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// ID names an object for ever: IDs are never used again. IDs of user objects
// start at FirstID, so that they double as pg_class OIDs.
type ID uint32

// FirstID is the first ID of a user object, as in PostgreSQL.
const FirstID ID = 16384

// VShards is the number of virtual shards that rows hash to.
const VShards = 1024

// State is how far a schema change has come. Writers maintain an element from
// DeleteOnly on as the state says; readers use it when it is Public.
type State string

const (
	DeleteOnly  State = "delete_only" // deletes remove entries, nothing adds them
	WriteOnly   State = "write_only"  // writes keep it up
	Backfilling State = "backfilling" // as WriteOnly, while old rows are added
	Public      State = "public"
)

// Life says how a collection stands. All but those in use are reached by ID
// only, by the job that works on them: no name leads to them.
type Life string

const (
	InUse     Life = ""
	Dropping  Life = "dropping"  // its rows are being removed
	Rewriting Life = "rewriting" // another collection is about to replace it, with its rows or without
	Building  Life = "building"  // the replacement until then
)

// Collection describes a table: a strict one with columns, or a schemaless one,
// whose columns are its key "id" and "doc", a jsonb with all other fields.
type Collection struct {
	ID      ID     `json:"id"`
	Version uint32 `json:"version"` // raised by every change
	Schema  string `json:"schema"`
	Name    string `json:"name"`
	Owner   string `json:"owner"`
	Engine  Engine `json:"engine"`
	// Schemaless documents: fields outside of the columns live in column doc.
	Schemaless bool `json:"schemaless,omitempty"`
	// Columns in order of creation; ColumnID is never reused in a collection.
	Columns    []Column `json:"columns"`
	NextColumn uint32   `json:"next_column"`
	// PrimaryKey lists column IDs. Without a primary key it names the hidden
	// column RowID, which is then not in Columns.
	PrimaryKey     []uint32 `json:"primary_key"`
	PrimaryKeyName string   `json:"primary_key_name,omitempty"`
	PrimaryKeyID   ID       `json:"primary_key_id,omitempty"` // OID of the key's index
	HiddenKey      bool     `json:"hidden_key,omitempty"`
	// The primary key is a constraint and an index: each has a comment.
	PrimaryKeyComment      string `json:"primary_key_comment,omitempty"`
	PrimaryKeyIndexComment string `json:"primary_key_index_comment,omitempty"`
	// PartitionBy lists the key columns that choose the vshard: a prefix or
	// subset of PrimaryKey; empty means all of it.
	PartitionBy []uint32 `json:"partition_by,omitempty"`
	Indexes     []Index  `json:"indexes,omitempty"`
	Checks      []Check  `json:"checks,omitempty"`
	Comment     string   `json:"comment,omitempty"`
	OnCommit    OnCommit `json:"on_commit,omitempty"`
	// TTL in seconds after the last write, where the engine has Expiry; 0 is none.
	TTL         int64        `json:"ttl,omitempty"`
	ForeignKeys []ForeignKey `json:"foreign_keys,omitempty"`
	// Where the engine has Objects: Spread keys lie in all shards, Seed is what keyspace.Hash begins with,
	// and Events are those that are published (keyspace.ParseEvents).
	Spread bool   `json:"spread,omitempty"`
	Seed   uint64 `json:"seed,omitempty"`
	Events string `json:"events,omitempty"`
	// Series is set for a time-series collection.
	Series *SeriesOptions `json:"series,omitempty"`
	// Retention is the retention policy of a time-series collection, or nil.
	Retention *RetentionPolicy `json:"retention,omitempty"`
	// Referenced: foreign keys lead here, so that writers tell which keys go.
	Referenced bool `json:"referenced,omitempty"`
	// Audit says which statements over its rows are logged.
	Audit AuditLevel `json:"audit,omitempty"`
	// Closed: who writes to the table waits for a later version of it.
	Closed bool `json:"closed,omitempty"`
	// Sequence has the options of a sequence, OwnedBy the column that it goes with.
	Sequence *sequence.Options `json:"sequence,omitempty"`
	OwnedBy  *ColumnRef        `json:"owned_by,omitempty"`
	// View is the query of a view, materialized or not.
	View *View `json:"view,omitempty"`
	// RowSecurity: rows are used as far as Policies allow; with ForceRowSecurity by the owner, too.
	RowSecurity      bool     `json:"row_security,omitempty"`
	ForceRowSecurity bool     `json:"force_row_security,omitempty"`
	Policies         []Policy `json:"policies,omitempty"` // by name

	Life Life `json:"life,omitempty"`
	// Since is the timestamp at which the collection replaced another one, which had
	// the name before; it has no versions for reads below. 0: it replaced none.
	Since uint64 `json:"since,omitempty"`
	// Origin is the first of the collections that this one has replaced; 0: it replaced none.
	Origin ID `json:"origin,omitempty"`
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
	ID      uint32     `json:"id"` // from 1
	Name    string     `json:"name"`
	Type    value.Type `json:"type"`
	NotNull bool       `json:"not_null,omitempty"`
	Default *Expr      `json:"default,omitempty"`
	// SeriesRole marks the time column and the tags of a time-series collection.
	SeriesRole SeriesRole `json:"series_role,omitempty"`
	// Domain is the OID of the domain, or of the arrays of one, that Type stands for.
	Domain ID `json:"domain,omitempty"`
	// Collation is the one that was named, for definitions: all of them compare bytes.
	Collation string `json:"collation,omitempty"`
	// Sequence is what the column draws from where no value is given: a serial column,
	// or one with Identity.
	Sequence ID       `json:"sequence,omitempty"`
	Identity Identity `json:"identity,omitempty"`
	// New asks the catalog for a Sequence that the column will own. Stored columns have none.
	New *NewSequence `json:"new,omitempty"`
	// Fill asks for a value for each row that is there when the column is added. Stored columns
	// have none.
	Fill *Fill `json:"fill,omitempty"`
	// Missing is what rows written before the column existed have in it: a
	// constant, encoded by value.AppendTuple as column 1; nil is NULL.
	Missing []byte `json:"missing,omitempty"`
	State   State  `json:"state"`
	// NotNullState is set while SET NOT NULL is under way: WriteOnly refuses new
	// NULLs, Public is reached after the rows were checked.
	NotNullState State  `json:"not_null_state,omitempty"`
	Generated    *Expr  `json:"generated,omitempty"` // GENERATED ALWAYS AS (...) STORED
	Comment      string `json:"comment,omitempty"`
}

// NewSequence is a sequence that comes with a column; without a name it gets one.
type NewSequence struct {
	Name    string           `json:"name,omitempty"`
	Options sequence.Options `json:"options"`
}

// Fill is a volatile default as a session has it: what is stable in it is a constant.
type Fill struct {
	Bound    []byte `json:"bound"`               // as an Expr's
	TimeZone string `json:"time_zone,omitempty"` // empty is UTC
	// Styles are the session's other settings of how values are read and written as text.
	Styles map[string]string `json:"styles,omitempty"`
}

// Identity says what becomes of values that are given for a generated key.
type Identity string

const (
	NoIdentity Identity = ""
	Always     Identity = "always"
	ByDefault  Identity = "by_default"
)

// Expr is a stored expression: the SQL that people see and the bound form
// (expr.Append) over the collection's columns, where expr.Column.Index is the
// column's ID.
type Expr struct {
	SQL   string `json:"sql"`
	Bound []byte `json:"bound"`
	// Collations are those that were named, by the numbers that their nodes have in expr.Walk.
	Collations map[int]string `json:"collations,omitempty"`
}

// Index describes a secondary index, local to its rows. Package index knows what
// its entries are.
type Index struct {
	ID   ID     `json:"id"`
	Name string `json:"name"`
	// Method is the access method, CREATE INDEX's USING; empty is the default one.
	Method  string            `json:"method,omitempty"`
	Options map[string]string `json:"options,omitempty"` // of WITH, as far as the method heeds them
	Parts   []IndexPart       `json:"parts"`
	State   State             `json:"state"`
	Where   *Expr             `json:"where,omitempty"` // partial
	Comment string            `json:"comment,omitempty"`
	// Since is the timestamp from which on the index has every version: older ones
	// were there before it. 0: it is as old as the collection.
	Since uint64 `json:"since,omitempty"`

	// Unique: no two rows have the same parts, or, with NullsNotDistinct, NULLs. Keys is
	// the ID under which claims say whose a key is (see plan.Claim).
	Unique           bool `json:"unique,omitempty"`
	NullsNotDistinct bool `json:"nulls_not_distinct,omitempty"`
	Keys             ID   `json:"keys,omitempty"`
	// Constraint: it is the index of a UNIQUE constraint, which has its name and a
	// comment of its own.
	Constraint        bool   `json:"constraint,omitempty"`
	ConstraintComment string `json:"constraint_comment,omitempty"`
	// Deferrable and Deferred are as a ForeignKey's.
	Deferrable bool `json:"deferrable,omitempty"`
	Deferred   bool `json:"deferred,omitempty"`
	// Referenced: foreign keys lead here, so that writers tell which keys go.
	Referenced bool `json:"referenced,omitempty"`
}

// ConstraintID is the ID of the index's UNIQUE constraint, 0 if it has none.
func (x *Index) ConstraintID() ID {
	if x.Constraint {
		return x.Keys
	}
	return 0
}

// Claimed reports whether writers claim the keys that their rows gain. Those that rows lose
// they give up in every state.
func (x *Index) Claimed() bool { return x.Unique && (x.State == Backfilling || x.State == Public) }

// Enforced reports whether the index's rows are unique, the old ones too.
func (x *Index) Enforced() bool { return x.Unique && x.State == Public }

// Readable reports whether a read at a timestamp, 0 for now, may use the index.
func (x *Index) Readable(at uint64) bool {
	return x.State == Public && (at == 0 || x.Since <= at)
}

// IndexPart is one key column of an index: a column, or an expression over the
// row (a path into a document, too).
type IndexPart struct {
	Column     uint32     `json:"column,omitempty"` // 0: Expr
	Expr       *Expr      `json:"expr,omitempty"`
	Type       value.Type `json:"type"`
	Class      string     `json:"class,omitempty"`     // operator class; empty: the type's default
	Collation  string     `json:"collation,omitempty"` // empty: the column's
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
	// Replicas are the nodes whose votes count. The first one is to lead, where
	// nothing speaks against it. They are the group's first configuration; later
	// ones follow the group, which decides.
	Replicas []string `json:"replicas"`
	// Learner is a node that gets a copy and has no vote yet; empty: none. It
	// becomes one of Replicas when it has caught up.
	Learner string `json:"learner,omitempty"`
	// Leaving is the replica that goes once Learner has its vote; empty: none.
	Leaving string `json:"leaving,omitempty"`
	// Split says into what the shard is being split; nil: it stays whole.
	Split *Split `json:"split,omitempty"`
	// Parent is the shard that was split into this one and another; 0: none. Until no
	// node has a replica of it any more, somebody may still get his state from there.
	Parent uint32 `json:"parent,omitempty"`
}

// Split is how one shard becomes two new ones, which share its vshards: Lower has
// those below At, Upper has At and those above.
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

// Partition returns the columns that choose the vshard.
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
