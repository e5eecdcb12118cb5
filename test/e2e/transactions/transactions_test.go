// Package transactions checks the guarantees in docs/guides/transactions.md, with real clients and
// a real server.
package transactions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
)

func start(t *testing.T) *cluster.Database { return cluster.Open(t, embedded.Config{}) }

func connect(t *testing.T, db *cluster.Database) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func exec(t *testing.T, c *pgx.Conn, sql string, args ...any) {
	t.Helper()
	if _, err := c.Exec(t.Context(), sql, args...); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

func number(t *testing.T, q interface {
	QueryRow(context.Context, string, ...any) pgx.Row
}, sql string, args ...any) (n int64) {
	t.Helper()
	if err := q.QueryRow(t.Context(), sql, args...).Scan(&n); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return n
}

// code returns the SQLSTATE of an error, or "" if there is none.
func code(err error) string {
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return e.Code
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// interrupted reports whether a transaction on a cluster failed because of a leader change, which
// can happen at any time. The transaction was either aborted or has an unknown outcome.
func interrupted(db *cluster.Database, err error) (aborted, unknown bool) {
	return db.Embedded() == nil && code(err) == "40001", db.Embedded() == nil && code(err) == "40003"
}

// Money moves between accounts on different shards, and every reader sees the same total.
func TestBank(t *testing.T) {
	db := start(t)
	setup := connect(t, db)
	const accounts, balance = 20, 100
	exec(t, setup, "CREATE TABLE accounts (id int PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0))")
	exec(t, setup, "INSERT INTO accounts SELECT g, $1 FROM generate_series(1, $2) g", balance, accounts)
	for _, level := range []pgx.TxIsoLevel{pgx.ReadCommitted, pgx.RepeatableRead} {
		t.Run(string(level), func(t *testing.T) {
			ctx := t.Context()
			var wg, readers sync.WaitGroup
			stop := make(chan struct{})
			for range 2 {
				c := connect(t, db)
				readers.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
						}
						var sum int64
						if err := c.QueryRow(ctx, "SELECT sum(balance) FROM accounts").Scan(&sum); err != nil {
							t.Error(err)
							return
						}
						if sum != accounts*balance {
							t.Errorf("a reader sees %d, want %d", sum, accounts*balance)
						}
					}
				})
			}
			random := seed.Of(t, 0)
			var mu sync.Mutex
			outcomes := map[string]int{}
			for i := range uint64(4) {
				c := connect(t, db)
				wg.Go(func() {
					rng := rand.New(rand.NewPCG(random, i))
					for range 50 {
						err := transfer(ctx, c, level, 1+rng.IntN(accounts), 1+rng.IntN(accounts), int64(1+rng.IntN(5)))
						if aborted, unknown := interrupted(db, err); aborted || unknown {
							continue // the total is the same whatever the outcome
						}
						mu.Lock()
						outcomes[code(err)]++
						mu.Unlock()
					}
				})
			}
			wg.Wait()
			close(stop)
			readers.Wait()
			t.Log(outcomes)
			for c := range outcomes {
				switch c {
				case "", "40P01", "23514":
				case "40001":
					if level == pgx.ReadCommitted {
						t.Error("READ COMMITTED failed with 40001")
					}
				default:
					t.Errorf("a transfer failed with %s", c)
				}
			}
			if outcomes[""] == 0 {
				t.Error("no transfer succeeded")
			}
			if sum := number(t, setup, "SELECT sum(balance) FROM accounts"); sum != accounts*balance {
				t.Errorf("there are %d in the end, want %d", sum, accounts*balance)
			}
		})
	}
}

func transfer(ctx context.Context, c *pgx.Conn, level pgx.TxIsoLevel, from, to int, n int64) error {
	tx, err := c.BeginTx(ctx, pgx.TxOptions{IsoLevel: level})
	if err != nil {
		return err
	}
	defer tx.Rollback(context.WithoutCancel(ctx))
	if _, err := tx.Exec(ctx, "UPDATE accounts SET balance = balance - $1 WHERE id = $2", n, from); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, "UPDATE accounts SET balance = balance + $1 WHERE id = $2", n, to); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// Concurrent increments of one row wait for each other at READ COMMITTED, and
// none is lost.
func TestNoLostUpdate(t *testing.T) {
	db := start(t)
	setup := connect(t, db)
	exec(t, setup, "CREATE TABLE counters (id int PRIMARY KEY, n int)")
	exec(t, setup, "INSERT INTO counters VALUES (1, 0)")
	var wg sync.WaitGroup
	const clients, rounds = 4, 50
	var done, maybe atomic.Int64
	for i := range clients {
		c := connect(t, db)
		wg.Go(func() {
			for n := 0; n < rounds; n++ {
				var err error
				if i%2 == 0 {
					_, err = c.Exec(t.Context(), "UPDATE counters SET n = n + 1 WHERE id = 1")
				} else {
					err = pgx.BeginFunc(t.Context(), c, func(tx pgx.Tx) error {
						var n int
						if err := tx.QueryRow(t.Context(), "SELECT n FROM counters WHERE id = 1 FOR UPDATE").Scan(&n); err != nil {
							return err
						}
						_, err := tx.Exec(t.Context(), "UPDATE counters SET n = $1 WHERE id = 1", n+1)
						return err
					})
				}
				switch aborted, unknown := interrupted(db, err); {
				case aborted:
					n-- // retry
				case unknown:
					maybe.Add(1)
				case err != nil:
					t.Error(err)
				default:
					done.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if n := number(t, setup, "SELECT n FROM counters"); n < done.Load() || n > done.Load()+maybe.Load() {
		t.Errorf("the counter is %d after %d increments, and %d whose outcome is unknown", n, done.Load(), maybe.Load())
	}
}

// TestIsolation checks what a transaction sees of others at each isolation level.
func TestIsolation(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(t, a, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 50) g")
	ctx := t.Context()
	begin := func(c *pgx.Conn, l pgx.TxIsoLevel) pgx.Tx {
		tx, err := c.BeginTx(ctx, pgx.TxOptions{IsoLevel: l})
		if err != nil {
			t.Fatal(err)
		}
		return tx
	}
	rc := begin(b, pgx.ReadCommitted)
	if n := number(t, rc, "SELECT sum(v) FROM t"); n != 0 {
		t.Errorf("got %d", n)
	}
	exec(t, a, "UPDATE t SET v = 1")
	if n := number(t, rc, "SELECT sum(v) FROM t"); n != 50 {
		t.Errorf("READ COMMITTED sees %d of what was committed meanwhile, want 50", n)
	}
	rc.Rollback(ctx)

	rr := begin(b, pgx.RepeatableRead)
	if n := number(t, rr, "SELECT sum(v) FROM t"); n != 50 {
		t.Errorf("got %d", n)
	}
	exec(t, a, "UPDATE t SET v = 2")
	for _, q := range []string{"SELECT sum(v) FROM t", "SELECT 50 * v FROM t WHERE id = 7"} {
		if n := number(t, rr, q); n != 50 {
			t.Errorf("%s at REPEATABLE READ sees %d, want its snapshot's 50", q, n)
		}
	}
	if _, err := rr.Exec(ctx, "UPDATE t SET v = 3 WHERE id = 1"); code(err) != "40001" {
		t.Errorf("an update of what changed since the snapshot gives %q, want 40001", code(err))
	}
	rr.Rollback(ctx)

	// A transaction sees its own writes, but other transactions do not see them.
	tx := begin(b, pgx.ReadCommitted)
	if _, err := tx.Exec(ctx, "INSERT INTO t VALUES (100, 7)"); err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec(ctx, "UPDATE t SET v = v + 1 WHERE id >= 50"); err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec(ctx, "DELETE FROM t WHERE id = 1"); err != nil {
		t.Fatal(err)
	}
	if n := number(t, tx, "SELECT v FROM t WHERE id = 100"); n != 8 {
		t.Errorf("own row is %d, want 8", n)
	}
	if n := number(t, tx, "SELECT count(*) FROM t"); n != 50 {
		t.Errorf("own count is %d, want 50", n)
	}
	if n := number(t, a, "SELECT count(*) FROM t WHERE v = 2"); n != 50 {
		t.Errorf("others count %d, want 50", n)
	}
	if err := tx.Commit(ctx); err != nil {
		t.Fatal(err)
	}
	if n := number(t, a, "SELECT sum(v) FROM t"); n != 48*2+3+8 {
		t.Errorf("got %d, want %d", n, 48*2+3+8)
	}
}

// A statement does not see its own writes.
func TestStatementDoesNotSeeItself(t *testing.T) {
	db := start(t)
	c := connect(t, db)
	exec(t, c, "CREATE TABLE h (v int)")
	exec(t, c, "INSERT INTO h SELECT g FROM generate_series(1, 3000) g")
	exec(t, c, "INSERT INTO h SELECT v + 10000 FROM h")
	if n := number(t, c, "SELECT count(*) FROM h"); n != 6000 {
		t.Errorf("autocommit: got %d rows, want 6000", n)
	}
	err := pgx.BeginFunc(t.Context(), c, func(tx pgx.Tx) error {
		for i := range 2 {
			if _, err := tx.Exec(t.Context(), fmt.Sprintf("INSERT INTO h SELECT v + %d FROM h", (i+1)*100000)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := number(t, c, "SELECT count(*) FROM h"); n != 24000 {
		t.Errorf("in a block: got %d rows, want 24000", n)
	}
}

// A statement that fails on one shard leaves no changes on the other shards.
func TestStatementIsAtomic(t *testing.T) {
	db := start(t)
	c := connect(t, db)
	exec(t, c, "CREATE TABLE t (id int PRIMARY KEY)")
	exec(t, c, "INSERT INTO t VALUES (500)")
	if _, err := c.Exec(t.Context(), "INSERT INTO t SELECT g FROM generate_series(1, 1000) g"); code(err) != "23505" {
		t.Errorf("got %q, want 23505", code(err))
	}
	if n := number(t, c, "SELECT count(*) FROM t"); n != 1 {
		t.Errorf("%d rows are there, want 1", n)
	}
	if _, err := c.CopyFrom(t.Context(), pgx.Identifier{"t"}, []string{"id"}, pgx.CopyFromSlice(1000, func(i int) ([]any, error) {
		return []any{i + 1}, nil
	})); code(err) != "23505" {
		t.Errorf("COPY: got %q, want 23505", code(err))
	}
	if n := number(t, c, "SELECT count(*) FROM t"); n != 1 {
		t.Errorf("after COPY %d rows are there, want 1", n)
	}
}

// A cursor keeps working while its transaction writes.
func TestCursorBesideWrites(t *testing.T) {
	db := start(t)
	c := connect(t, db)
	exec(t, c, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(t, c, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 20000) g")
	err := pgx.BeginFunc(t.Context(), c, func(tx pgx.Tx) error {
		if _, err := tx.Exec(t.Context(), "UPDATE t SET v = 1 WHERE id % 100 = 0"); err != nil {
			return err
		}
		if _, err := tx.Exec(t.Context(), "DECLARE c CURSOR FOR SELECT id FROM t ORDER BY id"); err != nil {
			return err
		}
		total := 0
		for range 25 {
			if _, err := tx.Exec(t.Context(), "UPDATE t SET v = v + 1 WHERE id = 1 OR id = 15000"); err != nil {
				return err
			}
			rows, err := tx.Query(t.Context(), "FETCH 1000 FROM c")
			if err != nil {
				return err
			}
			for rows.Next() {
				total++
			}
			if err := rows.Err(); err != nil {
				return err
			}
		}
		if total != 20000 {
			t.Errorf("the cursor yielded %d rows, want 20000", total)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := number(t, c, "SELECT v FROM t WHERE id = 1"); n != 25 {
		t.Errorf("got %d, want 25", n)
	}
}

// A deadlock aborts one transaction, and the other continues.
func TestDeadlock(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(t, a, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 10) g")
	run := func(c *pgx.Conn, first, second int, met func()) error {
		return pgx.BeginFunc(t.Context(), c, func(tx pgx.Tx) error {
			if _, err := tx.Exec(t.Context(), "UPDATE t SET v = 1 WHERE id = $1", first); err != nil {
				return err
			}
			met()
			_, err := tx.Exec(t.Context(), "UPDATE t SET v = 2 WHERE id = $1", second)
			return err
		})
	}
	var both sync.WaitGroup
	both.Add(2)
	met := func() { both.Done(); both.Wait() }
	errs := make(chan error, 2)
	go func() { errs <- run(a, 1, 2, met) }()
	go func() { errs <- run(b, 2, 1, met) }()
	codes := []string{code(<-errs), code(<-errs)}
	if !(codes[0] == "" && codes[1] == "40P01") && !(codes[1] == "" && codes[0] == "40P01") {
		t.Errorf("got %q, want one 40P01", codes)
	}
}

func TestLockTimeoutAndNoWait(t *testing.T) {
	db := start(t)
	a, b := connect(t, db), connect(t, db)
	exec(t, a, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	exec(t, a, "INSERT INTO t VALUES (1, 0), (2, 0)")
	exec(t, b, "SET lock_timeout = '100ms'")
	err := pgx.BeginFunc(t.Context(), a, func(tx pgx.Tx) error {
		if _, err := tx.Exec(t.Context(), "UPDATE t SET v = 1 WHERE id = 1"); err != nil {
			return err
		}
		if _, err := b.Exec(t.Context(), "UPDATE t SET v = 2 WHERE id = 1"); code(err) != "55P03" {
			t.Errorf("lock_timeout: got %q, want 55P03", code(err))
		}
		if _, err := b.Exec(t.Context(), "SELECT * FROM t WHERE id = 1 FOR UPDATE NOWAIT"); code(err) != "55P03" {
			t.Errorf("NOWAIT: got %q, want 55P03", code(err))
		}
		if n := number(t, b, "SELECT count(*) FROM (SELECT id FROM t FOR UPDATE SKIP LOCKED) x"); n != 1 {
			t.Errorf("SKIP LOCKED yields %d rows, want 1", n)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// RETURNING expressions are part of the statement. If one fails, nothing is written, whether on one
// shard or on several.
func TestReturningThatFails(t *testing.T) {
	c := connect(t, start(t))
	exec(t, c, "CREATE TABLE r (id int PRIMARY KEY, v int)")
	exec(t, c, "INSERT INTO r VALUES (5, 1)")
	for _, sql := range []string{
		"INSERT INTO r VALUES (1, 1) RETURNING 1 / (id - 1)",
		"INSERT INTO r VALUES (1, 1), (2, 1) RETURNING 1 / (id - 1)",
		"INSERT INTO r VALUES (5, 1) ON CONFLICT (id) DO UPDATE SET v = 2 RETURNING 1 / (id - 5)",
		"UPDATE r SET v = 3 WHERE id = 5 RETURNING 1 / (id - 5)",
		"UPDATE r SET v = 4 RETURNING 1 / (id - 5)",
		"DELETE FROM r WHERE id = 5 RETURNING 1 / (id - 5)",
	} {
		if _, err := c.Exec(t.Context(), sql); code(err) != "22012" {
			t.Errorf("%s: got %q", sql, code(err))
		}
		if n := number(t, c, "SELECT count(*) + max(v) * 10 + max(id) * 100 FROM r"); n != 511 {
			t.Errorf("%s: something was written: %d", sql, n)
		}
	}
}
