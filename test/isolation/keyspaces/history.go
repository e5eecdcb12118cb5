// Package keyspaces runs Redis clients against a database and checks their histories. Keys must be
// linearizable, queues must not lose or duplicate jobs, keys must not expire early or reappear,
// transfers must preserve their sum, objects must contain every acknowledged write, and subscribers
// must not miss messages unless they are disconnected.
//
// A command that returns -UNKNOWN, or whose connection breaks, may take effect at any later time. A
// command that returns any other error must not take effect. The caller injects the faults.
package keyspaces

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// These are the keyspaces that a history uses.
const (
	plain  = "0"
	spread = "wide"
)

// Create is the statement that creates the spread keyspace, which the Redis listener does not
// create automatically.
const Create = "CREATE COLLECTION " + spread + " TYPE KEYSPACE SPREAD"

// Tight holds storage arguments with limits so small that a history evicts keys from memory and
// truncates logs.
var Tight = []string{"--kv-memory", "512KiB", "--log-per-shard", "128KiB"}

// An operation is one unit of work that a client repeats.
type operation func(ctx context.Context, c *client) error

// workload is the operations of a group of clients, and the checker for their results.
type workload interface {
	setup(c *client) error
	clients() []operation
	// check verifies the history. c is a client of the now idle database.
	check(c *client) error
}

// work is a workload together with the keyspace that it runs in.
type work struct {
	name, space string
	workload
	pieces atomic.Int64 // successful operations
}

// History runs all workloads concurrently.
type History struct {
	addrs    []string
	password string
	works    []*work

	mu     sync.Mutex     // guards the fields below
	errors map[string]int // how often clients received each error
	wrong  []error
}

// New returns a history for the Redis listeners at addrs. Create must already have been run on the
// database.
func New(password string, addrs ...string) (*History, error) {
	h := &History{addrs: addrs, password: password, errors: map[string]int{}, works: []*work{
		{name: "registers", space: plain, workload: &registers{}},
		{name: "spread registers", space: spread, workload: &registers{}},
		{name: "BRPOP", space: plain, workload: &queue{way: popped{}}},
		{name: "BLMOVE", space: plain, workload: &queue{way: moved{}}},
		{name: "XREADGROUP", space: plain, workload: &queue{way: &streamed{}}},
		{name: "expiry", space: plain, workload: &expiry{}},
		{name: "bank", space: spread, workload: &bank{}},
		{name: "objects", space: plain, workload: &objects{}},
		{name: "messages", space: plain, workload: &messages{}},
		{name: "spread messages", space: spread, workload: &messages{}},
	}}
	return h, h.forEachWorkload(workload.setup)
}

func (h *History) newClient(w *work, seed uint64) *client {
	return &client{h: h, space: w.space, addrIndex: int(seed % uint64(len(h.addrs))), rng: rand.New(rand.NewPCG(seed, 7))}
}

// forEachWorkload calls f for every workload, with a client that retries rejected commands.
func (h *History) forEachWorkload(f func(workload, *client) error) error {
	// Check messages first, because subscribers time out after a minute without a message and the
	// other checks may take longer.
	var first, others []*work
	for _, w := range h.works {
		if _, is := w.workload.(*messages); is {
			first = append(first, w)
		} else {
			others = append(others, w)
		}
	}
	var all []error
	for _, w := range slices.Concat(first, others) {
		c := h.newClient(w, 0)
		c.retries = true
		if err := f(w.workload, c); err != nil {
			all = append(all, fmt.Errorf("%s: %w", w.name, err))
		}
		c.close()
	}
	return errors.Join(all...)
}

// Start runs the clients until stop is called. stop waits for them to finish.
func (h *History) Start(seed uint64) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for _, w := range h.works {
		for _, f := range w.clients() {
			seed++
			c := h.newClient(w, seed)
			wg.Go(func() { h.runClient(ctx, w, c, f) })
		}
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

func (h *History) runClient(ctx context.Context, w *work, c *client, f operation) {
	defer c.close()
	for ctx.Err() == nil {
		switch err := f(ctx, c); {
		case err == nil:
			w.pieces.Add(1)
		case errors.Is(err, errRefused) || errors.Is(err, errUnknown):
			time.Sleep(pollInterval)
		default:
			h.mu.Lock()
			defer h.mu.Unlock()
			h.wrong = append(h.wrong, fmt.Errorf("%s: %w", w.name, err))
			return
		}
	}
}

const (
	pollInterval    = 10 * time.Millisecond // the polling interval where there is no event to wait for
	progressTimeout = time.Minute
)

// Progress waits until every workload has completed n more operations, or one has detected an
// anomaly.
func (h *History) Progress(n int64) error {
	var before []int64
	for _, w := range h.works {
		before = append(before, w.pieces.Load())
	}
	deadline := time.Now().Add(progressTimeout)
	for i, w := range h.works {
		for w.pieces.Load() < before[i]+n {
			if err := h.observedViolations(); err != nil {
				return err
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%s: %d of %d operations were completed in %v", w.name, w.pieces.Load()-before[i], n, progressTimeout)
			}
			time.Sleep(pollInterval)
		}
	}
	return nil
}

func (h *History) observedViolations() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return errors.Join(h.wrong...)
}

// Check verifies the history. Call it after the clients have stopped and all faults are healed.
func (h *History) Check() error {
	return errors.Join(h.observedViolations(), h.forEachWorkload(workload.check))
}

func (h *History) countError(told string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.errors[told[:min(len(told), 90)]]++
}

// String reports the number of operations and the errors that occurred.
func (h *History) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var b strings.Builder
	for _, w := range h.works {
		fmt.Fprintf(&b, "%s %d, ", w.name, w.pieces.Load())
	}
	b.WriteString("errors:")
	for _, told := range slices.Sorted(maps.Keys(h.errors)) {
		fmt.Fprintf(&b, "\n%5d %s", h.errors[told], told)
	}
	return b.String()
}
