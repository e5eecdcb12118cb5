package main

import (
	"fmt"
	"path/filepath"
)

func init() {
	for _, clients := range []int{1, 8, 32} {
		register(Benchmark{
			Name: fmt.Sprintf("events/captured-tpcb-%d-clients", clients), Unit: "op/s", Reference: "NodeDB without capture", AtLeast: 0.8,
			Start: capturedTPCBRun(clients),
		})
	}
}

// capturedTPCBRun measures pgbench's built-in transaction on two servers. On one of them, a change stream
// captures all four tables. Nobody reads the stream, so the ratio is the cost of capture to writers.
func capturedTPCBRun(clients int) func(string) (Run, error) {
	return func(dir string) (_ Run, err error) {
		if _, err := pgProgram("pgbench"); err != nil {
			return Run{}, err
		}
		p := &pair{}
		defer func() {
			if err != nil {
				p.stop()
			}
		}()
		if p.ours, err = startNodeDB(filepath.Join(dir, "captured")); err != nil {
			return Run{}, err
		}
		if p.reference, err = startNodeDB(filepath.Join(dir, "uncaptured")); err != nil {
			return Run{}, err
		}
		for _, s := range []*server{p.ours, p.reference} {
			if _, err := s.runPgbench("-i", "-q", "-I", "dtpgv", "-s", "1"); err != nil {
				return Run{}, err
			}
		}
		if err := p.ours.runPsql("CREATE CHANGE STREAM everything ON pgbench_accounts, pgbench_branches, pgbench_tellers, pgbench_history"); err != nil {
			return Run{}, err
		}
		round := func() (captured, uncaptured float64, err error) {
			if captured, _, err = p.ours.measurePgbench("", clients, "simple", 2); err != nil {
				return 0, 0, err
			}
			uncaptured, _, err = p.reference.measurePgbench("", clients, "simple", 2)
			return captured, uncaptured, err
		}
		if _, _, err := round(); err != nil { // This round warms up both servers.
			return Run{}, err
		}
		return Run{Round: round, Stop: p.stop}, nil
	}
}
