// Package keyspaces has Redis's clients work on a database, and judges what they were answered: keys are
// linearizable, queues neither lose nor double, nothing expires early or comes back, transfers keep their sum,
// objects have what was acknowledged, and subscribers miss nothing unless they are cut off.
//
// A command whose reply is -UNKNOWN, or whose connection breaks, may have been done at any later time. One with any
// other error must not have been. The faults are the caller's.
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

// The keyspaces of a history.
const (
	plain  = "0"
	spread = "wide"
)

// Create is the statement that makes the keyspace which no door makes.
const Create = "CREATE COLLECTION " + spread + " TYPE KEYSPACE SPREAD"

// Tight are arguments for storage with which a history makes keys leave memory, and logs be cut.
var Tight = []string{"--kv-memory", "512KiB", "--log-per-shard", "128KiB"}

// A piece is what a client does over and over.
type piece func(ctx context.Context, c *client) error

// workload is what some clients do, and the judgement of what they saw.
type workload interface {
	setup(c *client) error
	clients() []piece
	// check has a client of the quiet database.
	check(c *client) error
}

// work is a workload in a keyspace.
type work struct {
	name, space string
	workload
	pieces atomic.Int64 // that have ended well
}

// History is all workloads side by side.
type History struct {
	addrs    []string
	password string
	works    []*work

	mu     sync.Mutex     // guards the fields below
	errors map[string]int // how often clients were told what
	wrong  []error
}

// New returns a history of the doors at addrs, whose database has got Create.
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
	return h, h.each(workload.setup)
}

func (h *History) client(w *work, seed uint64) *client {
	return &client{h: h, space: w.space, door: int(seed % uint64(len(h.addrs))), rng: rand.New(rand.NewPCG(seed, 7))}
}

// each calls f for every workload, with a client that tries again what was not done.
func (h *History) each(f func(workload, *client) error) error {
	// Messages come first: subscribers give up after a minute of silence, and other checks may take longer.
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
		c := h.client(w, 0)
		c.insists = true
		if err := f(w.workload, c); err != nil {
			all = append(all, fmt.Errorf("%s: %w", w.name, err))
		}
		c.close()
	}
	return errors.Join(all...)
}

// Start has the clients work until stop is called, which waits for them.
func (h *History) Start(seed uint64) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for _, w := range h.works {
		for _, f := range w.clients() {
			seed++
			c := h.client(w, seed)
			wg.Go(func() { h.work(ctx, w, c, f) })
		}
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

func (h *History) work(ctx context.Context, w *work, c *client, f piece) {
	defer c.close()
	for ctx.Err() == nil {
		switch err := f(ctx, c); {
		case err == nil:
			w.pieces.Add(1)
		case errors.Is(err, errRefused) || errors.Is(err, errUnknown):
			time.Sleep(breath)
		default:
			h.mu.Lock()
			defer h.mu.Unlock()
			h.wrong = append(h.wrong, fmt.Errorf("%s: %w", w.name, err))
			return
		}
	}
}

const (
	breath   = 10 * time.Millisecond // between tries that no event can wake
	patience = time.Minute
)

// Progress waits until every workload has done n more pieces of work, or one has seen what may not be.
func (h *History) Progress(n int64) error {
	var before []int64
	for _, w := range h.works {
		before = append(before, w.pieces.Load())
	}
	deadline := time.Now().Add(patience)
	for i, w := range h.works {
		for w.pieces.Load() < before[i]+n {
			if err := h.seen(); err != nil {
				return err
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%s: %d of %d pieces of work were done in %v", w.name, w.pieces.Load()-before[i], n, patience)
			}
			time.Sleep(breath)
		}
	}
	return nil
}

func (h *History) seen() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return errors.Join(h.wrong...)
}

// Check judges the history, when the clients have stopped and the database is whole.
func (h *History) Check() error { return errors.Join(h.seen(), h.each(workload.check)) }

func (h *History) note(told string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.errors[told[:min(len(told), 90)]]++
}

// String says how much was done, and which errors there were.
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
