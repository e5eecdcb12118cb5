package isolation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// causality writes a number to one row. Once that has committed, another session writes it to a row
// on another shard. No reader may see the second write without the first.
type causality struct {
	next atomic.Int64
	mu   sync.Mutex // serializes the choice of rows
	a, b int        // the IDs of the two rows
}

func (*causality) name() string                   { return "causality" }
func (*causality) detectableFault() faultInjector { return faultInjector{stale: true} }

func (*causality) setup() []string {
	return []string{
		"CREATE TABLE causality (id int PRIMARY KEY, v bigint)",
		"INSERT INTO causality SELECT g, 0 FROM generate_series(1, 60) g",
	}
}

// chooseRows finds two rows on different shards.
func (w *causality) chooseRows(ctx context.Context, c *client) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.a != 0 {
		return nil
	}
	first, a := "", 0
	for id := 1; id <= 60; id++ {
		got, _, err := c.sendStatement(ctx, fmt.Sprintf("EXPLAIN SELECT * FROM causality WHERE id = %d", id), nil)
		if err != nil {
			return err
		}
		shard := fmt.Sprint(got[len(got)-1])
		switch {
		case first == "":
			first, a = shard, id
		case shard != first:
			w.a, w.b = a, id
			return nil
		}
	}
	return errors.New("all rows are in one shard")
}

func (w *causality) clients() []func(context.Context, *client) error {
	turn := make(chan int64, 1)
	return []func(context.Context, *client) error{
		func(ctx context.Context, c *client) error {
			if err := w.chooseRows(ctx, c); err != nil {
				return err
			}
			n := w.next.Add(1)
			if _, _, err := c.execStatement(ctx, "UPDATE causality SET v = $1 WHERE id = $2", n, w.a); err != nil {
				return err
			}
			select {
			case turn <- n:
			case <-ctx.Done():
			}
			return nil
		},
		func(ctx context.Context, c *client) error {
			select {
			case n := <-turn:
				// The value only increases, so a delayed write cannot overwrite a newer one.
				_, _, err := c.execStatement(ctx, "UPDATE causality SET v = $1 WHERE id = $2 AND v < $1", n, w.b)
				return err
			case <-ctx.Done():
				return nil
			}
		},
		func(ctx context.Context, c *client) error { // one statement
			if err := w.chooseRows(ctx, c); err != nil {
				return err
			}
			got, _, err := c.execStatement(ctx, "SELECT x.v, y.v FROM causality x, causality y WHERE x.id = $1 AND y.id = $2", w.a, w.b)
			if err != nil {
				return err
			}
			return w.checkOrder("one statement", got.intAt(0, 0), got.intAt(0, 1))
		},
		func(ctx context.Context, c *client) error { // reads both rows in one snapshot, first row first
			if err := w.chooseRows(ctx, c); err != nil {
				return err
			}
			var v [2]int64
			err := c.inTransaction(ctx, "REPEATABLE READ", func() error {
				for i, id := range []int{w.a, w.b} {
					got, _, err := c.execStatement(ctx, "SELECT v FROM causality WHERE id = $1", id)
					if err != nil {
						return err
					}
					v[i] = got.intAt(0, 0)
				}
				return nil
			})
			if err != nil {
				return err
			}
			return w.checkOrder("a snapshot", v[0], v[1])
		},
		func(ctx context.Context, c *client) error { // reads in two statements, second row first
			if err := w.chooseRows(ctx, c); err != nil {
				return err
			}
			var v [2]int64
			for i, id := range []int{w.b, w.a} {
				got, _, err := c.execStatement(ctx, "SELECT v FROM causality WHERE id = $1", id)
				if err != nil {
					return err
				}
				v[i] = got.intAt(0, 0)
			}
			return w.checkOrder("two statements", v[1], v[0])
		},
	}
}

func (w *causality) checkOrder(how string, a, b int64) error {
	if a < b {
		return fmt.Errorf("%s: the second row has %d, and the first, which was written before, %d", how, b, a)
	}
	return nil
}

func (w *causality) check(context.Context, *client) error {
	if w.next.Load() == 0 {
		return errors.New("nothing was written")
	}
	return nil
}
