package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

// While the disk of a storage process is full, reads work everywhere. Writes succeed, or fail with
// disk_full (53100) on the shards that this process leads. No acknowledged write is lost, and
// writes resume automatically when space is freed.
func TestFullDisk(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Shards: 4, Disk: 128 << 20, Args: map[string][]string{Storage: {"--log-segment", "1MiB"}}})
	pool := c.Pool(4)
	defer pool.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	if _, err := pool.Exec(ctx, `CREATE TABLE t (id int PRIMARY KEY, s text)`); err != nil {
		t.Fatal(err)
	}
	next, kept := 0, 0
	// insert writes rows to all shards and returns how many writes were rejected.
	insert := func() (refused int) {
		t.Helper()
		for range 64 {
			next++
			_, err := pool.Exec(ctx, `INSERT INTO t VALUES ($1, repeat('x', 10000))`, next)
			var pg *pgconn.PgError
			switch {
			case err == nil:
				kept++
			case errors.As(err, &pg) && pg.Code == "53100":
				refused++
			default:
				t.Fatalf("row %d: %v", next, err)
			}
		}
		var n int
		if err := pool.QueryRow(ctx, `SELECT count(*) FROM t`).Scan(&n); err != nil || n != kept {
			t.Fatalf("%d rows, want %d: %v", n, kept, err)
		}
		return refused
	}
	for _, who := range []struct {
		name string
		find func(*Cluster) *Process
	}{{"follower", (*Cluster).ShardFollower}, {"leader", (*Cluster).ShardLeader}} {
		if n := insert(); n > 0 {
			t.Fatalf("%d writes were refused although there is room", n)
		}
		p := who.find(c)
		p.FillDisk()
		begin, refused := time.Now(), 0
		for time.Since(begin) < 3*time.Second {
			refused += insert()
		}
		t.Logf("the disk of %s, %s, is full: %d writes refused, %d rows", p.Name, who.name, refused, kept)
		p.FreeDisk()
		for insert() > 0 {
			if ctx.Err() != nil {
				t.Fatal("writes do not work again")
			}
		}
		select {
		case <-p.Done():
			t.Errorf("%s has ended", p.Name)
		default:
		}
	}
}
