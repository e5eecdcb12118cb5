package keyspaces

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/redis/go-redis/v9"

	"nodedb.internal/embedded"
)

// waitTimeout is the timeout for an operation that hangs.
const waitTimeout = 2 * time.Minute

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// node is a database with both the PostgreSQL and the Redis listener.
type node struct{ *embedded.DB }

func start(t *testing.T) node {
	t.Helper()
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Password: "sesame", Shards: 3, Metrics: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Stop(context.Background()) })
	return node{db}
}

// session is a SQL connection.
type session struct {
	t    *testing.T
	conn *pgconn.PgConn
}

func (n node) sql(t *testing.T) session {
	t.Helper()
	conn, err := pgconn.Connect(bounded(t), n.DSN()+"?timezone=UTC")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return session{t, conn}
}

// ask returns the rows of the last statement, its command tag if it is not a query, or the SQLSTATE
// of an error.
func (s session) ask(text string) (answer string, failed *pgconn.PgError) {
	results, err := s.conn.Exec(bounded(s.t), text).ReadAll()
	if errors.As(err, &failed) {
		return failed.Code, failed
	} else if err != nil {
		return err.Error(), nil
	}
	last := results[len(results)-1]
	if len(last.Rows) == 0 && !last.CommandTag.Select() {
		return last.CommandTag.String(), nil
	}
	var rows []string
	for _, row := range last.Rows {
		var cells []string
		for _, c := range row {
			cells = append(cells, string(c))
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	return strings.Join(rows, "; "), nil
}

func (s session) do(statements ...string) (answer string) {
	s.t.Helper()
	for _, text := range statements {
		var failed *pgconn.PgError
		if answer, failed = s.ask(text); failed != nil {
			s.t.Fatalf("%.200s: %v", text, failed)
		}
	}
	return answer
}

func (s session) want(text, want string) {
	s.t.Helper()
	if got, failed := s.ask(text); got != want {
		s.t.Errorf("%.300s\ngot  %.1000s (%v)\nwant %s", text, got, failed, want)
	}
}

// client is a Redis connection.
type client struct {
	t    *testing.T
	conn *redis.Conn
}

func (n node) redis(t *testing.T, keyspace string) client {
	t.Helper()
	pool := redis.NewClient(&redis.Options{
		Addr: n.Addr("resp"), Username: n.User(), Password: n.Password(), Protocol: 2, MaxRetries: -1,
		ReadTimeout: waitTimeout,
	})
	t.Cleanup(func() { pool.Close() })
	c := client{t, pool.Conn()}
	c.want("SELECT "+keyspace, "OK")
	return c
}

// ask returns the reply to a command whose arguments are separated by spaces.
func (c client) ask(command string) string {
	var args []any
	for a := range strings.SplitSeq(command, " ") {
		args = append(args, a)
	}
	cmd := redis.NewCmd(c.t.Context(), args...)
	if err := c.conn.Process(c.t.Context(), cmd); err != nil {
		return err.Error()
	}
	return fmt.Sprint(cmd.Val())
}

func (c client) do(commands ...string) {
	c.t.Helper()
	for _, command := range commands {
		if got := c.ask(command); slices.ContainsFunc([]string{"ERR", "WRONGTYPE", "NO"}, func(e string) bool { return strings.HasPrefix(got, e) }) {
			c.t.Fatalf("%q: %s", command, got)
		}
	}
}

func (c client) want(command, want string) {
	c.t.Helper()
	if got := c.ask(command); got != want {
		c.t.Errorf("%q\ngot  %.1000q\nwant %q", command, got, want)
	}
}

// null is what ask returns for a null reply.
const null = "redis: nil"

// later runs f in the background and returns a function that waits for its result. f is bounded by
// the timeout of its session or client.
func later(f func() string) func() string {
	result := make(chan string, 1)
	go func() { result <- f() }()
	return func() string { return <-result }
}

var lockWaits = regexp.MustCompile(`(?m)^\w*lock_waits_total.*`)

// startBlocked is like later, but returns only once f is waiting for a lock.
func (n node) startBlocked(t *testing.T, f func() string) func() string {
	t.Helper()
	waits := func() string {
		r, err := (&http.Client{Timeout: waitTimeout}).Get("http://" + n.MetricsAddr() + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		text, _ := io.ReadAll(r.Body)
		return strings.Join(lockWaits.FindAllString(string(text), -1), "\n")
	}
	before, ended := waits(), make(chan struct{})
	result := later(func() string { defer close(ended); return f() })
	for late, tick := time.After(waitTimeout), time.Tick(5*time.Millisecond); waits() == before; {
		select {
		case <-ended:
			if waits() == before {
				t.Fatalf("got %s without a wait", result())
			}
		case <-late:
			t.Fatal("nothing waits for a lock")
		case <-tick:
		}
	}
	return result
}

// fill adds keys of all types to a keyspace, including edge cases that are hard to preserve.
func fill(c client) {
	c.t.Helper()
	c.do(
		"SET s hello", "SET  empty-key", "SET empty ", "SET \xff\x00 \x00\x01", `SET \x61 looks-coded`, "SET soon 1 PXAT 4102444800123",
		"RPUSH l b a b \xfe", "SADD set y x 10", "HSET h f v \x00 \xff", "ZADD z 0.1 a -inf low inf high 1e300 big",
		"XADD x 1-1 f v f w", "XADD x 2-0 \xff 2", "XADD x 3-0 g 3", "XGROUP CREATE x readers 0", "XGROUP CREATE x idle $",
		"XREADGROUP GROUP readers ada COUNT 2 STREAMS x >", "XGROUP CREATECONSUMER x readers bob", "XDEL x 1-1",
		"XGROUP CREATE bare g $ MKSTREAM",
	)
}

// wantSameKeys checks that two clients see the same data for the keys that fill adds.
func wantSameKeys(got, want client) {
	got.t.Helper()
	for _, command := range []string{
		"DBSIZE", "GET s", "GET ", "GET empty", "GET \xff\x00", `GET \x61`, "PEXPIRETIME soon", "PEXPIRETIME s", "LRANGE l 0 -1", "SORT set ALPHA",
		"HMGET h f \x00", "ZRANGE z 0 -1 WITHSCORES", "XINFO STREAM x FULL", "XINFO STREAM bare FULL",
	} {
		got.want(command, want.ask(command))
	}
}
