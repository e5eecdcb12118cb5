package schemachange_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// database runs all services in one process and lets a test intercept requests to shards.
type database struct {
	dsn    string
	before atomic.Pointer[hook]
}

// hook is called before a shard receives an operation. resend sends a copy of the operation.
type hook func(ctx context.Context, op plan.Op, resend func() error)

func (d *database) on(h hook) { d.before.Store(&h) }

type hooked struct {
	d    *database
	next rpcclient.Conn
}

func (c hooked) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if h := c.d.before.Load(); h != nil && m == wire.StorageExecute {
		kept := append([]byte(nil), body...)
		req, err := wire.DecodeExecuteRequest(kept)
		if err != nil {
			return nil, err
		}
		(*h)(ctx, req.Op, func() error {
			_, err := c.next.Call(context.Background(), m, kept, func([]byte) error { return nil })
			return err
		})
	}
	return c.next.Call(ctx, m, body, part)
}

func startDatabase(t *testing.T) *database {
	t.Helper()
	d := &database{}
	s := embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: "x", Shards: 4})
	p, err := process.Start(process.Options{
		Name: "nodedb", DataDir: t.TempDir(), Intercept: func(next rpcclient.Conn) rpcclient.Conn { return hooked{d, next} },
	}, s.All...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Shutdown()
		if err := p.Wait(); err != nil {
			t.Error(err)
		}
	})
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	d.dsn = embedded.DSN(s.Frontend.PGAddr().String(), "x")
	return d
}

type session struct {
	t *testing.T
	*pgx.Conn
}

func (d *database) session(t *testing.T) session {
	t.Helper()
	c, err := pgx.Connect(t.Context(), d.dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return session{t, c}
}

// try returns the SQLSTATE and detail of a statement's error, or "" if it succeeds.
func (s session) try(sql string) string {
	_, err := s.Exec(s.t.Context(), sql)
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
		return e.Code + " " + e.Detail
	} else if err != nil {
		return err.Error()
	}
	return ""
}

func (s session) must(all ...string) {
	s.t.Helper()
	for _, sql := range all {
		if _, err := s.Exec(s.t.Context(), sql); err != nil {
			s.t.Errorf("%s: %v", sql, err)
		}
	}
}

func (s session) number(sql string) (n int) {
	s.t.Helper()
	if err := s.QueryRow(s.t.Context(), sql).Scan(&n); err != nil {
		s.t.Errorf("%s: %v", sql, err)
	}
	return n
}
