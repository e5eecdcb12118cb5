package isolation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
)

// sessions checks that a session stays usable whatever happens to its open work. It runs
// transaction blocks, failed blocks, cursors and prepared statements in random order, with
// autocommit statements in between. Each row is inserted once, and must exist exactly if its insert
// was acknowledged and not rolled back.
type sessions struct {
	mu    sync.Mutex
	next  int64
	acked map[int64]bool // for each row with a known outcome, whether it must exist
}

func (*sessions) name() string                   { return "sessions" }
func (*sessions) detectableFault() faultInjector { return faultInjector{lose: true} }
func (*sessions) setup() []string                { return []string{"CREATE TABLE sessions (id bigint PRIMARY KEY)"} }

// insertRow inserts a row with a new ID.
func (w *sessions) insertRow(ctx context.Context, c *client, sql string) (int64, error) {
	w.mu.Lock()
	w.next++
	id := w.next
	w.mu.Unlock()
	_, _, err := c.execStatement(ctx, strings.Replace(sql, "$1", fmt.Sprint(id), 1))
	return id, err
}

// recordOutcome records the outcome of inserting the given rows.
func (w *sessions) recordOutcome(err error, ids ...int64) {
	if errors.Is(err, errUnknown) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.acked == nil {
		w.acked = map[int64]bool{}
	}
	for _, id := range ids {
		w.acked[id] = err == nil
	}
}

// errUndone rolls back a transaction block that could have committed.
var errUndone = fmt.Errorf("%w on purpose", errAborted)

func (w *sessions) clients() (fs []func(context.Context, *client) error) {
	const insert = "INSERT INTO sessions VALUES ($1)"
	single := func(ctx context.Context, c *client) error {
		id, err := w.insertRow(ctx, c, insert)
		w.recordOutcome(err, id)
		return err
	}
	block := func(inside func(ctx context.Context, c *client) error) func(context.Context, *client) error {
		return func(ctx context.Context, c *client) error {
			var ids []int64
			err := c.inTransaction(ctx, "READ COMMITTED", func() error {
				for range 1 + c.rng.IntN(3) {
					id, err := w.insertRow(ctx, c, insert)
					if ids = append(ids, id); err != nil {
						return err
					}
				}
				return inside(ctx, c)
			})
			w.recordOutcome(err, ids...)
			return err
		}
	}
	does := func(end error, sql ...string) func(context.Context, *client) error {
		return func(ctx context.Context, c *client) error {
			for _, s := range sql {
				if _, _, err := c.execStatement(ctx, s); err != nil {
					return err
				}
			}
			return end
		}
	}
	all := []func(context.Context, *client) error{
		single, single, single, // usually follows a different kind of operation
		block(does(nil)),
		block(does(errUndone)),
		block(does(nil, "DECLARE c CURSOR FOR SELECT id FROM sessions", "FETCH 1 FROM c")),
		block(does(errUndone, "DECLARE c CURSOR FOR SELECT id FROM sessions FOR UPDATE", "FETCH 1 FROM c")),
		block(func(ctx context.Context, c *client) error { // a block that fails with an error
			if _, _, err := c.execStatement(ctx, "SELECT 1 / (id - id) FROM sessions LIMIT 1"); err == nil || errors.Is(err, errAborted) || errors.Is(err, errUnknown) {
				return err
			}
			return errUndone
		}),
		func(ctx context.Context, c *client) error { // an insert through a prepared statement
			// First drop any prepared statement left by an earlier operation, for example because a
			// fault interrupted its DEALLOCATE.
			for _, sql := range []string{"DEALLOCATE ALL", "PREPARE p AS INSERT INTO sessions VALUES ($1)"} {
				if _, _, err := c.execStatement(ctx, sql); err != nil {
					return err
				}
			}
			id, err := w.insertRow(ctx, c, "EXECUTE p ($1)")
			w.recordOutcome(err, id)
			return err
		},
	}
	for range 4 {
		fs = append(fs, func(ctx context.Context, c *client) error { return all[c.rng.IntN(len(all))](ctx, c) })
	}
	return fs
}

func (w *sessions) check(ctx context.Context, c *client) error {
	got, _, err := c.execStatement(ctx, "SELECT id FROM sessions")
	if err != nil {
		return err
	}
	there := map[int64]bool{}
	for i := range got {
		there[got.intAt(i, 0)] = true
	}
	lost, undone := 0, 0
	for id, acked := range w.acked {
		switch {
		case acked && !there[id]:
			lost++
		case !acked && there[id]:
			undone++
		}
	}
	if lost > 0 || undone > 0 {
		return fmt.Errorf("of %d rows, %d were acknowledged but are missing, and %d were rolled back but exist", len(w.acked), lost, undone)
	}
	return nil
}
