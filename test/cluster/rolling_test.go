package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/testkit/length"
)

// The clients of a rolling restart. Half of them only read.
const (
	rollers    = 16
	rollerRows = 8 // rows per client, which no other client writes
)

// roller is one client. It knows the exact values of its rows, because each of its writes has a
// definite outcome.
type roller struct {
	id   int
	conn *pgx.Conn
	// values holds the acknowledged values of its rows.
	values   [rollerRows]int
	inserted int
	turn     int
	steps    []timed // timings of the current load phase
}

// timed records when a client's step began and how long it took.
type timed struct {
	begin time.Time
	took  time.Duration
}

// step runs one autocommit statement or one transaction block. Even-numbered clients only read.
func (r *roller) step(ctx context.Context) error {
	r.turn++
	slot := r.turn / len(rollerSteps) % rollerRows
	step := rollerSteps[r.turn%len(rollerSteps)]
	if r.id%2 == 0 {
		step = rollerSteps[r.turn%2]
	}
	begin := time.Now()
	err := step(r, ctx, slot)
	r.steps = append(r.steps, timed{begin, time.Since(begin)})
	return err
}

var rollerSteps = []func(r *roller, ctx context.Context, slot int) error{
	func(r *roller, ctx context.Context, slot int) error { return r.read(ctx, r.conn, slot) },
	(*roller).sum, (*roller).write, (*roller).insert, (*roller).writeTwo, (*roller).block,
}

// row is the key of one of the client's rows.
func (r *roller) row(slot int) int { return r.id*rollerRows + slot%rollerRows }

// read reads one row.
func (r *roller) read(ctx context.Context, q interface {
	QueryRow(context.Context, string, ...any) pgx.Row
}, slot int) error {
	var n int
	if err := q.QueryRow(ctx, `SELECT n FROM t WHERE id = $1`, r.row(slot)).Scan(&n); err != nil {
		return fmt.Errorf("read: %w", err)
	}
	if n != r.values[slot] {
		return fmt.Errorf("row %d: %d, want %d", r.row(slot), n, r.values[slot])
	}
	return nil
}

// sum reads all rows of the client, which span many shards.
func (r *roller) sum(ctx context.Context, _ int) error {
	var n, want int
	if err := r.conn.QueryRow(ctx, `SELECT sum(n) FROM t WHERE id BETWEEN $1 AND $2`, r.row(0), r.row(rollerRows-1)).Scan(&n); err != nil {
		return fmt.Errorf("sum: %w", err)
	}
	for _, v := range r.values {
		want += v
	}
	if n != want {
		return fmt.Errorf("rows from %d on: a sum of %d, want %d", r.row(0), n, want)
	}
	return nil
}

// write increments one row.
func (r *roller) write(ctx context.Context, slot int) error {
	var n int
	if err := r.conn.QueryRow(ctx, `UPDATE t SET n = n + 1 WHERE id = $1 RETURNING n`, r.row(slot)).Scan(&n); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	if r.values[slot]++; n != r.values[slot] {
		return fmt.Errorf("row %d was set to %d, want %d", r.row(slot), n, r.values[slot])
	}
	return nil
}

// insert adds a row.
func (r *roller) insert(ctx context.Context, _ int) error {
	if _, err := r.conn.Exec(ctx, `INSERT INTO log VALUES ($1, $2)`, r.id, r.inserted+1); err != nil {
		return fmt.Errorf("insert: %w", err)
	}
	r.inserted++
	return nil
}

const moveTwo = `UPDATE t SET n = n + 1 WHERE id IN ($1, $2)`

// writeTwo increments two rows, which are usually on different shards.
func (r *roller) writeTwo(ctx context.Context, slot int) error {
	if _, err := r.conn.Exec(ctx, moveTwo, r.row(slot), r.row(slot+1)); err != nil {
		return fmt.Errorf("write of two rows: %w", err)
	}
	r.moved(slot)
	return nil
}

// moved records that two rows were incremented.
func (r *roller) moved(slot int) {
	r.values[slot]++
	r.values[(slot+1)%rollerRows]++
}

// block reads a row and increments two rows in a transaction. No other client uses these rows, so
// it should never need a retry.
func (r *roller) block(ctx context.Context, slot int) error {
	err := pgx.BeginFunc(ctx, r.conn, func(tx pgx.Tx) error {
		if err := r.read(ctx, tx, slot); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, moveTwo, r.row(slot), r.row(slot+1))
		return err
	})
	if err != nil {
		return fmt.Errorf("block: %w", err)
	}
	r.moved(slot)
	return nil
}

// run executes one step per interval until stop is closed. Clients are staggered, and a client that
// falls behind catches up.
func (r *roller) run(ctx context.Context, stop <-chan struct{}, interval time.Duration) error {
	next := time.Now().Add(interval * time.Duration(r.id) / rollers)
	for {
		next = next.Add(interval)
		select {
		case <-stop:
			return nil
		case <-time.After(time.Until(next)):
		}
		if err := r.step(ctx); err != nil {
			return fmt.Errorf("client %d: %w", r.id, err)
		}
	}
}

// drive runs all clients until during returns, and returns the timings of their steps.
func drive(ctx context.Context, t *testing.T, all []*roller, interval time.Duration, during func()) (steps []timed) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for _, r := range all {
		r.steps = nil
		wg.Go(func() {
			if err := r.run(ctx, stop, interval); err != nil {
				t.Error(err)
			}
		})
	}
	during()
	close(stop)
	wg.Wait()
	for _, r := range all {
		steps = append(steps, r.steps...)
	}
	return steps
}

// formatLatencies formats the number of steps and their p50, p99, p99.9 and maximum latency.
func formatLatencies(steps []timed) string {
	if len(steps) == 0 {
		return "no steps"
	}
	slices.SortFunc(steps, func(a, b timed) int { return cmp.Compare(a.took, b.took) })
	at := func(share float64) time.Duration {
		return steps[int(share*float64(len(steps)-1))].took.Round(100 * time.Microsecond)
	}
	return fmt.Sprintf("%d steps, p50 %v, p99 %v, p99.9 %v, the longest %v", len(steps), at(0.5), at(0.99), at(0.999), at(1))
}

// restart records one restart of a process.
type restart struct {
	name                  string
	begin, stopped, ready time.Time
}

// restartAll restarts every process except the frontends, one at a time, for the given number of
// rounds. The restarts are spread evenly over span.
func restartAll(ctx context.Context, c *Cluster, rounds int, span time.Duration) (done []restart) {
	ps := slices.Concat(c.Of(Storage), c.Of(Gateway), c.Of(Membership))
	begin, n := time.Now(), rounds*len(ps)
	for i := range n {
		r := restart{name: ps[i%len(ps)].Name, begin: time.Now()}
		ps[i%len(ps)].Stop()
		r.stopped = time.Now()
		ps[i%len(ps)].Start()
		r.ready = time.Now()
		done = append(done, r)
		work(ctx, time.Until(begin.Add(span*time.Duration(i+1)/time.Duration(n))))
	}
	return done
}

// A graceful rolling restart fails no statement and no short transaction, and no client loses its
// connection. The test logs latencies but does not check them.
func TestRollingRestartFailsNothing(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	rounds, span := length.Of(1, 3, 3), length.Of(5*time.Second, 30*time.Second, 5*time.Minute)
	c := Start(t, Config{Members: 3, Gateways: 2, Shards: 8})
	ctx := t.Context()
	var all []*roller
	for i := range rollers {
		conn, err := pgx.Connect(ctx, c.DSN())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(context.Background())
		all = append(all, &roller{id: i, conn: conn})
	}
	for _, sql := range []string{
		`CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL)`,
		`CREATE TABLE log (client int, turn int, PRIMARY KEY (client, turn))`,
		fmt.Sprintf(`INSERT INTO t SELECT g, 0 FROM generate_series(0, %d) g`, rollers*rollerRows-1),
	} {
		if _, err := all[0].conn.Exec(ctx, sql); err != nil {
			t.Fatal(err)
		}
	}
	const measure = 2 * time.Second
	full := float64(len(drive(ctx, t, all, 0, func() { work(ctx, measure) }))) / measure.Seconds()
	half := time.Duration(rollers / (full / 2) * float64(time.Second))
	t.Logf("full load: %.0f steps a second; one each %v and client is half of that", full, half.Round(time.Microsecond))
	t.Logf("steady: %s", formatLatencies(drive(ctx, t, all, half, func() { work(ctx, span/5) })))
	if t.Failed() {
		t.Fatal("failures although nothing was restarted")
	}
	var done []restart
	steps := drive(ctx, t, all, half, func() { done = restartAll(ctx, c, rounds, span) })
	for _, r := range done {
		meanwhile := slices.DeleteFunc(slices.Clone(steps), func(s timed) bool {
			return s.begin.After(r.ready) || s.begin.Add(s.took).Before(r.begin)
		})
		t.Logf("%s: stopped in %v, ready after %v; meanwhile %s", r.name, r.stopped.Sub(r.begin).Round(time.Millisecond),
			r.ready.Sub(r.begin).Round(time.Millisecond), formatLatencies(meanwhile))
	}
	t.Logf("restarting: %s", formatLatencies(steps))
	for _, r := range all {
		if err := r.verify(ctx); err != nil {
			t.Error(err)
		}
	}
}

// verify compares the stored rows with the acknowledged writes.
func (r *roller) verify(ctx context.Context) error {
	for slot := range rollerRows {
		if err := r.read(ctx, r.conn, slot); err != nil {
			return fmt.Errorf("at the end: %w", err)
		}
	}
	var n int
	if err := r.conn.QueryRow(ctx, `SELECT count(*) FROM log WHERE client = $1`, r.id).Scan(&n); err != nil || n != r.inserted {
		return fmt.Errorf("at the end: %d rows of client %d were inserted, want %d: %w", n, r.id, r.inserted, err)
	}
	return nil
}

// work lets the clients run for d.
func work(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
