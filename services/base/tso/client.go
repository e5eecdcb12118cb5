package tso

import (
	"context"
	"sync"
	"time"
)

// Source is the oracle: rpcclient.Membership.
type Source interface {
	Timestamps(ctx context.Context, n int, oldest uint64) (first uint64, err error)
}

// Client fetches timestamps for a process. One fetch is under way at a time; it
// serves everybody who asked before it was sent, so that what Fetch returns was
// always asked for after Fetch was called. It is safe for concurrent use.
type Client struct {
	source Source
	oldest func() uint64

	mu      sync.Mutex
	waiting []chan result // for the next fetch
	busy    bool
}

type result struct {
	ts  uint64
	err error
}

// NewClient returns a client of source. oldest is reported with each fetch: the
// lowest timestamp that the process still reads at, 0 if there is none; nil
// reports none.
func NewClient(source Source, oldest func() uint64) *Client {
	if oldest == nil {
		oldest = func() uint64 { return 0 }
	}
	return &Client{source: source, oldest: oldest}
}

// fetchTimeout ends a shared fetch that the oracle does not answer: those who
// come after it would wait for ever.
const fetchTimeout = 10 * time.Second

// maxShared bounds how many callers one fetch serves.
const maxShared = 4096

// Fetch returns a timestamp that nobody else gets, above all that were issued
// before the call.
func (c *Client) Fetch(ctx context.Context) (uint64, error) {
	c.mu.Lock()
	if !c.busy {
		c.busy = true
		c.mu.Unlock()
		ts, err := c.source.Timestamps(ctx, 1, c.oldest())
		c.next(ctx)
		return ts, err
	}
	ch := make(chan result, 1)
	c.waiting = append(c.waiting, ch)
	c.mu.Unlock()
	select {
	case r := <-ch:
		return r.ts, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// Waiting returns how many wait for the next fetch.
func (c *Client) Waiting() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(len(c.waiting))
}

// next begins the fetch for those who came while the last one was under way. It
// outlives the caller's context: others wait for it.
func (c *Client) next(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting) == 0 {
		c.busy = false
		return
	}
	n := min(len(c.waiting), maxShared)
	round := c.waiting[:n:n]
	c.waiting = c.waiting[n:]
	if len(c.waiting) == 0 {
		c.waiting = nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
	go func() {
		defer cancel()
		first, err := c.source.Timestamps(ctx, n, c.oldest())
		for i, ch := range round {
			ch <- result{first + uint64(i)*Step, err}
		}
		c.next(ctx)
	}()
}
