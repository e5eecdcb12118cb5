package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// The lengths of the arrays whose times are compared.
const (
	shortArray = 10_000
	longArray  = 10 * shortArray
)

func init() {
	for name, query := range map[string]string{
		"set-function-in-from":     "SELECT count(*) FROM lists, jsonb_array_elements(doc -> 'items') WHERE length = %d",
		"set-function-in-select":   "SELECT count(*) FROM (SELECT unnest(numbers) FROM lists WHERE length = %d) s",
		"set-function-with-source": "SELECT count(doc -> 'name') FROM lists, jsonb_array_elements(doc -> 'items') WHERE length = %d",
	} {
		register(Benchmark{
			Name: "growth/" + name, Unit: "ms", Reference: "a tenth of the elements", AtMost: 15, Start: setFunctionRun(query),
		})
	}
}

// setFunctionRun measures how the time of a set-returning function over a column grows with the
// length of the column's array. query has a verb for that length.
func setFunctionRun(query string) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		s, err := startNodeDB(dir)
		if err != nil {
			return Run{}, err
		}
		ctx := context.Background()
		conn, err := pgconn.Connect(ctx, fmt.Sprintf("host=%s port=%s user=nodedb password=bench dbname=%s sslmode=disable", s.args[1], s.args[3], s.db))
		if err != nil {
			s.stop()
			return Run{}, err
		}
		stop := func() {
			conn.Close(ctx)
			s.stop()
		}
		_, err = conn.Exec(ctx, fmt.Sprintf(`CREATE TABLE lists (length int PRIMARY KEY, doc jsonb, numbers int[]);
			INSERT INTO lists SELECT n, jsonb_build_object('name', 'list', 'items', jsonb_agg(jsonb_build_object('i', g))), array_agg(g)
			FROM (VALUES (%d), (%d)) v (n), generate_series(1, n) g GROUP BY n;
			SET statement_timeout = '1min'`, shortArray, longArray)).ReadAll()
		if err != nil {
			stop()
			return Run{}, err
		}
		milliseconds := func(length int) (float64, error) {
			start, runs := time.Now(), 0
			for ; time.Since(start) < 500*time.Millisecond; runs++ {
				if _, err := conn.Exec(ctx, fmt.Sprintf(query, length)).ReadAll(); err != nil {
					return 0, err
				}
			}
			return time.Since(start).Seconds() * 1000 / float64(runs), nil
		}
		round := func() (long, short float64, err error) {
			if long, err = milliseconds(longArray); err != nil {
				return 0, 0, err
			}
			short, err = milliseconds(shortArray)
			return long, short, err
		}
		return Run{Round: round, Stop: stop}, nil
	}
}
