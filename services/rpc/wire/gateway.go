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
	User       string // who logged in, by the name of that time
	UserID     uint32 // which outlasts the name; 0: whoever has that
	Database   string
	PID        int32 // what the client saw as its backend's process ID
	RemoteAddr string
	// Settings that differ from the defaults, by lower-case name.
	Settings map[string]string
	// Failed: the frontend itself refused a statement since the gateway's last
	// answer (a parameter that does not parse, a cursor that does not exist). An
	// open transaction counts as failed from there on, as if the gateway had
	// refused the statement; the Result then says so in TxnStatus.
	Failed bool
	// Block is the transaction block that the frontend knows to be open. A gateway
	// that has none of the session has to refuse: the one that had it is gone.
	Block Block
	// Visit numbers the session's stays at gateways, ascending; it is 0 at the gateway of
	// its own process. A stay lasts while the session has something there. What an earlier
	// one left behind is over for the client: a gateway ends it before it does anything
	// else for the session, and refuses what comes late of it.
	Visit uint64
	// Changes are those of settings in that block, as the last Result told them: if
	// the gateway that had the block is gone, the next one undoes them.
	Changes []SettingChange
	// Drawn has what the session got of sequences: currval(), and of the last one
	// lastval().
	Drawn []Drawn
}

// Drawn is the last value that a session got of a sequence.
type Drawn struct {
	Sequence uint32
	Value    int64
}

// SettingChange is a setting that changed in a transaction block.
type SettingChange struct {
	Name string
	// Before is its value after a rollback, After that after a commit; nil is the
	// default.
	Before, After *string
}

// Block is a session's transaction block.
type Block uint8

// The blocks.
const (
	NoBlock       Block = iota
	ExplicitBlock       // from BEGIN on
	ImplicitBlock       // of several statements before Sync, or of a script
)

// GatewayRequest asks for one statement.
type GatewayRequest struct {
	Session *Session
	SQL     string
	// Operation, if there is one, is the statement; SQL is then what operators see of it.
	Operation *Operation
	// ParamTypes are the OIDs that the client gave at Parse, 0 is undecided.
	ParamTypes []uint32
	// Params have the types that Describe answered. Names for parameters of the
	// reg* types (regclass, ...) come as Text: only gateways know them.
	Params []value.Value
	// Arguments, a JSON array, stand for Params: the gateway reads them as the types that the
	// statement takes, so that nobody has to ask for those first.
	Arguments string
	// Formats are a Bind's formats of result columns: none, one for all, or one
	// each; 0 is text, 1 binary. Columns of the reg* types come as names where they
	// are to be text, and as numbers otherwise.
	Formats []int16
	// Implicit runs the statement in the session's implicit transaction block,
	// beginning one if there is none (several statements before Sync, scripts).
	Implicit bool
	// Prepared finds a prepared statement of the session for EXECUTE; nil where
	// the text is not EXECUTE. Set by the frontend on the second round: see
	// Result.Prepared.
	Prepared *PreparedStatement
	// Kept comes on the second round of a statement that reads it: see
	// Result.NeedsKept.
	Kept *Kept
	// Idempotency is the key of the statement, or of the transaction that it
	// commits. One that was tried before is answered with its outcome, and carried
	// out only if it had none.
	Idempotency Idempotency
	// Catalog is the newest version of the schema that the frontend has heard of:
	// the gateway waits until it has it, too.
	Catalog uint64
	// Locks are the advisory locks of the session. With Tend, which is lock.Renew or lock.Release,
	// that is done with them, and nothing is run.
	Locks []lock.Claim
	Tend  lock.Verb
	// Expected is what the sender will count on if it gets no answer: see Result.Unexpected.
	Expected Effect
	// Own: the statement is the frontend's, about OwnSchema. It runs as the first superuser, in the
	// transaction of the client.
	Own bool
}

// OwnSchema is where frontends keep the answers to requests with an idempotency key. Only
// superusers may give a schema that name.
const OwnSchema = "nodedb_http"

// DescribeRequest asks what a statement takes and yields.
type DescribeRequest struct {
	Session    *Session
	SQL        string
	ParamTypes []uint32
	Prepared   *PreparedStatement
	Catalog    uint64 // as in GatewayRequest
}

// Description is what a statement takes and yields.
type Description struct {
	Params  []value.Type
	Columns []Column // nil: no rows
	Empty   bool     // no statement in the text
	// NeedsPrepared: the text is EXECUTE of that statement; ask again with it.
	NeedsPrepared string
	// Cursor: the text is FETCH from that cursor, whose columns the frontend
	// knows; Columns is nil then.
	Cursor string
}

// Column describes a result column.
type Column struct {
	Name     string
	Type     value.Type
	TableOID uint32 // 0: not a column of a table
	Attr     int16
}

// PreparedStatement is one of a session's prepared statements.
type PreparedStatement struct {
	Name       string
	SQL        string
	ParamTypes []uint32
	FromSQL    bool // by PREPARE
}

// Kept is what the frontend keeps for a session, as pg_prepared_statements and
// pg_cursors show it.
type Kept struct {
	Statements []KeptStatement
	Cursors    []KeptCursor
}

// KeptStatement is a prepared statement.
type KeptStatement struct {
	Name string
	// Text is what the client sent: with PREPARE, where it was that.
	Text    string
	Params  []uint32 // type OIDs
	FromSQL bool
	Since   int64 // microseconds since 1970
	Runs    uint64
}

// KeptCursor is a cursor or a portal of the protocol.
type KeptCursor struct {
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

// Result ends a statement. A failed statement yields a Result with Err set, so
// that the transaction status is known; the error of Execute itself is for what
// never reached the gateway.
type Result struct {
	// Tag is the command tag: "INSERT 0 1". Empty: the text held no statement.
	Tag   string
	Empty bool
	Err   error
	// TxnStatus after the statement.
	TxnStatus TxnStatus
	// ImplicitOpen: the session's transaction block is an implicit one; the
	// status shown to the client at Sync is Idle once End was called.
	ImplicitOpen bool
	Notices      []Notice
	// Settings that changed; the frontend keeps them and reports those that
	// clients watch. A nil value in Unset goes back to the default.
	Settings map[string]string
	Unset    []string
	// Changes of settings in the block that is open now: all of them.
	Changes []SettingChange
	// Drew: Drawn replaces what the session has of it, whether the statement failed or not.
	Drew  bool
	Drawn []Drawn
	// Statements: the text holds several; nothing was run.
	Statements []StatementSpan
	// CopyIn: the statement is COPY FROM STDIN and waits for CopyData.
	CopyIn *CopyIn
	// What the frontend is to do with its own state.
	Session []SessionAction
	// NeedsPrepared: the text is EXECUTE of that statement; ask again with it.
	NeedsPrepared string
	// NeedsKept: the statement reads what the frontend keeps; ask again with it.
	NeedsKept bool
	// Catalog is the version of the catalog that last changed the schema, as far as the
	// gateway knows.
	Catalog uint64
	// Locks are those of the session whose Count has changed, whether the statement failed or not.
	Locks []lock.Claim
	// Unexpected: the statement has more of an effect than was expected; nothing was run.
	Unexpected bool
}

// StatementSpan is one statement of several, in bytes of the text.
type StatementSpan struct{ Start, End int }

// CopyIn says what COPY FROM STDIN expects.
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

// Notice is a message beside the result: severity NOTICE, WARNING or INFO.
type Notice struct {
	Severity string
	SQLState string
	Message  string
	Detail   string
	Hint     string
	Position int
}

// SessionAction is a change of what the frontend keeps.
type SessionAction struct {
	Prepare       *PreparedStatement // PREPARE: a name that exists is an error of the gateway's asking
	Deallocate    string             // DEALLOCATE name
	DeallocateAll bool               // DEALLOCATE ALL, DISCARD ALL
	Declare       *Cursor            // DECLARE: open a portal
	Fetch         *Fetch             // FETCH, MOVE
	CloseCursor   string
	CloseAll      bool // CLOSE ALL, end of the transaction
}

// Cursor is a DECLAREd cursor: the frontend runs SQL as a portal of that name.
type Cursor struct {
	Name, SQL string
	Hold      bool
}

// Fetch moves a cursor forward: Count rows, -1 is all.
type Fetch struct {
	Name  string
	Count int64
	Move  bool
}
