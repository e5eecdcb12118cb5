package transactions

import (
	"context"
	"fmt"
	"testing"
	"time"

	"nodedb.internal/services/testkit/length"
)

// An INSERT commits even if its client fetches only the first returned row, although its unique-key
// entries are written after the rows.
func TestRowsOfUniqueTablesStayWithALimit(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY, mail text UNIQUE)")
	const n = 200
	for i := range n {
		err := pipeline(t.Context(), b.PgConn(), fmt.Sprintf("INSERT INTO t VALUES (%d, 'a%d'), (%d, 'b%d') RETURNING id", 2*i, i, 2*i+1, i))
		if got := number(t, a, fmt.Sprintf("SELECT count(*) FROM t WHERE id / 2 = %d", i)); got != 2 || err != nil {
			t.Fatalf("statement %d: %d rows of 2, and the client was told %v", i, got, err)
		}
	}
}

// A transaction that has written to a table, and a schema change that blocks access to that table,
// do not wait for each other forever.
func TestBlocksBesideChangesThatCloseTheirTable(t *testing.T) {
	length.Long(t)
	db := start(t)
	for _, change := range []string{"ALTER TABLE t ADD PRIMARY KEY (id)", "TRUNCATE t"} {
		t.Run(change, func(t *testing.T) {
			a, b := connect(t, db), connect(t, db)
			exec(t, a, "CREATE TABLE t (id int, v int)")
			defer exec(t, b, "DROP TABLE t")
			exec(t, a, "INSERT INTO t VALUES (1, 1), (2, 2)")
			exec(t, a, "BEGIN")
			exec(t, a, "UPDATE t SET v = 3 WHERE id = 1")
			made := make(chan error, 1)
			go func() {
				_, err := b.Exec(t.Context(), change)
				made <- err
			}()
			time.Sleep(200 * time.Millisecond) // by then the change blocks access to the table
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if _, err := a.Exec(ctx, "UPDATE t SET v = 4 WHERE id = 1"); code(err) != "40001" {
				t.Errorf("the block ends with %v, want 40001", err)
			}
			select {
			case err := <-made:
				if err != nil {
					t.Error(err)
				}
			case <-ctx.Done():
				t.Error("the change goes on")
			}
		})
	}
}

// An INSERT that conflicts with an existing row and does nothing leaves that row's unique-key
// entries intact.
func TestRowsThatAreInsertedAgainKeepTheirKeys(t *testing.T) {
	db := start(t)
	c := connect(t, db)
	exec(t, c, "CREATE TABLE t (id int PRIMARY KEY, mail text UNIQUE)")
	for _, about := range []string{"", "", "(mail)", "(id)"} {
		exec(t, c, "INSERT INTO t VALUES (1, 'x') ON CONFLICT "+about+" DO NOTHING")
	}
	exec(t, c, "INSERT INTO t VALUES (1, 'x') ON CONFLICT (mail) DO UPDATE SET mail = 'x'")
	if _, err := c.Exec(t.Context(), "INSERT INTO t VALUES (2, 'x')"); code(err) != "23505" {
		t.Errorf("another row gets the key: %v", err)
	}
}

// lock_timeout also applies to the checks of deferred keys.
func TestLockTimeoutHoldsForDeferredKeys(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE INITIALLY DEFERRED, up int REFERENCES t INITIALLY DEFERRED)")
	exec(t, a, "INSERT INTO t VALUES (1, 1)")
	exec(t, a, "BEGIN; DELETE FROM t")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for _, row := range []string{"(2, 1, NULL)", "(2, 2, 1)"} {
		for _, end := range []string{"COMMIT", "SET CONSTRAINTS ALL IMMEDIATE"} {
			exec(t, b, "BEGIN; INSERT INTO t VALUES "+row+"; SET LOCAL lock_timeout = 1")
			if _, err := b.Exec(ctx, end); code(err) != "55P03" {
				t.Fatalf("%s after %s: got %v, want 55P03", end, row, err)
			}
			exec(t, b, "ROLLBACK")
		}
	}
}
