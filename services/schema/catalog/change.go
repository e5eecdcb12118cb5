package catalog

import (
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// Change is a catalog change that a gateway requests. Exactly one of the pointers is set. The IDs
// of new tables, indexes and checks are 0, because the membership service assigns them.
type Change struct {
	CreateCollection *CreateCollection `json:"create_collection,omitempty"`
	DropCollections  *DropCollections  `json:"drop_collections,omitempty"`
	EmptyCollections *EmptyCollections `json:"empty_collections,omitempty"`
	AlterCollection  *AlterCollection  `json:"alter_collection,omitempty"`
	CreateIndex      *CreateIndex      `json:"create_index,omitempty"`
	DropIndexes      *DropIndexes      `json:"drop_indexes,omitempty"`
	MoveCollection   *MoveCollection   `json:"move_collection,omitempty"`
	CreateSchema     *CreateSchema     `json:"create_schema,omitempty"`
	AlterSchema      *AlterSchema      `json:"alter_schema,omitempty"`
	PutUser          *PutUser          `json:"put_user,omitempty"`
	Rights           *PrivilegeChange  `json:"rights,omitempty"`
	PutSetting       *PutSetting       `json:"put_setting,omitempty"`
	Comment          *Comment          `json:"comment,omitempty"`
	AuditTable       *AuditTable       `json:"audit_table,omitempty"`
	TrimChangeLog    *TrimChangeLog    `json:"trim_change_log,omitempty"`
	// Record directly puts or drops a record of a kind that needs no job.
	Record *Record `json:"record,omitempty"`

	// The following fields are for DDL in transactions.
	Drafted *Drafted `json:"drafted,omitempty"`
	Revert  *Revert  `json:"revert,omitempty"`
	// Settled waits until the draft of a finished transaction has been published or discarded.
	Settled *DraftID `json:"settled,omitempty"`
}

// CreateCollection adds a collection. If the name exists, it fails with DuplicateTable, or does
// nothing if IfNotExists is set.
type CreateCollection struct {
	Collection  Collection `json:"collection"`
	IfNotExists bool       `json:"if_not_exists,omitempty"`
}

// DropCollections drops collections by ID; their rows are removed afterwards.
type DropCollections struct {
	IDs []ID `json:"ids"`
	// Routines are dropped in the same step, because routines and collections can depend on each other.
	Routines []ID `json:"routines,omitempty"`
}

// EmptyCollections replaces collections with empty ones that have the same names but new IDs. The
// rows of the old collections are removed afterwards.
type EmptyCollections struct {
	IDs     []ID `json:"ids"`
	Restart bool `json:"restart,omitempty"` // also restart the sequences that they own
	// Gateway names a gateway that will not use its cached values of these sequences in the
	// meantime.
	Gateway string `json:"gateway,omitempty"`
	// Untriggered lists the collections that had no TRUNCATE trigger when the change was planned. The
	// change fails with SchemaChanged if one of them has one now.
	Untriggered []ID `json:"untriggered,omitempty"`
}

// AlterCollection applies Actions, in order, to descriptor Version of a collection. It fails with
// SchemaChanged if that version is no longer current.
type AlterCollection struct {
	ID      ID       `json:"id"`
	Version uint32   `json:"version"`
	Actions []Action `json:"actions"`
	// Drops lists the sequences that are dropped with their columns. The membership service fills it
	// in.
	Drops []ID `json:"drops,omitempty"`
}

// Action is one clause of ALTER; exactly one field is set.
type Action struct {
	AddColumn        *Column        `json:"add_column,omitempty"` // the membership service assigns the ID
	DropColumn       uint32         `json:"drop_column,omitempty"`
	RenameColumn     *Rename        `json:"rename_column,omitempty"`
	SetDefault       *SetDefault    `json:"set_default,omitempty"`
	SetNotNull       uint32         `json:"set_not_null,omitempty"`
	DropNotNull      uint32         `json:"drop_not_null,omitempty"`
	SetType          *SetType       `json:"set_type,omitempty"`
	AddCheck         *Check         `json:"add_check,omitempty"`
	ValidateCheck    string         `json:"validate_check,omitempty"`
	DropCheck        string         `json:"drop_check,omitempty"`
	RenameTo         string         `json:"rename_to,omitempty"`
	SetOwner         string         `json:"set_owner,omitempty"`
	AddPrimaryKey    *AddPrimaryKey `json:"add_primary_key,omitempty"`
	DropPrimaryKey   bool           `json:"drop_primary_key,omitempty"`  // rewrites the table
	RenameIndex      *Rename        `json:"rename_index,omitempty"`      // also renames its constraint
	RenameConstraint *Rename        `json:"rename_constraint,omitempty"` // a check or foreign key
	SetIdentity      *SetIdentity   `json:"set_identity,omitempty"`
	DropExpression   uint32         `json:"drop_expression,omitempty"` // a generated column becomes an ordinary one

	DropIndex ID `json:"drop_index,omitempty"`
	// AdoptIndex turns a unique index into the index of a UNIQUE constraint.
	AdoptIndex ID `json:"adopt_index,omitempty"`

	AddForeignKey  *ForeignKey `json:"add_foreign_key,omitempty"` // must be the only action
	DropForeignKey string      `json:"drop_foreign_key,omitempty"`
	// ValidateForeignKey names a foreign key that is NotValid.
	ValidateForeignKey string       `json:"validate_foreign_key,omitempty"`
	SetDeferral        *SetDeferral `json:"set_deferral,omitempty"`

	SetView *SetView `json:"set_view,omitempty"`

	PutPolicy        *Policy `json:"put_policy,omitempty"`  // must be the only action; ID 0 creates a policy
	DropPolicy       ID      `json:"drop_policy,omitempty"` // must be the only action
	SetRowSecurity   *bool   `json:"set_row_security,omitempty"`
	ForceRowSecurity *bool   `json:"force_row_security,omitempty"`

	PutTrigger   *Trigger      `json:"put_trigger,omitempty"` // ID 0 creates a trigger
	AlterTrigger *AlterTrigger `json:"alter_trigger,omitempty"`
	DropTrigger  ID            `json:"drop_trigger,omitempty"`

	SetChanges *bool `json:"set_changes,omitempty"`

	// The following action is for keyspaces.
	SetEvents *string `json:"set_events,omitempty"`

	// The following actions are for time-series collections.
	SetMaxSeries  int64            `json:"set_max_series,omitempty"`
	SetRetention  *RetentionPolicy `json:"set_retention,omitempty"` // creates or replaces the policy
	DropRetention bool             `json:"drop_retention,omitempty"`

	// The following actions are for sequences.
	SetOptions *sequence.Options `json:"set_options,omitempty"`
	SetOwnedBy *ColumnRef        `json:"set_owned_by,omitempty"` // a zero ColumnRef means OWNED BY NONE
}

// SetIdentity turns a column into an identity column or changes its kind of identity. With
// NoIdentity, it turns the column into an ordinary column without a sequence.
type SetIdentity struct {
	Column   uint32       `json:"column"`
	Identity Identity     `json:"identity,omitempty"`
	New      *NewSequence `json:"new,omitempty"` // set if the column was not an identity column
	// Sequence is the sequence created for New, or the one that is dropped. The membership service
	// fills it in.
	Sequence ID `json:"sequence,omitempty"`
}

// SetDeferral sets when the named foreign key is checked.
type SetDeferral struct {
	Name       string `json:"name"`
	Deferrable bool   `json:"deferrable,omitempty"`
	Deferred   bool   `json:"deferred,omitempty"`
}

// Rename gives the column, index or constraint with that ID a new name.
type Rename struct {
	ID uint32 `json:"id"`
	To string `json:"to"`
}

// SetDefault sets a column's default; a nil Default drops it.
type SetDefault struct {
	Column  uint32 `json:"column"`
	Default *Expr  `json:"default,omitempty"`
}

// SetType changes a column's type. Without Using, it fails with FeatureNotSupported unless the
// stored values need no conversion.
type SetType struct {
	Domain    ID         `json:"domain,omitempty"` // as in Column
	Column    uint32     `json:"column"`
	Type      value.Type `json:"type"`
	Collation string     `json:"collation,omitempty"`
	// Fits tests whether a row's value fits the new type, if the types alone do not guarantee it. It
	// acts as a check of the table until the change is complete. The membership service assigns its
	// ID and name.
	Fits *Check `json:"fits,omitempty"`
	// Using computes the new value from the old row, and causes a table rewrite. Indexes and
	// Generated hold the column's indexes and generation expression, bound for the new type.
	Using     *Fill   `json:"using,omitempty"`
	Indexes   []Index `json:"indexes,omitempty"`
	Generated *Expr   `json:"generated,omitempty"`
}

// AddPrimaryKey adds a primary key to a table that has none. The table's rows are copied under a
// new storage ID.
type AddPrimaryKey struct {
	Columns []uint32 `json:"columns"`
	Name    string   `json:"name"`
}

// CreateIndex adds a secondary index and returns when it is public.
type CreateIndex struct {
	Collection  ID     `json:"collection"`
	Version     uint32 `json:"version"`
	Index       Index  `json:"index"`
	IfNotExists bool   `json:"if_not_exists,omitempty"`
	// Replaces is the index that REINDEX rebuilds. The membership service then fills in Index.
	Replaces ID `json:"replaces,omitempty"`
}

// DropIndexes drops secondary indexes.
type DropIndexes struct {
	Indexes []ID `json:"indexes"`
}

// PutUser adds or replaces a role from a backup.
type PutUser struct {
	User User `json:"user"`
}

// PutSetting sets a cluster setting.
type PutSetting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Comment sets the comment of a collection, or of its column, index or constraint.
type Comment struct {
	Collection ID     `json:"collection"`
	Column     uint32 `json:"column,omitempty"`
	Index      ID     `json:"index,omitempty"`
	Constraint ID     `json:"constraint,omitempty"`
	Text       string `json:"text"`
}
