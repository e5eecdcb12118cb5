package web

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

type statement struct {
	SQL    *string         `json:"sql"`
	Params json.RawMessage `json:"params"`
}

// query is a request to run SQL.
type query struct {
	statement
	Statements  list[statement] `json:"statements"`
	Transaction bool            `json:"transaction"`
	Settings    settings        `json:"settings"`
	shape
}

// shape specifies how many rows are returned, and in which format.
type shape struct {
	MaxRows uint32 `json:"max_rows"` // 0 means no limit
	Format  string `json:"format"`
}

func (s shape) check() error {
	if s.Format != "" && s.Format != "json" && s.Format != "text" {
		return errMalformed(`"format" must be "json" or "text"`)
	}
	return nil
}

type settings map[string]string

// maxSettings limits the length of a request's settings, in bytes of JSON.
const maxSettings = 4 << 10

// UnmarshalJSON decodes the settings, unless they are too long.
func (s *settings) UnmarshalJSON(text []byte) error {
	if len(text) > maxSettings {
		return dberr.New(dberr.ProgramLimitExceeded, "the settings are longer than %d bytes", maxSettings)
	}
	return json.Unmarshal(text, (*map[string]string)(s))
}

// prepare validates the query and applies its settings to the session.
func (q *query) prepare(ctx context.Context, s *session.Session) error {
	if (q.Statements == nil) == (q.SQL == nil) || q.SQL == nil && q.Params != nil {
		return errMalformed(`a query must have either "sql" or "statements"`)
	}
	if err := q.check(); err != nil {
		return err
	}
	for i, st := range q.Statements {
		if st.SQL == nil {
			return &atIndex{error: errMalformed(`a statement needs "sql"`), index: i}
		}
	}
	for name, v := range q.Settings {
		if err := value.CheckText(name + v); err != nil {
			return err
		}
		if err := s.Set(ctx, name, v, session.Discard{}); err != nil {
			return err
		}
	}
	return nil
}

// run executes the statements and writes their results to r.
func (q *query) run(ctx context.Context, r *results) error {
	if q.Transaction {
		return r.s.Atomically(ctx, func() error { return q.runStatements(ctx, r) })
	}
	err := q.runStatements(ctx, r)
	if err != nil && r.committed {
		return partlyCommitted{err}
	}
	return err
}

func (q *query) runStatements(ctx context.Context, r *results) error {
	if q.SQL != nil {
		return r.s.Query(ctx, *q.SQL, string(q.Params), r)
	}
	for i, st := range q.Statements {
		if err := r.s.Query(ctx, *st.SQL, string(st.Params), r); err != nil {
			return &atIndex{err, i}
		}
	}
	return nil
}

// collectQuery runs a query and appends the fields of its response to out.
func (c *call) collectQuery(q *query, out *buffer) error {
	return c.collectResults(q.shape, out, func(r *results) error { return q.run(c.ctx, r) })
}

func (c *call) collectResults(how shape, out *buffer, run func(*results) error) error {
	r := &results{shape: how, s: c.session(), out: out.writeRaw(`"results":[`)}
	err := run(r)
	out.writeRaw("]")
	r.appendNotices()
	return err
}

func (c *call) readQuery() (*query, error) {
	q := new(query)
	if err := c.decodeBody(q); err != nil {
		return nil, err
	}
	return q, q.prepare(c.ctx, c.session())
}

// checkNoOpenTransaction returns an error for a request that succeeded but left its transaction open. Otherwise
// it returns err.
func (c *call) checkNoOpenTransaction(err error) error {
	if err != nil || c.sess.Status() == rpcclient.Idle {
		return err
	}
	return dberr.New(dberr.ActiveTransaction, "the request has left a transaction open, which is rolled back").
		WithHint("Commit or roll back in the same request, or use /v1/ws.")
}

func (c *call) serveQuery() error {
	q, err := c.readQuery()
	if err != nil {
		return err
	}
	q.Transaction = q.Transaction || c.idempotencyKey() != ""
	return c.checkNoOpenTransaction(c.runIdempotent(func() error {
		defer c.out.writeRaw("}")
		return c.collectQuery(q, c.out.writeRaw("{"))
	}))
}

// serveStream responds to a query with newline-delimited JSON. An error sets the HTTP status only if no
// output has been sent yet. Otherwise it becomes the last line.
func (c *call) serveStream() error {
	q, err := c.readQuery()
	if err != nil {
		return err
	}
	if c.idempotencyKey() != "" {
		return dberr.New(dberr.FeatureNotSupported, "a streamed query cannot have an Idempotency-Key").WithHint("Use /v1/query.")
	}
	lines := &lines{c: c, w: c.w}
	r := &results{shape: q.shape, s: c.session(), out: c.out, flush: lines.flush}
	if err = c.checkNoOpenTransaction(q.run(c.ctx, r)); err != nil && !c.sent {
		return err
	}
	if err != nil {
		c.out.writeRaw(`{"error":`).writeJSON(c.toProblem(err))
	} else {
		c.out.writeRaw(`{"done":true`)
	}
	r.appendNotices()
	c.out.writeRaw("}\n")
	c.release()
	if err = lines.flush(); lines.done != nil {
		lines.done()
	}
	return err
}

// lines sends a call's response incrementally.
type lines struct {
	c    *call
	w    io.Writer
	done func() // finishes the compression, if any
}

func (l *lines) flush() error {
	c := l.c
	if !c.sent {
		c.sent = true
		c.header.Set("Content-Type", "application/x-ndjson")
		if acceptsGzip(c.r) {
			l.w, l.done = c.newGzipWriter()
		}
	}
	_, err := l.w.Write(c.out.b)
	c.out.b = c.out.b[:0]
	if z, ok := l.w.(interface{ Flush() error }); ok && err == nil {
		err = z.Flush()
	}
	if err == nil {
		err = http.NewResponseController(c.w).Flush()
	}
	if err != nil {
		return dberr.Wrap(err, dberr.ConnectionFailure, "the client has disconnected")
	}
	return nil
}
