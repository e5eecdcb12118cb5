package lostanswers

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const counters = 12

// tally holds the counter values that the clients expect.
type tally struct {
	mu   sync.Mutex
	want [counters]int64
	rows int // inserted rows
	no   int // rejected transactions
}

func (y *tally) add(ids ...int) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, id := range ids {
		y.want[id]++
	}
}

func code(err error) string {
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// Autocommit statements succeed exactly once. Transactions either succeed exactly once or are
// rejected as a whole.
func TestNothingIsLostOrDoubled(t *testing.T) {
	n, cfg := start(t)
	setup := connect(t, cfg)
	for _, sql := range []string{
		"CREATE TABLE c (id int PRIMARY KEY, v int NOT NULL)",
		"CREATE TABLE log (id bigint PRIMARY KEY, who int)",
		"CREATE TABLE parents (id bigint PRIMARY KEY)",
		"CREATE TABLE keyed (id bigint PRIMARY KEY REFERENCES parents, name bigint UNIQUE)",
		"CREATE TABLE heap (who int, i int)",
		fmt.Sprintf("INSERT INTO c SELECT i, 0 FROM generate_series(0, %d) i", counters-1),
	} {
		if _, err := setup.Exec(t.Context(), sql); err != nil {
			t.Fatal(sql, err)
		}
	}
	n.lossy.Store(true)
	var y tally
	var wg sync.WaitGroup
	const clients, each = 8, 30
	for who := range clients {
		c := connect(t, cfg)
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(n.seed+1, uint64(who)))
			for i := range each {
				if err := work(t, c, &y, rng, who, i); err != nil {
					t.Errorf("client %d, step %d: %v", who, i, err)
					return
				}
			}
		})
	}
	wg.Wait()
	n.lossy.Store(false)
	n.late.Wait()
	rows, err := setup.Query(t.Context(), "SELECT id, v FROM c")
	if err != nil {
		t.Fatal(err)
	}
	var id int
	var v int64
	if _, err := pgx.ForEachRow(rows, []any{&id, &v}, func() error {
		if v != y.want[id] {
			t.Errorf("counter %d is %d, want %d", id, v, y.want[id])
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	for _, table := range []string{"log", "heap", "parents", "keyed"} {
		var count int
		if err := setup.QueryRow(t.Context(), "SELECT count(*) FROM "+table).Scan(&count); err != nil || count != y.rows {
			t.Errorf("%s has %d rows, want %d: %v", table, count, y.rows, err)
		}
	}
	t.Logf("lost: %d requests, %d answers; late: %d requests; refused: %d transactions",
		n.requests.Load(), n.answers.Load(), n.tardy.Load(), y.no)
	if n.requests.Load() == 0 || n.answers.Load() == 0 || n.tardy.Load() == 0 {
		t.Error("some kinds of message loss never occurred")
	}
}

// work performs one random client operation.
func work(t *testing.T, c *pgx.Conn, y *tally, rng *rand.Rand, who, i int) error {
	ctx := t.Context()
	a, b := rng.IntN(counters), rng.IntN(counters)
	switch kind := rng.IntN(6); {
	case kind == 0:
		tag, err := c.Exec(ctx, "UPDATE c SET v = v + 1 WHERE id = $1", a)
		if err != nil || tag.RowsAffected() != 1 {
			return fmt.Errorf("update: %v, %w", tag, err)
		}
		y.add(a)
	case kind == 1:
		var v int64
		if err := c.QueryRow(ctx, "UPDATE c SET v = v + 1 WHERE id = $1 RETURNING v", a).Scan(&v); err != nil {
			return fmt.Errorf("update with returning: %w", err)
		}
		y.add(a)
	case kind == 2:
		tag, err := c.Exec(ctx, "INSERT INTO log VALUES ($1, $2)", who*1_000_000+i, who)
		if err != nil || tag.RowsAffected() != 1 {
			return fmt.Errorf("insert: %v, %w", tag, err)
		}
		if tag, err = c.Exec(ctx, "INSERT INTO heap VALUES ($1, $2)", who, i); err != nil || tag.RowsAffected() != 1 {
			return fmt.Errorf("insert without a key: %v, %w", tag, err)
		}
		for _, sql := range []string{"INSERT INTO parents VALUES ($1)", "INSERT INTO keyed VALUES ($1, $1)"} {
			if tag, err = c.Exec(ctx, sql, who*1_000_000+i); err != nil || tag.RowsAffected() != 1 {
				return fmt.Errorf("%s: %v, %w", sql, tag, err)
			}
		}
		y.mu.Lock()
		y.rows++
		y.mu.Unlock()
	case kind == 3:
		var n int
		if err := c.QueryRow(ctx, "SELECT count(*) FROM c").Scan(&n); err != nil || n != counters {
			return fmt.Errorf("count: %d, %w", n, err)
		}
	case kind == 4 && a != b: // usually on two shards, with the keys in either order
		tag, err := c.Exec(ctx, "UPDATE c SET v = v + 1 WHERE id IN ($1, $2)", a, b)
		if code(err) == "40P01" {
			return nil
		}
		if err != nil || tag.RowsAffected() != 2 {
			return fmt.Errorf("update of two: %v, %w", tag, err)
		}
		y.add(a, b)
	case kind == 5 && a != b:
		err := pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
			for _, id := range []int{min(a, b), max(a, b)} {
				if _, err := tx.Exec(ctx, "UPDATE c SET v = v + 1 WHERE id = $1", id); err != nil {
					return err
				}
			}
			return nil
		})
		switch code(err) {
		case "40001", "40P01":
			y.mu.Lock()
			y.no++
			y.mu.Unlock()
			return nil
		}
		if err != nil {
			return fmt.Errorf("transaction: %w", err)
		}
		y.add(a, b)
	}
	return nil
}
