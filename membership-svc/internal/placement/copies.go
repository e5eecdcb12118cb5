package placement

import (
	"sync"
	"time"

	"nodedb.internal/services/schema/catalog"
)

const (
	// copyStallTimeout is how long a copy may stall while no other copy makes progress either. Other
	// copies count because a process sends and receives only one at a time. A copy also gets as much
	// extra time as it has already spent making progress, because it may have had to start over.
	copyStallTimeout = 3 * time.Minute
	// avoidFor is how long a node receives no new replicas after a copy to it has stalled.
	avoidFor = 10 * time.Minute
	// lookEvery limits the time that counts between two calls of FindStalled, so that a pause of this
	// process is not mistaken for stalled copies.
	lookEvery = 10 * time.Second
)

// CopyTracker tracks the progress of replica copies as observed by one leader. It is safe for
// concurrent use.
type CopyTracker struct {
	mu      sync.Mutex // guards the fields below
	looked  time.Time
	shards  map[uint32]*copying
	avoided map[string]time.Duration // remaining time, by node
}

// copying is a copy in progress.
type copying struct {
	node            string
	applied, copied uint64        // highest values seen
	worked, idle    time.Duration // time until its last progress; time since any copy progressed
	stuck           bool
}

// NewCopies returns an empty tracker.
func NewCopies() *CopyTracker {
	return &CopyTracker{shards: map[uint32]*copying{}, avoided: map[string]time.Duration{}}
}

// RecordProgress records the progress of a shard's copy on a node: the applied log index and the
// number of Raft snapshot bytes received.
func (c *CopyTracker) RecordProgress(shard uint32, node string, applied, copied uint64) {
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

// FindStalled returns the shards whose copies have stalled, and the nodes that should therefore
// receive no new replicas.
func (c *CopyTracker) FindStalled(shards []catalog.Shard, now time.Time) (stuck map[uint32]bool, avoid map[string]bool) {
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
		x.stuck = x.stuck || x.idle > copyStallTimeout+x.worked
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
