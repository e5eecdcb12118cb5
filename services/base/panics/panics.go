// Package panics turns a panic into the failure of one piece of work, such as a statement, a schema
// job or a round of statistics collection, so that the process keeps running.
//
// Recovery has two steps. The code that can clean up converts the panic with Recover or Catch, and
// returns it like any other error. The code that owns the work passes the error to Log, which writes
// the stack trace once. A Recorder that wraps the process's log handler turns those log entries into
// findings of `nodedb cluster explain`.
//
// Code that applies a Raft log entry must not recover. A replica that skipped the rest of an entry
// would differ from the other replicas.
package panics

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"

	"nodedb.internal/services/base/dberr"
)

// messagePrefix identifies a recovered panic in another process, which receives only the code and the
// texts of an error.
const messagePrefix = "internal error (panic): "

// Panic is a recovered panic. It is the cause of the errors that this package returns.
type Panic struct {
	value  any
	origin string // the function and line that panicked
	stack  []byte
	logged atomic.Bool
}

// Capture records the stack of a panic. Call it with the result of recover, in the deferred function.
// Code that has to clean up and then panic again passes the result to panic, which keeps the original
// stack trace.
func Capture(recovered any) *Panic {
	if p, ok := recovered.(*Panic); ok {
		return p
	}
	return &Panic{value: recovered, origin: findOrigin(), stack: debug.Stack()}
}

// findOrigin returns the first frame outside of the runtime below the panic that is in progress.
func findOrigin() string {
	var callers [32]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers[:])])
	for belowPanic := false; ; {
		frame, more := frames.Next()
		if belowPanic && !strings.HasPrefix(frame.Function, "runtime.") || !more {
			return fmt.Sprintf("%s, line %d", frame.Function, frame.Line)
		}
		belowPanic = belowPanic || frame.Function == "runtime.gopanic"
	}
}

// Error returns the panic's value and the place where it was raised.
func (p *Panic) Error() string { return fmt.Sprintf("%v (in %s)", p.value, p.origin) }

// Err returns the panic as an internal_error (XX000). Clients do not see the stack trace.
func (p *Panic) Err() error {
	return dberr.Wrap(p, dberr.Internal, messagePrefix+"%v", p.value).
		WithHint("This is a bug in NodeDB. Please report it with the stack trace from the server log.")
}

// Recover stops a panic and stores it in *err. It works only when it is deferred directly:
//
//	defer panics.Recover(&err)
func Recover(err *error) {
	if recovered := recover(); recovered != nil {
		*err = Capture(recovered).Err()
	}
}

// Catch calls f and returns its error, or its panic as an error.
func Catch(f func() error) (err error) {
	defer Recover(&err)
	return f()
}

// Is reports whether err stands for a panic that this process or another one has recovered.
func Is(err error) bool {
	if err == nil {
		return false
	}
	e, ok := dberr.As(err)
	return ok && e.Code == dberr.Internal && strings.Contains(e.Message, messagePrefix)
}

// Log writes a log entry with the stack trace if err contains a panic of this process that has not been
// logged yet. The argument work names the kind of work that failed, such as "a statement". It must not
// contain user input, because a Recorder keeps one finding per kind. Details belong in attrs.
func Log(log *slog.Logger, work string, err error, attrs ...any) {
	if err == nil {
		return
	}
	if p, ok := errors.AsType[*Panic](err); ok && !p.logged.Swap(true) {
		log.With(attrs...).Error(work+" panicked", "panic", p, "stack", string(p.stack))
	}
}
