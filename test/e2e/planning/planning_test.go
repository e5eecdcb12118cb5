// Package planning tests statistics, cached plans and EXPLAIN from a client's point of view.
package planning

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
)

type session struct {
	*testing.T
	conn *pgx.Conn
}

// ask executes a statement and returns the first column of its result, one row per line.
func (s session) ask(sql string, args ...any) string {
	s.Helper()
	rows, _ := s.conn.Query(s.Context(), sql, append([]any{pgx.QueryResultFormats{pgx.TextFormatCode}}, args...)...)
	lines, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (string, error) { return string(r.RawValues()[0]), nil })
	if err != nil {
		s.Fatalf("%s: %v", sql, err)
	}
	return strings.Join(lines, "\n")
}

func (s session) shows(sql, pattern string, args ...any) {
	s.Helper()
	if got := s.ask(sql, args...); !regexp.MustCompile("(?s)" + pattern).MatchString(got) {
		s.Errorf("%s %v:\n%s\nwant %s", sql, args, got, pattern)
	}
}

func TestPlanning(t *testing.T) {
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Shards: 4})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Stop(t.Context())
	conn, err := pgx.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	s := session{t, conn}
	s.ask(`CREATE TABLE orders (id int PRIMARY KEY, customer int, amount int)`)
	s.ask(`CREATE INDEX large ON orders (amount) WHERE amount > 90`)
	s.ask(`INSERT INTO orders SELECT i, i % 10, i % 100 FROM generate_series(1, 3000) i`)
	s.ask(`ANALYZE orders`)
	for name, test := range map[string]func(session){
		"analyze": analyze, "what was": whatWas, "other values": otherValues, "estimates": estimates, "just filled": justFilled,
	} {
		t.Run(name, func(t *testing.T) { test(session{t, conn}) })
	}
}

func analyze(s session) {
	const rows = `SELECT reltuples FROM pg_class WHERE relname = 'mixed'`
	s.ask(`CREATE TABLE mixed (n serial, a numeric, b char(80), c jsonb, d json, e int[], f uuid, g interval, h bytea, i float4, j bool)`)
	s.shows(rows, `^-1$`)
	s.ask(`INSERT INTO mixed SELECT i, i / 7.0, i, to_jsonb(repeat('x', i)), '1', ARRAY[i, NULL], gen_random_uuid(),
		i * interval '1 h', repeat('é', i)::bytea, 'NaN', NULL FROM generate_series(1, 600) i`)
	s.ask(`ANALYZE`)
	s.shows(rows, `^600$`)
	s.ask(`DELETE FROM mixed WHERE n > 590`)
	s.ask(`ALTER TABLE mixed DROP a, ADD k int DEFAULT 1`)
	s.ask(`VACUUM ANALYZE mixed (k)`)
	s.shows(rows, `^590$`)
	if _, err := s.conn.Exec(s.Context(), `ANALYZE mixed (a)`); err == nil || !strings.Contains(err.Error(), "42703") {
		s.Errorf("ANALYZE of a dropped column: %v", err)
	}
}

func whatWas(s session) {
	const some = ` SELECT id FROM orders WHERE customer = 3`
	s.shows(`EXPLAIN (COSTS OFF)`+some, `^scan\n`)
	s.shows(`EXPLAIN ANALYZE`+some, `\(actual time=[\d.]+ rows=300 loops=1\)\n.*\nExecution Time: [\d.]+ ms$`)
	s.shows(`EXPLAIN (ANALYZE, FORMAT JSON)`+some, `"Execution Time".*"Actual Loops": 1,.*"Actual Rows": 300,`)
	s.shows(`EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF, SUMMARY OFF)`+some, `^scan \(actual rows=300 loops=1\)\n[^E]*$`)
	s.shows(`EXPLAIN ANALYZE SELECT CASE WHEN random() > 2 THEN (SELECT sum(id) FROM orders) END`, `\(never executed\)`)
	s.ask(`BEGIN`)
	s.ask(`DELETE FROM orders WHERE id <= 100`)
	s.shows(`EXPLAIN ANALYZE INSERT INTO orders SELECT id + 5000 FROM orders`, `rows written: 2900\n`)
	s.ask(`ROLLBACK`)
}

// A cached plan that uses the partial index must not be reused for values outside that index,
// however the values are passed.
func otherValues(s session) {
	const count = `SELECT count(*) FROM orders WHERE amount = `
	s.ask(`PREPARE counted AS `+count+`$1 AND true`, pgx.QueryExecModeDescribeExec)
	for _, n := range []int{95, 96, 97, 5, 98, 90, 91, 0} {
		s.shows(count+`$1`, `^30$`, n)
		s.shows(fmt.Sprint(count, n), `^30$`, pgx.QueryExecModeSimpleProtocol)
		s.shows(fmt.Sprintf(`EXECUTE counted (%d)`, n), `^30$`)
		s.shows(`EXPLAIN ANALYZE SELECT id FROM orders WHERE amount = $1`, `rows=30 loops=1`, n)
	}
}

func estimates(s session) {
	s.shows(`EXPLAIN SELECT id FROM orders WHERE customer = $1`, `^scan  \(cost=[\d.]+ rows=300 width=\d+\)\n`, 3)
	s.shows(`EXPLAIN SELECT id FROM orders WHERE customer < 2`, `rows=600 `)
	s.shows(`EXPLAIN (FORMAT JSON) SELECT id FROM orders`, `"Plan Rows": 3000,.*"Total Cost"`)
	s.shows(`EXPLAIN SELECT id FROM orders WHERE amount = $1`, `index: large`, 95)
	s.shows(`EXPLAIN ANALYZE SELECT id FROM orders WHERE customer * 0 = 0`, `estimate: \d+ times too low`)
	s.shows(`EXPLAIN ANALYZE SELECT count(*) FROM orders`, `partial aggregates: count\(\*\)\nExecution`)
}

// On a slow machine, planning does not wait for the shards' statistics, so they may appear only in
// a later plan.
func justFilled(s session) {
	s.ask(`CREATE TABLE fresh (id int PRIMARY KEY)`)
	s.ask(`EXPLAIN SELECT * FROM fresh`)
	s.ask(`INSERT INTO fresh SELECT generate_series(1, 10000)`)
	about := regexp.MustCompile(`rows=(9|10)\d\d\d `)
	for deadline := time.Now().Add(time.Minute); ; <-time.After(10 * time.Millisecond) {
		plan := s.ask(`EXPLAIN SELECT * FROM fresh`)
		if about.MatchString(plan) {
			return
		}
		if time.Now().After(deadline) {
			s.Fatal(plan)
		}
	}
}
