package isolation

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
)

// counters checks that each acknowledged increment is applied exactly once. At READ COMMITTED an
// increment is a single statement. At REPEATABLE READ it is a read followed by a dependent write,
// and the server must reject lost updates.
type counters struct {
	readFirst      bool
	acked, unknown [counterKeys]atomic.Int64
}

const counterKeys = 3

func (w *counters) table() string {
	if w.readFirst {
		return "updates"
	}
	return "counters"
}

func (w *counters) name() string { return w.table() }
func (w *counters) detectableFault() faultInjector {
	return faultInjector{stale: w.readFirst, double: !w.readFirst}
}

func (w *counters) setup() []string {
	return []string{
		"CREATE TABLE " + w.table() + " (id int PRIMARY KEY, v bigint)",
		fmt.Sprintf("INSERT INTO %s SELECT g, 0 FROM generate_series(0, %d) g", w.table(), counterKeys-1),
	}
}

func (w *counters) clients() (fs []func(context.Context, *client) error) {
	for i := range 3 {
		fs = append(fs, func(ctx context.Context, c *client) error {
			k := c.rng.IntN(counterKeys)
			var err error
			switch {
			case w.readFirst:
				err = c.inTransaction(ctx, "REPEATABLE READ", func() error {
					got, _, err := c.execStatement(ctx, "SELECT v FROM updates WHERE id = $1", k)
					if err != nil {
						return err
					}
					_, _, err = c.execStatement(ctx, "UPDATE updates SET v = $1 WHERE id = $2", got.intAt(0, 0)+1, k)
					return err
				})
			case i == 0: // in a transaction
				err = c.inTransaction(ctx, "READ COMMITTED", func() error {
					_, _, err := c.execStatement(ctx, "UPDATE counters SET v = v + 1 WHERE id = $1", k)
					return err
				})
			default:
				_, _, err = c.execStatement(ctx, "UPDATE counters SET v = v + 1 WHERE id = $1", k)
			}
			switch {
			case err == nil:
				w.acked[k].Add(1)
			case errors.Is(err, errUnknown):
				w.unknown[k].Add(1)
			}
			return err
		})
	}
	return fs
}

func (w *counters) check(ctx context.Context, c *client) error {
	for k := range counterKeys {
		got, _, err := c.execStatement(ctx, "SELECT v FROM "+w.table()+" WHERE id = $1", k)
		if err != nil {
			return err
		}
		v, acked, unknown := got.intAt(0, 0), w.acked[k].Load(), w.unknown[k].Load()
		if v < acked || v > acked+unknown {
			return fmt.Errorf("counter %d is %d, want %d and up to %d more", k, v, acked, unknown)
		}
	}
	return nil
}
