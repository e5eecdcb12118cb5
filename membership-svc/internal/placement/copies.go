package placement

import (
	"sync"
	"time"

	"nodedb.internal/services/schema/catalog"
)

const (
	// copyPatience is how long a copy may get no further, while no other one does: a process
	// sends one at a time, and takes one. A copy that did get further has as long again: it
	// may have had to begin anew.
	copyPatience = 3 * time.Minute
	// avoidFor is how long a node gets no copies after one got no further there.
	avoidFor = 10 * time.Minute
	// lookEvery is the longest time between two looks that counts: after a pause of this
	// process it is not the copies that stood still.
	lookEvery = 10 * time.Second
)

// Copies notes which copies get further, as far as one leader has seen. It is safe for
// concurrent use.
type Copies struct {
	mu      sync.Mutex // guards the fields below
	looked  time.Time
	shards  map[uint32]*copying
	avoided map[string]time.Duration // for how long still
}

// copying is a copy under way.
type copying struct {
	node            string
	applied, copied uint64        // as far as it ever got
	worked, idle    time.Duration // until it last got further, and since any copy did
	stuck           bool
}

// NewCopies returns Copies that has seen none.
func NewCopies() *Copies {
	return &Copies{shards: map[uint32]*copying{}, avoided: map[string]time.Duration{}}
}

// Saw notes how far the copy of a shard on a node is: the log's index up to which it has
// all, and how many bytes of a state it has taken.
func (c *Copies) Saw(shard uint32, node string, applied, copied uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x := c.shards[shard]
	if x == nil || x.node != node || applied <= x.applied && copied <= x.copied {
		return
	}
	x.applied, x.copied = max(x.applied, applied), max(x.copied, copied)
	x.worked += x.idle
	x.stuck = false
	delete(c.avoided, node)
	for _, other := range c.shards {
		other.idle = 0
	}
}

// Look returns the shards whose copies stand still, and the nodes that get none for that.
func (c *Copies) Look(shards []catalog.Shard, now time.Time) (stuck map[uint32]bool, avoid map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	passed := min(now.Sub(c.looked), lookEvery)
	c.looked = now
	for node := range c.avoided {
		if c.avoided[node] -= passed; c.avoided[node] <= 0 {
			delete(c.avoided, node)
		}
	}
	stuck, avoid = map[uint32]bool{}, map[string]bool{}
	before := c.shards
	c.shards = map[uint32]*copying{}
	for i := range shards {
		sh := &shards[i]
		if sh.Learner == "" {
			continue
		}
		x := before[sh.ID]
		if x == nil || x.node != sh.Learner {
			x = &copying{node: sh.Learner}
		} else {
			x.idle += passed
		}
		c.shards[sh.ID] = x
		x.stuck = x.stuck || x.idle > copyPatience+x.worked
		if x.stuck {
			stuck[sh.ID] = true
			c.avoided[x.node] = avoidFor
		}
	}
	for node := range c.avoided {
		avoid[node] = true
	}
	return stuck, avoid
}
