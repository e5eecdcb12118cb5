package pgwire

import (
	"encoding/binary"
	"io"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/services/sql/charset"
)

const (
	// writeAt is how much is gathered before rows are written in the middle of an
	// answer.
	writeAt = 32 << 10
)

var writeBuffers = sync.Pool{New: func() any { b := make([]byte, 0, writeAt+8<<10); return &b }}

// writer gathers the messages to a client and writes many at once.
type writer struct {
	conn   io.Writer
	buf    []byte
	pooled *[]byte // where buf came from, if from the pool
	err    error   // the first failure; nothing is written after it
	// charset returns the client's encoding; nil before it has a session.
	charset func() *charset.Charset
}

// room takes a buffer from the pool when the connection has none.
func (w *writer) room() {
	if w.buf == nil {
		w.pooled = writeBuffers.Get().(*[]byte)
		w.buf = (*w.pooled)[:0]
	}
}

// send appends a message.
func (w *writer) send(m pgproto3.BackendMessage) {
	w.room()
	b, err := m.Encode(w.buf)
	if err != nil {
		if w.err == nil {
			w.err = err
		}
		return
	}
	w.buf = b
}

// begin appends a message's type and room for its length; end fills that in.
func (w *writer) begin(typ byte) int {
	w.room()
	w.buf = append(w.buf, typ, 0, 0, 0, 0)
	return len(w.buf) - 4
}

func (w *writer) end(at int) {
	binary.BigEndian.PutUint32(w.buf[at:], uint32(len(w.buf)-at))
}

// relieve writes what there is if it is much.
func (w *writer) relieve() error {
	if len(w.buf) < writeAt {
		return w.err
	}
	return w.flush()
}

// flush writes everything.
func (w *writer) flush() error {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.conn.Write(w.buf)
	}
	w.buf = w.buf[:0]
	return w.err
}

// rest gives the buffer back to the pool while the connection waits.
func (w *writer) rest() {
	if w.buf == nil || len(w.buf) > 0 {
		return
	}
	if w.pooled != nil && cap(w.buf) <= 4*writeAt {
		*w.pooled = w.buf
		writeBuffers.Put(w.pooled)
	}
	w.buf, w.pooled = nil, nil
}
