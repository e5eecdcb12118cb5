package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// Unique indexes are built while each row alternates between two keys. One is built during a shard
// split, and one while the leaders of a shard and of the metadata group are killed. In each index,
// the rows' current keys must be taken and their former keys must be free.
func TestUniqueIndexesBesideSplitsAndKills(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Members: 3, Shards: 1})
	pool := c.Pool(4)
	try := func(format string, args ...any) string {
		_, err := pool.Exec(t.Context(), fmt.Sprintf(format, args...))
		if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
			return e.Code
		} else if err != nil {
			return err.Error()
		}
		return ""
	}
	// ends retries a statement after transient errors, and checks that it ends with one of codes.
	ends := func(sql string, codes ...string) {
		t.Helper()
		got := try("%s", sql)
		for got == "40001" || got == "40003" || got == "57P03" {
			got = try("%s", sql)
		}
		if !slices.Contains(codes, got) {
			t.Fatalf("%s: got %q, want one of %q", sql, got, codes)
		}
	}
	const rows, every = 3000, 300
	for i, fault := range []func(){
		func() { c.splitShard(1, func() {}) },
		func() { c.ShardLeader().Kill(); c.MemberLeader().Kill() },
	} {
		table := fmt.Sprint("t", i)
		ends("CREATE TABLE IF NOT EXISTS "+table+" (id int PRIMARY KEY, k int)", "")
		ends(fmt.Sprintf("INSERT INTO %s SELECT i, i FROM generate_series(1, %d) i ON CONFLICT DO NOTHING", table, rows), "")
		var over, built atomic.Bool
		var all sync.WaitGroup
		all.Go(func() {
			for n := 0; !over.Load() && t.Context().Err() == nil; n += every {
				if try("UPDATE %s SET k = -k WHERE id = %d", table, 1+n%rows) == "23505" {
					t.Errorf("row %d does not get its key", 1+n%rows)
				}
			}
		})
		create := fmt.Sprintf("CREATE UNIQUE INDEX IF NOT EXISTS %s_k ON %[1]s (k)", table)
		all.Go(func() {
			defer built.Store(true)
			if got := try("%s", create); got != "" && got != "40003" {
				t.Errorf("%s: %s", create, got)
			}
		})
		c.retryControl(func(ctx context.Context, _ *rpcclient.Control) error {
			shown, _ := pool.Query(ctx, "SHOW INDEXES ON "+table)
			defer shown.Close()
			for shown.Next() {
				if string(shown.RawValues()[5]) == "backfilling" || built.Load() {
					return nil
				}
			}
			return errors.New("the index is not being filled yet")
		})
		fault()
		ends("COMMENT ON TABLE "+table+" IS 'behind the job'", "")
		ends(create, "") // in case the build was canceled
		over.Store(true)
		all.Wait()
		for id := 1; id <= rows; id += every / 2 {
			insert := "INSERT INTO %s SELECT 0, %sk FROM %[1]s WHERE id = %[3]d; ROLLBACK"
			ends(fmt.Sprintf(insert, table, "", id), "23505")
			ends(fmt.Sprintf(insert, table, "-", id), "")
		}
	}
}
