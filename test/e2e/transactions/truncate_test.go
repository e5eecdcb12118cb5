package transactions

import (
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/testkit/length"
)

// In a transaction block, TRUNCATE deletes rows and is undone by a rollback.
func TestTruncateInBlocks(t *testing.T) {
	db := start(t)
	c := connect(t, db)
	exec(t, c, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(t, c, "CREATE INDEX ON t (v)")
	exec(t, c, "INSERT INTO t SELECT g, g % 10 FROM generate_series(1, 1000) g")
	for _, end := range []string{"ROLLBACK", "COMMIT"} {
		exec(t, c, "BEGIN")
		exec(t, c, "INSERT INTO t VALUES (5000, 3)")
		exec(t, c, "TRUNCATE t")
		exec(t, c, "INSERT INTO t VALUES (1, 3), (2, 4)")
		exec(t, c, end)
		rows, threes := int64(1000), int64(100)
		if end == "COMMIT" {
			rows, threes = 2, 1
		}
		if n := number(t, c, "SELECT count(*) FROM t"); n != rows {
			t.Errorf("after %s: %d rows, want %d", end, n, rows)
		}
		if n := number(t, c, "SELECT count(*) FROM t WHERE v = 3"); n != threes {
			t.Errorf("after %s: %d rows by index, want %d", end, n, threes)
		}
	}
	// A script is one transaction.
	if _, err := c.PgConn().Exec(t.Context(), "TRUNCATE t; SELECT 1/0").ReadAll(); code(err) != "22012" {
		t.Errorf("got %q, want 22012", code(err))
	}
	if n := number(t, c, "SELECT count(*) FROM t"); n != 2 {
		t.Errorf("after a script that failed: %d rows, want 2", n)
	}
}

// Outside a transaction block, TRUNCATE replaces the table with a new, empty one. A transaction
// with an older snapshot gets an error and never sees an empty table.
func TestTruncateBesideSnapshots(t *testing.T) {
	length.Long(t)
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	for _, q := range []string{
		"CREATE TABLE t (id int PRIMARY KEY)", "CREATE TABLE u (id int PRIMARY KEY)", "CREATE TABLE other (id int PRIMARY KEY)",
		"CREATE COLLECTION kv TYPE KEY_VALUE (key text PRIMARY KEY, value text)",
		"INSERT INTO t SELECT generate_series(1, 100)", "INSERT INTO u SELECT generate_series(1, 100)", "INSERT INTO other VALUES (1)",
	} {
		exec(t, a, q)
	}
	for _, first := range []string{"t", "other"} {
		exec(t, b, "BEGIN ISOLATION LEVEL REPEATABLE READ")
		number(t, b, "SELECT count(*) FROM "+first)
		exec(t, a, "TRUNCATE t, u")
		if _, err := b.Exec(t.Context(), "SELECT count(*) FROM t"); code(err) != "40001" {
			t.Errorf("a snapshot from before, after reading %s: got %q, want 40001", first, code(err))
		}
		exec(t, b, "ROLLBACK")
		if n := number(t, b, "SELECT (SELECT count(*) FROM t) + (SELECT count(*) FROM u)"); n != 0 {
			t.Errorf("%d rows are left", n)
		}
		exec(t, a, "INSERT INTO t SELECT generate_series(1, 100)")
	}
	var before string
	if err := a.QueryRow(t.Context(), "SELECT now()::text").Scan(&before); err != nil {
		t.Fatal(err)
	}
	exec(t, a, "TRUNCATE t")
	if _, err := a.Exec(t.Context(), "SELECT * FROM t AS OF SYSTEM TIME '"+before+"'", pgx.QueryExecModeSimpleProtocol); code(err) != "72000" {
		t.Errorf("a read of the past: got %q, want 72000", code(err))
	}
	exec(t, a, "INSERT INTO kv VALUES ('k', 'v')")
	exec(t, a, "TRUNCATE kv")
	if n := number(t, a, "SELECT count(*) FROM (SELECT value FROM kv WHERE key = 'k') x"); n != 0 {
		t.Error("a key is left")
	}
	// A transaction that has written to the table commits before the TRUNCATE or not at all.
	exec(t, b, "BEGIN")
	exec(t, b, "INSERT INTO t VALUES (1)")
	exec(t, b, "INSERT INTO other VALUES (2)")
	exec(t, a, "TRUNCATE t")
	if _, err := b.Exec(t.Context(), "COMMIT"); code(err) != "40001" {
		t.Errorf("COMMIT of an earlier writer: got %q, want 40001", code(err))
	}
	if n := number(t, a, "SELECT (SELECT count(*) FROM t) * 10 + (SELECT count(*) FROM other)"); n != 1 {
		t.Errorf("got %d, want no row of t and one of other", n)
	}
	exec(t, a, "SET default_transaction_read_only = on")
	if _, err := a.Exec(t.Context(), "TRUNCATE t"); code(err) != "25006" {
		t.Errorf("in a read-only session: got %q, want 25006", code(err))
	}
}

// A row that was acknowledged before TRUNCATE began is gone, and a row inserted after it ended
// remains.
func TestTruncateBesideWriters(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY)")
	const rounds = 5
	next, answered := make(chan int), make(chan error)
	go func() {
		defer close(answered)
		for id := range next {
			_, err := b.Exec(t.Context(), "INSERT INTO t VALUES ($1)", id)
			answered <- err
		}
	}()
	id := 0
	insert := func() {
		t.Helper()
		id++
		next <- id
		if err := <-answered; err != nil {
			t.Fatal(err)
		}
	}
	for range rounds {
		insert()
		before := id
		done := make(chan error, 1)
		go func() {
			_, err := a.Exec(t.Context(), "TRUNCATE t")
			done <- err
		}()
		for open := true; open; {
			select {
			case err := <-done:
				if err != nil {
					t.Fatal(err)
				}
				open = false
			default:
				insert()
			}
		}
		insert()
		if n := number(t, b, "SELECT count(*) FROM t WHERE id <= $1", before); n != 0 {
			t.Errorf("%d rows from before are there", n)
		}
		if n := number(t, b, "SELECT count(*) FROM t WHERE id = $1", id); n != 1 {
			t.Errorf("the row from after is not there")
		}
	}
	close(next)
	<-answered
}

// TRUNCATE empties two tables one after the other. In between, no new row may reference the table
// that has yet to be emptied.
func TestTruncateBesideChildren(t *testing.T) {
	db := start(t)
	a := connect(t, db)
	exec(t, a, "CREATE TABLE p (id int PRIMARY KEY)")
	exec(t, a, "CREATE TABLE c (id serial PRIMARY KEY, p int REFERENCES p)")
	var writers sync.WaitGroup
	done := make(chan struct{})
	for range 3 {
		b := connect(t, db)
		writers.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				if _, err := b.Exec(t.Context(), "INSERT INTO c (p) VALUES ($1)", i%50); err != nil && code(err) != "23503" {
					t.Errorf("a child: %v", err)
				}
			}
		})
	}
	for range 20 {
		exec(t, a, "INSERT INTO p SELECT generate_series(0, 49)")
		exec(t, a, "TRUNCATE c, p")
		if n := number(t, a, "SELECT count(*) FROM c"); n != 0 {
			t.Errorf("%d rows have no parent", n)
		}
	}
	close(done)
	writers.Wait()
}

// An INSERT that runs concurrently with TRUNCATE ... RESTART IDENTITY never gets a value that an
// existing row has.
func TestRestartIdentityBesideWriters(t *testing.T) {
	db := start(t)
	a := connect(t, db)
	exec(t, a, "CREATE TABLE t (id serial PRIMARY KEY)")
	var writers sync.WaitGroup
	done := make(chan struct{})
	for range 3 {
		b := connect(t, db)
		writers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if _, err := b.Exec(t.Context(), "INSERT INTO t DEFAULT VALUES"); err != nil {
					t.Errorf("an insert: %v", err)
					return
				}
			}
		})
	}
	for range 20 {
		exec(t, a, "INSERT INTO t SELECT FROM generate_series(1, 100)")
		exec(t, a, "TRUNCATE t RESTART IDENTITY")
	}
	close(done)
	writers.Wait()
}
