package command

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"nodedb.internal/services/redis/keyspace"
)

// A unit blocks its shard while it runs. Any command that sorts, builds an object from other
// objects, or can take more than linear time in its input must therefore count its work in every
// loop. It is rolled back when it exceeds unitTime.
const (
	unitTime = 5 * time.Second
	// stride is the number of steps, of a few nanoseconds each, between two clock reads. Most units
	// never read the clock.
	stride = 1 << 16
	// maxMatch limits the steps for matching one name against a pattern, because the clock is not
	// checked during a match.
	maxMatch = 1 << 27
)

var (
	errLongUnit  = Undone(fmt.Sprintf("ERR the command has run for more than %v, so it was stopped and rolled back: request less data", unitTime))
	errLongMatch = Undone("ERR the pattern takes too long to compare, so nothing was done: use a shorter one")
)

// pace tracks how long a unit has been running.
type pace struct {
	steps int       // since the last clock read
	began time.Time // time of the first clock read
}

// elapsed reads the clock and returns the time since the first read.
func (p *pace) elapsed() time.Duration {
	if p.steps = 0; p.began.IsZero() {
		p.began = time.Now()
		return 0
	}
	return time.Since(p.began)
}

// InTime reports whether the unit may continue, and stops it if it has exceeded its time limit.
func (c *Call) InTime() bool {
	if c.stopped == nil && c.pace.elapsed() > cmp.Or(c.timeLimit, unitTime) {
		c.stopped = errLongUnit
	}
	return c.stopped == nil
}

// spendSteps counts work and reports whether the unit may continue.
func (c *Call) spendSteps(steps int) bool {
	if c.pace.steps += steps; c.pace.steps >= stride {
		return c.InTime()
	}
	return c.stopped == nil
}

// spendOnElement calls spend for looking up, comparing or copying an element of the given length.
func (c *Call) spendOnElement(length int) bool { return c.spendSteps(16 + length/16) }

// sortPaced is a stable sort that ends early once the unit is stopped. length returns the number of
// bytes that comparing an element reads.
func sortPaced[E any](c *Call, all []E, length func(E) int, compare func(a, b E) int) {
	slices.SortStableFunc(all, func(a, b E) int {
		if !c.spendOnElement(length(a)) {
			return 0 // equal elements are not moved, so the sort ends quickly
		}
		return compare(a, b)
	})
}

// matchPattern is keyspace.Match for names and patterns of any length. It returns false once the unit is
// stopped.
func matchPattern[S string | []byte](c *Call, pattern []byte, name S) bool {
	if c.stopped != nil {
		return false
	}
	fits, steps := keyspace.MatchWithin(pattern, name, maxMatch)
	if steps > maxMatch {
		c.stopped = errLongMatch
	}
	return c.spendSteps(16+steps) && fits
}
