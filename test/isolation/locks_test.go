package isolation

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

// locker is a session in a lock test.
type locker struct {
	*conn
	t *testing.T
}

func newLocker(t *testing.T, dsn string) locker {
	t.Helper()
	c, err := dial(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.c.Close(context.Background()) })
	return locker{c, t}
}

// start sends a statement and returns a function that waits for the result and checks its rows or
// SQLSTATE.
func (l locker) start(sql string) func(want string) {
	go func() {
		ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
		defer cancel()
		l.done <- l.run(ctx, sql)
	}()
	return func(want string) {
		l.t.Helper()
		if got := <-l.done; got.code+strings.Join(got.rows, " ") != want {
			l.t.Fatalf("%s: got %s, want %q", sql, got, want)
		}
	}
}

func (l locker) do(sql, want string) {
	l.t.Helper()
	l.start(sql)(want)
}

// awaitBlocked waits until pg_locks shows that the other session is blocked.
func (l locker) awaitBlocked(other locker) {
	l.t.Helper()
	sql := fmt.Sprintf("SELECT 1 FROM pg_locks WHERE NOT granted AND pid = %d", other.pid)
	for end := time.Now().Add(time.Minute); len(l.run(l.t.Context(), sql).rows) == 0; {
		if time.Now().After(end) {
			l.t.Fatal("the session does not wait")
		}
	}
}

// Each lock mode conflicts with the same modes and statements as it does in PostgreSQL.
func TestLockModes(t *testing.T) {
	var locks []string
	for mode := range strings.SplitSeq("ACCESS SHARE,ROW SHARE,ROW EXCLUSIVE,SHARE UPDATE EXCLUSIVE,SHARE,SHARE ROW EXCLUSIVE,EXCLUSIVE,ACCESS EXCLUSIVE", ",") {
		locks = append(locks, "LOCK t IN "+mode+" MODE NOWAIT")
	}
	first := append([]string{
		"TABLE t", "SELECT FROM t FOR UPDATE", "INSERT INTO t VALUES (1)", "WITH d AS (DELETE FROM t) SELECT", "TRUNCATE t",
		"MERGE INTO t USING (SELECT) s ON true WHEN MATCHED THEN DELETE", "CREATE INDEX ON t (id)", "ALTER TABLE t ADD w int",
		"TABLE v", "DELETE FROM v", "LOCK v IN SHARE MODE",
	}, locks...)
	var codes [2][]string
	for i, dsn := range []string{peer.StartPostgres(t, "fsync=off").DSN(), cluster.Open(t, embedded.Config{Shards: 2}).DSN()} {
		a, b := newLocker(t, dsn), newLocker(t, dsn)
		a.do("CREATE TABLE t (id int PRIMARY KEY); CREATE VIEW v AS TABLE t", "")
		for _, sql := range first {
			if got := a.run(t.Context(), "BEGIN; "+sql); got.code != "" {
				t.Fatalf("%s: %s", sql, got)
			}
			for _, lock := range locks {
				codes[i] = append(codes[i], sql+", then "+lock+": "+b.run(t.Context(), lock+"; SELECT").code)
			}
			a.do("ROLLBACK", "")
		}
	}
	for i, want := range codes[0] {
		if got := codes[1][i]; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A lock wait ends when it is canceled, when the holder's session ends, and when a wait cycle
// exists only because of queue order.
func TestWaitsForLocksEnd(t *testing.T) {
	dsn := cluster.Open(t, embedded.Config{Shards: 2}).DSN()
	a, b, c := newLocker(t, dsn), newLocker(t, dsn), newLocker(t, dsn)
	a.do("SELECT pg_advisory_lock_shared(1)", "")
	canceled := b.start("SELECT pg_advisory_lock(1)")
	a.awaitBlocked(b)
	a.do(fmt.Sprintf("SELECT pg_cancel_backend(%d)", b.pid), "t")
	canceled("57014")

	c.do("BEGIN; SELECT pg_advisory_xact_lock(2)", "")
	writer := b.start("SELECT pg_advisory_lock(1)")
	a.awaitBlocked(b)
	reader := c.start("SELECT pg_advisory_xact_lock_shared(1); COMMIT")
	a.awaitBlocked(c)
	a.do("BEGIN; SELECT pg_advisory_xact_lock(2)", "")
	reader("")

	a.c.Close(t.Context())
	writer("")
	b.do("SELECT pg_try_advisory_lock(2)", "t")
	b.do("SELECT count(pg_try_advisory_lock(i)) FROM generate_series(1, 10000) i", "53200")
}

// A session keeps its locks through a split and through crashes of leaders and gateways. A
// partitioned session is terminated before another session acquires its locks.
func TestLocksUnderFaults(t *testing.T) {
	length.Long(t)
	if os.Getenv("NODEDB_TEST_TRANSPORT") != "" {
		t.Skip("processes encode their messages in any case")
	}
	t.Parallel() // the test mostly waits for a lease
	c := cluster.Start(t, cluster.Config{Members: 1, Gateways: 2, Frontends: 2, Shards: 1})
	a, b := newLocker(t, c.DSN()), newLocker(t, rotateHosts(c.DSN(), 1))
	a.do("SELECT pg_advisory_lock(1)", "")
	b.do("SELECT pg_advisory_lock(2)", "")

	// Transaction blocks are spread over the gateways, and LOCK must wait for each of them.
	a.do("CREATE TABLE t ()", "")
	for range 4 {
		reader := newLocker(t, c.DSN())
		reader.do("BEGIN; TABLE t", "")
		a.do("LOCK t NOWAIT; SELECT", "55P03")
		reader.do("LOCK t", "")
		read := a.start("TABLE t")
		reader.awaitBlocked(a)
		reader.do("COMMIT", "")
		read("")
	}

	c.Split()
	var keeper string
	c.AwaitShards(func(s rpcclient.ShardStatus) bool {
		if s.First == 0 {
			keeper = s.Leader
		}
		return s.Leader != "" && len(s.SplitInto) == 0 && s.Last-s.First < catalog.VShards-1
	})
	wait := b.start("SELECT pg_advisory_xact_lock(1)")
	a.awaitBlocked(b)
	c.Named(keeper).Kill()
	a.do("SELECT pg_try_advisory_lock(2), pg_advisory_unlock(1), pg_advisory_lock(3)", "f|t|")
	wait("")
	for i, p := range c.Of(cluster.Gateway) {
		p.Kill()
		if i == 0 {
			p.Start()
			p.AwaitReady()
		}
	}
	b.do("SELECT pg_try_advisory_lock(3)", "f")

	ended := make(chan error, 1)
	go func() { ended <- a.c.PgConn().WaitForNotification(t.Context()) }()
	c.Isolate(c.Of(cluster.Frontend)[0])
	b.do("SELECT pg_advisory_lock(3)", "")
	select {
	case err := <-ended:
		if err == nil || !strings.Contains(err.Error(), "advisory locks") {
			t.Errorf("the session ended with %v", err)
		}
	default:
		t.Error("two sessions believe that they have the lock")
	}
	b.do("SELECT objid FROM pg_locks", "2 3")
	b.do("BEGIN; LOCK t", "") // LOCK no longer waits for the dead gateway
}

// A schema change or a large write can also invalidate the reads of a SERIALIZABLE transaction.
func TestReadsChangeOtherwise(t *testing.T) {
	dsn := cluster.Open(t, embedded.Config{Shards: 2}).DSN()
	a, b := newLocker(t, dsn), newLocker(t, dsn)
	a.do("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE u (id int); INSERT INTO t VALUES (1)", "")
	for _, c := range []struct{ change, want string }{
		{"CREATE INDEX ON t (id)", ""},
		{"TRUNCATE t", "40001"},
		{"INSERT INTO t SELECT i, repeat('x', 10000) FROM generate_series(1, 400) i", "40001"},
		{"DROP TABLE t", "40001"},
	} {
		a.do("BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO u SELECT count(*) FROM t WHERE id < 5", "")
		b.do(c.change, "")
		a.do("COMMIT -- after "+c.change, c.want)
	}
}
