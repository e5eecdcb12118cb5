package listener

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
)

const (
	freeFailures = 5                     // cost nothing: people mistype
	firstDelay   = 50 * time.Millisecond // for the next one; it doubles with each further one
	maxDelay     = 2 * time.Second
	maxFailures  = 30               // that are remembered
	forgetEvery  = 10 * time.Second // one of them
	maxQueue     = 8 * time.Second
	guessSlots   = 1 << 13
)

// guesses says how long the answer to a login has to wait. It counts failures by address, by user
// and by the pair of both, in tables of a fixed size. Addresses and users whose hashes meet share a
// count. Pairs never do, or guesses under many names would have everybody refused.
//
// A pair that has logged in before waits for its own failures only. Any other waits for those of its
// address and its user too, and its attempts take turns, so that many at once gain nothing.
type guesses struct {
	seed maphash.Seed

	mu               sync.Mutex
	addresses, users [guessSlots]failures
	pairs            [guessSlots]pair   // each the last that has failed there
	known            [guessSlots]uint64 // hashes of pairs
	since            time.Time          // of all times
}

// pair is a user at an address.
type pair struct {
	hash uint64
	failures
	turn time.Duration // when the last attempt that waits is answered
}

// failures is a count that falls with time, kept as the time at which it is 0.
type failures time.Duration

func (f failures) delay(now time.Duration) time.Duration {
	n := int((time.Duration(f) - now + forgetEvery - 1) / forgetEvery)
	if n < freeFailures {
		return 0
	}
	return backoff.Delay(n-freeFailures, firstDelay, maxDelay)
}

func (f *failures) add(now time.Duration) {
	*f = failures(min(max(time.Duration(*f), now)+forgetEvery, now+maxFailures*forgetEvery))
}

func (g *guesses) init() { g.seed, g.since = maphash.MakeSeed(), time.Now() }

func (g *guesses) hashes(from netip.Prefix, name string) (address, user, pair uint64) {
	address, user = maphash.Comparable(g.seed, from), maphash.String(g.seed, name)
	return address, user, maphash.Comparable(g.seed, [2]uint64{address, user})
}

// note counts an attempt. Its delay does not depend on whether it is right; without ok it gets no
// answer at all, since too many wait before it.
func (g *guesses) note(from netip.Prefix, name string, right bool, at time.Time) (delay time.Duration, ok bool) {
	a, u, p := g.hashes(from, name)
	now := at.Sub(g.since)
	g.mu.Lock()
	defer g.mu.Unlock()
	address, user, both := &g.addresses[a%guessSlots], &g.users[u%guessSlots], g.pairs[p%guessSlots]
	if both.hash != p {
		both = pair{hash: p}
	}
	delay = both.delay(now)
	if g.known[p%guessSlots] != p {
		if delay += max(both.turn-now, 0); delay > maxQueue {
			return delay, false
		}
		both.turn = now + delay
		delay = max(delay, address.delay(now), user.delay(now))
	}
	if right {
		g.known[p%guessSlots] = p
	} else {
		address.add(now)
		user.add(now)
		both.add(now)
		g.pairs[p%guessSlots] = both
	}
	return delay, true
}
