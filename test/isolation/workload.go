package isolation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// workload is one kind of history test: its tables, its clients' operations, and the checker for
// their results.
type workload interface {
	name() string
	// setup returns the statements that create and fill the tables.
	setup() []string
	// clients returns one function per session. Each is called repeatedly until the time is up. An
	// aborted transaction does not count as a failure.
	clients() []func(ctx context.Context, c *client) error
	// check verifies the history. c is a session on the now idle server.
	check(ctx context.Context, c *client) error
	// detectableFault returns an error to inject, which the checker must detect.
	detectableFault() faultInjector
}

// history runs workloads concurrently and collects the first failure of each.
type history struct {
	dsn     string
	works   []workload
	plant   bool
	done    atomic.Int64 // finished operations
	stats   clientStats
	stalled func(sql string, args []any) // see client.stalled

	mu     sync.Mutex
	failed map[string]error
}

func (h *history) recordFailure(w workload, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failed == nil {
		h.failed = map[string]error{}
	}
	if h.failed[w.name()] == nil {
		h.failed[w.name()] = err
	}
}

// setup creates the tables.
func (h *history) setup(ctx context.Context) error {
	c := &client{dsn: h.dsn}
	defer c.close()
	for _, w := range h.works {
		for _, sql := range w.setup() {
			if _, _, err := c.execStatement(ctx, sql); err != nil {
				return fmt.Errorf("%s: %s: %w", w.name(), sql, err)
			}
		}
	}
	return nil
}

// run runs the clients until ctx is done.
func (h *history) run(ctx context.Context, seed uint64) {
	var wg sync.WaitGroup
	for _, w := range h.works {
		var p *faultInjector
		if h.plant {
			flaw := w.detectableFault()
			p = &flaw
		}
		for _, f := range w.clients() {
			seed++
			c := &client{dsn: rotateHosts(h.dsn, int(seed)), plant: p, stats: &h.stats, stalled: h.stalled, rng: rand.New(rand.NewPCG(seed, 7))}
			wg.Go(func() {
				defer c.close()
				for ctx.Err() == nil {
					switch err := runOperation(ctx, c, f); {
					case err == nil:
						h.stats.recordSuccess()
					case ctx.Err() == nil && !errors.Is(err, errAborted) && !errors.Is(err, errUnknown):
						h.recordFailure(w, err)
						return
					}
					h.done.Add(1)
				}
			})
		}
	}
	wg.Wait()
}

// runOperation runs one operation and converts an errNoRow panic into an error.
func runOperation(ctx context.Context, c *client, f func(context.Context, *client) error) (err error) {
	defer func() {
		if v := recover(); v == errNoRow {
			err = errNoRow
		} else if v != nil {
			panic(v)
		}
	}()
	return f(ctx, c)
}

// rotateHosts rotates the host list of a URL by n, to spread clients over the hosts.
func rotateHosts(dsn string, n int) string {
	u, err := url.Parse(dsn)
	if err != nil {
		return dsn // the connection attempt will report the error
	}
	hosts := strings.Split(u.Host, ",")
	n %= len(hosts)
	u.Host = strings.Join(append(hosts[n:], hosts[:n]...), ",")
	return u.String()
}

// check runs the checker of every workload and returns the failures.
func (h *history) check(ctx context.Context) map[string]error {
	c := &client{dsn: h.dsn}
	defer c.close()
	for _, w := range h.works {
		if err := runOperation(ctx, c, w.check); err != nil {
			h.recordFailure(w, err)
		}
	}
	return h.failed
}

// epoch is the origin of the history clock.
var epoch = time.Now()

// nanosSinceEpoch returns the time since epoch in nanoseconds.
func nanosSinceEpoch() int64 { return int64(time.Since(epoch)) }
