package command

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"nodedb.internal/services/redis/keyspace"
)

// A unit holds up its shard. So what sorts, makes an object of others, or can take longer than its arguments and
// its objects are large counts its work from its first loop on, and is undone when its time is up.
const (
	unitTime = 5 * time.Second
	// stride is how many steps, of some nanoseconds, lie between two looks at the clock. Most units take none.
	stride = 1 << 16
	// maxMatch bounds the steps for one name and a pattern, during which nobody looks.
	maxMatch = 1 << 27
)

var (
	errLongUnit  = Undone(fmt.Sprintf("ERR the command has run for more than %v, so it was ended and nothing was done: ask for less", unitTime))
	errLongMatch = Undone("ERR the pattern takes too long to compare, so nothing was done: use a shorter one")
)

// pace is how long a unit has worked.
type pace struct {
	steps int       // since the last look at the clock
	began time.Time // the first
}

// elapsed looks at the clock.
func (p *pace) elapsed() time.Duration {
	if p.steps = 0; p.began.IsZero() {
		p.began = time.Now()
		return 0
	}
	return time.Since(p.began)
}

// InTime tells whether the unit may go on, and ends one whose time is up.
func (c *Call) InTime() bool {
	if c.stopped == nil && c.pace.elapsed() > cmp.Or(c.patience, unitTime) {
		c.stopped = errLongUnit
	}
	return c.stopped == nil
}

// spend counts work, and tells whether to go on.
func (c *Call) spend(steps int) bool {
	if c.pace.steps += steps; c.pace.steps >= stride {
		return c.InTime()
	}
	return c.stopped == nil
}

// handle is spend for an element of a length that is looked up, compared or copied.
func (c *Call) handle(length int) bool { return c.spend(16 + length/16) }

// sortPaced is a stable sort that gives up once the unit is ended. length tells what comparing an element reads.
func sortPaced[E any](c *Call, all []E, length func(E) int, compare func(a, b E) int) {
	slices.SortStableFunc(all, func(a, b E) int {
		if !c.handle(length(a)) {
			return 0 // nothing is moved any more
		}
		return compare(a, b)
	})
}

// match is keyspace.Match for names and patterns of any length. None fits once the unit is ended.
func match[S string | []byte](c *Call, pattern []byte, name S) bool {
	if c.stopped != nil {
		return false
	}
	fits, steps := keyspace.MatchWithin(pattern, name, maxMatch)
	if steps > maxMatch {
		c.stopped = errLongMatch
	}
	return c.spend(16+steps) && fits
}
