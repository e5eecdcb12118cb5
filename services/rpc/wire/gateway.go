package wire

import (
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// SessionID names a client session in the cluster.
type SessionID [16]byte

// Session is what a gateway needs to know of a client session.
type Session struct {
	ID         SessionID
	User       string // the role's name at login
	UserID     uint32 // survives a rename; 0 means to look up User
	Database   string
	PID        int32 // the backend process ID that was reported to the client
	RemoteAddr string
	// Settings holds the settings that differ from the defaults, keyed by lower-case name.
	Settings map[string]string
	// Failed is set if the frontend itself has rejected a statement since the gateway's last
	// response, for example because of an invalid parameter or an unknown cursor. An open
	// transaction then counts as failed, as if the gateway had rejected the statement, and
	// Result.TxnStatus reports that.
	Failed bool
	// Block is the transaction block that the frontend knows to be open. A gateway without that
	// block must reject the request, because the gateway that had it has failed.
	Block TxnBlock
	// Generation numbers the session's gateway binding. It increases each time the
	// session binds to a gateway, and is 0 for a gateway in the same process. A binding lasts while
	// the session has state at the gateway. A gateway discards the state of an earlier generation
	// before it does anything else for the session, and rejects late requests of that generation.
	Generation uint64
	// Changes lists the settings changed in the open block, as reported by the last Result. If the
	// block's gateway has failed, the next gateway undoes them.
	Changes []SettingChange
	// SequenceValues holds the session's currval() for each sequence. The last element is also
	// lastval().
	SequenceValues []SequenceValue
	// Receipt describes the events that the session's client has received from consumer groups and not
	// yet committed. Only gateways interpret it.
	Receipt string
}

// SequenceValue is the last value that a session allocated from a sequence.
type SequenceValue struct {
	Sequence uint32
	Value    int64
}

// SettingChange is a setting that changed in a transaction block.
type SettingChange struct {
	Name string
	// Before is the setting's value after a rollback, and After is its value after a commit. Nil
	// stands for the default.
	Before, After *string
}

// TxnBlock is the kind of transaction block that a session is in.
type TxnBlock uint8

// These are the kinds of transaction block.
const (
	NoBlock       TxnBlock = iota
	ExplicitBlock          // opened by BEGIN
	ImplicitBlock          // spans several statements before Sync, or a script
)

// GatewayRequest is a request to execute one statement.
type GatewayRequest struct {
	Session *Session
	SQL     string
	// Operation, if set, is the statement to run. SQL is then only the text shown to operators.
	Operation *Operation
	// ParamTypes holds the type OIDs that the client sent in Parse. 0 means unspecified.
	ParamTypes []uint32
	// Params have the types that Describe returned. A name for a parameter of a reg* type, such as
	// regclass, is sent as Text, because only gateways can resolve it.
	Params []value.Value
	// Arguments is a JSON array that replaces Params. The gateway converts its elements to the
	// statement's parameter types, which saves a Describe call.
	Arguments string
	// Formats are the result format codes of a Bind message: none, one for all columns, or one per
	// column. 0 is text and 1 is binary. Columns of the reg* types are returned as names in text
	// format, and as numbers otherwise.
	Formats []int16
	// Implicit runs the statement in the session's implicit transaction block, and begins one if
	// necessary. It is set for several statements before one Sync, and for multi-statement queries.
	Implicit bool
	// Prepared is the prepared statement that an EXECUTE refers to, and is nil for other statements.
	// The frontend sets it when it repeats the request (see Result.NeedsPrepared).
	Prepared *PreparedStatement
	// SessionObjects is set when the frontend repeats a request that needs it (see
	// Result.NeedsSessionObjects).
	SessionObjects *SessionObjects
	// Idempotency is the key of the statement, or of the transaction that it commits. A retried
	// request returns the earlier outcome, and is executed only if there was none.
	Idempotency Idempotency
	// Catalog is the newest schema version that the frontend has seen. The gateway waits until it
	// has that version too.
	Catalog uint64
	// Locks lists the session's advisory locks. If LockVerb is lock.Renew or lock.Release, the gateway
	// applies that verb to them and runs no statement.
	Locks    []lock.Request
	LockVerb lock.Verb
	// Expected is the effect that the sender will assume if it gets no response (see
	// Result.Unexpected).
	Expected Effect
	// Own marks a statement that the frontend itself issues against OwnSchema. It runs as the first
	// superuser, inside the client's transaction.
	Own bool
	// Live must be set if SQL is a LIVE SELECT.
	Live *Live
}

// OwnSchema is the schema in which frontends store the responses to requests with an idempotency
// key. Only superusers may give a schema that name.
const OwnSchema = "nodedb_http"

// DescribeRequest requests the parameter types and result columns of a statement.
type DescribeRequest struct {
	Session    *Session
	SQL        string
	ParamTypes []uint32
	Prepared   *PreparedStatement
	Catalog    uint64 // as in GatewayRequest
}

// Description holds the parameter types and result columns of a statement.
type Description struct {
	Params  []value.Type
	Columns []Column // nil if the statement returns no rows
	Empty   bool     // set if the text contains no statement
	// NeedsPrepared names the prepared statement that an EXECUTE refers to. The caller must repeat
	// the request with that statement.
	NeedsPrepared string
	// Cursor names the cursor that a FETCH reads. Columns is then nil, because the frontend knows
	// the cursor's columns.
	Cursor string
}

// Column describes a result column.
type Column struct {
	Name     string
	Type     value.Type
	TableOID uint32 // 0 if the column is not from a table
	Attr     int16
}

// PreparedStatement is one of a session's prepared statements.
type PreparedStatement struct {
	Name       string
	SQL        string
	ParamTypes []uint32
	FromSQL    bool // set if created by PREPARE
}

// SessionObjects lists the prepared statements and cursors of a session, which its frontend stores,
// for pg_prepared_statements and pg_cursors.
type SessionObjects struct {
	Statements []StatementInfo
	Cursors    []CursorInfo
}

// StatementInfo is a prepared statement.
type StatementInfo struct {
	Name string
	// Text is the text that the client sent, including the PREPARE keyword if it was used.
	Text    string
	Params  []uint32 // type OIDs
	FromSQL bool
	Since   int64 // microseconds since 1970
	Runs    uint64
}

// CursorInfo describes a SQL cursor or a protocol-level portal.
type CursorInfo struct {
	Name, Text   string
	Hold, Binary bool
	Since        int64 // microseconds since 1970
}

// TxnStatus is the transaction status as ReadyForQuery reports it.
type TxnStatus byte

const (
	Idle   TxnStatus = 'I'
	Open   TxnStatus = 'T'
	Failed TxnStatus = 'E'
)

// Result is the final response to a statement. A failed statement also has a Result, with Err set, so
// that the frontend learns the transaction status. Execute itself returns an error only for a request
// that did not reach the gateway.
type Result struct {
	// Tag is the command tag, such as "INSERT 0 1". Empty is set if the text held no statement.
	Tag   string
	Empty bool
	Err   error
	// TxnStatus is the transaction status after the statement.
	TxnStatus TxnStatus
	// ImplicitOpen is set if the session is in an implicit transaction block. Once End has been
	// called, the status reported to the client at Sync is Idle.
	ImplicitOpen bool
	Notices      []Notice
	// Settings holds the settings that changed. The frontend stores them and reports those that
	// clients track. Unset lists the settings that return to their defaults.
	Settings map[string]string
	Unset    []string
	// Changes lists all settings changed in the currently open block.
	Changes []SettingChange
	// SequencesChanged is set if SequenceValues replaces the session's sequence values. This applies
	// even if the statement failed.
	SequencesChanged bool
	SequenceValues   []SequenceValue
	// ReceiptChanged is set if Receipt replaces the session's receipt. The frontend adopts it only when
	// the client has fetched the statement's last row.
	ReceiptChanged bool
	Receipt        string
	// Statements is set if the text holds several statements. Nothing was run in that case.
	Statements []StatementSpan
	// CopyIn is set if the statement is COPY FROM STDIN and is waiting for CopyData.
	CopyIn *CopyIn
	// Session lists the changes that the frontend must make to its own state.
	Session []SessionAction
	// NeedsPrepared names the prepared statement that an EXECUTE refers to. The caller must repeat
	// the request with that statement.
	NeedsPrepared string
	// NeedsSessionObjects is set if the statement reads the frontend's prepared statements or
	// cursors. The caller must repeat the request with SessionObjects.
	NeedsSessionObjects bool
	// Catalog is the version of the catalog that last changed the schema, as far as the
	// gateway knows.
	Catalog uint64
	// Locks lists the session's locks whose Count has changed, even if the statement failed.
	Locks []lock.Request
	// Unexpected is set if the statement's effect exceeds GatewayRequest.Expected. Nothing was run
	// in that case.
	Unexpected bool
	// Progress is set if the statement has read changes, and has returned all the rows that it read.
	Progress *Progress
}

// StatementSpan is the byte range of one statement in a text that contains several.
type StatementSpan struct{ Start, End int }

// CopyIn describes the data that a COPY FROM STDIN expects.
type CopyIn struct {
	Columns int
	Binary  bool
}

// CopyDataRequest carries a piece of COPY FROM STDIN.
type CopyDataRequest struct {
	Session *Session
	Data    []byte
	Done    bool
	Fail    string
}

// Notice is a message that accompanies a result, with a severity such as NOTICE or WARNING.
type Notice struct {
	Severity string
	SQLState string
	Message  string
	Detail   string
	Hint     string
	Position int
	Context  string // the routines that were running
}

// Size returns the approximate size of the notice in bytes.
func (n *Notice) Size() int {
	return 128 + len(n.Message) + len(n.Detail) + len(n.Hint) + len(n.Context)
}

// SessionAction is a change to the session state that the frontend stores.
type SessionAction struct {
	Prepare       *PreparedStatement // PREPARE; a duplicate name is an error
	Deallocate    string             // DEALLOCATE name
	DeallocateAll bool               // DEALLOCATE ALL, DISCARD ALL
	Declare       *Cursor            // DECLARE: open a portal
	Fetch         *Fetch             // FETCH, MOVE
	CloseCursor   string
	CloseAll      bool // CLOSE ALL, end of the transaction
}

// Cursor is a cursor created by DECLARE. The frontend runs its SQL as a portal with the same name.
type Cursor struct {
	Name, SQL string
	Hold      bool
}

// Fetch moves a cursor forward by Count rows, or by all remaining rows if Count is -1.
type Fetch struct {
	Name  string
	Count int64
	Move  bool
}
