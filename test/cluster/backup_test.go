package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

// A cluster's backup can be restored into clusters of other sizes, even if the backup and restore
// commands are killed midway and run again.
func TestBackupsFitOtherClusters(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts clusters")
	}
	const sums = `SELECT count(*)::text || ' ' || sum(length(s)) || ' ' || (SELECT count(*) FROM big WHERE v = 7) FROM big`
	dir := filepath.Join(t.TempDir(), "backups")
	want, ok := "", false
	// command runs nodedb twice, and kills the first run once it has made progress.
	command := func(t *testing.T, c *Cluster, begun func() bool, args ...string) {
		args = append(args, dir, "--url", c.DSN())
		first, err := Launch(c.bin, nil, func(string) {}, args...)
		if err != nil {
			t.Fatal(err)
		}
		for done := false; !done && !begun(); {
			select {
			case <-first.Done():
				done = true
			case <-time.After(5 * time.Millisecond):
			}
		}
		first.Kill()
		if args[0] == "restore" && first.ExitCode() == 0 {
			return // the restore finished before the kill, so the tables exist
		}
		if out, err := c.Nodedb(args...); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	ok = t.Run("3", func(t *testing.T) {
		c := Start(t, Config{Direct: true})
		retryStatement(t, c, `CREATE TABLE IF NOT EXISTS big (id int PRIMARY KEY, v int, s text, no bigserial UNIQUE)`)
		retryStatement(t, c, `CREATE INDEX IF NOT EXISTS by_v ON big (v)`)
		for i := range 4 {
			retryStatement(t, c, fmt.Sprintf(`INSERT INTO big SELECT i, i %% 100, repeat(md5(i::text), 30)
				FROM generate_series(%d, %d) i ON CONFLICT DO NOTHING`, i*2000+1, i*2000+2000))
		}
		want = retryStatement(t, c, sums)
		command(t, c, func() bool {
			chunks, _ := os.ReadDir(filepath.Join(dir, "chunks"))
			return len(chunks) > 0
		}, "backup")
	})
	for _, size := range []Config{{Storage: 1, Shards: 1, Direct: true}, {Storage: 5, Shards: 7, Direct: true}} {
		ok = ok && t.Run(fmt.Sprint(size.Storage), func(t *testing.T) {
			c := Start(t, size)
			pool := c.Pool(1)
			defer pool.Close()
			command(t, c, func() bool {
				n := 0
				err := pool.QueryRow(t.Context(), `SELECT count(*) FROM big`).Scan(&n)
				return err == nil && n > 0
			}, "restore")
			if got := retryStatement(t, c, sums); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			retryStatement(t, c, `INSERT INTO big (id) VALUES (-1) ON CONFLICT (id) DO NOTHING`) // the sequence must return an unused value
			var taken *pgconn.PgError
			if _, err := pool.Exec(t.Context(), `INSERT INTO big (id, no) SELECT -2, max(no) FROM big`); !errors.As(err, &taken) || taken.Code != "23505" {
				t.Errorf("a number that is there is taken again: %v", err)
			}
		})
	}
}

// retryStatement retries an idempotent statement until it succeeds, because on a busy machine processes may
// wrongly declare each other dead. It returns the value in the last row.
func retryStatement(t *testing.T, c *Cluster, sql string) (value string) {
	t.Helper()
	pool := c.Pool(1)
	defer pool.Close()
	for deadline := time.Now().Add(waitTimeout); ; {
		rows, err := pool.Query(t.Context(), sql)
		if err == nil {
			for rows.Next() && err == nil {
				err = rows.Scan(&value)
			}
			rows.Close()
			err = errors.Join(err, rows.Err())
		}
		if err == nil {
			return value
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v", sql, err)
		}
	}
}
