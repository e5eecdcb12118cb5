package listener

import (
	"cmp"
	"errors"

	"nodedb.internal/services/base/dberr"
)

// Why a client is refused, or its connection ends.
var (
	ErrStarting = dberr.New(dberr.CannotConnectNow, "the database system is starting up")
	ErrStopping = dberr.New(dberr.CannotConnectNow, "the database system is shutting down").
			WithHint("Reconnect after the server has restarted.")
	ErrTooMany  = dberr.New(dberr.TooManyConnections, "sorry, too many clients already")
	errReserved = dberr.New(dberr.TooManyConnections, "remaining connection slots are reserved for non-replication superuser connections")
	ErrShutdown = dberr.New(dberr.AdminShutdown, "terminating connection due to administrator command")
)

// ErrQuiet ends a connection without a word: there is nobody to tell, or all has
// been said.
var ErrQuiet = errors.New("the connection has ended")

// ErrInterrupted is what Receive returns for Interrupt.
var ErrInterrupted = errors.New("the wait for the client was interrupted")

// ending are the codes after which the connection is closed, wherever they come
// from: their severity is FATAL.
var ending = map[dberr.Code]bool{
	dberr.IdleInTransactionTimeout: true,
	dberr.IdleSessionTimeout:       true,
	dberr.AdminShutdown:            true,
}

// said replaces codes that mean something only between services: of a request that could
// not be placed before its deadline. Every other goes by its row in dberr's catalogue.
var said = map[dberr.Code]dberr.Code{
	dberr.NotLeader:  dberr.SerializationFailure,
	dberr.ShardMoved: dberr.SerializationFailure,
	dberr.Spreads:    dberr.SerializationFailure,
	dberr.WouldWait:  dberr.LockNotAvailable,
	dberr.TooOld:     dberr.QueryCanceled,
}

// Told is an error as clients learn it, the same at every door.
type Told struct {
	// Error has a Message, and the code's advice if it had no Hint.
	*dberr.Error
	// Info has the code in each door's tongue.
	dberr.Info
	// Fatal errors end the connection.
	Fatal bool
}

// Tell returns what a client is told of err.
func Tell(err error) Told {
	e := *dberr.From(err)
	e.Hint = cmp.Or(e.Hint, e.Code.Info().Advice)
	if code, ok := said[e.Code]; ok {
		e.Code = code
	}
	info := e.Code.Info()
	e.Message = cmp.Or(e.Message, info.Name)
	return Told{Error: &e, Info: *info, Fatal: ending[e.Code]}
}

// Retry says what may be sent again: the "request", its whole "transaction", "no"thing that
// would help; or that its outcome is "unknown".
func (t Told) Retry() string {
	return [...]string{dberr.Final: "no", dberr.Restart: "transaction", dberr.Safe: "request", dberr.Unknown: "unknown"}[t.Safety]
}
