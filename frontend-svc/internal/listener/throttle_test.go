package listener

import (
	"net/netip"
	"strconv"
	"testing"
	"time"
)

func TestGuessingIsSlowedAndTheUserIsNot(t *testing.T) {
	g := new(loginThrottle)
	var now time.Time
	home, cafe, thief := netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.2/32"), netip.MustParsePrefix("192.0.2.3/32")
	want := func(what string, from netip.Prefix, name string, right bool, delay time.Duration) {
		t.Helper()
		if got, ok := g.recordAttempt(from, name, right, now); got != delay || !ok {
			t.Fatalf("%s: got %v, %v, want %v", what, got, ok, delay)
		}
	}
	for meet := true; meet; { // retry with a new seed until no slots collide
		g.init()
		slots := map[uint64]bool{}
		for _, from := range []netip.Prefix{home, cafe, thief} {
			for _, name := range []string{"ada", "bob"} {
				a, u, p := g.hashes(from, name)
				slots[a%guessSlots], slots[u%guessSlots], slots[p%guessSlots] = true, true, true
			}
		}
		meet, now = len(slots) < 3+2+6, g.since
	}
	want("at home", home, "ada", true, 0)
	for range freeFailures {
		want("a typo", thief, "ada", false, 0)
	}
	want("one too many", thief, "ada", false, firstDelay)
	want("another at once", thief, "ada", false, firstDelay+2*firstDelay)

	answered := 0
	for range 1000 {
		if _, ok := g.recordAttempt(thief, "ada", false, now); ok {
			answered++
		}
	}
	if _, ok := g.recordAttempt(thief, "ada", true, now); ok || answered > 10 {
		t.Errorf("%d parallel guesses got a response; the correct password got one: %v", answered, ok)
	}
	want("at home meanwhile", home, "ada", true, 0)
	want("another user", cafe, "bob", true, 0)
	want("at a new place", cafe, "ada", true, maxDelay)
	want("there again", cafe, "ada", true, 0)
	want("another name from that address", thief, "bob", false, maxDelay)

	now = now.Add(maxFailures * forgetEvery)
	want("much later", thief, "ada", false, 0)
}

func TestGuessesUnderManyNamesLockNobodyOut(t *testing.T) {
	g := new(loginThrottle)
	g.init()
	home, cafe, thief := netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.2/32"), netip.MustParsePrefix("192.0.2.3/32")
	g.recordAttempt(home, "ada", true, g.since)
	for name := range 50 * guessSlots {
		g.recordAttempt(thief, strconv.Itoa(name), false, g.since)
	}
	if delay, ok := g.recordAttempt(home, "ada", true, g.since); delay != 0 || !ok {
		t.Errorf("at home: got %v, %v", delay, ok)
	}
	if delay, ok := g.recordAttempt(cafe, "ada", true, g.since); delay > maxDelay || !ok {
		t.Errorf("at a new place: got %v, %v", delay, ok)
	}
}
