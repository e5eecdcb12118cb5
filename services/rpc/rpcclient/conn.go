package rpcclient

import (
	"context"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Conn carries calls to one process.
type Conn interface {
	// Call sends a request and returns the response body. The parts of a streamed response are first
	// passed to part, one at a time, with back pressure. An error from part is returned by the
	// remote sink. If the remote call then fails, Call returns the error from part unchanged. Other
	// remote errors are returned as the remote side reported them.
	Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error)
}

// AppendError appends the wire encoding of err. It preserves the fields of a dberr.Error and the
// identity of sentinel errors. Of other errors it keeps only the text.
func AppendError(dst []byte, err error) []byte {
	signal := wire.NoSignal
	switch {
	case errors.Is(err, ErrEnough):
		signal = wire.Enough
	case errors.Is(err, context.DeadlineExceeded):
		signal = wire.Deadline
	case errors.Is(err, context.Canceled):
		signal = wire.Canceled
	}
	e, ok := dberr.As(err)
	switch {
	case !ok && signal == wire.Deadline:
		e = dberr.New(dberr.StatementTimeout, "%s", err.Error())
	case !ok && signal == wire.Canceled:
		e = dberr.New(dberr.QueryCanceled, "%s", err.Error())
	case !ok:
		e = dberr.New(dberr.Internal, "%s", err.Error())
	case e.Code == dberr.Internal && e.Cause != nil:
		// Include the cause in the message, because it would otherwise be lost.
		c := *e
		c.Message = e.Error()
		e = &c
	}
	return wire.AppendError(dst, e, signal)
}

// DecodeError decodes the output of AppendError.
func DecodeError(b []byte) error {
	e, signal, err := wire.DecodeError(b)
	if err != nil {
		return err
	}
	switch signal {
	case wire.Enough:
		return ErrEnough
	case wire.Deadline:
		e.Cause = context.DeadlineExceeded
	case wire.Canceled:
		e.Cause = context.Canceled
	}
	return e
}
