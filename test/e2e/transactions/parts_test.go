package transactions

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// Either the statements of a pipeline commit or the client receives an error, even if the error
// occurs in rows that the client did not fetch.
func TestPipelinesWithPartsAreCommittedOrFail(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY)")
	err := pipeline(t.Context(), b.PgConn(), "INSERT INTO t VALUES (1)", "SELECT 1 / (3000 - g) FROM generate_series(1, 4000) g")
	if n := number(t, a, "SELECT count(*) FROM t"); (n == 1) != (err == nil) {
		t.Errorf("%d rows, and the client was told %v", n, err)
	}
}

// The statements of a pipeline form one transaction, even if the client fetches only one row of
// each.
func TestPipelinesOfPartsAreOneBlock(t *testing.T) {
	db := start(t)
	c := connect(t, db)
	exec(t, c, "CREATE TABLE t (id int PRIMARY KEY)")
	if err := pipeline(t.Context(), c.PgConn(), "INSERT INTO t VALUES (1) RETURNING id", "INSERT INTO t VALUES (2) RETURNING id"); err != nil {
		t.Fatal(err)
	}
	if n := number(t, c, "SELECT count(*) FROM t"); n != 2 {
		t.Errorf("%d rows, want 2", n)
	}
}

// pipeline runs statements in one implicit transaction block and requests one row from each.
func pipeline(ctx context.Context, c *pgconn.PgConn, statements ...string) error {
	f := c.Frontend()
	for _, sql := range statements {
		f.SendParse(&pgproto3.Parse{Query: sql})
		f.SendBind(&pgproto3.Bind{})
		f.SendDescribe(&pgproto3.Describe{ObjectType: 'P'})
		f.SendExecute(&pgproto3.Execute{MaxRows: 1})
	}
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
