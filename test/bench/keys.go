package main

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const customers = 100_000

// shopSchema has three orders per customer, stored far apart from each other.
var shopSchema = []string{
	`CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL, zip int NOT NULL)`,
	`CREATE TABLE products (id int PRIMARY KEY, name text NOT NULL)`,
	`CREATE TABLE orders (id int PRIMARY KEY, customer int NOT NULL, product int NOT NULL, placed int NOT NULL, total bigint, note text)`,
	`CREATE INDEX ON customers (zip)`,
	`CREATE INDEX ON orders (customer, placed)`,
	`CREATE INDEX ON orders (placed, id)`,
	`INSERT INTO customers SELECT g, 'customer ' || g, g % 20000 FROM generate_series(1, 100000) g`,
	`INSERT INTO products SELECT g, 'product ' || g FROM generate_series(1, 1000) g`,
	`INSERT INTO orders SELECT g, 1 + g * 37 % 100000, 1 + g % 997, g / 3, g % 500, 'order ' || g FROM generate_series(1, 300000) g`,
	`CREATE TABLE small (id int PRIMARY KEY, k int)`,
	`INSERT INTO small SELECT g, g % 100 FROM generate_series(1, 3000) g`,
}

// byKeys are statements that are fast only if the planner uses keys. $1 is a different number from
// 1 to customers in each execution. Statements with a parameter are prepared, and the others are
// sent as text each time.
var byKeys = map[string]string{
	"point":    `SELECT name FROM customers WHERE id = $1`,
	"by-index": `SELECT id, total FROM orders WHERE customer = $1`,
	"page":     `SELECT id, total FROM orders WHERE id > $1 ORDER BY id LIMIT 20`,

	"parent-children": `SELECT c.name, o.id, o.total FROM customers c JOIN orders o ON o.customer = c.id WHERE c.id = $1`,
	"left-join": `SELECT c.name, o.id, o.total FROM customers c LEFT JOIN orders o ON o.customer = c.id
		WHERE c.id IN ($1, $1 + 100, $1 + 2000)`,
	"join-by-indexes": `SELECT c.name, o.id, o.total FROM customers c JOIN orders o ON o.customer = c.id WHERE c.zip = $1 % 20000`,
	"in":              `SELECT id, total FROM orders WHERE customer IN (SELECT id FROM customers WHERE zip = $1 % 20000)`,
	"exists": `SELECT name FROM customers c WHERE zip = $1 % 20000
		AND EXISTS (SELECT 1 FROM orders o WHERE o.customer = c.id AND o.total > 100)`,
	"keyset-forward":  `SELECT id, total FROM orders WHERE (placed, id) > ($1, $1 * 3) ORDER BY placed, id LIMIT 20`,
	"keyset-backward": `SELECT id, total FROM orders WHERE (placed, id) < ($1, $1 * 3) ORDER BY placed DESC, id DESC LIMIT 20`,
	"min-max":         `SELECT min(placed), max(placed) FROM orders`,
	"group-limit":     `SELECT customer, count(*), max(total) FROM orders WHERE customer >= $1 GROUP BY customer ORDER BY customer LIMIT 20`,
	"three-way": `SELECT c.name, p.name, o.total FROM customers c JOIN orders o ON o.customer = c.id
		JOIN products p ON p.id = o.product WHERE c.id = $1`,
	"lateral": `SELECT c.name, o.id FROM customers c,
		LATERAL (SELECT id FROM orders WHERE customer = c.id ORDER BY placed DESC LIMIT 1) o WHERE c.zip = $1 % 20000`,
	"write-1-update-from": `UPDATE orders o SET total = total + c.zip FROM customers c WHERE o.customer = c.id AND c.id = $1`,
	"write-2-delete-in":   `DELETE FROM orders WHERE customer IN (SELECT id FROM customers WHERE id = $1)`,

	"quadratic-lateral": `SELECT count(*) FROM small a, small b JOIN LATERAL (VALUES (a.id)) s(x) ON b.id = s.x`,
	"quadratic-exists": `SELECT count(*) FROM small a
		WHERE EXISTS (SELECT 1 FROM small c WHERE c.k = a.k AND NOT EXISTS (SELECT 1 FROM small d WHERE d.id = a.id))`,
	"quadratic-on": `SELECT count(*) FROM small a
		LEFT JOIN small b ON a.id = b.id AND EXISTS (SELECT 1 FROM small c WHERE c.k = b.id) WHERE a.id < 3000`,
	"join-of-18": `SELECT count(*) FROM z6, z9, z4, z14, z17, z12, z10, z18, z11, z2, z13, z15, z3, z5, z16, z7, z1, z8
		WHERE z18.id = z2.next AND z15.id = z17.next AND z10.id = z7.next AND z14.id = z1.next AND z5.id = z10.next
		AND z13.id = z8.next AND z2.id = z3.next AND z1.id = z12.next AND z7.id = z6.next AND z8.id = z14.next
		AND z4.id = z13.next AND z11.id = z4.next AND z3.id = z16.next AND z6.id = z15.next AND z12.id = z9.next
		AND z16.id = z11.next AND z5.id = 5 AND z17.id = z18.next`,
}

// shop is a fixture with the same customers and orders in NodeDB and in PostgreSQL, and one client
// for each server.
type shop struct {
	fixture
	ours, reference *pgx.Conn
}

func init() {
	s := &shop{}
	s.start = s.open
	for name, sql := range byKeys {
		register(Benchmark{Name: "keys/" + name, Unit: "us", Reference: pgName, AtMost: 3, With: &s.fixture, Start: s.compareLatency(sql)})
	}
}

func (s *shop) open(o *owner) error {
	p, err := startPair(o.dir)
	if err != nil {
		return err
	}
	o.Cleanup(p.stop)
	if s.ours, err = fillShop(o, p.ours); err != nil {
		return err
	}
	if s.reference, err = fillShop(o, p.reference); err != nil {
		return err
	}
	for range 10 { // wait until the loaded data is compacted
		if share, _, err := idleCPU(p.ours.pid); err != nil || share < 0.05 {
			return err
		}
	}
	return nil
}

// fillShop loads the shop's schema and data into a server and returns a connection to it.
func fillShop(o *owner, s *server) (*pgx.Conn, error) {
	sql := slices.Clone(shopSchema)
	for i := 1; i <= 18; i++ {
		sql = append(sql, fmt.Sprintf(`CREATE TABLE z%d (id int PRIMARY KEY, next int)`, i),
			fmt.Sprintf(`INSERT INTO z%d SELECT i, i * %d %% 11 FROM generate_series(1, 10) i`, i, 1+i%10))
	}
	if err := s.runPsql(append(sql, `VACUUM`, `ANALYZE`)...); err != nil {
		return nil, err
	}
	arg := func(flag string) string { return s.args[slices.Index(s.args, flag)+1] }
	c, err := pgx.Connect(context.Background(), fmt.Sprintf(
		"host=%s port=%s user=%s dbname=%s password=bench sslmode=disable", arg("-h"), arg("-p"), arg("-U"), s.db))
	if err == nil {
		o.Cleanup(func() { c.Close(context.Background()) })
	}
	return c, err
}

// compareLatency compares the mean latency of a statement. The two servers alternate every few milliseconds,
// get the same parameters, and must return the same results.
func (s *shop) compareLatency(sql string) func(string) (Run, error) {
	next := 0
	round := func() (float64, float64, error) {
		var ours, reference time.Duration
		first := next
		for n := 1; ours+reference < 500*time.Millisecond; n = min(2*n, 128) {
			got, err := timeAnswers(s.ours, sql, next, n, &ours)
			if err != nil {
				return 0, 0, err
			}
			want, err := timeAnswers(s.reference, sql, next, n, &reference)
			if err != nil {
				return 0, 0, fmt.Errorf("%s: %w", pgName, err)
			}
			for i := range got {
				if !slices.Equal(got[i], want[i]) {
					return 0, 0, fmt.Errorf("got %q, %s has %q", got[i], pgName, want[i])
				}
			}
			next += n
		}
		n := float64(next - first)
		return float64(ours.Microseconds()) / n, float64(reference.Microseconds()) / n, nil
	}
	return func(string) (Run, error) { return Run{Round: round}, nil }
}

// timeAnswers runs a statement n times and adds the elapsed time to took. Each result consists of
// the rows and the command tag. The rows are sorted unless the statement has its own order and
// limit.
func timeAnswers(c *pgx.Conn, sql string, from, n int, took *time.Duration) (all [][]string, err error) {
	ctx := context.Background()
	prepared, err := c.Prepare(ctx, sql, sql)
	if err != nil {
		return nil, err
	}
	for i := from; i < from+n; i++ {
		params := [][]byte{fmt.Append(nil, 1+i*7919%customers)}
		var r *pgconn.Result
		began := time.Now()
		if len(prepared.ParamOIDs) > 0 {
			r = c.PgConn().ExecPrepared(ctx, prepared.Name, params, nil, nil).Read()
		} else {
			r = c.PgConn().ExecParams(ctx, sql, nil, nil, nil, nil).Read()
		}
		*took += time.Since(began)
		if r.Err != nil {
			return nil, r.Err
		}
		var rows []string
		for _, row := range r.Rows {
			rows = append(rows, string(bytes.Join(row, []byte("|"))))
		}
		if !strings.HasSuffix(sql, "LIMIT 20") {
			slices.Sort(rows)
		}
		all = append(all, append(rows, r.CommandTag.String()))
	}
	return all, nil
}
