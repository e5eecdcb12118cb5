package client

import (
	"context"
	"strconv"
	"strings"

	"nodedb.internal/client/protocol"
)

// requests holds the methods that Pool and Conn share.
type requests struct {
	// on runs f with a connection. In a Pool, it retries f when that is safe.
	on func(ctx context.Context, f func(*Conn) error) error
}

// Column holds the name of a column and the name of its type.
type Column = protocol.Column

// Result is the complete result of a statement.
type Result struct {
	Columns []Column
	Rows    [][]any
	// Tag is the PostgreSQL command tag, such as "INSERT 0 1".
	Tag string
}

// Affected returns the number of rows that the statement has changed or returned.
func (r *Result) Affected() int64 {
	n, _ := strconv.ParseInt(r.Tag[strings.LastIndexByte(r.Tag, ' ')+1:], 10, 64)
	return n
}

// Ping waits for a response from the frontend.
func (r requests) Ping(ctx context.Context) error {
	return r.on(ctx, func(c *Conn) error { return c.call(ctx, protocol.Ping, protocol.Request{}) })
}

// Query runs a statement with args bound to $1, $2 and so on, and reads all rows into memory. Use
// Conn.Stream for large results. Without args, sql may contain several statements. They run in one
// transaction, and Query returns the result of the last one.
func (r requests) Query(ctx context.Context, sql string, args ...any) (res *Result, err error) {
	err = r.on(ctx, func(c *Conn) error {
		res, err = collectResult(c.Stream(ctx, sql, args...))
		return err
	})
	return res, err
}

// Execute is like Query, but each connection prepares the statement once and reuses it. The
// parameter types are fixed when the statement is prepared. It is prepared again after it fails.
func (r requests) Execute(ctx context.Context, sql string, args ...any) (res *Result, err error) {
	err = r.on(ctx, func(c *Conn) error {
		res, err = collectResult(c.streamPrepared(ctx, sql, args...))
		return err
	})
	return res, err
}

func collectResult(rows *Rows, err error) (*Result, error) {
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
