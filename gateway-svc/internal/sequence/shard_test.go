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

// numbers returns the sequence that CREATE SEQUENCE numbers creates.
func numbers() *Sequence {
	return &Sequence{ID: 16384, Name: "numbers", Options: Options{
		Type: value.Int8, Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1}}
}

// shard is a fake shard that stores one sequence.
type shard struct {
	q *Sequence
	// net simulates the network before and after each step. It delays the message, and returns the
	// gateway's error if the message is lost.
	net func() error

	mu     sync.Mutex // guards the fields below
	state  sequence.State
	leases *sequence.Leases
	asked  []int64 // count of each Allocate request
}

func newShard(q *Sequence) *shard {
	return &shard{q: q, net: func() error { return nil }, leases: sequence.NewLeases(time.Now().Add(-sequence.Lease))}
}

// client is one gateway's connection to the shard.
type client struct {
	*shard
	gateway string
}

func (c client) Allocate(ctx context.Context, id catalog.ID, count int64) (r Range, err error) {
	if err := c.net(); err != nil {
		return Range{}, err
	}
	c.mu.Lock()
	c.leases.Grant(c.gateway, time.Now())
	c.asked = append(c.asked, count)
	c.state, r = c.state.Allocate(&c.q.Options, count)
	c.mu.Unlock()
	if err := c.net(); err != nil {
		return Range{}, err
	}
	return r, ctx.Err()
}

func (c client) ReturnUnused(ctx context.Context, id catalog.ID, rest Unused) error {
	if err := c.net(); err != nil {
		return err
	}
	c.mu.Lock()
	c.state = c.state.ReturnUnused(rest)
	c.mu.Unlock()
	return c.net()
}

// setval simulates the steps that a gateway and storage perform for setval.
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

// unreliableNetwork returns a network with message loss and random delays, some of which exceed a lease.
func unreliableNetwork(rng *rand.Rand) func() error {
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
