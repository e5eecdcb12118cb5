package isolation

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

// Workers that take jobs from a table get each job exactly once, and no worker ever waits for
// another.
func TestQueueOfJobs(t *testing.T) {
	const workers, jobs = 8, 200
	dsn := cluster.Open(t, embedded.Config{Shards: 4}).DSN()
	for _, take := range []string{
		"DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id",
		"DELETE FROM jobs USING (SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) j WHERE jobs.id = j.id RETURNING jobs.id",
	} {
		t.Run(take[:18], func(t *testing.T) {
			ctx := t.Context()
			setup := connect(t, dsn)
			for _, sql := range []string{"DROP TABLE IF EXISTS jobs", "CREATE TABLE jobs (id int PRIMARY KEY, what text)",
				fmt.Sprintf("INSERT INTO jobs SELECT i, 'work' FROM generate_series(1, %d) i", jobs)} {
				if _, err := setup.Exec(ctx, sql); err != nil {
					t.Fatal(err)
				}
			}
			var mu sync.Mutex
			var wg sync.WaitGroup
			taken := map[int]int{}
			for range workers {
				c := connect(t, dsn)
				if _, err := c.Exec(ctx, "SET lock_timeout = '1ms'"); err != nil {
					t.Fatal(err)
				}
				wg.Go(func() {
					for {
						rows, err := c.Query(ctx, take)
						if err != nil {
							t.Error(err)
							return
						}
						ids, err := pgx.CollectRows(rows, pgx.RowTo[int])
						if err != nil {
							t.Error(err)
							return
						}
						if len(ids) == 0 {
							return
						}
						mu.Lock()
						for _, id := range ids {
							taken[id]++
						}
						mu.Unlock()
					}
				})
			}
			wg.Wait()
			if len(taken) != jobs {
				t.Errorf("%d of %d jobs were taken", len(taken), jobs)
			}
			for id, n := range taken {
				if n != 1 {
					t.Errorf("job %d was taken %d times", id, n)
				}
			}
		})
	}
}

func connect(t *testing.T, dsn string) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}
