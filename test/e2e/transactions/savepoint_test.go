package transactions

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
)

// Rolling back to a savepoint undoes later work and lets a transaction continue after an error.
func TestSavepoints(t *testing.T) {
	db := start(t)
	c, other := connect(t, db), connect(t, db)
	ctx := t.Context()
	exec(t, c, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(t, c, "CREATE INDEX ON t (v)")
	exec(t, c, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 40) g")
	tx, err := c.Begin(ctx)
	if err != nil {
		t.Fatal(err)
	}
	do := func(sql, want string) {
		t.Helper()
		if _, err := tx.Exec(ctx, sql); code(err) != want {
			t.Errorf("%s: got %q, want %q", sql, code(err), want)
		}
	}
	sum := func(sql string, want int64) {
		t.Helper()
		if n := number(t, tx, sql); n != want {
			t.Errorf("%s: got %d, want %d", sql, n, want)
		}
	}
	do("UPDATE t SET v = 1", "")
	do("SAVEPOINT a", "")
	do("UPDATE t SET v = 2 WHERE id <= 20", "")
	do("INSERT INTO t VALUES (100, 7), (101, 7)", "")
	do("DELETE FROM t WHERE id = 40", "")
	do("SAVEPOINT b", "")
	do("UPDATE t SET v = 3", "")
	sum("SELECT sum(v) FROM t", 3*41)
	do("ROLLBACK TO b", "")
	sum("SELECT sum(v) FROM t", 20*2+19+14)
	do("INSERT INTO t SELECT g FROM generate_series(90, 110) g", "23505") // fails on only some shards
	do("SELECT 1", "25P02")
	do("ROLLBACK TO b", "")
	sum("SELECT count(*) FROM t", 41)
	sum("SELECT count(*) FROM t WHERE v = 7", 2) // this query uses the index
	do("INSERT INTO t VALUES (90, 9)", "")
	do("ROLLBACK TO a", "")
	sum("SELECT sum(v) FROM t", 40)
	sum("SELECT count(*) FROM t WHERE v = 7", 0)
	do("UPDATE t SET v = v + 1 WHERE id = 1", "")
	do("RELEASE a", "")
	do("ROLLBACK TO a", "3B001")
	tx.Rollback(ctx)
	if n := number(t, other, "SELECT sum(v) FROM t"); n != 0 {
		t.Errorf("after ROLLBACK: got %d, want 0", n)
	}

	// Nested transactions as drivers implement them. Every second one is rolled back.
	err = pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "UPDATE t SET v = 1 WHERE id = 1"); err != nil {
			return err
		}
		for i := range 4 {
			err := pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
				if _, err := tx.Exec(ctx, "UPDATE t SET v = v + 10 WHERE id = 1 OR id = $1", i+2); err != nil {
					return err
				}
				if i%2 == 1 {
					return errGiveUp
				}
				return nil
			})
			if err != nil && !errors.Is(err, errGiveUp) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := number(t, other, "SELECT v FROM t WHERE id = 1"); n != 21 {
		t.Errorf("got %d, want 21", n)
	}
	if n := number(t, other, "SELECT sum(v) FROM t"); n != 21+10+10 {
		t.Errorf("got %d, want 41", n)
	}
}

var errGiveUp = errors.New("given up")
