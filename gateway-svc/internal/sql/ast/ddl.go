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
	// Type is the words after TYPE: "", "DOCUMENT", "DOCUMENT STRICT",
	// "KEY_VALUE", "KEYSPACE", "TIMESERIES", in upper case. HasElements tells `()` from nothing.
	Type        string
	Spread      bool // of a keyspace
	HasElements bool
	Columns     []ColumnDef
	Constraints []Constraint
	Likes       []TableLike
	Inherits    []Name
	OfType      *TypeName
	// PartitionBy is PARTITION BY: of a table with Strategy, of a collection the
	// plain list of columns.
	PartitionBy *PartitionBy
	PartitionOf *PartitionOf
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
	Bounds  []Expr // not told apart: NodeDB has no such partitions
}

// ColumnDef defines a column. Type is nil in PARTITION OF and OF lists.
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
	PrimaryKey          // Columns, of a table
	UniqueConstraint    // Columns, of a table
	ForeignKey          // REFERENCES
	GeneratedConstraint // Expr: GENERATED ALWAYS AS (Expr) STORED
	IdentityConstraint  // GENERATED ALWAYS|BY DEFAULT AS IDENTITY
	ExcludeConstraint
)

// Constraint is one of a column or of a table.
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

// References is a foreign key's other side.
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

// TableLike is LIKE table [INCLUDING ...]; Options are the words, in upper case,
// with their INCLUDING or EXCLUDING.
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
	Materialized bool // a view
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
	Name         string // empty: the server chooses
	// A qualified name is not allowed: the index lives in its table's schema.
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

// IndexPart is one key of an index, or of ON CONFLICT's target: Column or Expr.
type IndexPart struct {
	At
	Column    string
	Expr      Expr
	Collation *Name
	OpClass   *Name
	OpOptions []Option
	Desc      bool
	Asc       bool // written
	Nulls     NullsOrder
}

// CreateSequence and AlterSequence.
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

// SequenceOption is one option of a sequence: name in lower case ("as",
// "increment", "minvalue", "maxvalue", "start", "restart", "cache", "cycle",
// "owned by", "sequence name", "logged", "unlogged"); No is NO before it. ALTER
// COLUMN has "generated" besides.
type SequenceOption struct {
	At
	Name   string
	No     bool
	Always bool // generated
	Value  Expr
	Type   *TypeName
	Owned  Name // owned by; Name.Name "none"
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

// CreateSchema is CREATE SCHEMA; Elements are the statements within.
type CreateSchema struct {
	At
	Name          string // may be empty: the role's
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

// Drop is DROP of objects whose names are plain.
type Drop struct {
	At
	Type         ObjectType
	IfExists     bool
	Concurrently bool
	Names        []Name
	Cascade      bool
}

// Rename is ALTER ... RENAME. With Column, of a column (or attribute); with
// Constraint, of a constraint.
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

// AlterKind is the kind of an AlterAction.
type AlterKind uint8

const (
	AlterOther     AlterKind = iota // Text has the words: refused by the planner
	AddColumn                       // Column, IfNotExists
	DropColumn                      // Name, IfExists, Cascade
	SetDefault                      // Name, Expr
	DropDefault                     // Name
	SetNotNull                      // Name
	DropNotNull                     // Name
	SetType                         // Name, Column (Type, Collation), Expr is USING's
	AddConstraint                   // Constraint
	DropConstraint                  // Name, IfExists, Cascade
	ValidateConstraint
	OwnerTo            // Name
	SetSchema          // Name
	SetOptions         // Options; of a table
	ResetOptions       // Options; of a table
	AddIdentity        // Name, Constraint
	SetIdentity        // Name, Seq
	DropIdentity       // Name, IfExists
	DropExpression     // Name, IfExists
	SetStatistics      // Name, Expr
	SetStorage         // Name, Text
	EnableRowSecurity  //
	DisableRowSecurity //
	SetLogged          //
	SetUnlogged        //
	ReplicaIdentity    // Text; Name of USING INDEX
	Tune               // Text: CLUSTER ON, SET WITHOUT, a column's compression and options
	SetTablespace      // Name
	AlterConstraint    // Name, Constraint
	ForceRowSecurity
	NoForceRowSecurity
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

// Comment is COMMENT ON. For COLUMN, Name is table's and Sub the column; for
// CONSTRAINT, TRIGGER, RULE and POLICY ... ON table, Sub is its name.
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

// TableAs returns the CREATE TABLE AS that a statement is, or that a SELECT INTO means; nil for
// other statements.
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
