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

// output encodes the results of a session. A connection uses the same output for all its
// statements, and calls begin to reset it for each message.
type output struct {
	c *conn
	// described is set if the client has received the columns in want from Describe, or could have.
	// Otherwise a RowDescription is sent before the rows.
	described bool
	want      []rpcclient.Column
	formats   []int16

	rows    rows
	copying bool        // COPY TO STDOUT is in progress
	part    []byte      // the beginning of an incomplete COPY row
	source  *copySource // set during COPY FROM STDIN

	// next is the type of the message that follows the running Execute, which a COPY may need. It is
	// 0 once the COPY has consumed the message.
	next     byte
	nextBody []byte
}

var _ session.Output = (*output)(nil)

var errPlanChanged = dberr.New(dberr.FeatureNotSupported, "cached plan must not change result type")

// resetForMessage resets the output for a new message. If tell is set, rows are preceded by a RowDescription.
func (o *output) resetForMessage(want []rpcclient.Column, formats []int16, tell bool) {
	o.want, o.formats, o.described = want, formats, !tell
	o.resetStatement()
}

// resetStatement resets the per-statement state, after success or failure.
func (o *output) resetStatement() {
	o.copying, o.part, o.rows.binary = false, nil, o.rows.binary[:0]
	if o.source != nil {
		o.source.finish(io.EOF)
		o.source = nil
	}
}

// Columns sends a RowDescription if the client does not have one yet. Otherwise it checks that the
// columns have not changed.
func (o *output) Columns(cols []rpcclient.Column) error {
	if o.described {
		if !sameColumns(cols, o.want) {
			return errPlanChanged
		}
	} else {
		o.c.w.writeRowDescription(cols, o.formats)
	}
	return o.rows.reset(cols, o.formats, o.c.s.Env(), o.c.s.Charset())
}

// Rows encodes rows, and flushes the buffer whenever it is full.
func (o *output) Rows(b *value.Batch, from, to int) error {
	if len(b.Cols) != len(o.rows.binary) {
		return dberr.New(dberr.Internal, "received rows with %d columns, but %d columns were described", len(b.Cols), len(o.rows.binary))
	}
	w := &o.c.w
	w.ensureBuffer()
	for i := from; i < to; i++ {
		var err error
		if w.buf, err = o.rows.appendDataRow(w.buf, b, i); err != nil {
			return err
		}
		if err := w.flushIfFull(); err != nil {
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

// CopyOutData sends each row as a separate message, because some clients assume one row per
// message.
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
		if err := o.c.w.flushIfFull(); err != nil {
			return err
		}
	}
	if at > 0 || len(o.part) == 0 { // otherwise part already holds all of p
		o.part = append(o.part[:0], p[at:]...)
	}
	return nil
}

// Notice sends a notice.
func (o *output) Notice(n *rpcclient.Notice) error {
	o.c.w.sendNotice(n)
	return nil
}

// Flush sends the buffered messages, so that the client receives notices while a statement runs.
func (o *output) Flush() error { return o.c.w.flush() }

// Complete sends CommandComplete, after CopyDone if the statement was a COPY TO STDOUT.
func (o *output) Complete(tag string) error {
	if o.copying {
		o.c.sendEmpty('c')
	}
	at := o.c.w.begin('C')
	o.c.w.writeCString(tag)
	o.c.w.end(at)
	o.c.srv.Metrics.Completed(tag)
	o.resetStatement()
	return nil
}

// Empty sends EmptyQueryResponse.
func (o *output) Empty() error {
	o.c.sendEmpty('I')
	return nil
}

// Suspended sends PortalSuspended.
func (o *output) Suspended() error {
	o.c.sendEmpty('s')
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
	o.c.flushDue = true
	o.source = newCopySource(o.c)
	return o.source, nil
}
