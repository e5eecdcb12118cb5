package activity

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const waitTimeout = time.Minute

// client is a session together with its received but unchecked notifications.
type client struct {
	*pgconn.PgConn
	t     *testing.T
	heard []string
	from  uint32 // PID of the last notification's sender
}

func connect(t *testing.T, dsn string) *client {
	t.Helper()
	cfg, err := pgconn.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	c := &client{t: t}
	cfg.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) {
		c.heard, c.from = append(c.heard, n.Channel+":"+n.Payload), n.PID
	}
	if c.PgConn, err = pgconn.ConnectConfig(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// code returns an error's SQLSTATE.
func code(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return fmt.Sprint(err)
}

// ask returns the values of a script's last result, or its SQLSTATE.
func (c *client) ask(sql string) string {
	results, err := c.Exec(c.t.Context(), sql).ReadAll()
	if err != nil {
		return code(err)
	}
	var values []string
	for _, row := range results[len(results)-1].Rows {
		for _, v := range row {
			values = append(values, string(v))
		}
	}
	return strings.TrimSpace(strings.Join(values, " "))
}

func (c *client) want(sql, want string) {
	c.t.Helper()
	if got := c.ask(sql); got != want {
		c.t.Errorf("%s: got %q, want %q", sql, got, want)
	}
}

func (c *client) do(sql string) {
	c.t.Helper()
	c.want(sql, "")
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

// wait waits for an asynchronous message from the server.
func (c *client) wait() error {
	ctx, cancel := context.WithTimeout(c.t.Context(), waitTimeout)
	defer cancel()
	return c.WaitForNotification(ctx)
}

// wantNotifications waits for the given notifications and checks that no others arrived.
func (c *client) wantNotifications(want string) {
	c.t.Helper()
	for len(c.heard) < len(strings.Fields(want)) {
		if err := c.wait(); err != nil {
			c.t.Fatalf("heard %q, want %q: %v", c.heard, want, err)
		}
	}
	if got := strings.Join(c.heard, " "); got != want {
		c.t.Errorf("heard %q, want %q", got, want)
	}
	c.heard = nil
}

// wantTermination waits until the server terminates the session with a message that contains words.
func (c *client) wantTermination(words string) {
	c.t.Helper()
	if err := c.wait(); code(err) != "57P01" || !strings.Contains(err.Error(), words) {
		c.t.Errorf("got %v, want 57P01 with %q", err, words)
	}
}

// withPID substitutes the session's PID into a statement.
func (c *client) withPID(sql string) string {
	return strings.ReplaceAll(sql, "PID", fmt.Sprint(c.PID()))
}
