package transactions

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/testkit/length"
)

// Schema changes work inside transactions, even after writes to the same tables.
func TestSchemaChangesInBlocks(t *testing.T) {
	db := start(t)
	c := connect(t, db)
	err := pgx.BeginFunc(t.Context(), c, func(tx pgx.Tx) error {
		for _, q := range []string{
			"CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)", "CREATE TABLE b (id int PRIMARY KEY)",
			"INSERT INTO b SELECT id FROM a",
		} {
			if _, err := tx.Exec(t.Context(), q); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := number(t, c, "SELECT count(*) FROM b"); n != 1 {
		t.Errorf("got %d rows, want 1", n)
	}
	for _, before := range []string{"INSERT INTO a VALUES (2)", "SELECT id FROM a FOR UPDATE"} {
		err = pgx.BeginFunc(t.Context(), c, func(tx pgx.Tx) error {
			if _, err := tx.Exec(t.Context(), before); err != nil {
				return err
			}
			_, err := tx.Exec(t.Context(), "ALTER TABLE a ADD COLUMN v int; SELECT 1 / (count(v))::int FROM a")
			return err
		})
		if code(err) != "22012" {
			t.Errorf("%s, and then ALTER TABLE: got %q, want 22012", before, code(err))
		}
	}
	// Both the row and the column were rolled back.
	script := "INSERT INTO a VALUES (3); ALTER TABLE a ADD COLUMN v int DEFAULT 7; INSERT INTO a VALUES (4, 8)"
	if _, err := c.PgConn().Exec(t.Context(), script).ReadAll(); err != nil {
		t.Error(err)
	}
	if n := number(t, c, "SELECT sum(v) FROM a"); n != 7+7+8 {
		t.Errorf("got %d, want 22", n)
	}
}

// A statement that was prepared before its table changed is planned again.
func TestPreparedStatementsFollowTheSchema(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	exec(t, a, "INSERT INTO t VALUES (1, 'x')")
	if _, err := a.Prepare(t.Context(), "p", "SELECT v FROM t WHERE id = $1"); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Prepare(t.Context(), "star", "SELECT * FROM t"); err != nil {
		t.Fatal(err)
	}
	read := func() (v string) {
		t.Helper()
		if err := a.QueryRow(t.Context(), "p", 1).Scan(&v); err != nil {
			t.Fatal(err)
		}
		return v
	}
	for _, change := range []string{
		"ALTER TABLE t ADD COLUMN w int", "CREATE INDEX ON t (v)", "ALTER TABLE t ALTER COLUMN v SET DEFAULT 'y'",
	} {
		exec(t, b, change)
		if v := read(); v != "x" {
			t.Errorf("after %s: got %q", change, v)
		}
	}
	_, err := a.Exec(t.Context(), "star")
	if err == nil || !strings.Contains(err.Error(), "cached plan must not change result type") {
		t.Errorf("a statement with another result: got %v", err)
	}
	exec(t, b, "DROP TABLE t")
	if _, err := a.Exec(t.Context(), "p", 1); code(err) != "42P01" {
		t.Errorf("after DROP TABLE: got %q, want 42P01", code(err))
	}
	exec(t, b, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	exec(t, b, "INSERT INTO t VALUES (1, 'new')")
	if v := read(); v != "new" {
		t.Errorf("another table of that name: got %q", v)
	}
}

// A statement on a table that is being copied waits for the copy, and sees either the old or the
// new table.
func TestOthersWaitForAddPrimaryKey(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	const rows = 20_000
	exec(t, a, "CREATE TABLE t (a int, b text)")
	exec(t, a, "CREATE INDEX t_b ON t (b)")
	exec(t, a, "INSERT INTO t SELECT g, 'b' || g FROM generate_series(1, $1::int) g", rows)
	var before int64
	if before = number(t, b, "SELECT 't'::regclass::oid::int8"); before == 0 {
		t.Fatal("t has no OID")
	}
	altered := make(chan error, 1)
	go func() {
		_, err := a.Exec(t.Context(), "ALTER TABLE t ADD PRIMARY KEY (a)")
		altered <- err
	}()
	waited := int64(0)
	for after := before; after == before; waited++ {
		exec(t, b, "INSERT INTO t VALUES ($1, 'new')", rows+1+waited)
		if n := number(t, b, "SELECT count(*) FROM t"); n != rows+1+waited {
			t.Fatalf("%d rows, want %d", n, rows+1+waited)
		}
		exec(t, b, "UPDATE public.t SET b = b WHERE a = 1")
		exec(t, b, "ANALYZE t")
		after = number(t, b, "SELECT 't'::regclass::oid::int8")
	}
	if err := <-altered; err != nil {
		t.Fatal(err)
	}
	t.Logf("%d rounds beside the copy", waited)
	if n := number(t, b, "SELECT count(DISTINCT a) FROM t WHERE b <> ''"); n != rows+waited {
		t.Errorf("%d keys, want %d", n, rows+waited)
	}
}

// A statement that restarts because its table was altered keeps the transaction's SET CONSTRAINTS
// mode.
func TestSetConstraintsBesideAlter(t *testing.T) {
	length.Long(t)
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE p (id int PRIMARY KEY)")
	exec(t, a, "CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p DEFERRABLE)")
	exec(t, a, "BEGIN")
	exec(t, a, "SET CONSTRAINTS ALL DEFERRED")
	child := make(chan error, 1)
	go func() {
		_, err := a.Exec(t.Context(), "INSERT INTO c SELECT 1, 1 WHERE pg_sleep(2) IS NOT NULL")
		child <- err
	}()
	time.Sleep(200 * time.Millisecond) // by now it is planned but has not written
	exec(t, b, "ALTER TABLE c ADD COLUMN v int")
	if err := <-child; err != nil {
		t.Fatal(err)
	}
	exec(t, a, "INSERT INTO p VALUES (1)")
	exec(t, a, "COMMIT")
}
