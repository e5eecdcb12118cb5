package ast

// TxnKind is the kind of a transaction statement.
type TxnKind uint8

const (
	Begin TxnKind = iota // Transaction.Start is set for START TRANSACTION
	Commit
	Rollback
	Savepoint
	Release
	RollbackTo
	PrepareTransaction
	CommitPrepared
	RollbackPrepared
)

// Isolation is an isolation level.
type Isolation uint8

const (
	IsolationUnset Isolation = iota
	ReadUncommitted
	ReadCommitted
	RepeatableRead
	Serializable
)

// Tri is an option that is on, off or unspecified.
type Tri uint8

const (
	Unset Tri = iota
	Yes
	No
)

// TxnModes are the modes of BEGIN and SET TRANSACTION.
type TxnModes struct {
	Isolation  Isolation
	ReadOnly   Tri
	Deferrable Tri
	AsOf       Expr // AS OF SYSTEM TIME
}

// Transaction is a transaction control statement, such as BEGIN or COMMIT. Name is the name of the
// savepoint, or the transaction ID for two-phase commit.
type Transaction struct {
	At
	Kind  TxnKind
	Start bool
	Modes TxnModes
	Name  string
	Chain bool
}

// SetScope is SESSION (or none), or LOCAL.
type SetScope uint8

const (
	SetSession SetScope = iota
	SetLocal
)

// SetVar is SET name TO value. Names are in lower case. The special forms of SET use these names:
//   - SET TIME ZONE: "timezone"
//   - SET NAMES: "client_encoding"
//   - SET SCHEMA: "search_path"
//   - SET ROLE: "role"
//   - SET SESSION AUTHORIZATION: "session_authorization"
//   - SET XML OPTION: "xmloption"
type SetVar struct {
	At
	Scope   SetScope
	Name    string
	Default bool   // TO DEFAULT, TIME ZONE LOCAL
	Args    []Expr // *Literal (numbers may be Unary minus), or Cast to interval
	FromNow bool   // FROM CURRENT
}

// SetTransaction is SET [LOCAL] TRANSACTION or, if Session is set, SET SESSION CHARACTERISTICS AS
// TRANSACTION.
type SetTransaction struct {
	At
	Session  bool
	Modes    TxnModes
	Snapshot string // SET TRANSACTION SNAPSHOT
}

// SetConstraints is SET CONSTRAINTS. Names is empty for ALL.
type SetConstraints struct {
	At
	Names    []Name
	Deferred bool
}

// Show is SHOW name or SHOW ALL. Names are the same as in SetVar, and TRANSACTION ISOLATION LEVEL
// is "transaction_isolation".
type Show struct {
	At
	Name string
	All  bool
}

// ShowObjects is a NodeDB-specific SHOW statement that lists objects, such as SHOW COLLECTIONS or
// SHOW SHARDS. The field What is the object type in upper case, and On is the table in SHOW INDEXES ON or FROM.
type ShowObjects struct {
	At
	What string
	On   *Name
	For  string // SHOW GRANTS FOR
}

// Backup is BACKUP or RESTORE, followed by CATALOG or ROWS. See package services/schema/backup.
type Backup struct {
	At
	Restore, Rows bool
}

// Describe is DESCRIBE name.
type Describe struct {
	At
	Name Name
}

// Reset is RESET name or RESET ALL.
type Reset struct {
	At
	Name string
	All  bool
}

// Explain is EXPLAIN. The keywords ANALYZE and VERBOSE are stored in Options even if they are
// written without parentheses.
type Explain struct {
	At
	Options []Option
	Stmt    Stmt
}

// Prepare is PREPARE.
type Prepare struct {
	At
	Name       string
	Types      []*TypeName
	Stmt       Stmt
	Start, End int // the byte range of the text of Stmt
}

// Execute is EXECUTE.
type Execute struct {
	At
	Name string
	Args []Expr
}

// Deallocate is DEALLOCATE.
type Deallocate struct {
	At
	Name string
	All  bool
}

// DeclareCursor is DECLARE.
type DeclareCursor struct {
	At
	Name        string
	Binary      bool
	Insensitive bool
	Scroll      Tri
	Hold        bool
	Query       *Select
	Start, End  int // the byte range of the text of Query
}

// FetchDirection is FETCH's direction.
type FetchDirection uint8

const (
	FetchForward FetchDirection = iota
	FetchBackward
	FetchAbsolute
	FetchRelative
)

// FetchAll is the count of FETCH ALL.
const FetchAll = int64(1<<63 - 1)

// Fetch is FETCH or MOVE. FIRST is represented as ABSOLUTE 1, LAST as ABSOLUTE -1, NEXT as FORWARD
// 1, and PRIOR as BACKWARD 1.
type Fetch struct {
	At
	Move      bool
	Direction FetchDirection
	Count     int64
	Cursor    string
}

// CloseCursor is CLOSE.
type CloseCursor struct {
	At
	Name string
	All  bool
}

// Vacuum is VACUUM, and Analyze is ANALYZE.
type (
	Vacuum struct {
		At
		Options []Option
		Tables  []VacuumTable
	}
	Analyze struct {
		At
		Options []Option
		Tables  []VacuumTable
	}
)

// VacuumTable is a table in VACUUM or ANALYZE, with an optional column list.
type VacuumTable struct {
	Name    Name
	Columns []string
}

// Discard is DISCARD; What is ALL, PLANS, SEQUENCES or TEMP.
type Discard struct {
	At
	What string
}

// Listen, Unlisten and Notify are LISTEN, UNLISTEN and NOTIFY. All is set for UNLISTEN *.
type (
	Listen struct {
		At
		Channel string
	}
	Unlisten struct {
		At
		Channel string
		All     bool
	}
	Notify struct {
		At
		Channel string
		Payload string
	}
)

// LockTable is LOCK. Mode is in upper case, such as "ACCESS EXCLUSIVE".
type LockTable struct {
	At
	Tables []Table
	Mode   string
	NoWait bool
}

// CreateRole is CREATE USER, ROLE or GROUP. Kind is that keyword in upper case.
type CreateRole struct {
	At
	Kind        string
	Name        string
	IfNotExists bool
	Options     []RoleOption
}

// AlterRole is ALTER USER|ROLE|GROUP ... [WITH] options, or ... SET var
// (Set), or ... RESET var (Reset).
type AlterRole struct {
	At
	Kind     string
	Name     string // "all" if All is set
	All      bool
	Database string
	Options  []RoleOption
	Set      *SetVar
	Reset    *Reset
	// DropMembers is set for ALTER GROUP ... DROP USER, which removes the members listed in the
	// "role" option.
	DropMembers bool
}

// RoleOption is one option of a role, in lower case: "superuser",
// "nosuperuser", "login", "password", "connection limit", "valid until",
// "in role", "role", "admin", ...
type RoleOption struct {
	At
	Name  string
	Value Expr     // nil if the option has no value, and for PASSWORD NULL
	Null  bool     // PASSWORD NULL
	Roles []string // in role, role, admin
}

// DropRole is DROP USER|ROLE|GROUP.
type DropRole struct {
	At
	Kind     string
	Names    []string
	IfExists bool
}

// Grant is a GRANT of privileges on objects, or a REVOKE if Revoke is set.
type Grant struct {
	At
	Revoke      bool
	Privileges  []Privilege // nil for ALL
	Type        ObjectType  // TABLE, SEQUENCE, SCHEMA, DATABASE, FUNCTION, ...
	AllInSchema bool        // Names are schemas
	Names       []Name
	Routines    []Signature // has an entry for each of Names if they are routines
	Grantees    []string
	GrantOption bool // WITH GRANT OPTION, GRANT OPTION FOR
	GrantedBy   string
	Cascade     bool
}

// Privilege is one privilege, in lower case, with an optional column list.
type Privilege struct {
	Name    string
	Columns []string
}

// GrantRole is a GRANT of roles, or a REVOKE if Revoke is set.
type GrantRole struct {
	At
	Revoke      bool
	Roles       []string
	Columns     bool // a column list followed one of the roles, which is an error
	Grantees    []string
	AdminOption bool
	GrantedBy   string
	Cascade     bool
}

// Do is DO.
type Do struct {
	At
	Language string
	Code     string
}

// Checkpoint is CHECKPOINT.
type Checkpoint struct{ At }

// Call is CALL.
type Call struct {
	At
	Func *Func
}

func (*Transaction) stmt()    {}
func (*SetVar) stmt()         {}
func (*SetTransaction) stmt() {}
func (*SetConstraints) stmt() {}
func (*Show) stmt()           {}
func (*ShowObjects) stmt()    {}
func (*Backup) stmt()         {}
func (*Describe) stmt()       {}
func (*Reset) stmt()          {}
func (*Explain) stmt()        {}
func (*Prepare) stmt()        {}
func (*Execute) stmt()        {}
func (*Deallocate) stmt()     {}
func (*DeclareCursor) stmt()  {}
func (*Fetch) stmt()          {}
func (*CloseCursor) stmt()    {}
func (*Vacuum) stmt()         {}
func (*Analyze) stmt()        {}
func (*Discard) stmt()        {}
func (*Listen) stmt()         {}
func (*Unlisten) stmt()       {}
func (*Notify) stmt()         {}
func (*LockTable) stmt()      {}
func (*CreateRole) stmt()     {}
func (*AlterRole) stmt()      {}
func (*DropRole) stmt()       {}
func (*Grant) stmt()          {}
func (*GrantRole) stmt()      {}
func (*Do) stmt()             {}
func (*Checkpoint) stmt()     {}
func (*Call) stmt()           {}
