package cluster

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/testkit/length"
)

// triggerLoad inserts rows with new IDs from several connections, and records what became of each.
type triggerLoad struct {
	t       *testing.T
	pool    *pgxpool.Pool
	next    atomic.Int64
	done    atomic.Int64 // the number of acknowledged inserts
	stop    atomic.Bool
	writers sync.WaitGroup

	mu              sync.Mutex
	acked, rejected []int64
}

func (l *triggerLoad) write() {
	for !l.stop.Load() && l.t.Context().Err() == nil {
		id := l.next.Add(1)
		tag, err := l.pool.Exec(l.t.Context(), "INSERT INTO orders VALUES ($1)", id)
		e, _ := errors.AsType[*pgconn.PgError](err)
		l.mu.Lock()
		switch {
		case err == nil && tag.RowsAffected() == 1:
			l.acked = append(l.acked, id)
			l.done.Add(1)
		case e != nil && e.Code == "40001":
			l.rejected = append(l.rejected, id)
		case e == nil || e.Code != "40003" && e.Code != "57P03":
			l.t.Errorf("order %d: %v, %v", id, tag, err)
			l.stop.Store(true)
		}
		l.mu.Unlock()
	}
}

// awaitProgress waits until more inserts have been acknowledged.
func (l *triggerLoad) awaitProgress() {
	for goal := l.done.Load() + 50; l.done.Load() < goal && !l.stop.Load(); {
		time.Sleep(5 * time.Millisecond)
	}
}

// mustExec runs an idempotent statement until it succeeds.
func (l *triggerLoad) mustExec(sql string) {
	l.t.Helper()
	for {
		_, err := l.pool.Exec(l.t.Context(), sql)
		if e, _ := errors.AsType[*pgconn.PgError](err); err == nil {
			return
		} else if e == nil || e.Code != "40001" && e.Code != "40003" && e.Code != "57P03" {
			l.t.Fatalf("%s: %v", sql, err)
		}
	}
}

// check returns an error unless each order has exactly one audit row, each audit row has an order, all
// acknowledged orders exist, and no rejected one does.
func (l *triggerLoad) check() error {
	var unequal, lost, revived int
	err := l.pool.QueryRow(l.t.Context(), `SELECT
		(SELECT count(*) FROM orders FULL JOIN (SELECT id, count(*) AS n FROM audit GROUP BY id) a USING (id)
			WHERE orders.id IS NULL OR n IS DISTINCT FROM 1),
		(SELECT count(*) FROM unnest($1::int8[]) i WHERE NOT EXISTS (SELECT FROM orders WHERE id = i)),
		(SELECT count(*) FROM orders WHERE id = ANY ($2))`, l.acked, l.rejected).Scan(&unequal, &lost, &revived)
	if err != nil {
		l.t.Fatal(err)
	}
	if unequal+lost+revived > 0 {
		return fmt.Errorf("%d orders do not have exactly one audit row, %d were lost, and %d rejected ones exist", unequal, lost, revived)
	}
	return nil
}

// A trigger is created and the older rows are backfilled while clients write and one gateway is paused.
// Then the gateways and a shard leader are killed. Every row still has exactly one audit row.
func TestTriggersTakeEffectOnceBesidePausesAndKills(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Gateways: 2, Shards: 2})
	l := &triggerLoad{t: t, pool: c.Pool(8)}
	l.mustExec(`CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY); CREATE TABLE IF NOT EXISTS audit (id bigint);
		CREATE OR REPLACE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.id); RETURN NULL; END'`)
	for range 6 {
		l.writers.Go(l.write)
	}
	defer l.writers.Wait()
	defer l.stop.Store(true)
	l.awaitProgress()

	gateways := c.Of(Gateway)
	gateways[0].Pause()
	l.mustExec("CREATE OR REPLACE TRIGGER audit AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION audit()")
	l.mustExec("INSERT INTO audit SELECT id FROM orders EXCEPT SELECT id FROM audit")
	gateways[0].Resume()
	for i := range length.Of(1, 2, 20) {
		for _, p := range []*Process{gateways[i%2], c.ShardLeader()} {
			l.awaitProgress()
			p.Kill()
			l.awaitProgress()
			p.Start()
		}
	}
	l.stop.Store(true)
	l.writers.Wait()
	t.Logf("%d of %d inserts were acknowledged, and %d rejected", len(l.acked), l.next.Load(), len(l.rejected))
	if err := l.check(); err != nil {
		t.Fatal(err)
	}

	for _, fault := range []string{"INSERT INTO audit VALUES (%d)", "DELETE FROM audit WHERE id = %d", "DELETE FROM orders WHERE id = %d"} {
		l.mustExec(fmt.Sprintf(fault, l.acked[0]))
		if l.check() == nil {
			t.Errorf("the check misses the planted fault %s", fault)
		}
	}
}
