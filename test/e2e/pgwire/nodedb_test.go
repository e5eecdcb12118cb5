package pgwire

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

func start(t *testing.T) *embedded.DB {
	t.Helper()
	db, err := embedded.Start(embedded.Config{StartTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := db.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	return db
}

// TestNodeDB runs the scripts against NodeDB, which must respond as PostgreSQL does.
func TestNodeDB(t *testing.T) {
	db := cluster.Open(t, embedded.Config{})
	run(t, db.SQLAddr(), db.Password())
}

// endless is a statement that runs until it is stopped.
const endless = "SELECT count(*) FROM generate_series(1, 1000000000000) g"

func code(err error) string {
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// A statement ends when it is canceled, when it times out, and when the database shuts down. The
// session stays usable in the first two cases.
func TestStatementsThatAreStopped(t *testing.T) {
	db := start(t)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := pgx.Connect(ctx, db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())

	done := make(chan error, 1)
	go func() {
		_, err := c.Exec(ctx, endless)
		done <- err
	}()
	// A cancel request that arrives before the statement has no effect, so repeat it.
	for stopped := false; !stopped; {
		if err := c.PgConn().CancelRequest(ctx); err != nil {
			t.Fatal(err)
		}
		select {
		case err = <-done:
			stopped = true
		default:
		}
	}
	if code(err) != "57014" {
		t.Errorf("canceled: got %v", err)
	}
	// The last cancel request may arrive late and cancel the next statement.
	for {
		if _, err = c.Exec(ctx, "SET statement_timeout TO '20ms'"); code(err) != "57014" {
			break
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(ctx, endless); code(err) != "57014" || err.(*pgconn.PgError).Message != "canceling statement due to statement timeout" {
		t.Errorf("out of time: got %v", err)
	}
	if _, err := c.Exec(ctx, "RESET statement_timeout"); err != nil {
		t.Fatal(err)
	}

	go func() {
		_, err := c.Exec(ctx, endless)
		done <- err
	}()
	if err := db.Stop(ctx); err != nil {
		t.Error(err)
	}
	// The statement may not have been sent when the connection ended.
	if err := <-done; err == nil || code(err) != "" && code(err) != "57P01" || !c.IsClosed() {
		t.Errorf("the database stopped: got %v", err)
	}
}
