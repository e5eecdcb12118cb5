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
	// Execute runs one statement and passes its column descriptions and rows to sink. It applies
	// back pressure by not producing the next batch until sink returns. If the text contains several
	// statements, Execute runs none of them and lists them in Result.Statements.
	Execute(ctx context.Context, req *GatewayRequest, sink Sink) (*Result, error)
	// CopyData feeds raw client bytes, split at any position, to the COPY FROM STDIN that Execute
	// started on the session. Done completes the COPY and returns the command's Result. Fail aborts
	// it with the client's message. For earlier calls, the Result carries only Err and may be nil.
	CopyData(ctx context.Context, req *CopyDataRequest) (*Result, error)
	// End commits or rolls back the implicit transaction block of a session, at Sync or at the end
	// of a script.
	End(ctx context.Context, session *Session, commit bool) (*Result, error)
	// Close discards the session's state and rolls back its open transaction, if any.
	Close(ctx context.Context, session SessionID) error
	// Cancel stops what the session is running now.
	Cancel(ctx context.Context, session SessionID) error
	// Keyspace executes an operation for Redis clients, outside any session. The caller owns the
	// response of a plan.KeyspaceRun or plan.Feed. A plan.KeyspaceAwait has no response. An error
	// whose Safety is not Unknown means that no part of the batch was executed.
	Keyspace(ctx context.Context, req *KeyspaceRequest) ([]byte, error)
	// AwaitChanges waits until some of the logs may have records above the timestamps of their watches,
	// and returns those watches with higher timestamps. It also returns after DDL that can affect
	// readers. After less than a minute it returns an empty list. It belongs to no session, and reveals
	// no data.
	AwaitChanges(ctx context.Context, watches []ChangeWatch) ([]ChangeWatch, error)
}

// ErrEnough is returned by a Sink when the client wants no more rows, because its portal was closed or
// the transaction of a suspended portal is ending. The statement ends early but does not fail. The
// transaction continues, and keeps the writes of the statement.
//
// A Sink may wait for its client for as long as the transaction is open (a
// suspended portal, a cursor); meanwhile the session executes other statements.
// A gateway must not hold anything across Sink that these need.
var ErrEnough = errors.New("the client wants no more rows")

// Router is a Gateway that finds the leaders of shards.
type Router interface {
	// Learn records which shards a storage process leads.
	Learn(l *wire.Leaderships)
}

// SessionRenewer is a Gateway that holds leases for the sessions of other processes.
type SessionRenewer interface {
	// RenewSessions renews the leases of a frontend's sessions. Frontends call it every
	// SessionRenewInterval. The gateway ends a remote session (see IsRemote) whose lease is not
	// renewed.
	RenewSessions(ids []SessionID)
}

type remoteKey struct{}

// Remote marks a request as coming from another process.
func Remote(ctx context.Context) context.Context { return context.WithValue(ctx, remoteKey{}, true) }

// IsRemote reports whether a request came from another process.
func IsRemote(ctx context.Context) bool { return ctx.Value(remoteKey{}) != nil }

// Sink receives the rows of one statement.
type Sink interface {
	// Columns is called once, before any batch, if the statement returns rows.
	Columns(cols []Column) error
	// Batch is called any number of times. Columns of the reg* types may arrive as Text vectors that
	// hold the text for the client.
	Batch(b *value.Batch) error
	// CopyOut replaces Columns for COPY TO STDOUT. CopyOutData then receives the rows, each preceded
	// by its 4-byte big-endian length. The data may be split at any position.
	CopyOut(columns int, binary bool) error
	CopyOutData(p []byte) error
}

// Reader is a Sink whose Reads method is called, before any output, if the statement is read-only
// and outside a transaction block. Its output may then be delivered after the statement has ended.
type Reader interface {
	Sink
	Reads()
}

// NoticeSink is a Sink that receives notices while the statement runs. Any other Sink gets them with
// the Result. Notices may be called from another goroutine, but never together with another method.
type NoticeSink interface {
	Sink
	Notices([]Notice) error
}

// passNotices passes notices to a sink, or drops them if it takes none.
func passNotices(sink Sink, notices []Notice) error {
	if s, ok := sink.(NoticeSink); ok {
		return s.Notices(notices)
	}
	return nil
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
	SessionObjects    = wire.SessionObjects
	StatementInfo     = wire.StatementInfo
	CursorInfo        = wire.CursorInfo
	TxnStatus         = wire.TxnStatus
	TxnBlock          = wire.TxnBlock
	Result            = wire.Result
	StatementSpan     = wire.StatementSpan
	CopyIn            = wire.CopyIn
	CopyDataRequest   = wire.CopyDataRequest
	Notice            = wire.Notice
	SessionAction     = wire.SessionAction
	SequenceValue     = wire.SequenceValue
	Cursor            = wire.Cursor
	Fetch             = wire.Fetch
)

// These are the kinds of transaction block.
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
