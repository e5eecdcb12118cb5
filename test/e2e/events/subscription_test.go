package events

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	nodedb "nodedb.internal/client"
	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
)

func TestSubscriptions(t *testing.T) {
	length.Long(t)
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Metrics: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Stop(context.Background())
	for _, test := range []struct {
		name string
		run  func(ports, *client)
	}{
		{"sub_streams_resume", subscribersResumeStreams},
		{"sub_topics", subscribersFollowTopics},
		{"sub_http_groups", httpPollsCommitGroups},
		{"sub_socket_groups", subscribersAcknowledgeGroups},
		{"sub_consume", consumeReconnects},
		{"sub_live_equals_query", liveSelectEqualsItsQuery},
		{"sub_live_as_statement", liveSelectAsStatement},
		{"sub_policies", subscribersNeverSeeHiddenRows},
		{"sub_denied_login", subscriptionsEndWithTheirLogin},
		{"sub_slow_and_vanished", slowAndVanishedSubscribers},
		{"sub_hidden_builtin", subscribersCallNoUserFunction},
		{"sub_bad_input", subscriptionsRejectBadInput},
		{"sub_shutdown", subscriptionsDrainAtShutdown}, // stops the database
	} {
		t.Run(test.name, func(t *testing.T) { test.run(portsFor(t, db)) })
	}
}

const noSubscriptions = `nodedb_queue_length{queue="frontend_subscriptions"} 0`

func (p ports) wantEvents(what string, events []nodedb.Event, want string) {
	p.t.Helper()
	if got := summarize(events); got != want {
		p.t.Errorf("%s: got %.300s, want %.300s", what, got, want)
	}
}

// Every protocol delivers the same events, and can continue after each of them, also inside a commit and
// inside a snapshot.
func subscribersResumeStreams(p ports, c *client) {
	const name = `a "b"; c/d`
	c.do(`CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)`)
	c.do(`CREATE CHANGE STREAM "a ""b""; c/d" ON t`)
	subscribers, events := map[string]subscriber{}, map[string][]nodedb.Event{}
	for protocol, open := range streamProtocols {
		subscribers[protocol] = open(p, nodedb.Source{Stream: name, Snapshot: true, Limit: 2})
		events[protocol] = p.catchUp(subscribers[protocol])
	}
	c.do("INSERT INTO t VALUES (4, 0), (5, 0), (6, 0)")
	c.do("UPDATE t SET v = 7 WHERE id = 1")
	c.do("DELETE FROM t WHERE id = 2")
	for protocol, open := range streamProtocols {
		all := append(events[protocol], p.take(subscribers[protocol], 5)...)
		if len(all) != 8 || strings.Count(summarize(all[:3]), "read") != 3 || strings.Count(summarize(all[3:6]), "insert") != 3 {
			p.t.Fatalf("%s: got %s", protocol, summarize(all))
		}
		p.wantEvents(protocol, all[6:], "update{v:0,id:1}{v:7,id:1} delete{v:0,id:2}")
		if e := all[7]; e.Table != p.schema+".t" || string(e.Key) != `{"id": 2}` || e.CommittedAt.IsZero() {
			p.t.Errorf("%s: got %+v", protocol, e)
		}
		for _, i := range []int{0, 2, 3, 7} {
			rest := p.catchUp(open(p, nodedb.Source{Stream: name, After: all[i].Position, Snapshot: protocol == "sse"}))
			p.wantEvents(fmt.Sprintf("%s after event %d", protocol, i), rest, summarize(all[i+1:]))
		}
	}
}

// In SQL, a function named changes in the search path hides the built-in one.
func subscribersCallNoUserFunction(p ports, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t")
	c.do("INSERT INTO t VALUES (1); CREATE FUNCTION public.changes() RETURNS int LANGUAGE sql AS 'SELECT 1'")
	defer c.do("DROP FUNCTION public.changes")
	p.wantEvents("poll", p.catchUp(p.overPolls(nodedb.Source{Stream: "s"})), "insert{id:1}")
}

func subscribersFollowTopics(p ports, c *client) {
	c.do("CREATE TOPIC news")
	c.do("PUBLISH TO news 'old'")
	subscribers := map[string]subscriber{}
	for protocol, open := range streamProtocols {
		p.wantEvents(protocol, p.catchUp(open(p, nodedb.Source{Topic: "news"})), "old")
		subscribers[protocol] = open(p, nodedb.Source{Topic: "news", After: "now"})
		p.wantEvents(protocol+" from now", p.catchUp(subscribers[protocol]), "")
	}
	const tricky = "one\n\nid: 7\r\ndata: '); <u>"
	p.must(p.goConn().Publish(p.ctx, "news", "k", tricky))
	if r := p.post("topics/news/publish", `{"messages": [{"payload": "lost"}, {"key": "k"}]}`); r.SQLState != "08P01" {
		p.t.Errorf("a message without a payload: got %v", r.err())
	}
	for range 2 {
		p.must(new(p.post("topics/news/publish", `{"messages": [{"payload": "a"}, {"payload": {"n": 1}}]}`, "Idempotency-Key", "once")).err())
	}
	c.do("PUBLISH TO news 'end'")
	for protocol, next := range subscribers {
		events := p.take(next, 4)
		if e := events[0]; e.Payload != tricky || string(e.Key) != `"k"` {
			p.t.Errorf("%s: got %+v", protocol, e)
		}
		p.wantEvents(protocol, events[1:], "a {n:1} end")
	}
}

func httpPollsCommitGroups(p ports, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t")
	c.do("CREATE CONSUMER GROUP g ON s")
	c.do("INSERT INTO t VALUES (1)")
	c.do("INSERT INTO t VALUES (2)")
	first := p.post("streams/s/poll", `{"group": "g", "limit": 1}`)
	p.must(first.err())
	p.wantEvents("first poll", first.Events, "insert{id:1}")
	p.wantEvents("poll of a leased partition", p.post("streams/s/poll", `{"group": "g"}`).Events, "")
	commit := fmt.Sprintf(`{"group": "g", "receipt": %q}`, first.Receipt)
	for _, want := range []string{"", "40001"} {
		if r := p.post("streams/s/commit", commit); r.SQLState != want {
			p.t.Errorf("commit: got %v, want %q", r.err(), want)
		}
	}
	p.wantEvents("poll after the commit", p.post("streams/s/poll", `{"group": "g", "wait": "1m"}`).Events, "insert{id:2}")
}

func subscribersAcknowledgeGroups(p ports, c *client) {
	c.do("CREATE TOPIC jobs")
	c.do("CREATE CONSUMER GROUP workers ON jobs")
	c.do("PUBLISH TO jobs 'a'; PUBLISH TO jobs 'b'; PUBLISH TO jobs 'c'")
	socket := p.dialSocket()
	id := map[string]any{"subscription": socket.call("subscribe", map[string]any{"topic": "jobs", "group": "workers", "limit": 1}).Subscription}
	p.wantEvents("first batch", p.take(socket.next, 1), "a")
	p.must(socket.call("ack", id).err())
	p.wantEvents("second batch", p.take(socket.next, 1), "b")
	p.must(socket.call("unsubscribe", id).err())

	// The batch that was not acknowledged is available without a wait for the end of its lease.
	sub, err := p.goConn().Subscribe(p.ctx, nodedb.Source{Topic: "jobs", Group: "workers"})
	p.must(err)
	b, err := sub.Next(p.ctx)
	p.must(err)
	p.wantEvents("next member", b.Events, "b c")
	p.must(sub.Ack(p.ctx))
	c.do("PUBLISH TO jobs 'd'")
	p.wantEvents("later message", p.take(func() (nodedb.EventBatch, error) { return sub.Next(p.ctx) }, 1), "d")
	p.must(errors.Join(sub.Ack(p.ctx), sub.Close(p.ctx)))
	if _, err := sub.Next(p.ctx); err != nodedb.ErrUnsubscribed {
		p.t.Errorf("Next after Close: got %v", err)
	}
	c.want("SELECT payload FROM TOPIC jobs CONSUMER GROUP workers", "")
}

func consumeReconnects(p ports, c *client) {
	c.do("CREATE TOPIC t")
	c.do("PUBLISH TO t 'a'; PUBLISH TO t 'b'; PUBLISH TO t 'c'")
	cfg := p.goConfig()
	cfg.Settings["application_name"] = "consumer"
	pool := nodedb.NewPool(cfg)
	defer pool.Close()
	var got []nodedb.Event
	done := errors.New("done")
	err := pool.Consume(p.ctx, nodedb.Source{Topic: "t", Limit: 1}, func(b nodedb.EventBatch) error {
		if got = append(got, b.Events...); len(got) >= 3 {
			return done
		}
		c.want("SELECT bool_or(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = 'consumer'", "t")
		return nil
	})
	if p.wantEvents("consumed", got, "a b c"); err != done {
		p.t.Errorf("got %v, want the error of the handler", err)
	}
	if err := pool.Consume(p.ctx, nodedb.Source{Topic: "missing"}, nil); !strings.HasPrefix(stateOf(err), "42") {
		p.t.Errorf("a missing topic: got %v", err)
	}
}

// liveResult is the result that a client of LIVE SELECT keeps, as rows by key.
type liveResult map[string]string

func (r liveResult) apply(e nodedb.Event) error {
	_, exists := r[string(e.Key)]
	if exists != (e.Op == "update" || e.Op == "delete") {
		return fmt.Errorf("%s of key %s, which the result has: %t", e.Op, e.Key, exists)
	}
	if r[string(e.Key)] = string(e.Row); e.Op == "delete" {
		delete(r, string(e.Key))
	}
	return nil
}

// Each subscription starts at another point of a random workload, whose writes move rows into and out of
// the result, change keys, span shards and roll back.
func liveSelectEqualsItsQuery(p ports, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, v int, other int); INSERT INTO t SELECT n, n % 10, 0 FROM generate_series(1, 40) n")
	seed := rand.Uint64N(1 << 32)
	random := rand.New(rand.NewPCG(seed, 0))
	write := func() string {
		id, v := random.IntN(60), random.IntN(10)
		return []string{
			fmt.Sprintf("INSERT INTO t VALUES (%d, %d, 0) ON CONFLICT (id) DO UPDATE SET v = excluded.v", id, v),
			fmt.Sprintf("UPDATE t SET v = (v + %d) %% 10 WHERE id BETWEEN %d AND %[2]d + 5", v, id),
			fmt.Sprintf("UPDATE t SET v = NULL WHERE id = %d", id),
			fmt.Sprintf("UPDATE t SET other = other + 1 WHERE v = %d", v),
			fmt.Sprintf("UPDATE t SET id = %d WHERE id = %d AND NOT EXISTS (SELECT FROM t WHERE id = %[1]d)", random.IntN(60), id),
			fmt.Sprintf("DELETE FROM t WHERE id = %d", id),
		}[random.IntN(6)]
	}
	subscribers := map[string]subscriber{}
	for _, protocol := range []string{"go", "websocket", "pgwire"} {
		subscribers[protocol] = liveProtocols[protocol](p, nodedb.Source{SQL: "LIVE SELECT id, v * 2 AS double FROM t WHERE v >= $1", Args: []any{"5"}, Limit: 7})
		for range 40 {
			c.do("BEGIN; " + write() + "; " + write() + "; " + []string{"COMMIT", "COMMIT", "ROLLBACK"}[random.IntN(3)])
		}
	}
	c.do("INSERT INTO t VALUES (1000, 9, 0)")
	want := liveResult{}
	for _, row := range c.rows("SELECT jsonb_build_object('id', id), jsonb_build_object('id', id, 'double', v * 2) FROM t WHERE v >= 5") {
		want[row[0]] = row[1]
	}
	for protocol, next := range subscribers {
		got := liveResult{}
		for got[`{"id": 1000}`] == "" {
			for _, e := range p.take(next, 1) {
				if err := got.apply(e); err != nil {
					p.t.Fatalf("%s, seed %d: %v", protocol, seed, err)
				}
			}
		}
		if !maps.Equal(got, want) {
			p.t.Errorf("%s, seed %d: got %v, want %v", protocol, seed, got, want)
		}
	}
}

func liveSelectAsStatement(p ports, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY)")
	c.want("BEGIN; LIVE SELECT * FROM t", "25001")
	c.do("ROLLBACK")
	c.want("LIVE SELECT * FROM t; SELECT 1", "0A000")
	c.want("LIVE SELECT * FROM t", "nodedb_live_1")
	c.want("/* second */ live SELECT * FROM t", "nodedb_live_2")
	c.do("UNLISTEN nodedb_live_1")
	c.do("INSERT INTO t VALUES (1)")
	for !strings.Contains(strings.Join(c.notifications, ""), "insert") {
		p.must(c.WaitForNotification(p.ctx))
	}
	if last := c.notifications[len(c.notifications)-1]; !strings.HasPrefix(last, "nodedb_live_2:") {
		p.t.Errorf("got %s after UNLISTEN", last)
	}
	p.awaitMetric(`nodedb_queue_length{queue="frontend_subscriptions"} 1`)
	c.do("DISCARD ALL")
	p.awaitMetric(noSubscriptions)

	// A native client that knows nothing of subscriptions gets notifications.
	conn := p.goConn()
	res, err := conn.Query(p.ctx, "LIVE SELECT * FROM t WHERE id = $1", 1)
	p.must(err)
	n, err := conn.Notification(p.ctx)
	var e nodedb.Event
	if p.must(errors.Join(err, json.Unmarshal([]byte(n.Payload), &e))); n.Channel != res.Rows[0][0] || string(e.Row) != `{"id": 1}` {
		p.t.Errorf("got %+v after %v", n, res.Rows)
	}
}

func subscribersNeverSeeHiddenRows(p ports, c *client) {
	reader := p.newUser(c, "sub_reader")
	c.do("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE CHANGE STREAM s ON t")
	c.do("GRANT SELECT ON t TO sub_reader; GRANT SELECT ON CHANGE STREAM s TO sub_reader")
	streams, lives := map[string]subscriber{}, map[string]subscriber{}
	for protocol, open := range streamProtocols {
		streams[protocol] = open(reader, nodedb.Source{Stream: "s"})
		p.catchUp(streams[protocol])
	}
	for protocol, open := range liveProtocols {
		lives[protocol] = open(reader, nodedb.Source{SQL: "LIVE SELECT * FROM t"})
		p.catchUp(lives[protocol])
	}
	c.do("ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY visible ON t USING (v <> 'secret')")
	c.do("INSERT INTO t VALUES (1, 'secret')")
	c.do("INSERT INTO t VALUES (2, 'open')")
	c.do("UPDATE t SET v = 'secret' WHERE id = 2")
	c.do("UPDATE t SET v = 'shown' WHERE id = 1")
	for protocol, next := range streams {
		p.wantEvents(protocol, p.take(next, 3), "insert{v:open,id:2} delete{v:open,id:2} insert{v:shown,id:1}")
	}
	for protocol, open := range liveProtocols {
		p.wantEnd(lives[protocol], "55000")
		lives[protocol] = open(reader, nodedb.Source{SQL: "LIVE SELECT * FROM t"})
		p.wantEvents(protocol, p.catchUp(lives[protocol]), "read{v:shown,id:1}")
	}

	// The subscriptions to the stream end although they are idle. The others meet a write first.
	c.do("REVOKE SELECT ON CHANGE STREAM s FROM sub_reader")
	for _, next := range streams {
		p.wantEnd(next, "42501")
	}
	c.do("REVOKE SELECT ON t FROM sub_reader")
	c.do("INSERT INTO t VALUES (3, 'late')")
	for _, next := range lives {
		p.wantEnd(next, "42501")
	}
}

func subscriptionsEndWithTheirLogin(p ports, c *client) {
	reader := p.newUser(c, "sub_leaver")
	c.do("CREATE TOPIC t; GRANT SELECT ON t TO sub_leaver")
	subscribers := []subscriber{reader.overGo(nodedb.Source{Topic: "t"}), reader.overWebSocket(nodedb.Source{Topic: "t"}), reader.overSSE(nodedb.Source{Topic: "t"})}
	for _, next := range subscribers {
		p.catchUp(next)
	}
	c.do("DENY USER sub_leaver")
	c.do("PUBLISH TO t 'late'")
	for _, next := range subscribers {
		p.wantEnd(next, "57P01")
	}
}

// The backlog is larger than the buffers of a socket, so the clients that do not read block their writers.
func slowAndVanishedSubscribers(p ports, c *client) {
	const messages = 100
	c.do("CREATE TOPIC t")
	source := nodedb.Source{Topic: "t"}
	slow := p.overSSE(source)
	vanishing, unsubscribing := p.dialSocket(), p.dialSocket()
	p.must(vanishing.call("subscribe", map[string]any{"topic": "t"}).err())
	p.must(unsubscribing.call("subscribe", map[string]any{"topic": "t"}).err())
	silent := p.request("GET", "topics/t/events", "")
	c.do(fmt.Sprintf("INSERT INTO t (payload) SELECT n || repeat(' ', 60000) FROM generate_series(1, %d) n", messages))
	want := summarize(p.take(p.overGo(source), messages))

	p.awaitMetric(`nodedb_queue_length{queue="frontend_subscriptions"} 5`)
	vanishing.ws.CloseNow()
	silent.Body.Close()
	p.must(unsubscribing.call("unsubscribe", map[string]any{"subscription": 1}).err())
	p.awaitMetric(`nodedb_queue_length{queue="frontend_subscriptions"} 2`)
	p.wantEvents("slow client", p.take(slow, messages), want)
}

func subscriptionsRejectBadInput(p ports, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t; CREATE TOPIC news")
	c.do("CREATE CONSUMER GROUP g ON s")
	for _, bad := range []struct {
		source nodedb.Source
		want   string
	}{
		{nodedb.Source{}, "22023"},
		{nodedb.Source{Stream: "s", Topic: "news"}, "22023"},
		{nodedb.Source{Stream: "s", After: "yesterday"}, "22023"},
		{nodedb.Source{Stream: "s", After: "a\x00"}, "22021"},
		{nodedb.Source{Stream: "s", Limit: -1}, "22023"},
		{nodedb.Source{Stream: "s", Group: "g", After: "now"}, "22023"},
		{nodedb.Source{Stream: "s", Group: `g"; DROP TABLE t; --`}, "42704"},
		{nodedb.Source{Stream: strings.Repeat("s", 64)}, "42622"},
		{nodedb.Source{Topic: "news", Snapshot: true}, "22023"},
		{nodedb.Source{Topic: `news"; DROP TABLE t; --`}, "42P01"},
		{nodedb.Source{SQL: "DELETE FROM t"}, "22023"},
		{nodedb.Source{SQL: "LIVE SELECT * FROM t; DROP TABLE t"}, "0A000"},
		{nodedb.Source{SQL: "LIVE SELECT nothing FROM t"}, "42703"},
		{nodedb.Source{SQL: "LIVE SELECT * FROM t" + strings.Repeat(" ", 1<<16)}, "54000"},
	} {
		for _, open := range []func(ports, nodedb.Source) subscriber{ports.overGo, ports.overWebSocket} {
			if _, err := open(p, bad.source)(); stateOf(err) != bad.want {
				p.t.Errorf("%.200s: got %v, want %s", fmt.Sprintf("%+v", bad.source), err, bad.want)
			}
		}
	}
	for _, bad := range [][4]string{
		{"POST", "streams/s/poll", `{"wait": "1h"}`, "22023"},
		{"POST", "streams/s/poll", `{"afterr": "now"}`, "08P01"},
		{"POST", "streams/s/commit", `{"group": "g"}`, "08P01"},
		{"POST", "streams/s/commit", `{"group": "g", "receipt": "forged"}`, "22023"},
		{"POST", "topics/news/publish", `{}`, "08P01"},
		{"GET", "streams/s/events?group=g", "", "0A000"},
		{"GET", "streams/s/events?snapshot=maybe", "", "08P01"},
		{"GET", "streams/s/events?after=%ff", "", "22021"},
	} {
		if r := p.readReply(p.request(bad[0], bad[1], bad[2])); r.SQLState != bad[3] {
			p.t.Errorf("%s: got %v", bad, r.err())
		}
	}
	socket := p.dialSocket()
	socket.call("subscribe", map[string]any{"stream": "s"})
	for id, want := range map[int]string{1: "55000", 2: "42704"} {
		if err := socket.call("ack", map[string]any{"subscription": id}).err(); stateOf(err) != want {
			p.t.Errorf("ack of subscription %d: got %v, want %s", id, err, want)
		}
	}
	p.must(socket.call("unsubscribe", map[string]any{"subscription": 1}).err())
	c.want("SELECT count(*) FROM t", "0")
	p.awaitMetric(noSubscriptions)
	p.awaitMetric(`nodedb_queue_length{queue="frontend_subscription_bytes"} 0`)
}

func subscriptionsDrainAtShutdown(p ports, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t")
	source := nodedb.Source{Stream: "s"}
	subscribers := []subscriber{p.overGo(source), p.overWebSocket(source), p.overSSE(source), p.overNotifications(nodedb.Source{SQL: "LIVE SELECT * FROM t"})}
	poll := p.overPolls(source)
	for _, next := range append(subscribers, poll) {
		p.catchUp(next)
	}
	stopped := make(chan error, 1)
	go func() {
		// The poll below has begun once its session is visible.
		for c.ask("SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'POST %/poll'") == "0" {
		}
		c.ask("SELECT * FROM CHANGES('s')") // ends after the poll's own read, which began earlier
		stopped <- p.db.Stop(p.ctx)
	}()
	if b, err := poll(); err != nil || b.Position == "" {
		p.t.Errorf("a waiting poll: got %+v and %v, want an empty batch with a position", b, err)
	}
	for _, next := range subscribers {
		p.wantEnd(next, "57P01")
	}
	p.must(<-stopped)
}
