package isolation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// fork has two sessions concurrently write one row each of a pair. Snapshot readers must agree on
// which write came first (no long fork anomaly).
type fork struct {
	group [2]atomic.Int64
	mu    sync.Mutex
	seen  map[int64][2]bool // for each pair, whether a reader saw only the first row or only the second
}

func (*fork) name() string                   { return "fork" }
func (*fork) detectableFault() faultInjector { return faultInjector{stale: true} }
func (*fork) setup() []string                { return []string{"CREATE TABLE fork (id int PRIMARY KEY)"} }

func (f *fork) clients() (fs []func(context.Context, *client) error) {
	for side := range 2 {
		fs = append(fs, func(ctx context.Context, c *client) error {
			g := f.group[side].Load()
			// Wait for the other writer, so that both write the next pair together. Also pause at
			// random, so that readers can see one row without the other.
			if g > f.group[1-side].Load() || c.rng.IntN(4) > 0 {
				_, _, err := c.execStatement(ctx, "SELECT 1")
				return err
			}
			_, _, err := c.execStatement(ctx, "INSERT INTO fork VALUES ($1) ON CONFLICT DO NOTHING", 2*g+int64(side))
			if err == nil {
				f.group[side].Add(1)
			}
			return err
		})
	}
	for r := range 4 {
		fs = append(fs, func(ctx context.Context, c *client) error {
			g := max(0, min(f.group[0].Load(), f.group[1].Load())-int64(c.rng.IntN(3)))
			var there [2]bool
			look := func(ids ...any) error {
				for _, id := range ids {
					got, _, err := c.execStatement(ctx, "SELECT id FROM fork WHERE id = $1", id)
					if err != nil {
						return err
					}
					if len(got) == 1 {
						there[got.intAt(0, 0)-2*g] = true
					}
				}
				return nil
			}
			var err error
			if r%2 == 0 {
				first := int64(r / 2)
				err = c.inTransaction(ctx, "REPEATABLE READ", func() error { return look(2*g+first, 2*g+1-first) })
			} else {
				var got rows
				got, _, err = c.execStatement(ctx, "SELECT id FROM fork WHERE id IN ($1, $2)", 2*g, 2*g+1)
				for i := range got {
					there[got.intAt(i, 0)-2*g] = true
				}
			}
			if err != nil {
				return err
			}
			if there[0] == there[1] {
				return nil
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.seen == nil {
				f.seen = map[int64][2]bool{}
			}
			s := f.seen[g]
			s[0], s[1] = s[0] || there[0], s[1] || there[1]
			f.seen[g] = s
			if s[0] && s[1] {
				return fmt.Errorf("pair %d: one reader saw only the first row, another only the second", g)
			}
			return nil
		})
	}
	return fs
}

func (f *fork) check(ctx context.Context, c *client) error {
	got, _, err := c.execStatement(ctx, "SELECT count(*) FROM fork")
	if err != nil {
		return err
	}
	want := f.group[0].Load() + f.group[1].Load()
	if n := got.intAt(0, 0); n < want || n > want+2 {
		return fmt.Errorf("there are %d rows, want %d", n, want)
	}
	if want == 0 {
		return errors.New("nothing was written")
	}
	return nil
}
