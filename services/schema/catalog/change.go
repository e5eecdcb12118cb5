package catalog

import (
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// Change is one change of the catalog as a gateway asks for it. Exactly one of
// the pointers is set. IDs within (tables, indexes, checks) are 0: the catalog
// assigns them.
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
	Rights           *RightsChange     `json:"rights,omitempty"`
	PutSetting       *PutSetting       `json:"put_setting,omitempty"`
	Comment          *Comment          `json:"comment,omitempty"`
	AuditTable       *AuditTable       `json:"audit_table,omitempty"`
	// Record puts or drops a thing as a whole, of a kind that takes no steps for it.
	Record *Record `json:"record,omitempty"`

	// Of transactions:
	Drafted *Drafted `json:"drafted,omitempty"`
	Revert  *Revert  `json:"revert,omitempty"`
	// Settled is complete when a draft whose transaction has ended is no more.
	Settled *DraftID `json:"settled,omitempty"`
}

// CreateCollection adds a collection. A name that exists is DuplicateTable,
// or, with IfNotExists, nothing.
type CreateCollection struct {
	Collection  Collection `json:"collection"`
	IfNotExists bool       `json:"if_not_exists,omitempty"`
}

// DropCollections drops collections by ID; their rows are removed afterwards.
type DropCollections struct {
	IDs []ID `json:"ids"`
}

// EmptyCollections replaces collections by empty ones with new IDs, which take
// their names; the rows of the old ones are removed afterwards.
type EmptyCollections struct {
	IDs     []ID `json:"ids"`
	Restart bool `json:"restart,omitempty"` // the sequences that they own begin anew
	// Gateway uses nothing meanwhile of what it has drawn of these.
	Gateway string `json:"gateway,omitempty"`
}

// AlterCollection replaces descriptor Version of a collection by what Actions
// make of it, in order; a version that is not current any more is SchemaChanged.
type AlterCollection struct {
	ID      ID       `json:"id"`
	Version uint32   `json:"version"`
	Actions []Action `json:"actions"`
	// Drops are sequences that go with dropped columns: assigned.
	Drops []ID `json:"drops,omitempty"`
}

// Action is one clause of ALTER; exactly one field is set.
type Action struct {
	AddColumn        *Column        `json:"add_column,omitempty"` // ID assigned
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
	DropPrimaryKey   bool           `json:"drop_primary_key,omitempty"`  // copies the rows too
	RenameIndex      *Rename        `json:"rename_index,omitempty"`      // its constraint, too
	RenameConstraint *Rename        `json:"rename_constraint,omitempty"` // a check or foreign key
	SetIdentity      *SetIdentity   `json:"set_identity,omitempty"`
	DropExpression   uint32         `json:"drop_expression,omitempty"` // a generated column becomes an ordinary one

	DropIndex ID `json:"drop_index,omitempty"`
	// AdoptIndex makes a unique index that of a UNIQUE constraint.
	AdoptIndex ID `json:"adopt_index,omitempty"`

	AddForeignKey  *ForeignKey `json:"add_foreign_key,omitempty"` // alone
	DropForeignKey string      `json:"drop_foreign_key,omitempty"`
	// ValidateForeignKey names one that is NotValid.
	ValidateForeignKey string       `json:"validate_foreign_key,omitempty"`
	SetDeferral        *SetDeferral `json:"set_deferral,omitempty"`

	SetView *SetView `json:"set_view,omitempty"`

	PutPolicy        *Policy `json:"put_policy,omitempty"`  // alone; without an ID a new one
	DropPolicy       ID      `json:"drop_policy,omitempty"` // alone
	SetRowSecurity   *bool   `json:"set_row_security,omitempty"`
	ForceRowSecurity *bool   `json:"force_row_security,omitempty"`

	// Of keyspaces:
	SetEvents *string `json:"set_events,omitempty"`

	// Of time-series collections:
	SetMaxSeries  int64            `json:"set_max_series,omitempty"`
	SetRetention  *RetentionPolicy `json:"set_retention,omitempty"` // creates or replaces the policy
	DropRetention bool             `json:"drop_retention,omitempty"`

	// Of sequences:
	SetOptions *sequence.Options `json:"set_options,omitempty"`
	SetOwnedBy *ColumnRef        `json:"set_owned_by,omitempty"` // zero: of nobody
}

// SetIdentity makes a column an identity column, changes which kind it is, or, with
// NoIdentity, makes it an ordinary one without a sequence.
type SetIdentity struct {
	Column   uint32       `json:"column"`
	Identity Identity     `json:"identity,omitempty"`
	New      *NewSequence `json:"new,omitempty"` // for a column that was none
	// Sequence is that of New, or the one that goes: assigned.
	Sequence ID `json:"sequence,omitempty"`
}

// SetDeferral says when the foreign key of that name is looked at.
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

// SetType changes a column's type. Without Using it is FeatureNotSupported unless every stored value
// stays as it is.
type SetType struct {
	Domain    ID         `json:"domain,omitempty"` // as a Column's
	Column    uint32     `json:"column"`
	Type      value.Type `json:"type"`
	Collation string     `json:"collation,omitempty"`
	// Fits tells that of a row, where the types alone do not. It is a check of the table until
	// the change is complete; its ID and name are assigned.
	Fits *Check `json:"fits,omitempty"`
	// Using makes the new value of the row as it was: the rows are copied. Indexes and Generated are
	// those over the column, for its new type.
	Using     *Fill   `json:"using,omitempty"`
	Indexes   []Index `json:"indexes,omitempty"`
	Generated *Expr   `json:"generated,omitempty"`
}

// AddPrimaryKey gives a table without one a primary key: its rows are copied
// under a new storage ID.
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
}

// DropIndexes drops secondary indexes.
type DropIndexes struct {
	Indexes []ID `json:"indexes"`
}

// PutUser adds or replaces a role as a backup has it.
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
