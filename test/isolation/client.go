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

// client is a session of a history. It connects anew when its connection breaks.
type client struct {
	dsn   string
	c     *pgconn.PgConn
	plant *plant
	rng   *rand.Rand
	// figures count errors; may be nil.
	figures *figures
	// stalled is told of a statement that has taken half of givesUpAfter; may be nil.
	stalled func(sql string, args []any)
}

// givesUpAfter is how long a client waits for a statement before it gives up its connection.
const givesUpAfter = 30 * time.Second

// rows are a result, as text.
type rows [][]string

// errNoRow is what num panics with: the work ends, and has failed.
var errNoRow = errors.New("a read lacks a row that is there")

// num returns a field as a number.
func (r rows) num(row, col int) int64 {
	if row >= len(r) {
		panic(errNoRow)
	}
	n, _ := strconv.ParseInt(r[row][col], 10, 64)
	return n
}

// What became of a transaction whose client got an error.
var (
	errAborted = errors.New("aborted")
	errUnknown = errors.New("outcome unknown")
)

// do carries out a statement. The error is errAborted (nothing of it, nor of its
// transaction, is there), errUnknown, or one that should not be.
func (c *client) do(ctx context.Context, sql string, args ...any) (rows, int64, error) {
	if c.plant != nil {
		return c.plant.do(ctx, c, sql, args)
	}
	return c.send(ctx, sql, args)
}

func (c *client) send(ctx context.Context, sql string, args []any) (rows, int64, error) {
	if c.c == nil || c.c.IsClosed() {
		// A transaction of a broken connection does not go on in the next.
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
	// Not ctx: what was begun at the end of the run is finished.
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), givesUpAfter)
	defer cancel()
	if c.stalled != nil {
		defer time.AfterFunc(givesUpAfter/2, func() { c.stalled(sql, args) }).Stop()
	}
	res := c.c.ExecParams(limit, sql, params, nil, nil, nil).Read()
	if err := res.Err; err != nil {
		c.figures.failed(err, c.c.IsClosed())
		return nil, 0, classify(err)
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

func classify(err error) error {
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

// tx runs f in a transaction. An error before COMMIT aborts it, whatever it is.
func (c *client) tx(ctx context.Context, level string, f func() error) error {
	if _, _, err := c.do(ctx, "BEGIN ISOLATION LEVEL "+level); err != nil {
		return aborted(err)
	}
	if err := f(); err != nil {
		if c.c != nil && !c.c.IsClosed() {
			c.send(ctx, "ROLLBACK", nil)
		}
		return aborted(err)
	}
	_, _, err := c.do(ctx, "COMMIT")
	return err
}

// aborted is err for a transaction that has not come to its COMMIT.
func aborted(err error) error {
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

// plant makes a server look wrong, to show that checkers find it: one read in
// some returns what the same read returned first, or one write in some is carried
// out twice, or not at all.
type plant struct {
	stale, double, lose bool
	// weak has the workload ask for less isolation than it needs.
	weak bool

	mu   sync.Mutex
	seen map[string]rows
}

const plantEvery = 8

func (p *plant) do(ctx context.Context, c *client, sql string, args []any) (rows, int64, error) {
	read := strings.HasPrefix(sql, "SELECT")
	write := strings.HasPrefix(sql, "UPDATE") || strings.HasPrefix(sql, "INSERT")
	if p.lose && write && c.rng.IntN(plantEvery) == 0 {
		return nil, 1, nil
	}
	out, n, err := c.send(ctx, sql, args)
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
		if _, _, err := c.send(ctx, sql, args); err != nil {
			return nil, 0, err
		}
	}
	return out, n, err
}
