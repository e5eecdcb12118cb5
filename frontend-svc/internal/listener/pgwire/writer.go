package pgwire

import (
	"encoding/binary"
	"io"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/services/sql/charset"
)

const (
	// writeAt is the buffer size at which output is written in the middle of a response.
	writeAt = 32 << 10
)

var writeBuffers = sync.Pool{New: func() any { b := make([]byte, 0, writeAt+8<<10); return &b }}

// writer buffers the messages for a client, so that many are sent with one write.
type writer struct {
	conn   io.Writer
	buf    []byte
	pooled *[]byte // the pool entry that buf came from, if any
	err    error   // the first error; nothing is written after it
	// charset returns the client's encoding. It is nil until the client has a session.
	charset func() *charset.Charset
}

// ensureBuffer takes a buffer from the pool when the connection has none.
func (w *writer) ensureBuffer() {
	if w.buf == nil {
		w.pooled = writeBuffers.Get().(*[]byte)
		w.buf = (*w.pooled)[:0]
	}
}

// send appends a message.
func (w *writer) send(m pgproto3.BackendMessage) {
	w.ensureBuffer()
	b, err := m.Encode(w.buf)
	if err != nil {
		if w.err == nil {
			w.err = err
		}
		return
	}
	w.buf = b
}

// begin appends a message's type and a placeholder for its length, which end fills in.
func (w *writer) begin(typ byte) int {
	w.ensureBuffer()
	w.buf = append(w.buf, typ, 0, 0, 0, 0)
	return len(w.buf) - 4
}

func (w *writer) end(at int) {
	binary.BigEndian.PutUint32(w.buf[at:], uint32(len(w.buf)-at))
}

// flushIfFull flushes the buffer if it holds at least writeAt bytes.
func (w *writer) flushIfFull() error {
	if len(w.buf) < writeAt {
		return w.err
	}
	return w.flush()
}

// flush writes all buffered messages.
func (w *writer) flush() error {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.conn.Write(w.buf)
	}
	w.buf = w.buf[:0]
	return w.err
}

// releaseBuffer returns an empty buffer to the pool, so that an idle connection holds none.
func (w *writer) releaseBuffer() {
	if w.buf == nil || len(w.buf) > 0 {
		return
	}
	if w.pooled != nil && cap(w.buf) <= 4*writeAt {
		*w.pooled = w.buf
		writeBuffers.Put(w.pooled)
	}
	w.buf, w.pooled = nil, nil
}
