package cluster

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/testkit/length"
)

// queueLoad publishes numbers to a topic, and consumes them into a table in the transactions that commit the offsets.
type queueLoad struct {
	t        *testing.T
	pool     *pgxpool.Pool
	next     atomic.Int64
	consumed atomic.Int64
	stop     atomic.Bool

	mu              sync.Mutex
	acked, rejected []int64
}

// sqlState returns the SQLSTATE of an error that a killed process can cause, and fails the test for any other.
func (l *queueLoad) sqlState(err error) string {
	e, _ := errors.AsType[*pgconn.PgError](err)
	if e != nil && (e.Code == "40001" || e.Code == "40003" || e.Code == "57P03") {
		return e.Code
	} else if err != nil && !l.stop.Swap(true) {
		l.t.Error(err)
	}
	return ""
}

func (l *queueLoad) publish() {
	n := l.next.Add(1)
	_, err := l.pool.Exec(l.t.Context(), "PUBLISH TO jobs KEY $1 $2", fmt.Sprint(n%16), fmt.Sprint(n))
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.acked = append(l.acked, n)
	} else if l.sqlState(err) == "40001" {
		l.rejected = append(l.rejected, n)
	}
}

func (l *queueLoad) consume() {
	ctx := l.t.Context()
	var numbers []int64
	err := pgx.BeginFunc(ctx, l.pool, func(tx pgx.Tx) (err error) {
		rows, _ := tx.Query(ctx, "SELECT payload::bigint FROM TOPIC jobs CONSUMER GROUP workers LIMIT 10 WAIT '50 ms'")
		if numbers, err = pgx.CollectRows(rows, pgx.RowTo[int64]); err != nil {
			return err
		}
		if _, err = tx.Exec(ctx, "INSERT INTO done SELECT unnest($1::bigint[])", numbers); err == nil {
			_, err = tx.Exec(ctx, "COMMIT OFFSETS ON jobs CONSUMER GROUP workers")
		}
		return err
	})
	if l.sqlState(err); err == nil {
		l.consumed.Add(int64(len(numbers)))
	}
}

func (l *queueLoad) awaitProgress() {
	for goal := l.consumed.Load() + 50; l.consumed.Load() < goal && !l.stop.Load(); {
		time.Sleep(5 * time.Millisecond)
	}
}

// count returns the result of a query, which it repeats while the cluster recovers.
func (l *queueLoad) count(sql string, args ...any) (n int) {
	for l.sqlState(l.pool.QueryRow(l.t.Context(), sql, args...).Scan(&n)) != "" {
	}
	return n
}

// check returns an error unless each message was published once and processed once, all acknowledged ones exist,
// and no rejected one does.
func (l *queueLoad) check() error {
	const messages = "SELECT payload::bigint AS n FROM TOPIC jobs"
	unequal := l.count(`SELECT count(*) FROM (SELECT n, count(*) AS published FROM (` + messages + `) m GROUP BY n) p
		FULL JOIN (SELECT n, count(*) AS processed FROM done GROUP BY n) d USING (n)
		WHERE published IS DISTINCT FROM 1 OR processed IS DISTINCT FROM 1`)
	lost := l.count("SELECT count(*) FROM (SELECT unnest($1::bigint[]) EXCEPT SELECT n FROM done) m", l.acked)
	revived := l.count("SELECT count(*) FROM done WHERE n = ANY ($1)", l.rejected)
	if unequal+lost+revived > 0 {
		return fmt.Errorf("%d messages were not published and processed exactly once, %d were lost, and %d rejected ones exist", unequal, lost, revived)
	}
	return nil
}

func TestMessagesAreProcessedOnceWhileGatewaysAndLeadersDie(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Gateways: 2, Shards: 2})
	l := &queueLoad{t: t, pool: c.Pool(8)}
	exec := func(sql string) {
		for _, err := l.pool.Exec(t.Context(), sql); l.sqlState(err) != ""; _, err = l.pool.Exec(t.Context(), sql) {
		}
	}
	exec("CREATE TOPIC IF NOT EXISTS jobs; CREATE TABLE IF NOT EXISTS done (n bigint)")
	exec("CREATE CONSUMER GROUP IF NOT EXISTS workers ON jobs WITH (partitions = 4, lease = '1 s')")
	var clients sync.WaitGroup
	for _, work := range []func(){l.publish, l.publish, l.consume, l.consume, l.consume} {
		clients.Go(func() {
			for !l.stop.Load() && t.Context().Err() == nil {
				work()
			}
		})
	}
	defer clients.Wait()
	defer l.stop.Store(true)
	for i := range length.Of(1, 2, 20) {
		for _, victim := range []func() *Process{func() *Process { return c.Of(Gateway)[i%2] }, c.ShardLeader} {
			l.awaitProgress()
			p := victim()
			p.Kill()
			l.awaitProgress()
			p.Start()
		}
	}
	l.stop.Store(true)
	clients.Wait()
	l.stop.Store(false)
	for l.count("SELECT count(*) FROM nodedb_consumer_groups WHERE lag > '0'") > 0 && !t.Failed() {
		l.consume()
	}
	t.Logf("%d of %d messages were acknowledged, and %d rejected", len(l.acked), l.next.Load(), len(l.rejected))
	if err := l.check(); err != nil || t.Failed() {
		t.Fatal(err)
	}
	for _, fault := range []string{"INSERT INTO done VALUES (%d)", "DELETE FROM done WHERE n = %d"} {
		if exec(fmt.Sprintf(fault, l.acked[0])); l.check() == nil {
			t.Errorf("the check misses the planted fault %s", fault)
		}
	}
}
