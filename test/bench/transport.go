package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// These benchmarks compare the transport with its alternatives: the same frames and writer over TCP
// and TLS, QUIC without the yield before a flush, and gRPC. Each server runs in its own process.
// CPU time and packet counts include both processes.
func init() {
	const small, large = 200, 16 << 10
	ops := func(f transportResult) float64 { return f.ops }
	cpu := func(f transportResult) float64 { return f.cpu }
	p50 := func(f transportResult) float64 { return f.p50 }
	against := func(name, unit string, callers, answer int, kind string, of func(transportResult) float64, atLeast, atMost float64) {
		register(Benchmark{Name: "transport/" + name, Unit: unit, Reference: kind, AtLeast: atLeast, AtMost: atMost,
			Start: transportRun(kind, callers, answer, of)})
	}
	against("ops-16-no-yield", "op/s", 16, small, "quic-no-yield", ops, 2, 0)
	against("ops-128-no-yield", "op/s", 128, small, "quic-no-yield", ops, 2.8, 0)
	against("ops-16-grpc", "op/s", 16, small, "grpc", ops, 2, 0)
	against("ops-128-grpc", "op/s", 128, small, "grpc", ops, 4.5, 0)
	against("cpu-1-tcp", "us", 1, small, "tcp", cpu, 0, 1.7)
	against("cpu-16-tcp", "us", 16, small, "tcp", cpu, 0, 3)
	against("cpu-128-tcp", "us", 128, small, "tcp", cpu, 0, 2.8)
	against("p50-1-tcp", "us", 1, small, "tcp", p50, 0, 1.6)
	against("cpu-128-16KiB-tls", "us", 128, large, "tls", cpu, 0, 3)
	register(
		Benchmark{Name: "transport/packets-16", Unit: "packet", Reference: "operations, per side", AtMost: 0.35,
			Start: transportRun("", 16, small, func(f transportResult) float64 { return f.packets / 2 })},
		Benchmark{Name: "transport/packets-128", Unit: "packet", Reference: "operations, per side", AtMost: 0.25,
			Start: transportRun("", 128, small, func(f transportResult) float64 { return f.packets / 2 })},
		Benchmark{Name: "transport/allocs-128", Unit: "alloc", Reference: "operations, per side", AtMost: 2,
			Start: transportRun("", 128, small, func(f transportResult) float64 { return f.allocs / 2 })},
	)
}

// transportResult holds the results of one round for one transport, per operation where that makes sense.
type transportResult struct{ ops, cpu, p50, packets, allocs float64 }

// transportRun measures NodeDB's transport and a reference of the given kind. If kind is empty, the
// reference value is 1.
func transportRun(kind string, callers, answer int, of func(transportResult) float64) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		ours, err := startRemote(dir, "quic")
		if err != nil {
			return Run{}, err
		}
		stop := ours.stop
		reference := func() (float64, error) { return 1, nil }
		if kind != "" {
			other, err := startRemote(dir, kind)
			if err != nil {
				ours.stop()
				return Run{}, err
			}
			stop = func() { ours.stop(); other.stop() }
			reference = func() (float64, error) {
				f, err := other.runRound(callers, answer)
				return of(f), err
			}
		}
		return Run{Round: func() (float64, float64, error) {
			f, err := ours.runRound(callers, answer)
			if err != nil {
				return 0, 0, err
			}
			ref, err := reference()
			return of(f), ref, err
		}, Stop: stop}, nil
	}
}

// runRound runs the given number of concurrent callers for one round.
func (r *remote) runRound(callers, answer int) (transportResult, error) {
	before, err := r.usage()
	if err != nil {
		return transportResult{}, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	request := transportRequest(answer)
	var wg sync.WaitGroup
	var mu sync.Mutex // guards all and failed
	var all []time.Duration
	var failed error
	began := time.Now()
	for range callers {
		wg.Go(func() {
			took := make([]time.Duration, 0, 1<<14)
			var err error
			for last := began; last.Sub(began) < roundTime && err == nil; {
				var got []byte
				if got, err = r.call(ctx, request); err == nil && len(got) != answer {
					err = fmt.Errorf("an answer of %d bytes, want %d", len(got), answer)
				}
				now := time.Now()
				took = append(took, now.Sub(last))
				last = now
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, took...)
			if err != nil {
				failed = err
			}
		})
	}
	wg.Wait()
	lasted := time.Since(began)
	if failed != nil {
		return transportResult{}, failed
	}
	after, err := r.usage()
	if err != nil {
		return transportResult{}, err
	}
	slices.Sort(all)
	n := float64(len(all))
	return transportResult{
		ops:     n / lasted.Seconds(),
		cpu:     float64(after.cpu-before.cpu) / 1e3 / n,
		p50:     float64(all[len(all)/2].Nanoseconds()) / 1e3,
		packets: float64(after.packets-before.packets) / n,
		allocs:  float64(after.allocs-before.allocs) / n,
	}, nil
}
