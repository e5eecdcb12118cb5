package transactions

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// A statement that waits for a lock ends when it times out or is canceled, and has no effect.
func TestWaitsEnd(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(t, a, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g")
	holder, err := a.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := holder.Exec(t.Context(), "UPDATE t SET v = 1 WHERE id = 7"); err != nil {
		t.Fatal(err)
	}
	exec(t, b, "SET statement_timeout = '100ms'")
	for _, q := range []string{"UPDATE t SET v = 2 WHERE id = 7", "UPDATE t SET v = 2"} {
		if _, err := b.Exec(t.Context(), q); code(err) != "57014" {
			t.Errorf("%s: got %q, want 57014", q, code(err))
		}
	}
	const locked = "SELECT v FROM t WHERE id = 7 FOR UPDATE"
	for name, wait := range map[string]func() error{
		"portal with a row limit": func() error { return executeOne(t.Context(), b.PgConn(), locked) },
		"cursor": func() error {
			_, err := b.Exec(t.Context(), "DECLARE c CURSOR FOR "+locked)
			return err
		},
	} {
		exec(t, b, "BEGIN")
		if err := wait(); code(err) != "57014" {
			t.Errorf("%s: got %q, want 57014", name, code(err))
		}
		if _, err := b.Exec(t.Context(), "SELECT 1"); code(err) != "25P02" {
			t.Errorf("%s: got %q afterwards, want 25P02", name, code(err))
		}
		exec(t, b, "ROLLBACK")
	}
	exec(t, b, "RESET statement_timeout")
	err = pgx.BeginFunc(t.Context(), b, func(tx pgx.Tx) error {
		if _, err := tx.Exec(t.Context(), "UPDATE t SET v = 3 WHERE id = 8"); err != nil {
			return err
		}
		// Keep canceling until the statement ends, because a cancellation may arrive before it
		// blocks.
		stop := make(chan struct{})
		defer close(stop)
		go func() {
			tick := time.NewTicker(20 * time.Millisecond)
			defer tick.Stop()
			for {
				select {
				case <-tick.C:
					b.PgConn().CancelRequest(context.Background())
				case <-stop:
					return
				}
			}
		}()
		_, err := tx.Exec(t.Context(), "UPDATE t SET v = 4 WHERE id = 7")
		return err
	})
	if code(err) != "57014" {
		t.Errorf("canceled: got %q, want 57014", code(err))
	}
	if err := holder.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := number(t, a, "SELECT sum(v) FROM t"); n != 1 {
		t.Errorf("got %d, want 1: something of what was canceled is there", n)
	}
}

// A cursor that is blocked on a row ahead of the fetched ones can still be closed, and its
// transaction keeps its writes.
func TestCursorsThatWaitAreClosed(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(t, a, "CREATE TABLE ended (how text PRIMARY KEY)")
	exec(t, a, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 200) g")
	exec(t, a, "BEGIN")
	exec(t, a, "UPDATE t SET v = 1 WHERE id = 7")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, end := range []string{"COMMIT", "ROLLBACK", "CLOSE c"} {
		exec(t, b, "BEGIN")
		exec(t, b, "INSERT INTO ended VALUES ($1)", end)
		exec(t, b, "DECLARE c CURSOR FOR SELECT id FROM t FOR UPDATE")
		exec(t, b, "FETCH 1 FROM c")
		for _, sql := range []string{end, "COMMIT"} {
			tag, err := b.Exec(ctx, sql)
			if err != nil || tag.String() == "ROLLBACK" && sql != "ROLLBACK" {
				t.Fatalf("%s: %s, %v", sql, tag, err)
			}
			if sql == "COMMIT" {
				break
			}
		}
	}
	if n := number(t, b, "SELECT count(*) FROM ended"); n != 2 {
		t.Errorf("%d transactions are committed, want 2", n)
	}
	exec(t, a, "COMMIT")
	exec(t, b, "UPDATE t SET v = v + 1") // no locks are left
}

// executeOne requests only the first row of a query, as drivers with a fetch size do.
func executeOne(ctx context.Context, c *pgconn.PgConn, sql string) error {
	f := c.Frontend()
	f.SendParse(&pgproto3.Parse{Query: sql})
	f.SendBind(&pgproto3.Bind{})
	f.SendExecute(&pgproto3.Execute{MaxRows: 1})
	f.SendSync(&pgproto3.Sync{})
	if err := f.Flush(); err != nil {
		return err
	}
	var failed error
	for {
		m, err := c.ReceiveMessage(ctx)
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *pgproto3.ErrorResponse:
			failed = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.ReadyForQuery:
			return failed
		}
	}
}
