package activity

import (
	"strconv"
	"strings"
	"sync"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

func TestNotificationsFollowTheirTransaction(t *testing.T) {
	t.Parallel()
	dsn := cluster.Open(t, embedded.Config{}).DSN()
	listener, sender := connect(t, dsn), connect(t, dsn)
	listener.do(`LISTEN a; LISTEN a; LISTEN "B"`)
	sender.do("CREATE TABLE t (k int PRIMARY KEY, u int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	for _, c := range []struct{ sql, answer, heard string }{
		{`NOTIFY a; NOTIFY b; NOTIFY "B", 'x'`, "", "a: B:x"},
		{"NOTIFY a, '2'; NOTIFY a, '1'; SELECT pg_notify('a', '2')", "", "a:2 a:1"},
		{"BEGIN; NOTIFY a; ROLLBACK", "", ""},
		{"NOTIFY a; SELECT 1/0", "22012", ""},
		{"SELECT pg_notify('a', (1/(2-n))::text) FROM generate_series(1, 2) n", "22012", ""},
		{"BEGIN; NOTIFY a, '1'; SAVEPOINT s; NOTIFY a, '1'; NOTIFY a, '2'; NOTIFY a, '3'; ROLLBACK TO s; NOTIFY a, '3'; COMMIT", "", "a:1 a:3"},
		{"BEGIN READ ONLY; NOTIFY a; COMMIT AND CHAIN; NOTIFY a; COMMIT", "", "a: a:"},
		{"INSERT INTO t VALUES (1, 1) RETURNING pg_notify('a', k::text)", "", "a:1"},
		{"WITH n AS (INSERT INTO t VALUES (2, 2) RETURNING k) SELECT pg_notify('a', k::text) FROM n", "", "a:2"},
		{"SELECT pg_notify('a', k::text) FROM t WHERE u = 2", "", "a:2"},
		{"SELECT count(pg_notify('a', (n % 2)::text)) FROM generate_series(1, 9) n", "9", "a:1 a:0"},
		{"BEGIN; INSERT INTO t VALUES (3, 1); NOTIFY a; COMMIT", "23505", ""},
		{"BEGIN; NOTIFY a; CREATE TABLE made (k int); COMMIT", "", "a:"},
		{"SELECT pg_notify('a', NULL)", "", "a:"},
		{"SELECT pg_notify('a', repeat('x', 7999))", "", "a:" + strings.Repeat("x", 7999)},
		{"SELECT pg_notify('a', repeat('x', 8000))", "22023", ""},
		{"SELECT pg_notify(NULL, '')", "22023", ""},
		{"SELECT pg_notify(repeat('x', 64), '')", "22023", ""},
		{"SELECT pg_notify('a', n || repeat('x', 7900)) FROM generate_series(1, 3000) n", "54000", ""},
	} {
		sender.want(c.sql, c.answer)
		sender.do("NOTIFY a, 'end'")
		listener.wantNotifications(strings.TrimSpace(c.heard + " a:end"))
	}
	if listener.from != sender.PID() {
		t.Errorf("sent by %d, want %d", listener.from, sender.PID())
	}
}

func TestListeningFollowsItsTransaction(t *testing.T) {
	t.Parallel()
	dsn := cluster.Open(t, embedded.Config{}).DSN()
	c, other := connect(t, dsn), connect(t, dsn)
	const channels = "SELECT pg_listening_channels()"
	c.want("BEGIN; NOTIFY a; LISTEN a; SAVEPOINT s; LISTEN b; ROLLBACK TO s; NOTIFY b; "+channels, "")
	c.want("COMMIT; RESET ALL; "+channels, "a")
	c.wantNotifications("a:")

	c.want("BEGIN; UNLISTEN a; LISTEN b; "+channels, "a")
	other.do("NOTIFY b; NOTIFY a")
	c.want("SELECT 1", "1")
	c.wantNotifications("")
	c.do("ROLLBACK")
	c.wantNotifications("a:")

	for _, sql := range []string{"UNLISTEN a", "UNLISTEN *", "DISCARD ALL"} {
		c.do("LISTEN a")
		c.do(sql)
		c.want("NOTIFY a; "+channels, "")
		c.wantNotifications("")
	}

	c.do("LISTEN a")
	c.do("BEGIN")
	for range 3 {
		other.do("SELECT pg_notify('a', n || repeat('x', 7900)) FROM generate_series(1, 1500) n")
	}
	c.wantTermination("may have been missed")
}

// count makes the senders increment one row concurrently, and checks that the listener receives
// their notifications in commit order.
func count(listener *client, senders ...*client) {
	const each = 15
	listener.do("CREATE TABLE counter (k int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0); LISTEN n")
	var want []string
	var wg sync.WaitGroup
	for _, s := range senders {
		wg.Go(func() {
			for range each {
				s.do("BEGIN; UPDATE counter SET n = n + 1 WHERE k = 1 RETURNING pg_notify('n', n::text); COMMIT")
			}
		})
	}
	wg.Wait()
	for n := range each * len(senders) {
		want = append(want, "n:"+strconv.Itoa(n+1))
	}
	listener.wantNotifications(strings.Join(want, " "))
}

func TestAcrossFrontendsAndGateways(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := cluster.Start(t, cluster.Config{Members: 1, Storage: 1, Gateways: 2, Frontends: 2})
	frontends := c.Of(cluster.Frontend)
	at := func(i int) *client { return connect(t, embedded.DSN(frontends[i].SQL(), cluster.Password)) }
	listener, sender := at(0), at(1)
	count(listener, sender, at(0), at(1), at(1))
	sender.await("SELECT count(DISTINCT pid), count(DISTINCT frontend) FROM nodedb_sessions", "5 2")
	sender.await("SELECT calls FROM pg_stat_statements WHERE query LIKE 'UPDATE counter%'", "60")
	sender.want("SELECT pg_table_size('counter') > 0", "t")

	// Notifications sent while a frontend is partitioned are delivered when it reconnects.
	for _, g := range c.Of(cluster.Gateway) {
		c.Cut(g, frontends[0])
	}
	sender.do("NOTIFY n, 'late'")
	c.Heal()
	listener.wantNotifications("n:late")

	for _, g := range c.Of(cluster.Gateway) {
		g.Kill()
		g.Start()
	}
	sender.await("SELECT count(*) FROM pg_stat_activity", "5")
	sender.do("NOTIFY n, 'still'")
	listener.wantNotifications("n:still")

	sender.await(listener.withPID("SELECT pg_terminate_backend(PID)"), "t")
	listener.wantTermination("administrator command")
}
