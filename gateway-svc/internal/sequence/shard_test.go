package sequence

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// numbers is what CREATE SEQUENCE numbers makes.
func numbers() *Sequence {
	return &Sequence{ID: 16384, Name: "numbers", Options: Options{
		Type: value.Int8, Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1}}
}

// shard keeps one sequence as storage does.
type shard struct {
	q *Sequence
	// net says, before and behind each step, how long a message takes; it fails with what
	// the gateway sees where the message is lost.
	net func() error

	mu     sync.Mutex // guards what follows
	state  sequence.State
	leases *sequence.Leases
	asked  []int64 // counts of the draws
}

func newShard(q *Sequence) *shard {
	return &shard{q: q, net: func() error { return nil }, leases: sequence.NewLeases(time.Now().Add(-sequence.Lease))}
}

// client is a gateway's way to the shard.
type client struct {
	*shard
	gateway string
}

func (c client) Draw(ctx context.Context, id catalog.ID, count int64) (r Range, err error) {
	if err := c.net(); err != nil {
		return Range{}, err
	}
	c.mu.Lock()
	c.leases.Grant(c.gateway, time.Now())
	c.asked = append(c.asked, count)
	c.state, r = c.state.Draw(&c.q.Options, count)
	c.mu.Unlock()
	if err := c.net(); err != nil {
		return Range{}, err
	}
	return r, ctx.Err()
}

func (c client) GiveBack(ctx context.Context, id catalog.ID, rest Rest) error {
	if err := c.net(); err != nil {
		return err
	}
	c.mu.Lock()
	c.state = c.state.GiveBack(rest)
	c.mu.Unlock()
	return c.net()
}

// setval does what a gateway and storage do for setval.
func (c client) setval(cache *Cache, last int64, called bool) error {
	if err := c.net(); err != nil {
		return err
	}
	c.mu.Lock()
	c.state = c.state.Set(last, called)
	epoch, left := c.state.Epoch, c.leases.Left(c.gateway, time.Now())
	c.mu.Unlock()
	time.Sleep(left)
	if err := c.net(); err != nil {
		return err
	}
	cache.Learn(c.q.ID, epoch)
	return nil
}

var errLost = dberr.New(dberr.ConnectionFailure, "the answer was lost")

// weather is a net of random delays, some of them longer than leases, and losses.
func weather(rng *rand.Rand) func() error {
	var mu sync.Mutex
	return func() error {
		mu.Lock()
		delay, luck := time.Duration(rng.IntN(5000))*time.Microsecond, rng.IntN(100)
		mu.Unlock()
		switch {
		case luck < 4:
			delay *= 400
		case luck < 8:
			time.Sleep(delay)
			return errLost
		}
		time.Sleep(delay)
		return nil
	}
}
