package isolation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
)

// names checks a unique column while rows are inserted, deleted and renamed. A name's unique-key
// entry is stored on a different shard than its row.
type names struct {
	next atomic.Int64 // the last row ID

	mu   sync.Mutex
	kept []int64 // rows that are never modified again
}

const sharedNames = 8 // every other name equals its row's ID

func (*names) name() string                   { return "names" }
func (*names) detectableFault() faultInjector { return faultInjector{lose: true} }

func (*names) setup() []string {
	return []string{"CREATE TABLE names (id bigint PRIMARY KEY, name bigint UNIQUE, v int DEFAULT 0)"}
}

// isUniqueViolation reports whether err is a unique_violation (23505), which is often expected.
func isUniqueViolation(err error) bool { return err != nil && strings.HasPrefix(err.Error(), "23505") }

func (w *names) clients() (fs []func(context.Context, *client) error) {
	for i := range 4 {
		fs = append(fs, func(ctx context.Context, c *client) error {
			id, name := sharedNames+w.next.Add(1), c.rng.IntN(sharedNames)
			var err error
			switch i {
			case 0:
				if _, _, err = c.execStatement(ctx, "INSERT INTO names (id, name) VALUES ($1, $2)", id, name); isUniqueViolation(err) {
					_, _, err = c.execStatement(ctx, "INSERT INTO names (id, name) VALUES ($1, $1)", id)
				}
			case 1: // a transaction can reuse a name that it has deleted
				err = c.inTransaction(ctx, "READ COMMITTED", func() error {
					_, n, err := c.execStatement(ctx, "DELETE FROM names WHERE name = $1", name)
					if err != nil || n == 0 {
						return err
					}
					if _, _, err = c.execStatement(ctx, "INSERT INTO names (id, name) VALUES ($1, $2)", id, name); isUniqueViolation(err) {
						return fmt.Errorf("name %d is taken by a row that the transaction has deleted", name)
					}
					return err
				})
			case 2:
				_, _, err = c.execStatement(ctx, "INSERT INTO names (id, name) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET v = names.v + 1", id, name)
			default:
				if _, _, err = c.execStatement(ctx, "UPDATE names SET name = $1 WHERE name = $2", name, c.rng.IntN(sharedNames)); isUniqueViolation(err) {
					err = nil
				}
			}
			if isUniqueViolation(err) {
				return fmt.Errorf("a name of its own is taken: %w", err)
			}
			return err
		})
	}
	return append(fs, func(ctx context.Context, c *client) error {
		id := sharedNames + w.next.Add(1)
		_, _, err := c.execStatement(ctx, "INSERT INTO names (id, name) VALUES ($1, $1)", id)
		if err == nil {
			w.mu.Lock()
			w.kept = append(w.kept, id)
			w.mu.Unlock()
		}
		return err
	})
}

func (w *names) check(ctx context.Context, c *client) error {
	got, _, err := c.execStatement(ctx, "SELECT name, count(*) FROM names GROUP BY name HAVING count(*) > 1")
	if err != nil {
		return err
	}
	if len(got) > 0 {
		return fmt.Errorf("names that several rows have: %v", got)
	}
	if got, _, err = c.execStatement(ctx, "SELECT id FROM names WHERE id = name"); err != nil {
		return err
	}
	there := map[string]bool{}
	for _, r := range got {
		there[r[0]] = true
	}
	for _, id := range w.kept {
		if !there[fmt.Sprint(id)] {
			return fmt.Errorf("row %d was acknowledged and is gone", id)
		}
	}
	// A name must be available exactly if no row has it.
	for name := range sharedNames {
		got, _, err := c.execStatement(ctx, "SELECT id FROM names WHERE name + 0 = $1", name)
		if err != nil {
			return err
		}
		_, _, err = c.execStatement(ctx, "INSERT INTO names (id, name) VALUES ($1, $2)", sharedNames+w.next.Add(1), name)
		if err != nil && !isUniqueViolation(err) || errors.Is(err, errUnknown) {
			return err
		}
		if isUniqueViolation(err) != (len(got) == 1) {
			return fmt.Errorf("name %d, which rows %v have, can be taken: %v", name, got, err == nil)
		}
	}
	return nil
}
