package client

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"
)

func init() { sql.Register("nodedb", sqlDriver{}) }

// Connector returns a connector for sql.OpenDB. database/sql has its own pool, which retries a
// request only if it had no effect and its connection was closed.
func Connector(cfg Config) driver.Connector { return connector(cfg) }

type sqlDriver struct{}

func (d sqlDriver) Open(url string) (driver.Conn, error) {
	c, err := d.OpenConnector(url)
	if err != nil {
		return nil, err
	}
	return c.Connect(context.Background())
}

func (sqlDriver) OpenConnector(url string) (driver.Connector, error) {
	cfg, err := ParseURL(url)
	return connector(cfg), err
}

type connector Config

func (connector) Driver() driver.Driver { return sqlDriver{} }

func (cfg connector) Connect(ctx context.Context) (driver.Conn, error) {
	c, err := Connect(ctx, Config(cfg))
	if err != nil {
		return nil, err
	}
	return sqlConn{c}, nil
}

type sqlConn struct{ c *Conn }

var _ interface {
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	driver.Validator
} = sqlConn{}

// wrapBadConn wraps err in driver.ErrBadConn if database/sql may safely retry on another connection.
func (s sqlConn) wrapBadConn(err error) error {
	if s.c.closed && SafeToRetry(err) {
		return fmt.Errorf("%w: %w", driver.ErrBadConn, err)
	}
	return err
}

func (s sqlConn) Close() error                   { return s.c.Close() }
func (s sqlConn) Ping(ctx context.Context) error { return s.wrapBadConn(s.c.Ping(ctx)) }

func (s sqlConn) IsValid() bool {
	s.c.idleSince = time.Now()
	return s.c.isReusable()
}

func (s sqlConn) ResetSession(ctx context.Context) error {
	if !s.c.isAlive(ctx) {
		return driver.ErrBadConn
	}
	return nil
}

func (sqlConn) CheckNamedValue(v *driver.NamedValue) error {
	if v.Name != "" {
		return errors.New("nodedb: parameters have numbers, not names")
	}
	return nil
}

func (s sqlConn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	return sqlStmt{conn: s, text: text, run: s.c.Stream}.ExecContext(ctx, args)
}

func (s sqlConn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	return sqlStmt{conn: s, text: text, run: s.c.Stream}.QueryContext(ctx, args)
}

func (s sqlConn) Prepare(text string) (driver.Stmt, error) {
	return s.PrepareContext(context.Background(), text)
}

func (s sqlConn) PrepareContext(ctx context.Context, text string) (driver.Stmt, error) {
	if old := s.c.prepared[text]; old != nil {
		old.stale = true // An explicit Prepare must see the current schema.
	}
	st, err := s.c.prepare(ctx, text)
	if err != nil {
		return nil, s.wrapBadConn(err)
	}
	return sqlStmt{conn: s, text: text, params: st.params, run: s.c.streamPrepared}, nil
}

func (s sqlConn) Begin() (driver.Tx, error) {
	return s.BeginTx(context.Background(), driver.TxOptions{})
}

func (s sqlConn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	options := TxOptions{ReadOnly: o.ReadOnly}
	switch level := sql.IsolationLevel(o.Isolation); level {
	case sql.LevelDefault:
	case sql.LevelSnapshot:
		options.Isolation = "repeatable read"
	default:
		options.Isolation = strings.ToLower(level.String())
	}
	return sqlTx{ctx, s.c}, s.wrapBadConn(s.c.Begin(ctx, options))
}

type sqlTx struct {
	ctx context.Context
	c   *Conn
}

func (t sqlTx) Commit() error   { return t.closeIfStillOpen(t.c.Commit(t.ctx)) }
func (t sqlTx) Rollback() error { return t.closeIfStillOpen(t.c.Rollback(t.ctx)) }

// closeIfStillOpen closes the connection if the transaction is still open, for example because its context had
// already ended.
func (t sqlTx) closeIfStillOpen(err error) error {
	if !t.c.isReusable() {
		t.c.Close()
	}
	return err
}
