package isolation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// client is one session of a history test. It reconnects when its connection breaks.
type client struct {
	dsn   string
	c     *pgconn.PgConn
	plant *faultInjector
	rng   *rand.Rand
	// stats counts errors. It may be nil.
	stats *clientStats
	// stalled is called for a statement that has run for half of clientTimeout. It may be nil.
	stalled func(sql string, args []any)
}

// clientTimeout is how long a client waits for a statement before it closes the connection.
const clientTimeout = 30 * time.Second

// rows is a query result in text format.
type rows [][]string

// errNoRow is the value that num panics with. It ends the workload with a failure.
var errNoRow = errors.New("a read did not return a row that must exist")

// intAt returns a field as a number.
func (r rows) intAt(row, col int) int64 {
	if row >= len(r) {
		panic(errNoRow)
	}
	n, _ := strconv.ParseInt(r[row][col], 10, 64)
	return n
}

// The possible outcomes of a transaction whose client received an error.
var (
	errAborted = errors.New("aborted")
	errUnknown = errors.New("outcome unknown")
)

// execStatement executes a statement. It returns errAborted if neither the statement nor its transaction took
// effect, and errUnknown if the outcome is unknown. Any other error is unexpected.
func (c *client) execStatement(ctx context.Context, sql string, args ...any) (rows, int64, error) {
	if c.plant != nil {
		return c.plant.execWithFault(ctx, c, sql, args)
	}
	return c.sendStatement(ctx, sql, args)
}

func (c *client) sendStatement(ctx context.Context, sql string, args []any) (rows, int64, error) {
	if c.c == nil || c.c.IsClosed() {
		// A transaction cannot continue on a new connection.
		if sql == "COMMIT" {
			return nil, 0, errAborted
		}
		for {
			conn, err := pgconn.Connect(ctx, c.dsn)
			if err == nil {
				c.c = conn
				break
			}
			if ctx.Err() != nil {
				return nil, 0, errAborted
			}
			time.Sleep(5 * time.Millisecond) // the server is starting
		}
	}
	params := make([][]byte, len(args))
	for i := range args {
		params[i] = []byte(fmt.Sprint(args[i]))
	}
	// Ignore the cancellation of ctx, so that a statement started near the end of the test can
	// finish.
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), clientTimeout)
	defer cancel()
	if c.stalled != nil {
		defer time.AfterFunc(clientTimeout/2, func() { c.stalled(sql, args) }).Stop()
	}
	res := c.c.ExecParams(limit, sql, params, nil, nil, nil).Read()
	if err := res.Err; err != nil {
		c.stats.recordError(err, c.c.IsClosed())
		return nil, 0, classifyError(err)
	}
	out := make(rows, len(res.Rows))
	for i, r := range res.Rows {
		out[i] = make([]string, len(r))
		for j := range r {
			out[i][j] = string(r[j])
		}
	}
	return out, res.CommandTag.RowsAffected(), nil
}

func classifyError(err error) error {
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return errUnknown // the connection broke
	}
	switch pg.Code {
	case "40001", "40P01", "25P02", "57P03":
		return errAborted
	case "40003", "57P01":
		return errUnknown
	}
	return fmt.Errorf("%s: %s", pg.Code, pg.Message)
}

// inTransaction runs f in a transaction. Any error before COMMIT aborts the transaction.
func (c *client) inTransaction(ctx context.Context, level string, f func() error) error {
	if _, _, err := c.execStatement(ctx, "BEGIN ISOLATION LEVEL "+level); err != nil {
		return asAborted(err)
	}
	if err := f(); err != nil {
		if c.c != nil && !c.c.IsClosed() {
			c.sendStatement(ctx, "ROLLBACK", nil)
		}
		return asAborted(err)
	}
	_, _, err := c.execStatement(ctx, "COMMIT")
	return err
}

// asAborted converts the error of a transaction that has not reached COMMIT, whose outcome cannot be
// unknown.
func asAborted(err error) error {
	if errors.Is(err, errUnknown) {
		return errAborted
	}
	return err
}

func (c *client) close() {
	if c.c != nil {
		c.c.Close(context.Background())
	}
}

// faultInjector injects errors to show that the checkers detect them. An occasional read returns the result
// of the first identical read, or an occasional write is executed twice or skipped.
type faultInjector struct {
	stale, double, lose bool
	// weak makes the workload use weaker isolation than it needs.
	weak bool

	mu   sync.Mutex
	seen map[string]rows
}

const plantEvery = 8

func (p *faultInjector) execWithFault(ctx context.Context, c *client, sql string, args []any) (rows, int64, error) {
	read := strings.HasPrefix(sql, "SELECT")
	write := strings.HasPrefix(sql, "UPDATE") || strings.HasPrefix(sql, "INSERT")
	if p.lose && write && c.rng.IntN(plantEvery) == 0 {
		return nil, 1, nil
	}
	out, n, err := c.sendStatement(ctx, sql, args)
	if err != nil {
		return out, n, err
	}
	switch {
	case p.stale && read:
		key := fmt.Sprint(sql, args)
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.seen == nil {
			p.seen = map[string]rows{}
		}
		if old, ok := p.seen[key]; !ok {
			p.seen[key] = out
		} else if c.rng.IntN(plantEvery) == 0 {
			return old, n, nil
		}
	case p.double && write && c.rng.IntN(plantEvery) == 0:
		if _, _, err := c.sendStatement(ctx, sql, args); err != nil {
			return nil, 0, err
		}
	}
	return out, n, err
}
