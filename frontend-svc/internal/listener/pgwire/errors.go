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
	w.field('S', severity)
	w.field('V', severity)
	w.field('C', e.SQLState)
	w.field('M', e.Message)
	w.field('D', e.Detail)
	w.field('H', e.Hint)
	if e.Position > 0 {
		w.field('P', strconv.Itoa(e.Position))
	}
	w.field('W', e.Context)
	w.field('s', e.Schema)
	w.field('t', e.Table)
	w.field('c', e.Column)
	w.field('d', e.Type)
	w.field('n', e.Constraint)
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
	w.field('S', n.Severity)
	w.field('V', n.Severity)
	w.field('C', code)
	w.field('M', n.Message)
	w.field('D', n.Detail)
	w.field('H', n.Hint)
	if n.Position > 0 {
		w.field('P', strconv.Itoa(n.Position))
	}
	w.buf = append(w.buf, 0)
	w.end(at)
}

// field appends a field unless it is empty. It replaces zero bytes, which would terminate the
// field, and invalid UTF-8, which clients cannot decode.
func (w *writer) field(typ byte, s string) {
	if s == "" {
		return
	}
	w.buf = append(w.buf, typ)
	w.cstring(strings.ToValidUTF8(strings.ReplaceAll(s, "\x00", "\ufffd"), "\ufffd"))
}
