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

// What the cache of a gateway and the shard of a sequence exchange.
type (
	Range = sequence.Range
	Rest  = sequence.Rest
)

// Drawer asks the shard that keeps a sequence. It has patience with a shard whose leader
// changes. Where an answer is lost it says so, by ConnectionFailure or
// StatementCompletionUnknown, and does not ask again: the Cache does.
type Drawer interface {
	// Draw takes up to count values. A count of 0 takes none: it reads the epoch, from
	// the newest state.
	Draw(ctx context.Context, id catalog.ID, count int64) (Range, error)
	// GiveBack returns what is left of the newest range.
	GiveBack(ctx context.Context, id catalog.ID, rest Rest) error
}

// Sequence is one as the catalog has it.
type Sequence struct {
	ID   catalog.ID
	Name string
	Options
}

// Cache holds the values that a gateway has drawn, for all its sessions. It is safe for
// concurrent use.
type Cache struct {
	drawer Drawer
	ctx    context.Context // of draws: they outlive the statements that wait for them
	cancel context.CancelFunc

	mu   sync.Mutex // guards held, and all within
	held map[catalog.ID]*held
}

// draw is one that sessions may wait for.
type draw struct {
	done chan struct{} // closed when the fields below are set
	sent time.Time
	err  error
}

// New returns an empty Cache.
func New(d Drawer) *Cache {
	c := &Cache{drawer: d, held: map[catalog.ID]*held{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Next fills dst with the next values of a sequence, in the order in which they follow.
// After an error, those that were taken already are lost, as in PostgreSQL.
func (c *Cache) Next(ctx context.Context, q *Sequence, dst []int64) error {
	// What counts is when nextval began. A setval that is answered later may be seen or
	// not; one that was answered before had waited for the end of our lease.
	began := time.Now()
	for len(dst) > 0 {
		r, d := c.take(q, int64(len(dst)), began)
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

// take cuts up to n values off what is held, for a nextval that began at began. Where
// there are none, the draw that comes with them will tell more.
func (c *Cache) take(q *Sequence, n int64, began time.Time) (r Range, d *draw) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.held[q.ID]
	if h == nil {
		h = &held{}
		c.held[q.ID] = h
	}
	over := h.now.Count+h.ahead.Count > 0 && !began.Before(h.sent.Add(sequence.Lease))
	if !over {
		if r = h.cut(n); r.Count > 0 && (h.ahead.Count > 0 || h.now.Count >= h.size/2) {
			return r, nil
		}
	}
	if h.draw == nil {
		count := int64(0) // the values are good if the epoch still is
		if !over {
			count = max(h.grow(q), n-r.Count)
		}
		h.draw = &draw{done: make(chan struct{})}
		go c.fetch(q, h, h.draw, count)
	}
	return r, h.draw
}

// fetch draws until there is an answer that counts, and keeps what it brings.
func (c *Cache) fetch(q *Sequence, h *held, d *draw, count int64) {
	for attempt := 0; ; attempt++ {
		sent := time.Now()
		var r Range
		err := panics.Catch(func() (err error) { // The waiting statements receive the error.
			r, err = c.drawer.Draw(c.ctx, q.ID, count)
			return err
		})
		if (!lost(err) || c.ctx.Err() != nil) && c.answered(q, h, d, sent, count, r, err) {
			return
		}
		backoff.Sleep(c.ctx, backoff.Delay(attempt, 2*time.Millisecond, 200*time.Millisecond))
	}
}

// lost tells whether a request was answered by nobody.
func lost(err error) bool {
	switch dberr.CodeOf(err) {
	case dberr.ConnectionFailure, dberr.StatementCompletionUnknown:
		return true
	}
	return false
}

// answered ends a draw, unless its answer is older than what is known.
func (c *Cache) answered(q *Sequence, h *held, d *draw, sent time.Time, count int64, r Range, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil:
		d.err = err
	case r.Epoch < h.epoch:
		return false
	default:
		h.learn(r.Epoch)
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

// Learn takes note of the epoch that setval, RESTART or ALTER SEQUENCE has begun. The
// session that made the change calls it before its client gets the answer.
func (c *Cache) Learn(id catalog.ID, epoch uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.held[id]; h != nil {
		h.learn(epoch)
	}
}

// Hold throws away what was drawn of a sequence, and lets everybody wait who wants a value,
// until release is called.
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
			// It is as if a draw went on that long.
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

// GiveBack gives back what is left of a sequence's values. Where no other gateway uses
// the sequence, its State then is PostgreSQL's: so this comes before the State is read,
// and before ALTER SEQUENCE and DROP.
func (c *Cache) GiveBack(ctx context.Context, id catalog.ID) error {
	for {
		c.mu.Lock()
		h := c.held[id]
		if h == nil || h.draw == nil {
			delete(c.held, id) // before it is given back: nothing is used twice
			c.mu.Unlock()
			if h == nil {
				return nil
			}
			if rest, ok := h.rest(); ok {
				return c.drawer.GiveBack(ctx, id, rest)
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

// Stop gives everything back, when no session is left. What it cannot give back until
// ctx ends is a gap.
func (c *Cache) Stop(ctx context.Context) error {
	defer c.cancel()
	c.mu.Lock()
	ids := slices.Collect(maps.Keys(c.held))
	c.mu.Unlock()
	var g errgroup.Group
	g.SetLimit(64)
	for _, id := range ids {
		g.Go(func() error { return c.GiveBack(ctx, id) })
	}
	return g.Wait()
}
