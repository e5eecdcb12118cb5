package ast

// Persistence is TEMPORARY, UNLOGGED or neither.
type Persistence uint8

const (
	Permanent Persistence = iota
	Temporary
	Unlogged
)

// CreateTable is CREATE TABLE, or CREATE COLLECTION with Collection set.
type CreateTable struct {
	At
	Name        Name
	IfNotExists bool
	Persistence Persistence
	Collection  bool
	// Type holds the words after TYPE, in upper case: "", "DOCUMENT", "DOCUMENT STRICT",
	// "KEY_VALUE", "KEYSPACE" or "TIMESERIES". HasElements distinguishes an empty list, `()`, from
	// no list.
	Type        string
	Spread      bool // TYPE KEYSPACE SPREAD
	HasElements bool
	Columns     []ColumnDef
	Constraints []Constraint
	Likes       []TableLike
	Inherits    []Name
	OfType      *TypeName
	// PartitionBy is the PARTITION BY clause. For a table it has a Strategy, and for a collection it
	// is just a list of columns.
	PartitionBy *PartitionBy
	PartitionOf *PartitionOf
	PlacedWith  *Name
	With        []Option
	OnCommit    string // "", "DROP", "DELETE ROWS", "PRESERVE ROWS"
	Tablespace  string
	Using       string // access method
}

// PartitionBy is PARTITION BY [strategy] (parts).
type PartitionBy struct {
	At
	Strategy string // range, list, hash; empty in a collection
	Parts    []IndexPart
}

// PartitionOf is PARTITION OF parent FOR VALUES ...
type PartitionOf struct {
	Parent  Name
	Default bool
	Bounds  []Expr // all bounds in one list, because NodeDB does not support such partitions
}

// ColumnDef defines a column. Type is nil in the column lists of PARTITION OF and OF type.
type ColumnDef struct {
	At
	Name        string
	Type        *TypeName
	Tag         bool // TAG follows the type
	Collation   *Name
	Storage     string
	Compression string
	Constraints []Constraint
	Options     []Option
}

// ConstraintKind is the kind of a Constraint.
type ConstraintKind uint8

const (
	NotNullConstraint ConstraintKind = iota
	NullConstraint
	DefaultConstraint   // Expr
	CheckConstraint     // Expr
	PrimaryKey          // Columns, in a table constraint
	UniqueConstraint    // Columns, in a table constraint
	ForeignKey          // REFERENCES
	GeneratedConstraint // Expr: GENERATED ALWAYS AS (Expr) STORED
	IdentityConstraint  // GENERATED ALWAYS|BY DEFAULT AS IDENTITY
	ExcludeConstraint
)

// Constraint is a column constraint or a table constraint.
type Constraint struct {
	At
	Kind    ConstraintKind
	Name    string
	Columns []string
	Include []string
	Expr    Expr
	Always  bool             // identity: GENERATED ALWAYS
	Seq     []SequenceOption // identity
	With    []Option
	// UsingIndex is PRIMARY KEY|UNIQUE USING INDEX name.
	UsingIndex        string
	NullsNotDistinct  bool
	NoInherit         bool
	NotValid          bool
	Deferrable        bool
	NotDeferrable     bool
	InitiallyDeferred bool
	Foreign           *References
	Exclude           []ExcludePart
}

// References is the REFERENCES clause of a foreign key.
type References struct {
	At
	Table     Name
	Columns   []string
	Match     string // "", "FULL", "PARTIAL", "SIMPLE"
	OnDelete  string // "", "NO ACTION", "RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT"
	OnUpdate  string
	SetColumn []string // ON DELETE SET NULL (columns)
}

// ExcludePart is one part of an EXCLUDE constraint.
type ExcludePart struct {
	IndexPart
	With OpName
}

// TableLike is LIKE table [INCLUDING ...]. Each element of Options is one option in upper case,
// such as "INCLUDING DEFAULTS".
type TableLike struct {
	At
	Table   Name
	Options []string
}

// CreateTableAs is CREATE TABLE ... AS and CREATE MATERIALIZED VIEW.
type CreateTableAs struct {
	At
	Name         Name
	IfNotExists  bool
	Persistence  Persistence
	Materialized bool // CREATE MATERIALIZED VIEW
	Streaming    bool // CREATE MATERIALIZED VIEW ... STREAMING
	Columns      []string
	With         []Option
	Using        string
	OnCommit     string
	Tablespace   string
	Query        Stmt // *Select or *Execute
	WithNoData   bool
}

// CreateView is CREATE VIEW.
type CreateView struct {
	At
	Name        Name
	Replace     bool
	Persistence Persistence
	Recursive   bool
	Columns     []string
	With        []Option
	Query       *Select
	CheckOption string // "", "LOCAL", "CASCADED"
}

// CreateIndex is CREATE INDEX.
type CreateIndex struct {
	At
	Unique       bool
	Concurrently bool
	IfNotExists  bool
	Name         string // if empty, the server generates a name
	// The index name cannot be qualified, because an index is always in its table's schema.
	Table            Name
	Only             bool
	Using            string
	Parts            []IndexPart
	Include          []IndexPart
	NullsNotDistinct bool
	With             []Option
	Tablespace       string
	Where            Expr
}

// IndexPart is one key of an index or of an ON CONFLICT target. Either Column or Expr is set.
type IndexPart struct {
	At
	Column    string
	Expr      Expr
	Collation *Name
	OpClass   *Name
	OpOptions []Option
	Desc      bool
	Asc       bool // ASC was written explicitly
	Nulls     NullsOrder
}

// CreateSequence is CREATE SEQUENCE, and AlterSequence is ALTER SEQUENCE.
type (
	CreateSequence struct {
		At
		Name        Name
		IfNotExists bool
		Persistence Persistence
		Options     []SequenceOption
	}
	AlterSequence struct {
		At
		Name     Name
		IfExists bool
		Options  []SequenceOption
	}
)

// SequenceOption is one option of a sequence. Name is in lower case: "as", "increment", "minvalue",
// "maxvalue", "start", "restart", "cache", "cycle", "owned by", "sequence name", "logged" or
// "unlogged". ALTER COLUMN also has "generated". No is set if the option is preceded by NO.
type SequenceOption struct {
	At
	Name   string
	No     bool
	Always bool // for "generated": ALWAYS instead of BY DEFAULT
	Value  Expr
	Type   *TypeName
	Owned  Name // for "owned by" and "sequence name"; OWNED BY NONE has the name "none"
}

// CreateExtension is CREATE EXTENSION.
type CreateExtension struct {
	At
	IfNotExists bool
	Name        string
	Schema      string
	Version     string
}

func (*CreateExtension) stmt() {}

// CreateSchema is CREATE SCHEMA. Elements holds the statements nested in it.
type CreateSchema struct {
	At
	Name          string // if empty, the schema is named after the role
	IfNotExists   bool
	Authorization string
	Elements      []Stmt
}

// CreateEnum is CREATE TYPE ... AS ENUM.
type CreateEnum struct {
	At
	Name   Name
	Labels []string
}

// ObjectType names a kind of object, as in DROP: "TABLE", "VIEW", "INDEX",
// "COLLECTION", "SEQUENCE", "SCHEMA", "TYPE", "MATERIALIZED VIEW", "COLUMN", ...
type ObjectType string

// Drop is DROP for the object types that are identified by a possibly qualified name alone.
type Drop struct {
	At
	Type         ObjectType
	IfExists     bool
	Concurrently bool
	Names        []Name
	Cascade      bool
}

// Rename is ALTER ... RENAME. If Column is set, it renames a column or attribute, and if Constraint
// is set, it renames a constraint.
type Rename struct {
	At
	Type       ObjectType
	Name       Name
	IfExists   bool
	Column     string
	Constraint string
	To         string
}

// AlterTable is ALTER TABLE, INDEX, VIEW, SEQUENCE or COLLECTION with actions.
type AlterTable struct {
	At
	Type     ObjectType
	Name     Name
	IfExists bool
	Only     bool
	Actions  []AlterAction
}

// AlterKind is the kind of an AlterAction. The comment on each constant lists the fields of
// AlterAction that it uses.
type AlterKind uint8

const (
	AlterOther     AlterKind = iota // Text; the planner rejects it
	AddColumn                       // Column, IfNotExists
	DropColumn                      // Name, IfExists, Cascade
	SetDefault                      // Name, Expr
	DropDefault                     // Name
	SetNotNull                      // Name
	DropNotNull                     // Name
	SetType                         // Name, Column (Type, Collation), Expr (USING)
	AddConstraint                   // Constraint
	DropConstraint                  // Name, IfExists, Cascade
	ValidateConstraint
	OwnerTo        // Name
	SetSchema      // Name
	SetOptions     // Options (table level)
	ResetOptions   // Options (table level)
	AddIdentity    // Name, Constraint
	SetIdentity    // Name, Seq
	DropIdentity   // Name, IfExists
	DropExpression // Name, IfExists
	SetStatistics  // Name, Expr
	SetStorage     // Name, Text
	EnableRowSecurity
	DisableRowSecurity
	SetLogged
	SetUnlogged
	ReplicaIdentity // Text, Name (USING INDEX)
	Tune            // Text: CLUSTER ON, SET WITHOUT, a column's compression and options
	SetTablespace   // Name
	AlterConstraint // Name, Constraint
	ForceRowSecurity
	NoForceRowSecurity
	EnableTrigger        // Name, or Text for ALL and USER
	DisableTrigger       // Name, or Text for ALL and USER
	EnableReplicaTrigger // Name
	EnableAlwaysTrigger  // Name
)

// AlterAction is one clause of ALTER TABLE.
type AlterAction struct {
	At
	Kind        AlterKind
	Name        string
	Column      *ColumnDef
	Constraint  *Constraint
	Expr        Expr
	Options     []Option
	Seq         []SequenceOption
	IfExists    bool
	IfNotExists bool
	Cascade     bool
	Text        string
}

// Comment is COMMENT ON. For a COLUMN, and for a CONSTRAINT, TRIGGER, RULE or POLICY on a table,
// Name is the table and Sub is the name of the object within it.
type Comment struct {
	At
	Type   ObjectType
	Name   Name
	Sub    string
	Text   string
	IsNull bool
}

// Refresh is REFRESH MATERIALIZED VIEW.
type Refresh struct {
	At
	Name         Name
	Concurrently bool
	WithNoData   bool
	Rebuild      bool // REBUILD, which makes a streaming view run its whole query
}

func (*CreateTable) stmt()    {}
func (*CreateTableAs) stmt()  {}
func (*CreateView) stmt()     {}
func (*CreateIndex) stmt()    {}
func (*CreateSequence) stmt() {}
func (*AlterSequence) stmt()  {}
func (*CreateSchema) stmt()   {}
func (*CreateEnum) stmt()     {}
func (*Drop) stmt()           {}
func (*Rename) stmt()         {}
func (*AlterTable) stmt()     {}
func (*Comment) stmt()        {}
func (*Refresh) stmt()        {}

// AlterSchema is ALTER SCHEMA with RENAME TO or OWNER TO.
type AlterSchema struct {
	At
	Name, RenameTo, Owner string
}

func (*AlterSchema) stmt() {}

// TableAs returns stmt if it is CREATE TABLE AS, or the equivalent CREATE TABLE AS if it is SELECT
// INTO. It returns nil for other statements.
func TableAs(stmt Stmt) *CreateTableAs {
	switch s := stmt.(type) {
	case *CreateTableAs:
		if !s.Materialized {
			return s
		}
	case *Select:
		if s.Into == nil && s.Left == nil {
			return nil
		}
		q := *s
		if s.Into == nil {
			t := TableAs(s.Left)
			if t != nil {
				q.Left, t.Query = t.Query.(*Select), &q
			}
			return t
		}
		q.Into = nil
		t := &CreateTableAs{At: s.At, Name: s.Into.Name, Query: &q}
		if s.Into.Temporary {
			t.Persistence = Temporary
		}
		return t
	}
	return nil
}
