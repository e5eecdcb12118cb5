package main

import (
	"fmt"
	"time"
)

// routineSchema holds the functions that the routines/ benchmarks call. Each takes its number of
// iterations. The inserts are rolled back, so that every round starts with an empty table and no
// commit is measured.
var routineSchema = []string{
	`CREATE TABLE numbers (n int PRIMARY KEY, label text)`,
	`CREATE FUNCTION arithmetic(count int) RETURNS bigint LANGUAGE plpgsql AS 'DECLARE total bigint := 0; BEGIN
		FOR i IN 1..count LOOP IF i % 3 = 0 THEN total := total + i; ELSE total := total - 1; END IF; END LOOP; RETURN total; END'`,
	`CREATE FUNCTION inserts(count int) RETURNS void LANGUAGE plpgsql AS 'BEGIN
		FOR i IN 1..count LOOP INSERT INTO numbers VALUES (i, ''n'' || i); END LOOP; END'`,
	// Every second iteration inserts a row, fails on a duplicate key, and so must undo that row.
	`CREATE FUNCTION caught_inserts(count int) RETURNS void LANGUAGE plpgsql AS 'BEGIN
		FOR i IN 1..count / 2 LOOP
			BEGIN INSERT INTO numbers VALUES (i, ''n'' || i); INSERT INTO numbers VALUES (CASE WHEN i % 2 = 0 THEN 1 ELSE -i END);
			EXCEPTION WHEN unique_violation THEN NULL; END;
		END LOOP; END'`,
}

func init() {
	const inserts = 10_000
	register(Benchmark{Name: "routines/arithmetic-loop", Unit: "op/s", Reference: pgName, AtLeast: 1, Start: routineRun("arithmetic", 1_000_000, false)})
	for name, function := range map[string]string{"nested-inserts": "inserts", "nested-inserts-caught": "caught_inserts"} {
		register(
			Benchmark{Name: "routines/" + name, Unit: "op/s", Reference: pgName, AtLeast: 0.1, Start: routineRun(function, inserts, false)},
			Benchmark{Name: "routines/" + name + "-growth", Unit: "op/s", Reference: "a tenth of the rows", AtLeast: 0.65, Start: routineRun(function, inserts, true)},
		)
	}
}

// routineRun measures the iterations per second of one call of a function. It compares them with
// PostgreSQL's, or with NodeDB's own for a tenth of the iterations if growth is set.
func routineRun(function string, count int, growth bool) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		p, err := startPair(dir)
		if err != nil {
			return Run{}, err
		}
		for _, s := range []*server{p.ours, p.reference} {
			if err := s.runPsql(routineSchema...); err != nil {
				p.stop()
				return Run{}, err
			}
		}
		// One psql makes the same number of iterations on both sides, so that its start counts equally.
		rate := func(s *server, each, calls int) (float64, error) {
			var script []string
			for range calls {
				script = append(script, fmt.Sprintf("BEGIN; SELECT %s(%d); ROLLBACK", function, each))
			}
			start := time.Now()
			err := s.runPsql(script...)
			return float64(each*calls) / time.Since(start).Seconds(), err
		}
		const calls = 5
		round := func() (ours, reference float64, err error) {
			if ours, err = rate(p.ours, count, calls); err != nil {
				return 0, 0, err
			}
			if growth {
				reference, err = rate(p.ours, count/10, calls*10)
			} else {
				reference, err = rate(p.reference, count, calls)
			}
			return ours, reference, err
		}
		return Run{Round: round, Stop: p.stop}, nil
	}
}
