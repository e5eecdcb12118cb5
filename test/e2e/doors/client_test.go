package doors

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nodedb.internal/client"
	"nodedb.internal/client/protocol"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/process"
)

func urlOf(addr string) string { return "nodedb://nodedb:" + password + "@" + addr + "/nodedb" }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, url string, statements ...string) *client.Pool {
	t.Helper()
	p, err := client.Open(url)
	check(t, err)
	t.Cleanup(p.Close)
	for _, text := range statements {
		one(t, p, text)
	}
	return p
}

// one executes a statement and returns the first value of its result.
func one(t *testing.T, p *client.Pool, text string, args ...any) any {
	t.Helper()
	res, err := p.Execute(bounded(t), text, args...)
	if check(t, err); len(res.Rows) == 0 {
		return nil
	}
	return res.Rows[0][0]
}

func TestClient(t *testing.T) {
	t.Parallel()
	s := start(t, setup{flags: []string{"--native-max-message=1MiB"}})
	for name, test := range map[string]func(*testing.T, string){
		"values": values, "documents": documents, "conflicts": conflicts, "lost answers": lostAnswers,
		"contexts": contexts, "statements": statements, "database/sql": databaseSQL, "canceled write": canceledWrite,
	} {
		t.Run(name, func(t *testing.T) { test(t, s.addr("native")) })
	}
}

func values(t *testing.T, addr string) {
	p := open(t, urlOf(addr)+"?tls=on&timezone=Asia/Kolkata", "CREATE TYPE side AS ENUM ('in', 'out')")
	long := strings.Repeat("ü", 200_000)
	for _, c := range []struct {
		typ       string
		arg, want any
	}{
		{"int2", uint8(7), int64(7)}, {"int8", int64(math.MinInt64), int64(math.MinInt64)}, {"int", (*int)(nil), nil},
		{"float8", math.Inf(1), math.Inf(1)}, {"numeric", 0.1, "0.1"}, {"bool", true, true}, {"text", long, long},
		{"bytea", []byte{0, 255}, []byte{0, 255}}, {"bytea", []byte{}, []byte{}}, {"bytea", []byte(nil), nil},
		{"text[]", []string{"a,b", ""}, `{"a,b",""}`}, {"int[]", "[0:0]={1}", "[0:0]={1}"}, {"side[]", []string{"out"}, "{out}"},
		{"jsonb", map[string]int{"a": 1}, `{"a": 1}`}, {"jsonb", json.RawMessage("[]"), "[]"},
		{"date", "infinity", "infinity"}, {"date", "2020-02-03", time.Date(2020, 2, 3, 0, 0, 0, 0, time.UTC)},
	} {
		if got := one(t, p, "SELECT $1::"+c.typ, c.arg); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %#.40v, want %#.40v", c.typ, got, c.want)
		}
	}
	now := time.Now().Truncate(time.Microsecond)
	if got, _ := one(t, p, "SELECT $1::timestamptz", now).(time.Time); !got.Equal(now) || got.Format("-0700") != "+0530" {
		t.Errorf("got %v, want %v", got, now)
	}
	if _, err := p.Query(bounded(t), "SELECT $1", strings.Repeat(long, 3)); sqlStateOf(err) != "54000" {
		t.Errorf("a request that is too long: %v", err)
	}
	if err := open(t, urlOf(addr)+"?tls=verify").Ping(bounded(t)); err == nil || client.SafeToRetry(err) {
		t.Errorf("a certificate that nobody has signed: %v", err)
	}
}

func documents(t *testing.T, addr string) {
	type user struct {
		Age int `json:"age"`
	}
	p, ctx := open(t, urlOf(addr), "CREATE COLLECTION users", "CREATE COLLECTION cache TYPE KEY_VALUE (key text PRIMARY KEY, value text)"), bounded(t)
	check(t, p.Put(ctx, "users", "ada", user{36}))
	var u user
	etag, err := p.Get(ctx, "users", "ada", &u)
	check(t, err)
	check(t, p.Patch(ctx, "users", "ada", user{u.Age + 1}, etag))
	_, err = p.Batch(ctx, client.Operation{Op: protocol.Put, Collection: "users", Key: []string{"bob"}, Document: "{}"},
		client.Operation{Op: protocol.Delete, Collection: "users", Key: []string{"ada"}, IfMatch: []string{etag}})
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != "precondition_failed" || e.Context != "operation 2 of the batch" {
		t.Errorf("got %#v", err)
	}
	page, err := p.Do(ctx, client.Operation{Op: protocol.List, Collection: "users"})
	if err != nil || len(page.Documents) != 1 || !strings.Contains(page.Documents[0].JSON, "37") {
		t.Errorf("got %+v, %v", page, err)
	}
	check(t, p.Put(ctx, "cache", "k", map[string]string{"value": "v"}))
	check(t, p.Delete(ctx, "cache", "k"))
	if _, err := p.Get(ctx, "cache", "k", &u); err != client.ErrNotFound {
		t.Errorf("got %v", err)
	}
}

// The first attempt hits a conflict, and the second loses its session.
func conflicts(t *testing.T, addr string) {
	p, ctx := open(t, urlOf(addr), "CREATE TABLE counter (id int PRIMARY KEY, n int)", "INSERT INTO counter VALUES (1, 0)"), bounded(t)
	tries := 0
	check(t, p.Transact(ctx, client.TxOptions{Isolation: "repeatable read"}, func(c *client.Conn) error {
		res, err := c.Query(ctx, "SELECT n FROM counter")
		check(t, err)
		switch tries++; tries {
		case 1:
			one(t, p, "UPDATE counter SET n = 10")
		case 2:
			one(t, p, "SELECT pg_terminate_backend($1, 60000)", c.PID())
		}
		_, err = c.Query(ctx, "UPDATE counter SET n = $1 + 1", res.Rows[0][0])
		return err
	}))
	if n := one(t, p, "SELECT n FROM counter"); n != int64(11) || tries != 3 {
		t.Errorf("got %v after %d tries", n, tries)
	}
	if _, err := p.Query(ctx, "BEGIN"); err == nil {
		t.Error("a pool has begun a transaction that nobody can end")
	}
	if p.Transact(ctx, client.TxOptions{}, func(c *client.Conn) error { return c.Rollback(ctx) }) == nil {
		t.Error("a transaction that was rolled back reported success")
	}
	err := p.Transact(ctx, client.TxOptions{}, func(c *client.Conn) error {
		_, err := c.Query(ctx, "UPDATE counter SET n = n + 1; COMMIT")
		return errors.Join(err, &client.Error{SQLState: "40001", Retry: protocol.RetryTransaction})
	})
	if n := one(t, p, "SELECT n FROM counter"); n != int64(12) || sqlStateOf(err) != "40001" {
		t.Errorf("a function that commits and then fails: got %v, %v", n, err)
	}
}

func lostAnswers(t *testing.T, addr string) {
	network, ctx := newRelay(t, addr), bounded(t)
	p := open(t, urlOf(network.addr), "CREATE TABLE lost (id serial PRIMARY KEY)")
	err := p.Transact(ctx, client.TxOptions{}, func(c *client.Conn) error {
		defer network.drop.Store(true)
		_, err := c.Query(ctx, "INSERT INTO lost DEFAULT VALUES")
		return err
	})
	unknown := func(err error, want int64) {
		t.Helper()
		e, ok := errors.AsType[*client.Error](err)
		if n := one(t, p, "SELECT count(*) FROM lost"); !ok || e.Retry != protocol.RetryUnknown || n != want {
			t.Errorf("got %#v and %v rows", err, n)
		}
	}
	unknown(err, 1)
	err = p.With(ctx, func(c *client.Conn) error {
		network.drop.Store(true)
		_, err := c.Query(ctx, "INSERT INTO lost DEFAULT VALUES")
		return err
	})
	unknown(err, 2)
	network.drop.Store(true)
	_, err = p.Get(ctx, "lost", "1", new(any)) // a read is retried
	check(t, err)
	// A write is also retried if the server reports that it did not start.
	direct := open(t, urlOf(addr))
	one(t, p, "SELECT pg_terminate_backend($1, 60000)", one(t, direct, "SELECT pg_backend_pid()"))
	_, err = direct.Query(ctx, "INSERT INTO lost DEFAULT VALUES")
	check(t, err)
}

func contexts(t *testing.T, addr string) {
	p, ctx := open(t, urlOf(addr)+"?max_conns=2"), bounded(t)
	soon := func() context.Context {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
		t.Cleanup(cancel)
		return ctx
	}
	check(t, p.With(ctx, func(c *client.Conn) error {
		_, err := c.Query(ctx, "LISTEN news")
		check(t, err)
		if _, err := c.Notification(soon()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		one(t, p, "NOTIFY news, 'hear'")
		if n, err := c.Notification(ctx); err != nil || n.Channel != "news" || n.Payload != "hear" {
			t.Errorf("got %+v, %v", n, err)
		}
		return nil
	}))
	for range 3 { // more than the pool has connections
		if _, err := p.Query(soon(), "SELECT pg_sleep(3600)"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	}
	check(t, p.Ping(ctx))
}

// A write whose context ends while it waits for a lock must not commit when the lock is released.
func canceledWrite(t *testing.T, addr string) {
	p := open(t, urlOf(addr), "CREATE TABLE late (id int PRIMARY KEY, n int)", "INSERT INTO late VALUES (1, 0)")
	const update = "UPDATE late SET n = 1"
	running := func() bool {
		return one(t, p, "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query = $1", update) != int64(0)
	}
	check(t, p.With(bounded(t), func(holder *client.Conn) error {
		check(t, holder.Begin(bounded(t), client.TxOptions{}))
		_, err := holder.Query(bounded(t), "UPDATE late SET n = 0")
		check(t, err)
		ctx, cancel := context.WithCancel(bounded(t))
		defer cancel()
		failed := make(chan error, 1)
		go func() {
			_, err := p.Query(ctx, update)
			failed <- err
		}()
		for !running() {
			check(t, ctx.Err())
		}
		cancel()
		if err := <-failed; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the context's error", err)
		}
		return holder.Commit(bounded(t))
	}))
	for ctx := bounded(t); running(); {
		check(t, ctx.Err())
	}
	if n := one(t, p, "SELECT n FROM late"); n != int64(0) {
		t.Errorf("the canceled write committed: n = %v", n)
	}
}

func statements(t *testing.T, addr string) {
	p := open(t, urlOf(addr)+"?max_conns=1")
	for i := range int64(1200) {
		if got := one(t, p, fmt.Sprint("SELECT ", i%600)); got != i%600 {
			t.Fatalf("got %v, want %d", got, i%600)
		}
	}
	if n := one(t, p, "SELECT count(*) FROM pg_prepared_statements"); n != int64(512) {
		t.Errorf("%v are prepared", n)
	}
}

func databaseSQL(t *testing.T, addr string) {
	db, err := sql.Open("nodedb", urlOf(addr))
	check(t, err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE notes (id int PRIMARY KEY, body text, at timestamptz DEFAULT now())")
	check(t, err)
	insert, err := db.Prepare("INSERT INTO notes (id, body) VALUES ($1, $2)")
	check(t, err)
	res, err := insert.Exec(1, sql.NullString{})
	check(t, err)
	if n, _ := res.RowsAffected(); n != 1 {
		t.Errorf("%d rows are affected", n)
	}
	tx, err := db.BeginTx(bounded(t), &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true})
	check(t, err)
	if _, err := tx.Stmt(insert).Exec(2, "x"); sqlStateOf(err) != "25006" || sqlStateOf(tx.Commit()) != "25P02" {
		t.Errorf("got %v", err)
	}
	var body *string
	var at time.Time
	if err := db.QueryRow("SELECT body, at FROM notes WHERE id = $1", 1).Scan(&body, &at); err != nil || body != nil || at.IsZero() {
		t.Errorf("got %v, %v, %v", body, at, err)
	}
	var doc json.RawMessage
	var text string
	if err := db.QueryRow(`SELECT '[1]'::jsonb, '2'::json`).Scan(&doc, &text); err != nil || string(doc) != "[1]" || text != "2" {
		t.Errorf("got %s, %s, %v", doc, text, err)
	}
	rows, err := db.Query("DELETE FROM notes; VALUES (1), (2); SELECT 1 WHERE false; SELECT 3; SELECT 1/0")
	check(t, err)
	var got []int
	for more := true; more; more = rows.NextResultSet() {
		for n := 0; rows.Next(); got = append(got, n) {
			check(t, rows.Scan(&n))
		}
	}
	if !slices.Equal(got, []int{1, 2, 3}) || sqlStateOf(rows.Err()) != "22012" {
		t.Errorf("got %v, %v", got, rows.Err())
	}
}

// Two databases stand in for two frontends. Each write must be stored exactly once, in one of them.
func TestPoolOutlivesAFrontend(t *testing.T) {
	t.Parallel()
	with := setup{Options: process.Options{DataDir: t.TempDir()}, flags: []string{"--native-drain-timeout=2m"}}
	g := newGate() // keeps the port open so that another test cannot take it
	stopping := with
	stopping.build = func(env *process.Env) { env.Drain(lifecycle.DrainingControlPlane, "gate", g.hold(t)) }
	a, b, ctx := start(t, stopping), start(t, setup{}), bounded(t)
	for _, s := range []*server{a, b} {
		open(t, urlOf(s.addr("native")), "CREATE TABLE t (n int)")
	}
	p := open(t, urlOf(a.addr("native"))+"?also="+b.addr("native"))
	const writers, each = 16, 40
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			for i := range each {
				if i == each/2 {
					a.Shutdown()
				}
				if _, err := p.Execute(ctx, "INSERT INTO t VALUES ($1)", i); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	close(g.open)
	check(t, a.Wait())
	var rows int64
	for _, s := range []*server{start(t, with), b} {
		rows += one(t, open(t, urlOf(s.addr("native"))), "SELECT count(*) FROM t").(int64)
	}
	if rows != writers*each {
		t.Errorf("got %d rows, want %d", rows, writers*each)
	}
}
