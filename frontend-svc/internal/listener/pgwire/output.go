package pgwire

import (
	"encoding/binary"
	"io"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// output encodes what a session yields. One serves all statements of a
// connection; begin prepares it for the next message's.
type output struct {
	c *conn
	// described: the client has been told of want by Describe, or could have
	// been; else it is told before the rows.
	described bool
	want      []rpcclient.Column
	formats   []int16

	rows    rows
	copying bool        // COPY TO STDOUT is under way
	part    []byte      // of COPY's rows: the beginning of one whose rest is to come
	source  *copySource // of COPY FROM STDIN

	// next is the message behind the Execute that runs, which a COPY may need;
	// 0 once that has taken it.
	next     byte
	nextBody []byte
}

var _ session.Output = (*output)(nil)

var errPlanChanged = dberr.New(dberr.FeatureNotSupported, "cached plan must not change result type")

// begin prepares for a message. tell: rows are described before they come.
func (o *output) begin(want []rpcclient.Column, formats []int16, tell bool) {
	o.want, o.formats, o.described = want, formats, !tell
	o.done()
}

// done ends a statement, however it ended.
func (o *output) done() {
	o.copying, o.part, o.rows.binary = false, nil, o.rows.binary[:0]
	if o.source != nil {
		o.source.finish(io.EOF)
		o.source = nil
	}
}

// Columns describes the rows that follow, if the client does not know.
func (o *output) Columns(cols []rpcclient.Column) error {
	if o.described {
		if !sameColumns(cols, o.want) {
			return errPlanChanged
		}
	} else {
		o.c.w.describe(cols, o.formats)
	}
	return o.rows.reset(cols, o.formats, o.c.s.Env(), o.c.s.Charset())
}

// Rows encodes rows, and writes when there are many.
func (o *output) Rows(b *value.Batch, from, to int) error {
	if len(b.Cols) != len(o.rows.binary) {
		return dberr.New(dberr.Internal, "received rows with %d columns, but %d columns were described", len(b.Cols), len(o.rows.binary))
	}
	w := &o.c.w
	w.room()
	for i := from; i < to; i++ {
		var err error
		if w.buf, err = o.rows.append(w.buf, b, i); err != nil {
			return err
		}
		if err := w.relieve(); err != nil {
			return err
		}
	}
	return nil
}

// CopyOut begins COPY TO STDOUT.
func (o *output) CopyOut(columns int, binary bool) error {
	o.copying = true
	m := &pgproto3.CopyOutResponse{ColumnFormatCodes: make([]uint16, columns)}
	if binary {
		m.OverallFormat = 1
		for i := range m.ColumnFormatCodes {
			m.ColumnFormatCodes[i] = 1
		}
	}
	o.c.w.send(m)
	return nil
}

// CopyOutData sends each row as a message of its own: some clients take one for a row.
func (o *output) CopyOutData(p []byte) error {
	if len(o.part) > 0 {
		o.part = append(o.part, p...)
		p = o.part
	}
	at := 0
	for len(p)-at >= 4 {
		end := at + 4 + int(binary.BigEndian.Uint32(p[at:]))
		if end > len(p) {
			break
		}
		m := o.c.w.begin('d')
		o.c.w.buf = append(o.c.w.buf, p[at+4:end]...)
		o.c.w.end(m)
		at = end
		if err := o.c.w.relieve(); err != nil {
			return err
		}
	}
	if at > 0 || len(o.part) == 0 { // else part has grown
		o.part = append(o.part[:0], p[at:]...)
	}
	return nil
}

// Notice sends a notice.
func (o *output) Notice(n *rpcclient.Notice) error {
	o.c.w.sendNotice(n)
	return nil
}

// Complete ends a statement.
func (o *output) Complete(tag string) error {
	if o.copying {
		o.c.short('c')
	}
	at := o.c.w.begin('C')
	o.c.w.cstring(tag)
	o.c.w.end(at)
	o.c.srv.Metrics.Completed(tag)
	o.done()
	return nil
}

// Empty ends a statement that was none.
func (o *output) Empty() error {
	o.c.short('I')
	return nil
}

// Suspended says that the portal has more rows.
func (o *output) Suspended() error {
	o.c.short('s')
	return nil
}

// CopyIn begins COPY FROM STDIN.
func (o *output) CopyIn(in *rpcclient.CopyIn) (session.CopySource, error) {
	m := &pgproto3.CopyInResponse{ColumnFormatCodes: make([]uint16, in.Columns)}
	if in.Binary {
		m.OverallFormat = 1
		for i := range m.ColumnFormatCodes {
			m.ColumnFormatCodes[i] = 1
		}
	}
	o.c.w.send(m)
	o.c.due = true
	o.source = newCopySource(o.c)
	return o.source, nil
}
