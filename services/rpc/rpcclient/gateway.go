package rpcclient

import (
	"context"
	"errors"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// Gateway plans and executes SQL for frontends. A frontend owns the client's
// session (settings, prepared statements, portals); the gateway owns the open
// transaction, found by Session.ID.
type Gateway interface {
	// Describe plans one statement without running it.
	Describe(ctx context.Context, req *DescribeRequest) (*Description, error)
	// Execute runs one statement. Column descriptions and rows go to sink, with
	// back pressure: the next batch is not produced before sink returns. A text
	// of several statements runs nothing and yields Result.Statements.
	Execute(ctx context.Context, req *GatewayRequest, sink Sink) (*Result, error)
	// CopyData feeds rows to the COPY FROM STDIN that Execute has begun on the
	// session: raw bytes of the client, cut anywhere. With Done it ends: the
	// Result is the command's. With Fail, the client's message, it is undone.
	// Before that a Result says nothing but Err, and may be nil.
	CopyData(ctx context.Context, req *CopyDataRequest) (*Result, error)
	// End ends the implicit transaction block of a session (at Sync or the end
	// of a script): committed, or rolled back.
	End(ctx context.Context, session *Session, commit bool) (*Result, error)
	// Close forgets the session; an open transaction is rolled back.
	Close(ctx context.Context, session SessionID) error
	// Cancel stops what the session is running now.
	Cancel(ctx context.Context, session SessionID) error
	// Keyspace carries out an operation of Redis's clients, which belongs to no session. The answer is
	// the caller's: that of a plan.KeyspaceRun or plan.Feed; a plan.KeyspaceAwait has none.
	// After an error whose Safety is not Unknown nothing of a batch was done.
	Keyspace(ctx context.Context, req *KeyspaceRequest) ([]byte, error)
}

// ErrEnough is what a Sink returns when the client wants no more rows: its
// portal was closed, or the transaction of a suspended portal ends. It ends the
// statement early but does not fail it: the transaction stays as it is, and
// what the statement wrote stays written.
//
// A Sink may wait for its client for as long as the transaction is open (a
// suspended portal, a cursor); meanwhile the session executes other statements.
// A gateway must not hold anything across Sink that these need.
var ErrEnough = errors.New("the client wants no more rows")

// Router is a Gateway that finds the leaders of shards.
type Router interface {
	// Learn takes news of a storage process.
	Learn(l *wire.Leads)
}

// Keeper is a Gateway at which sessions of other processes have a lease.
type Keeper interface {
	// Keep names sessions that a frontend has, which it does every second (KeepEvery).
	// A session of another process (IsRemote) that is not named is ended.
	Keep(ids []SessionID)
}

type remoteKey struct{}

// Remote marks the request of another process.
func Remote(ctx context.Context) context.Context { return context.WithValue(ctx, remoteKey{}, true) }

// IsRemote tells whether a request came from another process.
func IsRemote(ctx context.Context) bool { return ctx.Value(remoteKey{}) != nil }

// Sink takes the rows of one statement.
type Sink interface {
	// Columns comes first, once, if the statement yields rows.
	Columns(cols []Column) error
	// Batch comes any number of times. Columns of the reg* types may come as
	// vectors of Text, which hold what the client is to see.
	Batch(b *value.Batch) error
	// CopyOut comes instead of Columns for COPY TO STDOUT; CopyOutData then has its rows,
	// each behind its length (4 bytes, the highest first). They may be cut anywhere.
	CopyOut(columns int, binary bool) error
	CopyOutData(p []byte) error
}

// Reader is a Sink that is told, before anything comes, that a statement outside of a
// block only reads. What it yields may then be taken after the statement has ended.
type Reader interface {
	Sink
	Reads()
}

// The messages of Gateway are defined in package wire.
type (
	SessionID         = wire.SessionID
	Session           = wire.Session
	GatewayRequest    = wire.GatewayRequest
	DescribeRequest   = wire.DescribeRequest
	Description       = wire.Description
	Column            = wire.Column
	PreparedStatement = wire.PreparedStatement
	Kept              = wire.Kept
	KeptStatement     = wire.KeptStatement
	KeptCursor        = wire.KeptCursor
	TxnStatus         = wire.TxnStatus
	Block             = wire.Block
	Result            = wire.Result
	StatementSpan     = wire.StatementSpan
	CopyIn            = wire.CopyIn
	CopyDataRequest   = wire.CopyDataRequest
	Notice            = wire.Notice
	SessionAction     = wire.SessionAction
	Drawn             = wire.Drawn
	Cursor            = wire.Cursor
	Fetch             = wire.Fetch
)

// The blocks of a session.
const (
	NoBlock       = wire.NoBlock
	ExplicitBlock = wire.ExplicitBlock
	ImplicitBlock = wire.ImplicitBlock
)

// The transaction statuses.
const (
	Idle   = wire.Idle
	Open   = wire.Open
	Failed = wire.Failed
)
