package listener

import (
	"cmp"
	"errors"

	"nodedb.internal/services/base/dberr"
)

// These errors refuse a client or terminate its connection.
var (
	ErrStarting = dberr.New(dberr.CannotConnectNow, "the database system is starting up")
	ErrStopping = dberr.New(dberr.CannotConnectNow, "the database system is shutting down").
			WithHint("Reconnect after the server has restarted.")
	ErrTooMany  = dberr.New(dberr.TooManyConnections, "sorry, too many clients already")
	errReserved = dberr.New(dberr.TooManyConnections, "remaining connection slots are reserved for non-replication superuser connections")
	ErrShutdown = dberr.New(dberr.AdminShutdown, "terminating connection due to administrator command")
)

// ErrCloseSilently closes a connection without sending an error, because the client has
// disconnected or has already received its last message.
var ErrCloseSilently = errors.New("the connection has ended")

// ErrInterrupted is returned by Receive after a call to Interrupt.
var ErrInterrupted = errors.New("the wait for the client was interrupted")

// fatalCodes contains the codes that close the connection, whatever their origin. Their severity is
// FATAL.
var fatalCodes = map[dberr.Code]bool{
	dberr.IdleInTransactionTimeout: true,
	dberr.IdleSessionTimeout:       true,
	dberr.AdminShutdown:            true,
}

// clientCodes replaces the codes that are meaningful only between services. They reach the frontend when a
// request could not be routed or completed before its deadline. All other codes are reported as
// dberr's catalog defines them.
var clientCodes = map[dberr.Code]dberr.Code{
	dberr.NotLeader:  dberr.SerializationFailure,
	dberr.ShardMoved: dberr.SerializationFailure,
	dberr.Spreads:    dberr.SerializationFailure,
	dberr.WouldWait:  dberr.LockNotAvailable,
	dberr.TooOld:     dberr.QueryCanceled,
}

// ClientError is an error in the form in which clients receive it. It is the same for all protocols.
type ClientError struct {
	// Error has a Message, unless RAISE has left it empty. If the original error had no Hint, it has the code's default
	// advice.
	*dberr.Error
	// Info contains the representation of the code in each protocol.
	dberr.Info
	// Fatal is set if the error closes the connection.
	Fatal bool
}

// ToClientError converts err to the form that is sent to clients.
func ToClientError(err error) ClientError {
	e := *dberr.From(err)
	e.Hint = cmp.Or(e.Hint, e.Code.Info().Advice)
	if code, ok := clientCodes[e.Code]; ok {
		e.Code = code
	}
	info := *e.Code.Info()
	if info.SQLState = e.ReportedState(); e.State == "" { // RAISE can have an empty message.
		e.Message = cmp.Or(e.Message, info.Name)
	}
	return ClientError{Error: &e, Info: info, Fatal: fatalCodes[e.Code]}
}

// Retry returns what the client may retry: "request", the whole "transaction", or "no" if retrying
// would not help. It returns "unknown" if the outcome of the request is unknown.
func (t ClientError) Retry() string {
	return [...]string{dberr.Final: "no", dberr.Restart: "transaction", dberr.Safe: "request", dberr.Unknown: "unknown"}[t.Safety]
}
