package isolation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
)

// skew detects write skew. Each transaction reads the sum of a group of rows and adds one to it, by
// updating a row that no other client writes or by inserting a new row. If two committed
// transactions read the same sum, each missed the other's write. SERIALIZABLE must prevent this. If
// locked is set, an explicit lock at READ COMMITTED must prevent it.
type skew struct {
	locked bool

	mu   sync.Mutex
	sums map[[2]int64]bool // the (group, sum) pairs that were read
}

const (
	skewGroups  = 2 // the first group gets no new rows
	skewClients = 3
)

func (s *skew) name() string {
	if s.locked {
		return "turns"
	}
	return "skew"
}

func (*skew) detectableFault() faultInjector { return faultInjector{weak: true} }

func (s *skew) withTableName(text string) string { return strings.ReplaceAll(text, ":t", s.name()) }

func (s *skew) setup() []string {
	return []string{
		s.withTableName("CREATE TABLE :t (id int8 PRIMARY KEY, grp int, n int, saw int8)"),
		s.withTableName("CREATE INDEX ON :t (grp)"),
		s.withTableName(fmt.Sprintf("INSERT INTO :t SELECT i, i / %d, 0 FROM generate_series(0, %d) i", skewClients, skewGroups*skewClients-1)),
	}
}

func (s *skew) clients() (fs []func(context.Context, *client) error) {
	for own := range int64(skewClients) {
		fs = append(fs, func(ctx context.Context, c *client) error {
			group := c.rng.Int64N(skewGroups)
			got, err := s.incrementGroup(ctx, c, group, own)
			if err != nil {
				return err
			}
			read := [2]int64{group, got.intAt(0, 0)}
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.sums[read] {
				return fmt.Errorf("write skew: two transactions added to group %d when its sum was %d", group, read[1])
			}
			if s.sums == nil {
				s.sums = map[[2]int64]bool{}
			}
			s.sums[read] = true
			return nil
		})
	}
	return fs
}

// incrementGroup adds one to a group and returns the previous sum.
func (s *skew) incrementGroup(ctx context.Context, c *client, group, own int64) (sum rows, err error) {
	do := func(text string, args ...any) (got rows) {
		if err == nil {
			got, _, err = c.execStatement(ctx, s.withTableName(text), args...)
		}
		return got
	}
	weak, level := c.plant != nil && c.plant.weak, "SERIALIZABLE"
	if weak {
		level = "REPEATABLE READ"
	}
	if s.locked {
		level = "READ COMMITTED"
	}
	// Read through the index, with a scan, or by primary key.
	where := []string{"grp = $1", "grp + 0 = $1", "id IN (0, 1, 2) AND grp + 0 = $1"}[c.rng.Int64N(3-group)]
	phantom := group > 0 && c.rng.IntN(2) == 0
	if phantom && level == "SERIALIZABLE" && c.rng.IntN(2) == 0 {
		do("SET default_transaction_isolation = serializable")
		sum = do("INSERT INTO :t SELECT $2::int8, $1::int, 1, sum(n) FROM :t WHERE "+where+" RETURNING saw", group, -nanosSinceEpoch())
		return sum, err
	}
	err = c.inTransaction(ctx, level, func() error {
		if s.locked && !weak {
			do([]string{"SELECT pg_advisory_xact_lock(1)", "LOCK TABLE :t IN SHARE ROW EXCLUSIVE MODE"}[group])
		}
		if sum = do("SELECT sum(n) FROM :t WHERE "+where, group); phantom {
			do("INSERT INTO :t VALUES ($1, $2, 1)", -nanosSinceEpoch(), group)
		} else {
			do("UPDATE :t SET n = n + 1 WHERE id = $1", group*skewClients+own)
		}
		return err
	})
	return sum, err
}

func (s *skew) check(ctx context.Context, c *client) error {
	got, _, err := c.execStatement(ctx, s.withTableName("SELECT sum(n) FROM :t GROUP BY grp ORDER BY grp"))
	if err != nil {
		return err
	}
	for read := range s.sums {
		if sum := got.intAt(int(read[0]), 0); sum <= read[1] {
			return fmt.Errorf("the sum of group %d is %d, though one was added to %d", read[0], sum, read[1])
		}
	}
	if len(s.sums) == 0 {
		return errors.New("nothing was written")
	}
	return nil
}
