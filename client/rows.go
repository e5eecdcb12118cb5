package client

import (
	"context"
	"fmt"

	"nodedb.internal/client/protocol"
)

// Rows iterates over the results of a request as they arrive. The connection cannot be used for
// anything else until Close is called, and only Close reports whether the request succeeded.
type Rows struct {
	c       *Conn
	columns []Column
	row     []any
	tag     string
	within  bool // a result has started and its Complete has not arrived
	done    bool
	err     error
}

// Stream is like Query, but streams the results of all statements instead of buffering the last
// one.
func (c *Conn) Stream(ctx context.Context, sql string, args ...any) (*Rows, error) {
	return c.startQuery(ctx, protocol.Query, protocol.Request{SQL: sql}, args)
}

func (c *Conn) startQuery(ctx context.Context, op protocol.Op, req protocol.Request, args []any) (_ *Rows, err error) {
	req.Text, req.Params = c.cfg.Text, make([]any, len(args))
	for i, arg := range args {
		if req.Params[i], err = convertArgument(arg); err != nil {
			return nil, fmt.Errorf("nodedb: $%d: %w", i+1, err)
		}
	}
	if err := c.send(ctx, op, req); err != nil {
		return nil, err
	}
	r := &Rows{c: c}
	if r.NextResult(); r.err != nil {
		return nil, r.err
	}
	return r, nil
}

func (r *Rows) readReply() (op protocol.Op) {
	switch op, r.err = r.c.next(); {
	case r.err != nil || op == protocol.Done:
		r.done, r.within = true, false
	case op == protocol.Columns:
		r.columns, r.tag, r.within = r.c.reply.Columns, "", true
	case op == protocol.Complete:
		if !r.within {
			r.columns = nil
		}
		r.tag, r.within = r.c.reply.Tag, false
	}
	return op
}

// Columns returns the columns of the current result.
func (r *Rows) Columns() []Column { return r.columns }

// Next moves to the statement's next row, and reports whether there is one.
func (r *Rows) Next() bool {
	for r.within {
		if r.readReply() != protocol.Row {
			continue
		}
		if r.row = r.c.row; !r.c.cfg.Text {
			readTimes(r.columns, r.row)
		}
		return true
	}
	return false
}

// Values returns the current row. The caller may keep the slice.
func (r *Rows) Values() []any { return r.row }

// Tag returns the command tag of the current statement, after Next has returned false.
func (r *Rows) Tag() string { return r.tag }

// NextResult moves to the next statement, and reports whether there is one.
func (r *Rows) NextResult() bool {
	for r.within {
		r.readReply()
	}
	for !r.done {
		if op := r.readReply(); op == protocol.Columns || op == protocol.Complete {
			return true
		}
	}
	return false
}

// Close reads the remaining results and returns the request's error. To abandon the request
// instead, cancel its context.
func (r *Rows) Close() error {
	for !r.done {
		r.readReply()
	}
	return r.err
}
