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

// workload is one kind of history: its tables, what its clients do, and the
// judgement of what they saw.
type workload interface {
	name() string
	// setup makes and fills the tables.
	setup() []string
	// clients returns functions that each work in a session of their own, over and
	// over until the time is up. They return nil also where a transaction was
	// aborted.
	clients() []func(ctx context.Context, c *client) error
	// check judges the history. c is a session of the quiet server.
	check(ctx context.Context, c *client) error
	// flaw is a flaw that the check must find.
	flaw() plant
}

// history runs workloads side by side. It returns what went wrong with each.
type history struct {
	dsn     string
	works   []workload
	plant   bool
	done    atomic.Int64 // pieces of work
	figures figures
	stalled func(sql string, args []any) // see client

	mu     sync.Mutex
	failed map[string]error
}

func (h *history) fail(w workload, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failed == nil {
		h.failed = map[string]error{}
	}
	if h.failed[w.name()] == nil {
		h.failed[w.name()] = err
	}
}

// setup makes the tables.
func (h *history) setup(ctx context.Context) error {
	c := &client{dsn: h.dsn}
	defer c.close()
	for _, w := range h.works {
		for _, sql := range w.setup() {
			if _, _, err := c.do(ctx, sql); err != nil {
				return fmt.Errorf("%s: %s: %w", w.name(), sql, err)
			}
		}
	}
	return nil
}

// run works until ctx ends.
func (h *history) run(ctx context.Context, seed uint64) {
	var wg sync.WaitGroup
	for _, w := range h.works {
		var p *plant
		if h.plant {
			flaw := w.flaw()
			p = &flaw
		}
		for _, f := range w.clients() {
			seed++
			c := &client{dsn: turned(h.dsn, int(seed)), plant: p, figures: &h.figures, stalled: h.stalled, rng: rand.New(rand.NewPCG(seed, 7))}
			wg.Go(func() {
				defer c.close()
				for ctx.Err() == nil {
					switch err := piece(ctx, c, f); {
					case err == nil:
						h.figures.ended()
					case ctx.Err() == nil && !errors.Is(err, errAborted) && !errors.Is(err, errUnknown):
						h.fail(w, err)
						return
					}
					h.done.Add(1)
				}
			})
		}
	}
	wg.Wait()
}

// piece does a piece of work.
func piece(ctx context.Context, c *client, f func(context.Context, *client) error) (err error) {
	defer func() {
		if v := recover(); v == errNoRow {
			err = errNoRow
		} else if v != nil {
			panic(v)
		}
	}()
	return f(ctx, c)
}

// turned returns a URL with the same hosts, beginning with another one: clients spread.
func turned(dsn string, n int) string {
	u, err := url.Parse(dsn)
	if err != nil {
		return dsn // connecting says what is wrong
	}
	hosts := strings.Split(u.Host, ",")
	n %= len(hosts)
	u.Host = strings.Join(append(hosts[n:], hosts[:n]...), ",")
	return u.String()
}

// check judges every workload.
func (h *history) check(ctx context.Context) map[string]error {
	c := &client{dsn: h.dsn}
	defer c.close()
	for _, w := range h.works {
		if err := piece(ctx, c, w.check); err != nil {
			h.fail(w, err)
		}
	}
	return h.failed
}

// epoch is where the clock of histories begins.
var epoch = time.Now()

// tick is the time of an event in nanoseconds.
func tick() int64 { return int64(time.Since(epoch)) }
