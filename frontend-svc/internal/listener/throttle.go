package listener

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
)

const (
	freeFailures = 5                     // failures without a delay, because people mistype
	firstDelay   = 50 * time.Millisecond // doubles with each further failure
	maxDelay     = 2 * time.Second
	maxFailures  = 30               // cap on the failure count
	forgetEvery  = 10 * time.Second // the count drops by one per interval
	maxQueue     = 8 * time.Second
	guessSlots   = 1 << 13
)

// loginThrottle computes how long the response to a login attempt is delayed, to slow down password
// guessing. It counts failures per address, per user, and per pair of both, in fixed-size hash
// tables. Addresses or users whose hashes collide share a count. Pairs never do, because guesses
// under many user names would otherwise lock everybody out.
//
// A pair that has logged in successfully before is delayed only by its own failures. Any other pair
// is also delayed by the failures of its address and of its user, and its attempts are queued one
// after another, so that parallel guessing gains nothing.
type loginThrottle struct {
	seed maphash.Seed

	mu               sync.Mutex
	addresses, users [guessSlots]failures
	pairs            [guessSlots]pair   // each slot holds the last pair that failed
	known            [guessSlots]uint64 // hashes of pairs that have logged in
	since            time.Time          // origin of all stored times
}

// pair counts the failures of one user from one address.
type pair struct {
	hash uint64
	failures
	turn time.Duration // when the last queued attempt gets its response
}

// failures is a count that decays over time. It is stored as the time at which it reaches 0.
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

func (g *loginThrottle) init() { g.seed, g.since = maphash.MakeSeed(), time.Now() }

func (g *loginThrottle) hashes(from netip.Prefix, name string) (address, user, pair uint64) {
	address, user = maphash.Comparable(g.seed, from), maphash.String(g.seed, name)
	return address, user, maphash.Comparable(g.seed, [2]uint64{address, user})
}

// recordAttempt records a login attempt and returns the delay for its response. The delay does not depend on
// whether the credentials are right. If ok is false, too many attempts are queued, and the client
// must not learn the result of this one.
func (g *loginThrottle) recordAttempt(from netip.Prefix, name string, right bool, at time.Time) (delay time.Duration, ok bool) {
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
