package tso

import (
	"context"
	"sync"
	"time"
)

// Source is the timestamp oracle. rpcclient.Membership implements it.
type Source interface {
	Timestamps(ctx context.Context, n int, oldest uint64) (first uint64, err error)
}

// Client fetches timestamps for a process, with at most one request in flight. Callers that arrive
// during a request are batched into the next one. A timestamp is therefore always requested after
// the call to Fetch began. Client is safe for concurrent use.
type Client struct {
	source Source
	oldest func() uint64

	mu      sync.Mutex
	waiting []chan result // callers that wait for the next request
	busy    bool
}

type result struct {
	ts  uint64
	err error
}

// NewClient returns a client of source. Each request reports the result of oldest, which is the
// lowest timestamp at which the process still reads, or 0 if there is none. The oldest function may
// be nil.
func NewClient(source Source, oldest func() uint64) *Client {
	if oldest == nil {
		oldest = func() uint64 { return 0 }
	}
	return &Client{source: source, oldest: oldest}
}

// fetchTimeout limits a batched request. Without it, an unresponsive oracle would block all later
// callers forever.
const fetchTimeout = 10 * time.Second

// maxShared is the maximum number of callers that share one request for timestamps.
const maxShared = 4096

// Fetch returns a unique timestamp that is greater than all timestamps issued before the call.
func (c *Client) Fetch(ctx context.Context) (uint64, error) {
	c.mu.Lock()
	if !c.busy {
		c.busy = true
		c.mu.Unlock()
		ts, err := c.source.Timestamps(ctx, 1, c.oldest())
		c.startNextFetch(ctx)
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

// Waiting returns the number of callers that wait for the next request.
func (c *Client) Waiting() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(len(c.waiting))
}

// startNextFetch starts a request for the callers that arrived during the previous one. The request outlives
// ctx, because other callers wait for it.
func (c *Client) startNextFetch(ctx context.Context) {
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
		c.startNextFetch(ctx)
	}()
}
