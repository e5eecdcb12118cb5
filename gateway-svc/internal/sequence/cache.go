package sequence

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/sequence"
)

// These types are exchanged between a gateway's cache and the shard that stores a sequence.
type (
	Range  = sequence.Range
	Unused = sequence.Unused
)

// Allocator sends requests to the shard that stores a sequence, and waits through leader changes.
// If a response is lost, it returns ConnectionFailure or StatementCompletionUnknown and leaves the
// retry to the Cache.
type Allocator interface {
	// Allocate reserves up to count values. With a count of 0, it only reads the current epoch.
	Allocate(ctx context.Context, id catalog.ID, count int64) (Range, error)
	// ReturnUnused returns the unused values of the most recently allocated range.
	ReturnUnused(ctx context.Context, id catalog.ID, rest Unused) error
}

// Sequence is the catalog's definition of a sequence.
type Sequence struct {
	ID   catalog.ID
	Name string
	Options
}

// Cache holds the sequence values that a gateway has allocated for all its sessions. It is safe for
// concurrent use.
type Cache struct {
	drawer Allocator
	ctx    context.Context // for allocations, which outlive the statements that wait for them
	cancel context.CancelFunc

	mu   sync.Mutex // guards held and its contents
	held map[catalog.ID]*held
}

// draw is an allocation request in flight, which sessions may wait for.
type draw struct {
	done chan struct{} // closed when the fields below are set
	sent time.Time
	err  error
}

// New returns an empty Cache.
func New(d Allocator) *Cache {
	c := &Cache{drawer: d, held: map[catalog.ID]*held{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Next fills dst with the next values of a sequence, in order. After an error, the values that were
// already taken are lost, as in PostgreSQL.
func (c *Cache) Next(ctx context.Context, q *Sequence, dst []int64) error {
	// The lease is checked against the time at which nextval began. A setval that completes later
	// may or may not be seen. One that completed earlier has waited for this gateway's lease to
	// expire.
	began := time.Now()
	for len(dst) > 0 {
		r, d := c.takeCached(q, int64(len(dst)), began)
		for i := range r.Count {
			dst[i] = r.First + i*r.Step
		}
		if dst = dst[r.Count:]; r.Count > 0 {
			continue
		}
		select {
		case <-d.done:
			if d.err != nil && began.Before(d.sent.Add(sequence.Lease)) {
				return d.err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// takeCached removes up to n cached values for a nextval that began at began. If it returns none, the
// caller waits for the returned allocation and tries again.
func (c *Cache) takeCached(q *Sequence, n int64, began time.Time) (r Range, d *draw) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.held[q.ID]
	if h == nil {
		h = &held{}
		c.held[q.ID] = h
	}
	over := h.now.Count+h.ahead.Count > 0 && !began.Before(h.sent.Add(sequence.Lease))
	if !over {
		if r = h.takeValues(n); r.Count > 0 && (h.ahead.Count > 0 || h.now.Count >= h.size/2) {
			return r, nil
		}
	}
	if h.draw == nil {
		count := int64(0) // Only confirm the epoch. If it is unchanged, the cached values are valid.
		if !over {
			count = max(h.nextRangeSize(q), n-r.Count)
		}
		h.draw = &draw{done: make(chan struct{})}
		go c.fetchValues(q, h, h.draw, count)
	}
	return r, h.draw
}

// fetchValues repeats an allocation until it gets a usable response, and caches the values.
func (c *Cache) fetchValues(q *Sequence, h *held, d *draw, count int64) {
	for attempt := 0; ; attempt++ {
		sent := time.Now()
		var r Range
		err := panics.Catch(func() (err error) { // The waiting statements receive the error.
			r, err = c.drawer.Allocate(c.ctx, q.ID, count)
			return err
		})
		if (!isResponseLost(err) || c.ctx.Err() != nil) && c.completeDraw(q, h, d, sent, count, r, err) {
			return
		}
		backoff.Sleep(c.ctx, backoff.Delay(attempt, 2*time.Millisecond, 200*time.Millisecond))
	}
}

// isResponseLost reports whether err means that the response was lost.
func isResponseLost(err error) bool {
	switch dberr.CodeOf(err) {
	case dberr.ConnectionFailure, dberr.StatementCompletionUnknown:
		return true
	}
	return false
}

// completeDraw completes an allocation. It returns false, without completing it, if the response is
// from an outdated epoch.
func (c *Cache) completeDraw(q *Sequence, h *held, d *draw, sent time.Time, count int64, r Range, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil:
		d.err = err
	case r.Epoch < h.epoch:
		return false
	default:
		h.advanceEpoch(r.Epoch)
		h.sent = sent
		if r.Count > 0 {
			h.ahead = r
		} else if count > 0 {
			d.err = q.Exhausted(q.Name)
		}
	}
	d.sent, h.draw = sent, nil
	close(d.done)
	return true
}

// Learn records the epoch that setval, RESTART or ALTER SEQUENCE has started. The session that made
// the change calls it before responding to its client.
func (c *Cache) Learn(id catalog.ID, epoch uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.held[id]; h != nil {
		h.advanceEpoch(epoch)
	}
}

// Hold discards the cached values of a sequence, and blocks all requests for its values until
// release is called.
func (c *Cache) Hold(ctx context.Context, id catalog.ID) (release func(), err error) {
	for {
		c.mu.Lock()
		h := c.held[id]
		if h == nil {
			h = &held{}
			c.held[id] = h
		}
		d := h.draw
		if d == nil {
			// Pretend that an allocation is in flight until release is called.
			d = &draw{done: make(chan struct{})}
			h.now, h.ahead, h.draw = Range{}, Range{}, d
			c.mu.Unlock()
			return func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				h.draw = nil
				close(d.done)
			}, nil
		}
		c.mu.Unlock()
		select {
		case <-d.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// ReturnUnused returns the unused values of a sequence to its shard. If no other gateway uses the
// sequence, its State then matches PostgreSQL's. Call it before reading the State, and before ALTER
// SEQUENCE and DROP.
func (c *Cache) ReturnUnused(ctx context.Context, id catalog.ID) error {
	for {
		c.mu.Lock()
		h := c.held[id]
		if h == nil || h.draw == nil {
			delete(c.held, id) // Remove the values before returning them, so that none is used twice.
			c.mu.Unlock()
			if h == nil {
				return nil
			}
			if rest, ok := h.unusedValues(); ok {
				return c.drawer.ReturnUnused(ctx, id, rest)
			}
			return nil
		}
		d := h.draw
		c.mu.Unlock()
		select {
		case <-d.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Stop returns all unused values. Call it when no session is left. Values that cannot be returned
// before ctx ends become a gap in the sequence.
func (c *Cache) Stop(ctx context.Context) error {
	defer c.cancel()
	c.mu.Lock()
	ids := slices.Collect(maps.Keys(c.held))
	c.mu.Unlock()
	var g errgroup.Group
	g.SetLimit(64)
	for _, id := range ids {
		g.Go(func() error { return c.ReturnUnused(ctx, id) })
	}
	return g.Wait()
}
