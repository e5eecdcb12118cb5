package lostanswers

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/rpc/wire"
)

// A small read of four shards is a single request, and sees its transaction's writes on any of
// them. If its response is lost, or the result is not small, each shard is asked separately.
func TestSmallReads(t *testing.T) {
	n, cfg := start(t)
	c := connect(t, cfg)
	run := func(sql string) {
		t.Helper()
		if _, err := c.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	run(`CREATE TABLE t (id int PRIMARY KEY, k int)`)
	run(`CREATE INDEX ON t (k)`)
	run(`INSERT INTO t SELECT g, g / 3 FROM generate_series(1, 2000) g`)
	run(`ANALYZE t`)
	var asked atomic.Int64
	var lose atomic.Bool
	n.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		if req.Op.About().Source != nil {
			asked.Add(1)
		}
		b, err := send()
		if len(req.Together) > 0 && lose.Swap(false) {
			return nil, lost()
		}
		return b, err
	})
	read := func(sql, want string, requests int64) {
		t.Helper()
		asked.Store(0)
		rows, _ := c.Query(t.Context(), sql)
		got, err := pgx.CollectRows(rows, pgx.RowTo[int])
		if err != nil || fmt.Sprint(got) != want || asked.Load() != requests {
			t.Errorf("%s: %v by %d requests, %v; want %s by %d", sql, got, asked.Load(), err, want, requests)
		}
	}
	const byIndex = `SELECT id FROM t WHERE k = 5 ORDER BY id`
	read(byIndex, "[15 16 17]", 1)
	read(`SELECT id FROM t ORDER BY id DESC LIMIT 3`, "[2000 1999 1998]", 1)
	read(`SELECT sum(id) FROM t WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8)`, "[36]", 1)
	read(`SELECT count(*) FROM t WHERE id > 10`, "[1990]", 4) // the scan is known to be large
	read(`SELECT count(*) FROM t WHERE id > (SELECT 10)`, "[1990]", 1+4)
	read(`SELECT count(*) FROM t a WHERE id = 0 AND NOT EXISTS (SELECT FROM t b WHERE b.k + 1 = a.k)`, "[0]", 1) // b does not have to be read
	for _, level := range []string{"READ COMMITTED", "REPEATABLE READ"} {
		run(`BEGIN ISOLATION LEVEL ` + level)
		run(`UPDATE t SET k = 5 WHERE id = 100; DELETE FROM t WHERE id = 16; UPDATE t SET k = k WHERE id = 100`)
		read(byIndex, "[15 17 100]", 1)
		lose.Store(true)
		read(byIndex, "[15 17 100]", 1+4)
		run(`ROLLBACK`)
	}
}
