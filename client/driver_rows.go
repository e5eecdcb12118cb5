package client

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"strings"
)

// sqlStmt implements driver.Stmt. The connection caches and closes the prepared statements.
type sqlStmt struct {
	conn   sqlConn
	text   string
	params int
	run    func(context.Context, string, ...any) (*Rows, error)
}

func (sqlStmt) Close() error    { return nil }
func (s sqlStmt) NumInput() int { return s.params }

// Exec and Query are never called, because database/sql prefers the variants with a context.
func (sqlStmt) Exec([]driver.Value) (driver.Result, error) { return nil, errors.ErrUnsupported }
func (sqlStmt) Query([]driver.Value) (driver.Rows, error)  { return nil, errors.ErrUnsupported }

func (s sqlStmt) startQuery(ctx context.Context, named []driver.NamedValue) (*Rows, error) {
	args := make([]any, len(named))
	for i := range named {
		args[i] = named[i].Value
	}
	rows, err := s.run(ctx, s.text, args...)
	return rows, s.conn.wrapBadConn(err)
}

func (s sqlStmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	rows, err := s.startQuery(ctx, args)
	if err != nil {
		return nil, err
	}
	if err := rows.Close(); err != nil {
		return nil, err
	}
	return driver.RowsAffected((&Result{Tag: rows.Tag()}).Affected()), nil
}

func (s sqlStmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	rows, err := s.startQuery(ctx, args)
	if err != nil {
		return nil, err
	}
	r := &sqlRows{rows: rows}
	if !rows.within {
		r.lookAhead()
	}
	r.columns, r.ahead = rows.Columns(), false
	return r, nil
}

// sqlRows has a result set for each statement that returns rows.
type sqlRows struct {
	rows    *Rows
	columns []Column
	ahead   bool // rows has already advanced to the next result set
}

var _ driver.RowsNextResultSet = (*sqlRows)(nil)

// lookAhead advances to the next result set, or to the end of the response and its error.
func (r *sqlRows) lookAhead() {
	for !r.ahead && r.rows.NextResult() {
		r.ahead = r.rows.within
	}
}

func (r *sqlRows) Columns() []string {
	names := make([]string, len(r.columns))
	for i, c := range r.columns {
		names[i] = c.Name
	}
	return names
}

func (r *sqlRows) ColumnTypeDatabaseTypeName(i int) string { return strings.ToUpper(r.columns[i].Type) }
func (r *sqlRows) HasNextResultSet() bool                  { return r.ahead }
func (r *sqlRows) Close() error                            { return r.rows.Close() }

func (r *sqlRows) Next(dest []driver.Value) error {
	if r.ahead || !r.rows.Next() {
		r.lookAhead()
		return cmp.Or(r.rows.err, io.EOF)
	}
	row := r.rows.Values()
	for i := range min(len(dest), len(row), len(r.columns)) {
		dest[i] = row[i]
		if text, ok := row[i].(string); ok && (r.columns[i].Type == "json" || r.columns[i].Type == "jsonb") {
			dest[i] = []byte(text) // json.RawMessage and Scanners written for other drivers expect []byte.
		}
	}
	return nil
}

func (r *sqlRows) NextResultSet() error {
	if r.lookAhead(); !r.ahead {
		return cmp.Or(r.rows.err, io.EOF)
	}
	r.columns, r.ahead = r.rows.Columns(), false
	return nil
}
