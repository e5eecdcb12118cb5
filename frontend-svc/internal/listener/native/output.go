package native

import (
	"bytes"

	"github.com/tinylib/msgp/msgp"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

const (
	// writeAt is the buffer size at which output is written in the middle of a response.
	writeAt  = 32 << 10
	maxFrame = 1 << 30
)

// output buffers the frames for a client.
type output struct {
	session.Discard
	c         *conn
	buf       []byte
	err       error // the first error; nothing is written after it
	json      bool  // the last request was in JSON
	completed bool  // a statement of the current request has completed

	// These fields are reused to avoid allocations.
	reply   protocol.Reply
	columns []protocol.Column
	text    []byte
}

var _ session.Output = (*output)(nil)

func (o *output) send(op protocol.Op, r protocol.Reply) error {
	at := len(o.buf)
	o.reply = r
	o.buf = o.reply.Append(o.buf, op)
	o.reply = protocol.Reply{}
	return o.sealFrame(at)
}

// sealFrame completes the last frame, which begins at offset at, and flushes the buffer if it is full.
func (o *output) sealFrame(at int) error {
	if body := at + protocol.HeaderSize; o.json && o.err == nil {
		var text bytes.Buffer
		_, o.err = msgp.UnmarshalAsJSON(&text, o.buf[body:])
		o.buf = append(o.buf[:body], text.Bytes()...)
	}
	if n := len(o.buf) - at; n > maxFrame {
		o.buf = o.buf[:at]
		return dberr.New(dberr.ProgramLimitExceeded, "a row of %d bytes is too long for the protocol", n)
	}
	protocol.Seal(o.buf[at:])
	if len(o.buf) < writeAt {
		return o.err
	}
	return o.flush()
}

func (o *output) flush() error {
	if o.err == nil && len(o.buf) > 0 {
		_, o.err = o.c.Write(o.buf)
	}
	if o.buf = o.buf[:0]; cap(o.buf) > 2*writeAt {
		o.buf, o.text = nil, nil
	}
	return o.err
}

func (o *output) describeColumns(cols []rpcclient.Column) []protocol.Column {
	o.columns = o.columns[:0]
	for _, c := range cols {
		o.columns = append(o.columns, protocol.Column{Name: c.Name, Type: o.c.Listener.TypeName(c.Type)})
	}
	return o.columns
}

// Columns sends the description of the rows that follow.
func (o *output) Columns(cols []rpcclient.Column) error {
	return o.send(protocol.Columns, protocol.Reply{Columns: o.describeColumns(cols)})
}

// BinaryColumns is the same as Columns, because this protocol has only one format for values.
func (o *output) BinaryColumns(cols []rpcclient.Column) error { return o.Columns(cols) }

// Rows sends one frame per row.
func (o *output) Rows(b *value.Batch, from, to int) error {
	for i := from; i < to; i++ {
		at := len(o.buf)
		o.buf = msgp.AppendArrayHeader(protocol.Open(o.buf, protocol.Row), uint32(len(b.Cols)))
		for c := range b.Cols {
			o.buf = o.appendValue(o.buf, b.Cols[c].At(i))
		}
		if err := o.sealFrame(at); err != nil {
			return err
		}
	}
	return nil
}

// Notice sends a notice.
func (o *output) Notice(n *rpcclient.Notice) error {
	return o.send(protocol.Notice, protocol.Reply{Error: &protocol.Error{
		Severity: n.Severity, SQLState: n.SQLState, Position: n.Position,
		Message: validUTF8(n.Message), Detail: validUTF8(n.Detail), Hint: validUTF8(n.Hint),
	}})
}

// Complete sends the command tag of a statement.
func (o *output) Complete(tag string) error {
	o.completed = true
	o.c.Listener.Metrics.Completed(tag)
	return o.send(protocol.Complete, protocol.Reply{Tag: tag})
}
