package sequence

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/testkit/seed"
)

// epochWidth is the distance between the values of two setval calls in a history, so that each
// value identifies the setval that it follows.
const epochWidth = 1_000_000

// history records the result of each call, with times from a logical clock.
type history struct {
	clock atomic.Int64

	mu     sync.Mutex // guards the fields below
	values []event    // nextval calls; n is the value
	sets   []event    // setval calls; n is the value divided by epochWidth
}

// event is one call. end is 0 if it got no response.
type event struct{ begin, end, n int64 }

// check reports duplicate values, and values that follow a setval which was superseded before their
// nextval began.
func (h *history) check(t *testing.T) {
	seen := map[int64]bool{}
	for _, v := range h.values {
		if seen[v.n] {
			t.Errorf("%d came twice", v.n)
		}
		seen[v.n] = true
		from := h.sets[v.n/epochWidth]
		if from.begin > v.end {
			t.Errorf("%d came before its setval", v.n)
		}
		for _, s := range h.sets {
			if from.end > 0 && from.end < s.begin && s.end > 0 && s.end < v.begin {
				t.Errorf("%d came at %d-%d, though setval(%d) had replaced setval(%d) at %d", v.n, v.begin, v.end,
					s.n*epochWidth, from.n*epochWidth, s.end)
				break
			}
		}
	}
}

// Sessions on several gateways call nextval, call setval with higher and lower values, and return
// ranges, while messages are delayed or lost. No value may be issued twice, and an acknowledged
// setval must apply on all gateways.
func TestHistories(t *testing.T) {
	for s := range seed.Each(t, seed.First(60)...) {
		synctest.Test(t, func(t *testing.T) { runHistory(t, s) })
	}
}

func runHistory(t *testing.T, seed uint64) {
	const gateways, sessions, calls, sets = 3, 4, 60, 12
	rng := rand.New(rand.NewPCG(seed, 21))
	q := numbers()
	s := newShard(q)
	s.net = unreliableNetwork(rand.New(rand.NewPCG(seed, 22)))
	h := &history{sets: make([]event, sets+1)}
	h.sets[0] = event{begin: 0, end: 1} // CREATE SEQUENCE
	h.clock.Store(1)
	places := rng.Perm(sets) // Each value is set once, in random order.
	var caches []*Cache
	var wg sync.WaitGroup
	for g := range gateways {
		me := client{s, string(rune('a' + g))}
		c := New(me)
		caches = append(caches, c)
		for i := range sessions {
			rng := rand.New(rand.NewPCG(seed, uint64(100+10*g+i)))
			wg.Go(func() {
				for range calls {
					time.Sleep(time.Duration(rng.IntN(200)) * time.Millisecond)
					h.nextval(t, c, q, rng)
					if rng.IntN(20) == 0 {
						c.ReturnUnused(t.Context(), q.ID)
					}
				}
			})
		}
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, uint64(200+g)))
			for _, place := range places[g*sets/gateways : (g+1)*sets/gateways] {
				time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
				h.setval(me, c, int64(place)+1)
			}
		})
	}
	wg.Wait()
	for _, c := range caches {
		c.Stop(t.Context())
	}
	h.check(t)
	if len(h.values) < gateways*sessions*calls {
		t.Errorf("only %d values came", len(h.values))
	}
}

// nextval takes values for a batch of rows, and is sometimes canceled.
func (h *history) nextval(t *testing.T, c *Cache, q *Sequence, rng *rand.Rand) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if rng.IntN(10) == 0 {
		defer time.AfterFunc(time.Duration(rng.IntN(5000))*time.Microsecond, cancel).Stop()
	}
	dst := make([]int64, 1+rng.IntN(2)*rng.IntN(60))
	begin := h.clock.Add(1)
	err := c.Next(ctx, q, dst)
	end := h.clock.Add(1)
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, v := range dst {
		h.values = append(h.values, event{begin, end, v})
	}
}

// setval moves the sequence to a range of values that no other setval uses.
func (h *history) setval(me client, c *Cache, place int64) {
	begin := h.clock.Add(1)
	h.mu.Lock()
	h.sets[place] = event{begin: begin, n: place}
	h.mu.Unlock()
	if me.setval(c, place*epochWidth, true) != nil {
		return // The response was lost, so the call may have been executed.
	}
	end := h.clock.Add(1)
	h.mu.Lock()
	h.sets[place].end = end
	h.mu.Unlock()
}
