package isolation

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// conn is a session on one server. It runs one statement at a time.
type conn struct {
	c   *pgx.Conn
	pid uint32
	// done receives the result of the running statement.
	done chan answer
	busy bool
	step int
}

// answer is the result of a statement: rows or an SQLSTATE.
type answer struct {
	tag  string
	rows []string // sorted unless the statement orders them
	code string   // the error's SQLSTATE
	text string   // the error's message, which is not compared
}

func (a answer) String() string {
	if a.code != "" {
		return a.code + " (" + a.text + ")"
	}
	return strings.Join(append([]string{a.tag}, a.rows...), "; ")
}

func (a answer) sameAs(b answer) bool {
	if a.code != "" || b.code != "" {
		return a.code == b.code
	}
	return a.String() == b.String()
}

func dial(ctx context.Context, dsn string) (*conn, error) {
	c, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return nil, err
	}
	return &conn{c: c, pid: c.PgConn().PID(), done: make(chan answer, 1)}, nil
}

// run executes a statement.
func (c *conn) run(ctx context.Context, sql string) answer {
	results, err := c.c.PgConn().Exec(ctx, sql).ReadAll()
	var a answer
	for _, r := range results {
		a.tag = r.CommandTag.String()
		for _, row := range r.Rows {
			fields := make([]string, len(row))
			for i, f := range row {
				fields[i] = string(f)
				if f == nil {
					fields[i] = "NULL"
				}
			}
			a.rows = append(a.rows, strings.Join(fields, "|"))
		}
	}
	if !strings.HasPrefix(sql, "SELECT") || !strings.Contains(sql, "ORDER BY") {
		sort.Strings(a.rows)
	}
	if err != nil {
		var pg *pgconn.PgError
		if errors.As(err, &pg) {
			a.code, a.text = pg.Code, pg.Message
		} else {
			a.code, a.text = "lost", err.Error()
		}
	}
	return a
}

// start executes a statement in the background.
func (c *conn) start(ctx context.Context, sql string, step int) {
	c.busy, c.step = true, step
	go func() { c.done <- c.run(ctx, sql) }()
}

// runAll runs statements that must succeed.
func (c *conn) runAll(ctx context.Context, statements []string) error {
	for _, sql := range statements {
		if a := c.run(ctx, sql); a.code != "" {
			return fmt.Errorf("%s: %s", sql, a)
		}
	}
	return nil
}
