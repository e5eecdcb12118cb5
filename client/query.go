package client

import (
	"context"
	"strconv"
	"strings"

	"nodedb.internal/client/protocol"
)

// requests are the methods that Pool and Conn share.
type requests struct {
	// on runs f with a connection; again, if it is a Pool's and that is safe.
	on func(ctx context.Context, f func(*Conn) error) error
}

// Column has the name of a column and that of its type.
type Column = protocol.Column

// Result is what a statement has yielded.
type Result struct {
	Columns []Column
	Rows    [][]any
	// Tag is PostgreSQL's: "INSERT 0 1".
	Tag string
}

// Affected returns the number of rows that the statement has changed or returned.
func (r *Result) Affected() int64 {
	n, _ := strconv.ParseInt(r.Tag[strings.LastIndexByte(r.Tag, ' ')+1:], 10, 64)
	return n
}

// Ping returns when the frontend has answered.
func (r requests) Ping(ctx context.Context) error {
	return r.on(ctx, func(c *Conn) error { return c.call(ctx, protocol.Ping, protocol.Request{}) })
}

// Query runs a statement with args for $1, $2, and so on, and keeps all its rows in memory:
// Conn.Stream does not. Without args sql may have several statements, which are one
// transaction; the result is the last one's.
func (r requests) Query(ctx context.Context, sql string, args ...any) (res *Result, err error) {
	err = r.on(ctx, func(c *Conn) error {
		res, err = collect(c.Stream(ctx, sql, args...))
		return err
	})
	return res, err
}

// Execute is Query for one statement that runs often: each connection prepares it once. The
// types of its parameters stay what they were then, until it fails.
func (r requests) Execute(ctx context.Context, sql string, args ...any) (res *Result, err error) {
	err = r.on(ctx, func(c *Conn) error {
		res, err = collect(c.streamPrepared(ctx, sql, args...))
		return err
	})
	return res, err
}

func collect(rows *Rows, err error) (*Result, error) {
	if err != nil {
		return nil, err
	}
	res := new(Result)
	for more := true; more; more = rows.NextResult() {
		*res = Result{Columns: rows.Columns()}
		for rows.Next() {
			res.Rows = append(res.Rows, rows.Values())
		}
		res.Tag = rows.Tag()
	}
	if err := rows.Close(); err != nil {
		return nil, err
	}
	return res, nil
}
