package web

import (
	"math"
	"strings"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// maxNotices limits the notices in one response. Further notices are dropped.
const maxNotices = 100

type notice struct {
	Severity string `json:"severity"`
	SQLState string `json:"sqlstate"`
	Message  string `json:"message"`
	Details  string `json:"details,omitempty"`
	Advice   string `json:"advice,omitempty"`
}

// results encodes the results of statements as JSON. Normally each statement becomes one element of
// an array. If flush is set, the columns, each row and the command tag become separate lines.
type results struct {
	session.Discard
	shape
	s         *session.Session
	out       *buffer
	flush     func() error
	committed bool // part of the request has committed
	notices   []notice
	scratch   []byte

	// These fields describe the running statement.
	described bool
	rows      uint32
	truncated bool
	full      bool
}

// Columns starts a result set with the given columns.
func (r *results) Columns(cols []rpcclient.Column) error {
	if r.described = true; r.flush != nil {
		r.out.writeRaw("{").writeColumns(cols).writeRaw("}\n")
	} else {
		r.out.writeComma().writeRaw("{").writeColumns(cols).writeRaw(`,"rows":[`)
	}
	return nil
}

// BinaryColumns is the same as Columns, because JSON has no binary format.
func (r *results) BinaryColumns(cols []rpcclient.Column) error { return r.Columns(cols) }

func (b *buffer) writeColumns(cols []rpcclient.Column) *buffer {
	b.writeRaw(`"columns":[`)
	for i := range cols {
		b.writeComma().writeRaw(`{"name":`).writeString(cols[i].Name).writeRaw(`,"type":`).typeName(cols[i].Type).writeRaw("}")
	}
	return b.writeRaw("]")
}

func (b *buffer) typeName(t value.Type) *buffer { return b.writeString(b.listener.TypeName(t)) }

// Rows appends rows until it reaches MaxRows or the response is too large.
func (r *results) Rows(b *value.Batch, from, to int) error {
	for i := from; i < to; i++ {
		if r.truncated = r.MaxRows > 0 && r.rows == r.MaxRows; r.truncated || r.full {
			return rpcclient.ErrEnough
		}
		if r.rows++; r.flush == nil {
			r.out.writeComma()
		}
		if err := r.writeRow(b, i); err != nil {
			return err
		}
		if r.flush != nil {
			r.out.writeRaw("\n")
		} else if r.checkOverflow() {
			return rpcclient.ErrEnough
		}
		if r.flush != nil && (len(r.out.b) >= smallBuffer || i == to-1) {
			if err := r.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *results) checkOverflow() bool {
	r.full = r.full || len(r.out.b) > int(r.out.listener.Config.MaxMessage) || r.out.reserveGrowth() != nil
	return r.full
}

func (r *results) writeRow(b *value.Batch, i int) (err error) {
	line, env := append(r.out.b, '['), r.s.Env()
	most := math.MaxInt
	if r.flush == nil { // a longer response would be rejected, so stop building it
		most = int(r.out.listener.Config.MaxMessage)
	}
	for j := 0; j < len(b.Cols) && len(line) <= most; j++ {
		if j > 0 {
			line = append(line, ',')
		}
		switch v := b.Cols[j].At(i); {
		case v.Kind() == value.Text || v.Kind() == value.Varchar:
			line = value.AppendJSONString(line, v.Str()[:min(len(v.Str()), most)])
		case r.Format == "text" && !v.IsNull():
			r.scratch = value.AppendText(r.scratch[:0], v, env)
			line = value.AppendJSONString(line, string(r.scratch))
		default:
			at := len(line)
			if line, err = value.AppendJSONText(line, v, env); err != nil {
				return err
			}
			for ; r.flush != nil && at < len(line); at++ { // json values keep their newlines, which would split the line
				if line[at] == '\n' || line[at] == '\r' {
					line[at] = ' '
				}
			}
		}
	}
	r.out.b = append(line, ']')
	return nil
}

// Complete ends a statement's result with its command tag.
func (r *results) Complete(tag string) error {
	switch {
	case r.checkOverflow():
		return r.errFull()
	case r.flush != nil:
		r.out.writeRaw("{")
	case r.described:
		r.out.writeRaw("],")
	default:
		r.out.writeComma().writeRaw("{")
	}
	r.out.listener.Metrics.Completed(tag)
	r.committed = r.committed || tag == "COMMIT" || r.s.Status() == rpcclient.Idle
	switch command := strings.TrimRight(tag, " 0123456789"); {
	case r.truncated: // the total number of rows is unknown
		r.out.writeRaw(`"tag":`).writeString(command).writeRaw(`,"truncated":true}`)
	case command != tag:
		r.out.writeRaw(`"tag":`).writeString(tag).writeRaw(`,"count":`).writeRaw(tag[strings.LastIndexByte(tag, ' ')+1:]).writeRaw("}")
	default:
		r.out.writeRaw(`"tag":`).writeString(tag).writeRaw("}")
	}
	r.described, r.rows, r.truncated = false, 0, false
	if r.flush != nil && len(r.out.writeRaw("\n").b) >= smallBuffer {
		return r.flush()
	}
	return nil
}

func (r *results) errFull() error {
	e := dberr.New(dberr.ProgramLimitExceeded, "the response is too large to buffer (at least %d bytes)", len(r.out.b)).
		WithHint(`Use /v1/query/stream, LIMIT or "max_rows".`)
	if r.s.Status() == rpcclient.Idle {
		return e.WithDetail("Any changes that the statement made have been committed.")
	}
	return e
}

// Notice stores a notice for the end of the response.
func (r *results) Notice(n *rpcclient.Notice) error {
	if len(r.notices) < maxNotices {
		r.notices = append(r.notices, notice{n.Severity, n.SQLState, n.Message, n.Detail, n.Hint})
	}
	return nil
}

func (r *results) appendNotices() {
	if r.notices != nil {
		r.out.writeRaw(`,"notices":`).writeJSON(r.notices)
	}
}
