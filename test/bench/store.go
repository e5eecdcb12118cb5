package main

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// These constants describe the keys and values that the store benchmarks use.
const (
	storeKeys = 10_000
	valueSize = 256
)

// client is one client of a store, with its own connection or session. It makes one call at a time.
type client struct {
	put func(key string, value []byte) error
	get func(key string) (size int, err error) // the length of the value
}

// store is a key-value store under load.
type store struct {
	connect func() (client, error)
	clients []client // the clients connected so far
	pids    []int    // the IDs of its processes
}

// ensureClients returns n clients, connecting more if necessary. Any additional existing clients stay
// connected and idle.
func (s *store) ensureClients(n int) ([]client, error) {
	var wg sync.WaitGroup
	var mu sync.Mutex // guards s.clients and failed
	var failed error
	missing := make(chan struct{}, n)
	for range n - len(s.clients) {
		missing <- struct{}{}
	}
	close(missing)
	for range 16 {
		wg.Go(func() {
			for range missing {
				c, err := s.connect()
				mu.Lock()
				if err != nil {
					failed = err
				} else {
					s.clients = append(s.clients, c)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if failed != nil {
		return nil, failed
	}
	return s.clients[:n], nil
}

// keyOf returns the name of the i-th key.
func keyOf(i int) string { return fmt.Sprintf("key-%08d", i) }

// fillKeys writes every key to the store.
func (s *store) fillKeys() error {
	clients, err := s.ensureClients(16)
	if err != nil {
		return err
	}
	value := make([]byte, valueSize)
	errs := make([]error, len(clients))
	var next atomic.Int64
	var wg sync.WaitGroup
	for i, c := range clients {
		wg.Go(func() {
			for k := next.Add(1) - 1; k < storeKeys && errs[i] == nil; k = next.Add(1) - 1 {
				errs[i] = c.put(keyOf(int(k)), value)
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// operation is the kind of request that clients send to a store.
type operation string

const (
	puts operation = "put"
	gets operation = "get"
)

// loadResult holds the results of a load.
type loadResult struct {
	rate   float64 // operations per second
	client float64 // processor time of this process per operation, in µs
	server float64 // processor time of the store's processes per operation, in µs
}

// runLoad has n clients put or get random keys for the given duration.
func (s *store) runLoad(op operation, n int, lasts time.Duration) (loadResult, error) {
	clients, err := s.ensureClients(n)
	if err != nil {
		return loadResult{}, err
	}
	var done atomic.Int64
	errs := make([]error, n)
	client, server, err := s.cpuTimes()
	if err != nil {
		return loadResult{}, err
	}
	began := time.Now()
	var wg sync.WaitGroup
	for i, c := range clients {
		wg.Go(func() {
			value := make([]byte, valueSize)
			for time.Since(began) < lasts && errs[i] == nil {
				key := keyOf(rand.IntN(storeKeys))
				if op == puts {
					errs[i] = c.put(key, value)
				} else if size, err := c.get(key); err != nil || size != valueSize {
					errs[i] = fmt.Errorf("get %s: %d bytes, %v", key, size, err)
				}
				done.Add(1)
			}
		})
	}
	wg.Wait()
	took := time.Since(began)
	clientAfter, serverAfter, err := s.cpuTimes()
	for _, e := range errs {
		if err == nil {
			err = e
		}
	}
	ops := float64(done.Load())
	us := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 / ops }
	return loadResult{rate: ops / took.Seconds(), client: us(clientAfter - client), server: us(serverAfter - server)}, err
}

// cpuTimes returns the CPU time that this process and the store's processes have used so far.
func (s *store) cpuTimes() (client, server time.Duration, err error) {
	if client, err = cpuTime(); err != nil {
		return 0, 0, err
	}
	server, err = cpuOfAll(s.pids)
	return client, server, err
}
