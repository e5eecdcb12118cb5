package rpcclient

import (
	"context"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Conn carries calls to one process.
type Conn interface {
	// Call sends a request and returns the body of its answer. The parts of a
	// streamed answer go to part first, one at a time: the next is not sent before
	// part returns. part's error is what the other side's sink returns; if the
	// other side then fails, Call returns part's error as it was. What the other
	// side refuses comes as the error that it refused with.
	Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error)
}

// AppendError appends the form in which err travels: a dberr.Error with its
// fields, what programs compare by identity, or the text alone.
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
		// Nobody will look for an internal error's cause elsewhere.
		c := *e
		c.Message = e.Error()
		e = &c
	}
	return wire.AppendError(dst, e, signal)
}

// DecodeError reads what AppendError wrote.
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
