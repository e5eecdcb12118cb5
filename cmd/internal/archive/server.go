package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// Server is a connection to the cluster that is backed up or restored. It retries statements after
// transient errors, and reconnects if necessary. It is not safe for concurrent use; call Another to
// get a second connection.
type Server struct {
	config *pgconn.Config
	conn   *pgconn.PgConn
	// warn, unless nil, receives the cluster's warnings, also those on the connections of Another.
	warn func(message string)
}

// retryTimeout is how long a statement is retried without making progress.
const retryTimeout = time.Minute

// Connect connects over the PostgreSQL protocol. The dsn is a URL or a keyword/value string.
func Connect(ctx context.Context, dsn string) (*Server, error) {
	config, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	if _, set := config.RuntimeParams["application_name"]; !set {
		config.RuntimeParams["application_name"] = "nodedb backup"
	}
	config.RuntimeParams["statement_timeout"] = "0"
	config.RuntimeParams[backup.FormatSetting] = strconv.Itoa(catalog.Format)
	s := &Server{config: config}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if s.warn != nil {
			s.warn(n.Message)
		}
	}
	s.conn, err = pgconn.ConnectConfig(ctx, config)
	return s, err
}

// Another returns a new Server for the same cluster, which uses its own connection.
func (s *Server) Another() *Server { return &Server{config: s.config} }

// Close closes the connection.
func (s *Server) Close() {
	if s.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s.conn.Close(ctx)
	}
}

// runWithRetry runs a statement and passes each result row to row. It retries until the statement succeeds
// or fails permanently. It calls args before each attempt. If moved is not nil, it reports whether
// there was progress since its last call, which restarts the retry timeout.
func (s *Server) runWithRetry(ctx context.Context, sql string, args func() ([][]byte, error), moved func() bool, row func([][]byte) error) error {
	last := time.Now()
	for attempt := 0; ; attempt++ {
		params, err := args()
		if err != nil {
			return err
		}
		err = s.runOnce(ctx, sql, params, row)
		if moved != nil && moved() {
			last, attempt = time.Now(), 0
		}
		if err == nil || ctx.Err() != nil || !isTransient(err) || time.Since(last) > retryTimeout {
			return err
		}
		if !backoff.Sleep(ctx, backoff.Delay(attempt, 50*time.Millisecond, 2*time.Second)) {
			return ctx.Err()
		}
	}
}

func (s *Server) runOnce(ctx context.Context, sql string, params [][]byte, row func([][]byte) error) (err error) {
	if s.conn == nil || s.conn.IsClosed() {
		if s.conn, err = pgconn.ConnectConfig(ctx, s.config); err != nil {
			return err
		}
	}
	binary := make([]int16, len(params))
	for i := range binary {
		binary[i] = 1
	}
	r := s.conn.ExecParams(ctx, sql, params, nil, binary, []int16{1})
	for r.NextRow() {
		if err = row(r.Values()); err != nil {
			s.conn.Close(ctx) // Closing avoids reading the remaining rows.
			return permanentError{err}
		}
	}
	_, err = r.Close()
	return err
}

// permanentError wraps a client-side error, which retrying cannot fix.
type permanentError struct{ error }

func (f permanentError) Unwrap() error { return f.error }

// isTransient reports whether an error may be transient.
func isTransient(err error) bool {
	var server *pgconn.PgError
	switch {
	case errors.As(err, new(permanentError)):
		return false
	case !errors.As(err, &server):
		return true // The connection broke or was refused.
	}
	switch server.Code[:2] {
	case "08", "40", "53", "57":
		return true
	}
	return false
}

func codeOf(err error) string {
	var server *pgconn.PgError
	if errors.As(err, &server) {
		return server.Code
	}
	return ""
}

// jsonArgs returns an args function for runWithRetry that yields v as JSON, followed by more.
func jsonArgs(v any, more ...[]byte) func() ([][]byte, error) {
	return func() ([][]byte, error) {
		b, err := json.Marshal(v)
		return append([][]byte{b}, more...), err
	}
}

// readCatalog returns the cluster's catalog objects, including one with the timestamp at which they
// were read.
func (s *Server) readCatalog(ctx context.Context) (objects []backup.Object, err error) {
	none := func() ([][]byte, error) { objects = nil; return nil, nil }
	err = s.runWithRetry(ctx, "BACKUP CATALOG", none, nil, func(row [][]byte) error {
		var o backup.Object
		err := json.Unmarshal(row[0], &o)
		if err == nil && o.Time != 0 {
			err = backup.SameFormat(catalog.Format, o.Format) // An older cluster does not check the format itself.
		}
		objects = append(objects, o)
		return err
	})
	return objects, err
}

// scanRows calls f for each row of a collection after p.After, in key order.
func (s *Server) scanRows(ctx context.Context, p backup.Part, f func(key, row []byte) error) error {
	for {
		n, before := 0, 0
		moved := func() bool { m := n > before; before = n; return m }
		var pieces [][]byte // pieces of a keyspace key whose last piece has not arrived
		err := s.runWithRetry(ctx, "BACKUP ROWS", func() ([][]byte, error) { pieces = nil; return jsonArgs(&p)() }, moved, func(r [][]byte) error {
			if r[0] == nil {
				pieces = append(pieces, bytes.Clone(r[1]))
				return nil
			}
			for ; len(pieces) > 0; pieces = pieces[1:] {
				if err := f(nil, pieces[0]); err != nil {
					return err
				}
			}
			n, pieces = n+1, nil
			p.After = append(p.After[:0], r[0]...)
			return f(r[0], r[1])
		})
		if err != nil || n == 0 {
			return err
		}
	}
}

// createObjects creates catalog objects from a backup.
func (s *Server) createObjects(ctx context.Context, objects ...backup.Object) error {
	return s.runWithRetry(ctx, "RESTORE CATALOG", jsonArgs(objects), nil, nil)
}

// writeRows restores rows, each of which is prefixed with its length.
func (s *Server) writeRows(ctx context.Context, to backup.Target, rows []byte) error {
	return s.runWithRetry(ctx, "RESTORE ROWS", jsonArgs(to, rows), nil, nil)
}
