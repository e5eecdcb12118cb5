package main

import (
	"fmt"
	"strconv"
)

func init() {
	for _, scale := range []int{1, 10} {
		for _, c := range []struct {
			clients int
			bound   float64
		}{{1, 0.6}, {8, 0.8}, {32, 1}} {
			register(Benchmark{
				Name: fmt.Sprintf("sql/tpcb-scale-%d-%d-clients", scale, c.clients), Unit: "op/s", Reference: pgName, AtLeast: c.bound,
				Start: tpcbRun(scale, c.clients),
			})
		}
	}
}

// tpcbRun measures pgbench's built-in transaction, which has five statements and spans several
// shards. Every transaction updates one of scale contended rows.
func tpcbRun(scale, clients int) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		p, err := startPair(dir)
		if err != nil {
			return Run{}, err
		}
		for _, s := range []*server{p.ours, p.reference} {
			// Create the primary keys before loading the rows, so that the rows need not be copied.
			_, err := s.runPgbench("-i", "-q", "-I", "dtpgv", "-s", strconv.Itoa(scale))
			if err == nil { // warm up until the background work after the load is done
				_, _, err = s.measurePgbench("", clients, "simple", 1+scale/2)
			}
			if err != nil {
				p.stop()
				return Run{}, err
			}
		}
		round := func() (ours, reference float64, err error) {
			if ours, _, err = p.ours.measurePgbench("", clients, "simple", 2); err != nil {
				return 0, 0, err
			}
			reference, _, err = p.reference.measurePgbench("", clients, "simple", 2)
			return ours, reference, err
		}
		return Run{Round: round, Stop: p.stop}, nil
	}
}
