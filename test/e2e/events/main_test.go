package events

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

const waitTimeout = time.Minute

// open starts a database for one test and returns its DSN. Subtests can share it with connectToSchema.
func open(t *testing.T) string { return cluster.Open(t, embedded.Config{}).DSN() }

// client is a session together with the notices and notifications that it has received.
type client struct {
	*pgconn.PgConn
	t             *testing.T
	dsn           string
	notices       []string // the messages
	notifications []string // as channel:payload
}

func connect(t *testing.T, dsn string) *client {
	t.Helper()
	cfg, err := pgconn.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	c := &client{t: t, dsn: dsn}
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { c.notices = append(c.notices, n.Message) }
	cfg.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) {
		c.notifications = append(c.notifications, n.Channel+":"+n.Payload)
	}
	if c.PgConn, err = pgconn.ConnectConfig(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// connectToSchema returns a session whose search path is a schema that is named after the test. The
// first such session of a test creates the schema.
func connectToSchema(t *testing.T, dsn string) *client {
	t.Helper()
	name := t.Name()[strings.LastIndexByte(t.Name(), '/')+1:]
	c := connect(t, dsn)
	c.do(fmt.Sprintf(`CREATE SCHEMA IF NOT EXISTS %[1]q; GRANT ALL ON SCHEMA %[1]q TO PUBLIC; SET search_path = %[1]q`, name))
	c.notices = nil
	return c
}

// code returns an error's SQLSTATE.
func code(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return fmt.Sprint(err)
}

// query returns the values of a script's last result, separated by spaces.
func (c *client) query(sql string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), waitTimeout)
	defer cancel()
	results, err := c.Exec(ctx, sql).ReadAll()
	if err != nil || len(results) == 0 {
		return "", err
	}
	var values []string
	for _, row := range results[len(results)-1].Rows {
		for _, v := range row {
			values = append(values, string(v))
		}
	}
	return strings.TrimSpace(strings.Join(values, " ")), nil
}

// ask is like query, but returns the SQLSTATE in place of an error.
func (c *client) ask(sql string) string {
	got, err := c.query(sql)
	if err != nil {
		return code(err)
	}
	return got
}

// want checks the values of a script's last result, or its SQLSTATE.
func (c *client) want(sql, want string) {
	c.t.Helper()
	if got, err := c.query(sql); err == nil && got != want || err != nil && code(err) != want {
		c.t.Errorf("%s: got %q and error %v, want %q", sql, got, err, want)
	}
}

// do runs a script that must succeed.
func (c *client) do(sql string) {
	c.t.Helper()
	if _, err := c.query(sql); err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
}

// start runs a script in the background. The returned function waits for what ask would return.
func (c *client) start(sql string) (wait func() string) {
	done := make(chan string, 1)
	go func() { done <- c.ask(sql) }()
	return func() string { return <-done }
}

// await repeats a query until it returns want.
func (c *client) await(sql, want string) {
	c.t.Helper()
	for begin := time.Now(); c.ask(sql) != want; {
		if time.Since(begin) > waitTimeout {
			c.t.Fatalf("%s: got %q, want %q", sql, c.ask(sql), want)
		}
	}
}

// as returns a new session of the same database that has switched to a role, and has the same search
// path.
func (c *client) as(role string) *client {
	c.t.Helper()
	other := connect(c.t, c.dsn)
	other.do(fmt.Sprintf("SET search_path = %s; SET ROLE %q", c.ask("SHOW search_path"), role))
	return other
}

// rows returns the rows of a script's last result. The script must succeed. NULL becomes "".
func (c *client) rows(sql string) (rows [][]string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitTimeout)
	defer cancel()
	results, err := c.Exec(ctx, sql).ReadAll()
	if err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
	for _, row := range results[len(results)-1].Rows {
		values := make([]string, len(row))
		for i, v := range row {
			values[i] = string(v)
		}
		rows = append(rows, values)
	}
	return rows
}
