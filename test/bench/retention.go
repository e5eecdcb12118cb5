package main

import (
	"fmt"
	"time"
)

func init() {
	register(Benchmark{Name: "events/table-retention", Unit: "rows/s", Reference: "one DELETE", Start: tableRetentionRun})
}

// tableRetentionRun measures how fast a retention policy empties an indexed table, compared with one DELETE
// of the same rows.
func tableRetentionRun(dir string) (Run, error) {
	const rows = 50_000
	p, err := startPair(dir)
	if err != nil {
		return Run{}, err
	}
	rate := func(remove ...string) (float64, error) {
		err := p.ours.runPsql("DROP TABLE IF EXISTS expiring", "CREATE TABLE expiring (id int PRIMARY KEY, at timestamptz)", "CREATE INDEX ON expiring (at)",
			fmt.Sprintf("INSERT INTO expiring SELECT i, timestamptz '2001-01-01' + i * interval '1 second' FROM generate_series(1, %d) i", rows))
		if err != nil {
			return 0, err
		}
		start := time.Now()
		err = p.ours.runPsql(remove...)
		return rows / time.Since(start).Seconds(), err
	}
	round := func() (ours, reference float64, err error) {
		ours, err = rate("CREATE RETENTION POLICY keep ON expiring (at) DROP AFTER '1 day'",
			"DO $$BEGIN WHILE EXISTS (TABLE expiring) LOOP PERFORM pg_sleep(0.05); END LOOP; END$$")
		if err == nil {
			reference, err = rate("DELETE FROM expiring WHERE at < now() - interval '1 day'")
		}
		return ours, reference, err
	}
	return Run{Round: round, Stop: p.stop}, nil
}
