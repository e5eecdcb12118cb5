package web

import (
	"encoding/json"
	"io"
	"slices"
	"sync"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// smallBuffer is how many bytes a buffer may hold without reserving memory from the listener.
const smallBuffer = 32 << 10

// buffer holds a request body, a WebSocket message or a response. A large buffer counts against the
// listener's memory for long messages.
type buffer struct {
	b        []byte
	listener *listener.Listener
	role     catalog.ID // the role whose share of that memory it uses
	held     int        // bytes reserved
}

var buffers = sync.Pool{New: func() any { return &buffer{b: make([]byte, 0, 1024)} }}

// newBuffer returns a buffer that counts against the share of the call's user, if it has one.
func (c *call) newBuffer() *buffer {
	b := buffers.Get().(*buffer)
	if b.listener = c.s.listener; c.user != nil {
		b.role = c.user.ID
	}
	return b
}

func (b *buffer) free() {
	if b.held > 0 {
		b.listener.ReserveFor(b.role, -b.held)
	}
	if cap(b.b) <= smallBuffer {
		*b = buffer{b: b.b[:0]}
		buffers.Put(b)
	}
}

var errNoMemory = dberr.New(dberr.Busy, "too many large requests and responses are in progress")

// reserveGrowth reserves memory from the listener for the buffer's growth since the last call.
func (b *buffer) reserveGrowth() error {
	if len(b.b) <= smallBuffer+b.held {
		return nil
	}
	more := len(b.b) - b.held
	if !b.listener.ReserveFor(b.role, more) {
		return errNoMemory
	}
	b.held += more
	return nil
}

// fill reads r to its end. It calls progress after every listener.ProgressStep bytes.
func (b *buffer) fill(r io.Reader, limit int, progress func()) error {
	for {
		before := len(b.b)
		if cap(b.b)-before < 512 { // Doubling leaves less garbage than the steps of append.
			b.b = slices.Grow(b.b, max(512, min(before, limit+1-before)))
		}
		n, err := r.Read(b.b[before:cap(b.b)])
		if b.b = b.b[:before+n]; len(b.b) > limit {
			return errTooLong(limit)
		}
		if err := b.reserveGrowth(); err != nil {
			return err
		}
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case len(b.b)/listener.ProgressStep > before/listener.ProgressStep:
			progress()
		}
	}
}

func errTooLong(limit int) error {
	return dberr.New(dberr.ProgramLimitExceeded, "the request is longer than %d bytes", limit)
}

func (b *buffer) writeRaw(s string) *buffer {
	b.b = append(b.b, s...)
	return b
}

func (b *buffer) writeString(s string) *buffer {
	b.b = value.AppendJSONString(b.b, s)
	return b
}

// writeComma appends a comma, unless the next element is the first of its array or object.
func (b *buffer) writeComma() *buffer {
	if last := b.b[len(b.b)-1]; last != '[' && last != '{' {
		b.writeRaw(",")
	}
	return b
}

// writeJSON appends v using encoding/json, for output that is not worth encoding by hand.
func (b *buffer) writeJSON(v any) *buffer {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // callers pass only strings and integers, which cannot fail
	}
	b.b = append(b.b, text...)
	return b
}
