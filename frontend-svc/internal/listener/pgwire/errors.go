package pgwire

import (
	"strconv"
	"strings"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// severity returns FATAL or ERROR.
func severity(err error) string {
	if listener.ToClientError(err).Fatal {
		return "FATAL"
	}
	return "ERROR"
}

// sendError appends err as an ErrorResponse.
func (w *writer) sendError(severity string, err error) {
	e := listener.ToClientError(err)
	at := w.begin('E')
	w.writeField('S', severity)
	w.writeField('V', severity)
	w.writeField('C', e.SQLState)
	w.writeMessage(e.Message)
	w.writeField('D', e.Detail)
	w.writeField('H', e.Hint)
	if e.Position > 0 {
		w.writeField('P', strconv.Itoa(e.Position))
	}
	if e.QueryPosition > 0 {
		w.writeField('p', strconv.Itoa(e.QueryPosition))
		w.writeField('q', e.Query)
	}
	w.writeField('W', e.Context)
	w.writeField('s', e.Schema)
	w.writeField('t', e.Table)
	w.writeField('c', e.Column)
	w.writeField('d', e.Type)
	w.writeField('n', e.Constraint)
	w.buf = append(w.buf, 0)
	w.end(at)
}

// sendNotice appends a NoticeResponse.
func (w *writer) sendNotice(n *rpcclient.Notice) {
	code := n.SQLState
	if code == "" {
		code = dberr.SuccessfulCompletion.SQLState()
		if n.Severity == "WARNING" {
			code = dberr.Warning.SQLState()
		}
	}
	at := w.begin('N')
	w.writeField('S', n.Severity)
	w.writeField('V', n.Severity)
	w.writeField('C', code)
	w.writeMessage(n.Message)
	w.writeField('D', n.Detail)
	w.writeField('H', n.Hint)
	if n.Position > 0 {
		w.writeField('P', strconv.Itoa(n.Position))
	}
	w.writeField('W', n.Context)
	w.buf = append(w.buf, 0)
	w.end(at)
}

// writeField appends a field unless it is empty. It replaces zero bytes, which would terminate the
// field, and invalid UTF-8, which clients cannot decode.
func (w *writer) writeField(typ byte, s string) {
	if s == "" {
		return
	}
	w.buf = append(w.buf, typ)
	w.writeCString(strings.ToValidUTF8(strings.ReplaceAll(s, "\x00", "\ufffd"), "\ufffd"))
}

// writeMessage appends the message field, which clients expect even if RAISE has left it empty.
func (w *writer) writeMessage(s string) {
	if w.writeField('M', s); s == "" {
		w.buf = append(w.buf, 'M', 0)
	}
}
